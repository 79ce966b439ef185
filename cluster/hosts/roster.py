"""The roster: how all hosts learn that one has joined, has retired, or has taken over another one's processes.

etcd has a key with the addresses that each moved process has had, and one with a numbered list of all other changes.
They are written together; release 0.9.0 reads only the first. The launcher of every host reads them each second, and
brings its cluster.json up to date. So a host that was off learns everything when it returns. Each change is applied
once, so an operator's later edit stays. Running processes follow that file (cluster/bus/address_book.py).

Without etcd, a change reaches only the file of the host that makes it.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import suppress
from typing import Final, TypeVar

import msgspec
from msgspec import UNSET
from msgspec.structs import replace
from rich.console import Console

from cluster.bus.address_book import hosts_of
from cluster.bus.identity import load_identity
from cluster.configuration.cluster_file import (
    ClusterConfig,
    Endpoint,
    GatewayConfig,
    Process,
    ProcessConfig,
    SlaveConfig,
    check_config,
    load_config,
    save_config,
)
from cluster.limits import ETCD_TIMEOUT_MS, REPORT_MS
from cluster.local.directory.layout import DataDirectory
from cluster.master.etcd import Etcd, get, has_value, put, was_created
from cluster.master.etcd_log import prefix_of
from cluster.master.process import etcd_access
from quarkparsec.codec.json_text import read_typed_json
from quarkparsec.errors import MALFORMED, Corrupt, QuarkparsecError, Unavailable

History = Mapping[str, Sequence[str]]
"""The addresses that processes have had, by their names. The last one is the present one."""

Placed = TypeVar("Placed", bound=ProcessConfig | Endpoint)


class Change(msgspec.Struct, frozen=True, omit_defaults=True):
    """What a host that joins or retires changes in cluster.json, besides addresses."""

    number: int = 0
    slaves: list[SlaveConfig] = []
    gateways: list[GatewayConfig] = []
    zones: dict[str, str] = {}
    retired: str = ""
    """The host that has left."""
    removed: tuple[str, ...] = ()
    """The slaves and gateways of that host."""
    vacant: tuple[str, ...] | None = None
    """All masters and etcd members that no host has from now on; None if they are the same as before."""


class Roster:
    """The keys in etcd, and the cluster.json of one host. One thread at a time may use it."""

    def __init__(self, directory: DataDirectory) -> None:
        """Raises InvalidInput."""
        self._directory: Final = directory
        identity = load_identity(directory.config)
        self._identity: Final = identity
        self._keys: Final = [
            prefix_of(identity.genesis.hash) + it for it in ("addresses", "hosts")
        ]
        self._etcd: Etcd | None = None
        self._held = [b"", b""]
        """The keys' values when they were read last."""
        self.history: History = {}
        self.changes: Sequence[Change] = ()

    @property
    def config(self) -> ClusterConfig:
        """This host's configuration, with all that was read. Raises QuarkparsecError."""
        return updated(load_config(self._directory.config), self.history, self.changes)

    @property
    def used_names(self) -> list[str]:
        """The names that processes have, or have had on a retired host."""
        return [*hosts_of(self.config), *(name for each in self.changes for name in each.removed)]

    def read(self) -> None:
        """Read the keys. Raises QuarkparsecError."""
        if (etcd := self._client()) is not None:
            found = etcd.read([*map(get, self._keys)], ETCD_TIMEOUT_MS)
            self._held = [pairs[0].value if pairs else b"" for pairs in found]
        try:
            self.history = read_typed_json(self._held[0] or b"{}", dict[str, list[str]])
            self.changes = read_typed_json(self._held[1] or b"[]", list[Change])
        except MALFORMED as error:
            raise Corrupt(f"{' or '.join(self._keys)} in etcd is damaged: {error}") from error

    def save(self) -> None:
        """Write what was read into cluster.json. Raises QuarkparsecError, OSError."""
        before = load_config(self._directory.config)
        if (after := updated(before, self.history, self.changes)) != before:
            save_config(self._directory.config, after)

    def refresh(self) -> None:
        """Bring cluster.json up to date. Raises QuarkparsecError, OSError."""
        self.read()
        self.save()

    def record(self, moved: Mapping[str, str], change: Change | None = None) -> None:
        """Tell all hosts where processes have moved, and of a change. It follows `read`. Raises QuarkparsecError."""
        config, history, changes = self.config, {**self.history}, [*self.changes]
        for name, host in moved.items():
            history[name] = [*history.get(name, ()), _all_hosts(config)[name], host]
        if change is not None:
            changes.append(replace(change, number=(config.host_changes or 0) + 1))
        check_config(updated(config, history, changes), has_begun=True)
        values = [msgspec.json.encode(history), msgspec.json.encode(changes)]
        if (etcd := self._client()) is None:
            self._held = values
        else:
            are_same = [
                has_value(key, held) if held else was_created(key, 0)
                for key, held in zip(self._keys, self._held, strict=True)
            ]
            etcd.commit(are_same, [*map(put, self._keys, values)], [], ETCD_TIMEOUT_MS)
        self.read()
        has_moved = all(self.history.get(name) == history[name] for name in moved)
        if not has_moved or self.changes[: len(changes)] != changes:
            raise Unavailable("another host has come or gone just now; run the command again")

    async def follow(self, console: Console, known: ClusterConfig) -> AsyncIterator[ClusterConfig]:
        """Keep cluster.json up to date. Prints what differs from the `known` hosts, and yields the configuration."""
        while True:
            await asyncio.sleep(REPORT_MS / 1000)
            before = known
            with suppress(QuarkparsecError, OSError):  # the masters say what is wrong
                await asyncio.to_thread(self.read)
                self.save()  # in this thread, which also drops removed slaves from the file
                known = self.config
            news = self._news(before, known)
            for line in news:
                console.print(line, markup=False, highlight=False)
            if news:
                yield known

    def _news(self, before: ClusterConfig, now: ClusterConfig) -> list[str]:
        first, last = before.host_changes or 0, now.host_changes or 0
        changes = [each for each in self.changes if first < each.number <= last]
        lines = [f"{one.host} has joined" for each in changes for one in each.gateways]
        lines += [f"{each.retired} has retired" for each in changes if each.retired]
        old, new = hosts_of(before), hosts_of(now)
        moved = {it: new[it] for it in self.history if it in new and new[it] != old.get(it)}
        for host in sorted({*moved.values()}):
            names = ", ".join(name for name in moved if moved[name] == host)
            lines.append(f"{host} has taken over {names}")
        return lines

    def _client(self) -> Etcd | None:
        if self._etcd is None and (access := etcd_access(self._identity)) is not None:
            self._etcd = Etcd(access)
        return self._etcd


