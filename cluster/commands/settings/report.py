"""Gathers the settings in force from the files, the launchers' records, the environment and the chain."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final, NamedTuple

from msgspec.structs import replace

from cluster.commands.auditing.opening import FOLDER_PREFIX
from cluster.configuration.cluster_file import ClusterConfig, load_config
from cluster.configuration.genesis_file import load_genesis
from cluster.disk.checkpoint import copy_to_inspect, is_database
from cluster.disk.data_lock import SLAVE_LOCK_PREFIX, is_held, is_in_use
from cluster.disk.leveldb import LevelDBStore
from cluster.hosts.own_etcd import remembered, supervises
from cluster.local.directory.admin_port import ask_status
from cluster.local.directory.hosts import is_ours
from cluster.local.directory.layout import DataDirectory
from cluster.local.directory.shape import LOOPBACK
from cluster.local.options.changes import own_pace, with_rules
from cluster.local.options.table import SETTINGS, Lasts
from cluster.local.settings.starts import read_start, record_path
from cluster.local.settings.values import (
    USUAL_GATEWAY,
    VARIABLES,
    Source,
    Value,
    Values,
    configured,
    differing,
    from_environment,
)
from cluster.migration.directory import check_is_current
from quarkparsec.chain.genesis import Genesis
from quarkparsec.codec.durations import duration_text
from quarkparsec.errors import InvalidInput, QuarkparsecError, Unavailable
from quarkparsec.jsonrpc.views.rules import rules_view, values_view
from quarkparsec.network.urls import shown_url
from quarkparsec.operator_limits import TABLE
from quarkparsec.primitives.store import Reader
from quarkparsec.root.signers.role import NetworkSettings, StoredRole
from quarkparsec.root.store import RootStore
from quarkparsec.wire.autopilot import COPY_MB_PER_S, AutopilotSettings

_OF_EVERY_LAUNCHER: Final = ("log-level", "log-format", "console-level")

AUTOPILOT: Final = ("max-shards", "autopilot.on", "autopilot.replace-after", "autopilot.copy-rate")

_OTHERS: Final = "This machine"
_HEADINGS: Final = {"genesis": "The genesis file", "autopilot": "The autopilot", "rules": "Rules"}


class Report:
    """The settings of a data directory. If nothing runs there, they are those of a start without flags."""

    def __init__(self, directory: DataDirectory) -> None:
        """Raises QuarkparsecError, OSError."""
        self._directory: Final = directory
        self._start: Final = read_start(record_path(directory))
        self._is_recorded: Final = bool(self._start.command) and is_held(record_path(directory))
        locks = filter(is_held, sorted(directory.path.glob(f"{SLAVE_LOCK_PREFIX}*")))
        self._slaves: Final = [it.name.removeprefix(SLAVE_LOCK_PREFIX) for it in locks]
        self.is_running: Final = bool(self._slaves) or is_in_use(directory.path)
        self.values: Final[Values] = {}
        self.notes: Final[list[str]] = []
        try:
            config = load_config(directory.config)
            genesis = load_genesis(directory.path / config.genesis)
        except InvalidInput as mistake:
            if not self._is_recorded:
                raise
            self.values.update(self._start.values)
            self.notes.append(f"{mistake}. These are only the values of the start")
            return
        self._config: Final = config
        self._genesis: Final = genesis
        self._is_host: Final = self._start.command == "run-host" or (
            not self._start.command and config.masters[0].host != LOOPBACK
        )
        if self._is_recorded:
            self._take_record()
        elif self.is_running:
            self._take_unrecorded()
        else:
            self._take_next_start()
        self.values.setdefault("sync", self._start.first_sync(directory))
        self._take_host()
        self._take_slaves()
        self._take_chain()

    def _configured(self, config: ClusterConfig) -> Values:
        return self._start.remembered_in(configured(config, self._genesis), config)

    def _take_record(self) -> None:
        self.values.update(self._start.values)
        for name, now in self._configured(self._config).items():
            if name != "slaves" and now.value != self.values.get(name, now).value:
                self.notes.append(
                    f"{name} has been edited to {shown(now.value)}, which a process takes when it starts again"
                )

    def _take_unrecorded(self) -> None:
        """An earlier release runs here, or another supervisor, or only slaves do."""
        self.values.update(self._configured(self._config))
        pace_ms = self._config.min_epoch_ms
        if own_pace(self._directory.path, pace_ms) != pace_ms:
            self.values["min-epoch-ms"] = Value(pace_ms, Source.FLAG)
        self.values.update(
            dict.fromkeys((*_OF_EVERY_LAUNCHER, *VARIABLES), Value(None, Source.UNKNOWN))
        )
        self.notes.append(
            "no running `run` or `run-host` has recorded its start here, so its flags are unknown, "
            "and the files may have changed since"
        )

    def _take_next_start(self) -> None:
        config, values = self._config, self.values
        if self._is_host:
            values.update(self._configured(config))
        else:
            host = from_environment(SETTINGS["host"].option["envvar"], None)
            config = with_rules(config, {"host": host.value} if host.value else {})
            config = replace(
                config, min_epoch_ms=own_pace(self._directory.path, config.min_epoch_ms)
            )
            values.update(self._configured(config) | ({"host": host} if host.value else {}))
            if not config.follow:
                self._forget_ports()
            if self._genesis.development:
                self.notes.append("this is a development chain, so `run` needs --dev again")
        for name, it in SETTINGS.items():
            if it.lasts is Lasts.START and (name in _OF_EVERY_LAUNCHER or not self._is_host):
                default = it.option.get("default", False if it.option.get("is_flag") else None)
                values[name] = from_environment(it.option.get("envvar", ""), default)
        values.update({name: from_environment(name, usual) for name, usual in VARIABLES.items()})

    def _forget_ports(self) -> None:
        """`run` chooses a producer's ports for clients anew at each start."""
        usual = replace(self._config, gateways=[USUAL_GATEWAY])
        for name in (name for name, it in SETTINGS.items() if it.lasts is Lasts.FOLLOWER):
            port, last = SETTINGS[name].read(usual), SETTINGS[name].read(self._config)
            self.values[name] = Value(port, Source.DEFAULT)
            if last not in (None, port):
                self.notes.append(
                    f"cluster.json has {name} {last}, but `run` needs that flag again"
                )
            for other in self._config.gateways[1 : self._config.replicas]:
                self.values.pop(f"{other.name}.{name}", None)

    def _take_host(self) -> None:
        config = self._config
        if self._is_host and config.etcd is not None:
            runs = supervises(self._directory, config, None, is_usual=False)
            source = Source.REMEMBERED if remembered(self._directory) is runs else Source.DEFAULT
            self.values.setdefault("etcd", Value(runs, source))
        for host in filter(is_ours, config.zones or ()):
            self.values.setdefault("zone", Value(config.zone_of(host), Source.FILE))

    def _take_slaves(self) -> None:
        """A slave of `run-slave` has flags of its own, and has read the limits when it started."""
        names = {*_OF_EVERY_LAUNCHER, *VARIABLES, *TABLE}
        for slave in self._slaves:
            if is_held(path := record_path(self._directory, slave)):
                own = {name: it for name, it in read_start(path).values.items() if name in names}
                self.values.update(differing(slave, own, self.values))

    def _take_chain(self) -> None:
        genesis, values = self._genesis, self.values
        values["dev"] = Value(genesis.development, Source.CHAIN)
        values["genesis.chain_id"] = Value(genesis.chain_id, Source.CHAIN)
        first = at_first(self._config, genesis)
        try:
            found = self._read_chain().values
        except (QuarkparsecError, OSError) as error:
            self.notes.append(
                f"the rules, the shards and the autopilot are those with which the chain begins: {error}"
            )
            found, source = first, Source.FILE
        else:
            source = Source.CHAIN
        # The chain stores the autopilot's settings together, once one of them is changed.
        is_untouched = all(found.get(it, first[it]) == first[it] for it in AUTOPILOT)
        for name, value in found.items():
            if name.startswith("autopilot.") and is_untouched:
                values[name] = Value(value, Source.FILE if value is True else Source.DEFAULT)
            elif name not in values or (source is Source.CHAIN and values[name].value != value):
                values[name] = Value(value, source)

    def _read_chain(self) -> ChainSettings:
        if self.is_running:
            try:
                return asked(self._directory)
            except QuarkparsecError as error:
                self.notes.append(f"the cluster doesn't answer: {error}")
        found = stored(self._directory, self._config, self._genesis)
        if self.is_running or self._is_host:
            self.notes.append(f"this host has the chain up to block {found.block:,}")
        return found


