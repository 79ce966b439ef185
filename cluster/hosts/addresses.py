"""How all hosts learn the address of a host that has replaced a lost one.

etcd has one key with the addresses that each replaced process has had, the present one last. The launcher of every
host reads it each second, and brings its cluster.json up to date. So a host that was off learns it when it returns,
and none forgets it. Running processes take it from that file (cluster/bus/address_book.py).
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Collection, Mapping, Sequence
from contextlib import suppress
from typing import Final, TypeVar

import msgspec
from msgspec.structs import replace
from rich.console import Console

from cluster.bus.address_book import hosts_of
from cluster.bus.identity import load_identity
from cluster.configuration.cluster_file import (
    ClusterConfig,
    Endpoint,
    ProcessConfig,
    load_config,
    save_config,
)
from cluster.limits import ETCD_TIMEOUT_MS, REPORT_MS
from cluster.local.directory.layout import DataDirectory
from cluster.master.etcd import Etcd, get, has_value, put, was_created
from cluster.master.etcd_log import prefix_of
from cluster.master.process import etcd_access
from quarkparsec.codec.json_text import read_typed_json
from quarkparsec.errors import MALFORMED, Corrupt, QuarkparsecError, Rejected, Unavailable

History = Mapping[str, Sequence[str]]
"""The addresses that processes have had, by their names. The last one is the present one."""

Placed = TypeVar("Placed", bound=ProcessConfig | Endpoint)


class Addresses:
    """The key in etcd, and the cluster.json of one host. One thread at a time may use it."""

    def __init__(self, directory: DataDirectory) -> None:
        """Raises InvalidInput."""
        self._directory: Final = directory
        self._identity: Final = load_identity(directory.config)
        self._key: Final = f"{prefix_of(self._identity.genesis.hash)}addresses"
        self._etcd: Etcd | None = None
        self._held = b""
        """The key's value when it was read last."""
        self.history: History = {}

    def refresh(self) -> dict[str, str]:
        """Update cluster.json. Returns the new hosts, by process. Raises QuarkparsecError, OSError."""
        (found,) = self._client().read([get(self._key)], ETCD_TIMEOUT_MS)
        self._held = found[0].value if found else b""
        try:
            self.history = read_typed_json(self._held or b"{}", dict[str, list[str]])
        except MALFORMED as error:
            raise Corrupt(f"the key {self._key} in etcd is damaged: {error}") from error
        if not self.history:
            return {}
        config = load_config(self._directory.config)
        hosts = new_hosts(config, self.history)
        if hosts:
            save_config(self._directory.config, with_hosts(config, hosts))
        return hosts

    def record(self, names: Collection[str], old: str, new: str) -> None:
        """Tell all hosts that processes have moved. It follows `refresh`. Raises QuarkparsecError, OSError."""
        moved = {name: [*self.history.get(name, ()), old, new] for name in names}
        value = msgspec.json.encode({**self.history, **moved})
        is_same = has_value(self._key, self._held) if self._held else was_created(self._key, 0)
        self._client().commit([is_same], [put(self._key, value)], [], ETCD_TIMEOUT_MS)
        self.refresh()
        if any(self.history.get(name) != hosts for name, hosts in moved.items()):
            raise Rejected("another host was replaced just now; run the command again")

    async def follow(self, console: Console) -> AsyncIterator[dict[str, str]]:
        """Keep cluster.json up to date, and print each change. Yields the new hosts, by process."""
        if self._identity.config.etcd is None:
            await asyncio.Event().wait()
        while True:
            await asyncio.sleep(REPORT_MS / 1000)
            hosts = {}
            with suppress(QuarkparsecError, OSError):  # the masters say what is wrong
                hosts = await asyncio.to_thread(self.refresh)
            for host in sorted({*hosts.values()}):
                names = ", ".join(name for name in hosts if hosts[name] == host)
                console.print(f"{host} has taken over {names}", markup=False, highlight=False)
            if hosts:
                yield hosts

    def _client(self) -> Etcd:
        if self._etcd is None:
            if (access := etcd_access(self._identity)) is None:
                raise Unavailable("this cluster has no etcd")
            self._etcd = Etcd(access)
        return self._etcd


def new_hosts(config: ClusterConfig, history: History) -> dict[str, str]:
    """The present host of each process that the configuration has at a former one.

    An address that an operator has given to a process since then stays.
    """
    return {
        name: history[name][-1]
        for name, host in hosts_of(config).items()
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