def updated(config: ClusterConfig, history: History, changes: Sequence[Change]) -> ClusterConfig:
    """A copy of the configuration with the changes that it lacks, and with the present addresses."""
    for change in changes:
        if change.number > (config.host_changes or 0):
            config = with_change(config, change)
    return with_hosts(config, new_hosts(config, history))


def with_change(config: ClusterConfig, change: Change) -> ClusterConfig:
    """A copy of the configuration after one change."""

    def merged(old: list[Process], new: list[Process]) -> list[Process]:
        by_name = {each.name: each for each in (*old, *new)}
        return [each for name, each in by_name.items() if name not in change.removed]

    zones = {**(config.zones or {}), **change.zones}
    zones.pop(change.retired, None)
    return replace(
        config,
        slaves=merged(config.slaves, change.slaves),
        gateways=merged(config.gateways, change.gateways),
        zones=zones or UNSET,
        vacant=config.vacant if change.vacant is None else change.vacant or UNSET,
        host_changes=change.number,
    )


def new_hosts(config: ClusterConfig, history: History) -> dict[str, str]:
    """The present host of each process that the configuration has at a former one.

    An address that an operator has given to a process since then stays.
    """
    return {
        name: history[name][-1]
        for name, host in _all_hosts(config).items()
        if host in history.get(name, ()) and host != history[name][-1]
    }


def with_hosts(config: ClusterConfig, hosts: Mapping[str, str]) -> ClusterConfig:
    """A copy of the configuration with other hosts for these processes."""

    def moved(name: str, one: Placed) -> Placed:
        return replace(one, host=hosts.get(name, one.host))

    etcd = config.etcd
    if etcd is not None:
        etcd = replace(etcd, endpoints=tuple(map(moved, etcd.names, etcd.endpoints)))
    gateways = [  # an admin port on loopback stays there
        replace(one, admin=moved(one.name, one.admin)) if one.admin.host == one.host else one
        for one in config.gateways
    ]
    return replace(
        config,
        masters=[moved(one.name, one) for one in config.masters],
        slaves=[moved(one.name, one) for one in config.slaves],
        gateways=[moved(one.name, one) for one in gateways],
        etcd=etcd,
    )


def _all_hosts(config: ClusterConfig) -> dict[str, str]:
    """The host of each process, and the last one of those that are vacant."""
    return hosts_of(replace(config, vacant=UNSET))