# The settings that the chain holds, or the masters beside it: rules, shards, slaves, sources and the autopilot.


class ChainSettings(NamedTuple):
    """The values at a block, by their names."""

    block: int
    values: dict[str, Any]


def asked(directory: DataDirectory) -> ChainSettings:
    """Ask the cluster that runs in `directory`. Raises QuarkparsecError."""
    status = ask_status(directory.path)
    values = {"shards": status.shard_count, "slaves": len(status.slaves), **_rules(status.rules)}
    if status.network.role != "follower":
        values["follow"] = []
    elif status.network.sources:  # it names none before it has begun to ask them
        values["follow"] = [source.url for source in status.network.sources]
    if told := status.autopilot:
        after_ms, rate = (
            1_000 * told.replace_after_seconds,
            told.copy_megabytes_per_second or COPY_MB_PER_S,
        )
        values |= _autopilot(AutopilotSettings(told.on, told.max_shards, after_ms, 0, rate))
    return ChainSettings(status.epoch, values)


def stored(directory: DataDirectory, config: ClusterConfig, genesis: Genesis) -> ChainSettings:
    """What the newest root chain in the directory has, read from a copy. Raises QuarkparsecError, OSError."""
    check_is_current(directory.path)
    found = []
    where = directory.path if os.access(directory.path, os.W_OK) else None  # for hard links
    for path in filter(is_database, (directory.path / it.name for it in config.masters)):
        with TemporaryDirectory(prefix=FOLDER_PREFIX, dir=where) as folder:
            copy_to_inspect(path, Path(folder, "root"), is_locked=False)
            with closing(LevelDBStore(Path(folder, "root"))) as store:
                found += [_read(store, config, genesis)] if RootStore(store).is_begun() else []
    if not found:
        raise Unavailable("this directory has no root chain")
    return max(found, key=lambda each: each.block)


def at_first(config: ClusterConfig, genesis: Genesis) -> dict[str, Any]:
    """What the files give a new chain."""
    rules = _rules(values_view(genesis.rules))
    return {"shards": genesis.shard_count, **_autopilot(config.autopilot_defaults), **rules}


def _read(store: Reader, config: ClusterConfig, genesis: Genesis) -> ChainSettings:
    chain, role, urls = RootStore(store), StoredRole.read(store), config.follow or ()
    head, topology = chain.head(), chain.topology()
    named = () if role.follows is False else role.sources
    sources = (*named, *urls) if role.is_follower(NetworkSettings(urls, {})) else ()
    values = {
        "shards": head.shard_count,
        "slaves": len(topology.slaves),
        "follow": [shown_url(each) for each in dict.fromkeys(sources)],
        **_autopilot(config.autopilot_defaults.changed_to(topology.autopilot)),
        **_rules(rules_view(head, genesis.rules)),
    }
    return ChainSettings(head.number, values)


def _autopilot(settings: AutopilotSettings) -> dict[str, Any]:
    values = (
        settings.max_shards,
        settings.is_on,
        duration_text(settings.replace_after_ms),
        settings.copy_mb_per_s,
    )
    return dict(zip(AUTOPILOT, values, strict=True))


def _rules(view: dict[str, Any]) -> dict[str, Any]:
    """The rules by their names in JSON-RPC, with decimal numbers."""
    texts = ("fork", "coinbase", "producer", "owner")
    return {
        f"rules.{name}": int(it, 16) if isinstance(it, str) and name not in texts else it
        for name, it in view.items()
        if name not in ("since", "trueBlocks", "nextProposal", "upcoming")
    }


# The settings as lines for people.


def lines(values: Values) -> Iterator[str]:
    """A line for each setting, under the headings of `run --help`. The value is last, because it may be long."""
    yield "Each line has a name, a source and a value."
    headings = *(it.heading for it in SETTINGS.values()), _OTHERS, *_HEADINGS.values()
    for heading in dict.fromkeys(headings):
        if not (names := [name for name in values if _heading_of(name) == heading]):
            continue
        yield f"\n{heading}:"
        width = max(map(len, names))
        for name in names:
            it = values[name]
            yield f"  {name:{width}}  {it.source:11}  {_text_of(name, it)}".rstrip()


def _text_of(name: str, it: Value) -> str:
    if it.source is Source.UNKNOWN:
        return ""
    if name in ("rules.senders", "rules.deployers") and not it.value:
        return "everybody"
    if name in TABLE:
        _, limit = TABLE[name]
        if limit.can_be_lifted and it.value == limit.unit.write(limit.most):
            return f"{shown(it.value)}, which is as good as no limit"
    return shown(it.value)


def _heading_of(name: str) -> str:
    if name in SETTINGS:
        return SETTINGS[name].heading
    return _HEADINGS.get(name.partition(".")[0], _OTHERS)


def shown(value: object) -> str:
    """A value as its flag takes it."""
    if isinstance(value, list):
        return ",".join(map(shown, value)) or "none"
    if isinstance(value, dict):  # one of the chain's members
        return f"{value['label']}={value['address']}"
    return str(value).lower() if value is None or isinstance(value, bool) else str(value)
