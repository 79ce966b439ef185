"""Gathers the settings in force from the files, the launchers' records, the environment and the chain."""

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
from cluster.local.options.changes import configured_min_epoch_ms, with_rules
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
        """Collect the settings of `directory` in `values`, and remarks in `notes`.

        Raises QuarkparsecError, OSError.
        """
        self._directory: Final = directory
        self._start: Final = read_start(record_path(directory))
        self._is_recorded: Final = bool(self._start.command) and is_held(record_path(directory))
        locks = filter(is_held, sorted(directory.path.glob(f"{SLAVE_LOCK_PREFIX}*")))
        self._slaves: Final = [lock.name.removeprefix(SLAVE_LOCK_PREFIX) for lock in locks]
        self.is_running: Final = bool(self._slaves) or is_in_use(directory.path)
        self.values: Final[Values] = {}
        self.notes: Final[list[str]] = []
        try:
            config = load_config(directory.config)
            genesis = load_genesis(directory.path / config.genesis)
        except InvalidInput as error:
            if not self._is_recorded:
                raise
            self.values.update(self._start.values)
            self.notes.append(f"{error}. These are only the values of the start")
            return
        self._config: Final = config
        self._genesis: Final = genesis
        self._is_host: Final = self._start.command == "run-host" or (
            not self._start.command and config.masters[0].host != LOOPBACK
        )
        if self._is_recorded:
            self._add_recorded()
        elif self.is_running:
            self._add_unrecorded()
        else:
            self._add_next_start()
        self.values.setdefault("sync", self._start.first_sync(directory))
        self._add_host()
        self._add_slaves()
        self._add_chain()

    def _configured(self, config: ClusterConfig) -> Values:
        """Return the settings in `config`, marking those that came from remembered flags."""
        return self._start.remembered_in(configured(config, self._genesis), config)

    def _add_recorded(self) -> None:
        """Add the values that the running launcher recorded at its start, and note later edits of cluster.json."""
        self.values.update(self._start.values)
        for name, current in self._configured(self._config).items():
            if name != "slaves" and current.value != self.values.get(name, current).value:
                self.notes.append(
                    f"{name} has been edited to {_format_value(current.value)}, "
                    "which takes effect when a process restarts"
                )

    def _add_unrecorded(self) -> None:
        """Add the files' values for a cluster that runs without a record of its start.

        That happens under an earlier release or another supervisor, or if only slaves run.
        """
        self.values.update(self._configured(self._config))
        interval_ms = self._config.min_epoch_ms
        if configured_min_epoch_ms(self._directory.path, interval_ms) != interval_ms:
            self.values["min-epoch-ms"] = Value(interval_ms, Source.FLAG)
        self.values.update(
            dict.fromkeys((*_OF_EVERY_LAUNCHER, *VARIABLES), Value(None, Source.UNKNOWN))
        )
        self.notes.append(
            "no running `run` or `run-host` has recorded its start here, so its flags are unknown, "
            "and the files may have changed since"
        )

    def _add_next_start(self) -> None:
        """Add the values that a stopped cluster would have if it were started without flags."""
        config, values = self._config, self.values
        if self._is_host:
            values.update(self._configured(config))
        else:
            host = from_environment(SETTINGS["host"].option["envvar"], None)
            config = with_rules(config, {"host": host.value} if host.value else {})
            config = replace(
                config,
                min_epoch_ms=configured_min_epoch_ms(self._directory.path, config.min_epoch_ms),
            )
            values.update(self._configured(config) | ({"host": host} if host.value else {}))
            if not config.follow:
                self._reset_ports()
            if self._genesis.development:
                self.notes.append("this is a development chain, so `run` needs --dev again")
        for name, setting in SETTINGS.items():
            if setting.lasts is Lasts.START and (name in _OF_EVERY_LAUNCHER or not self._is_host):
                default = setting.option.get(
                    "default", False if setting.option.get("is_flag") else None
                )
                values[name] = from_environment(setting.option.get("envvar", ""), default)
        values.update({name: from_environment(name, usual) for name, usual in VARIABLES.items()})

    def _reset_ports(self) -> None:
        """Reset the client ports to their defaults, because `run` doesn't remember them for a producer."""
        usual = replace(self._config, gateways=[USUAL_GATEWAY])
        for name in (
            name for name, setting in SETTINGS.items() if setting.lasts is Lasts.FOLLOWER
        ):
            port, last = SETTINGS[name].read(usual), SETTINGS[name].read(self._config)
            self.values[name] = Value(port, Source.DEFAULT)
            if last not in (None, port):
                self.notes.append(
                    f"cluster.json has {name} {last}, but `run` needs that flag again"
                )
            for other in self._config.gateways[1 : self._config.replicas]:
                self.values.pop(f"{other.name}.{name}", None)

    def _add_host(self) -> None:
        """Add whether this host runs its etcd member, and its zone."""
        config = self._config
        if self._is_host and config.etcd is not None:
            runs = supervises(self._directory, config, None, is_usual=False)
            source = Source.REMEMBERED if remembered(self._directory) is runs else Source.DEFAULT
            self.values.setdefault("etcd", Value(runs, source))
        for host in filter(is_ours, config.zones or ()):
            self.values.setdefault("zone", Value(config.zone_of(host), Source.FILE))

    def _add_slaves(self) -> None:
        """Add the differing values of each slave of `run-slave`, which has its own flags and read the limits at its
        start.
        """
        names = {*_OF_EVERY_LAUNCHER, *VARIABLES, *TABLE}
        for slave in self._slaves:
            if is_held(path := record_path(self._directory, slave)):
                own = {
                    name: entry for name, entry in read_start(path).values.items() if name in names
                }
                self.values.update(differing(slave, own, self.values))

    def _add_chain(self) -> None:
        """Add the settings that the chain stores, or their initial values if it can't be read."""
        genesis, values = self._genesis, self.values
        values["dev"] = Value(genesis.development, Source.CHAIN)
        values["genesis.chain_id"] = Value(genesis.chain_id, Source.CHAIN)
        first = _initial_chain_settings(self._config, genesis)
        try:
            found = self._read_chain().values
        except (QuarkparsecError, OSError) as error:
            self.notes.append(
                f"the rules, the shards and the autopilot are shown with their initial values: {error}"
            )
            found, source = first, Source.FILE
        else:
            source = Source.CHAIN
        # The chain stores the autopilot's settings together, once one of them is changed.
        is_untouched = all(found.get(name, first[name]) == first[name] for name in AUTOPILOT)
        for name, value in found.items():
            if name.startswith("autopilot.") and is_untouched:
                values[name] = Value(value, Source.FILE if value is True else Source.DEFAULT)
            elif name not in values or (source is Source.CHAIN and values[name].value != value):
                values[name] = Value(value, source)

    def _read_chain(self) -> ChainSettings:
        """Read the chain's settings from the running cluster, or else from its databases."""
        if self.is_running:
            try:
                return _query_chain_settings(self._directory)
            except QuarkparsecError as error:
                self.notes.append(f"the cluster doesn't answer: {error}")
        found = _stored_chain_settings(self._directory, self._config, self._genesis)
        if self.is_running or self._is_host:
            self.notes.append(f"this host has the chain up to block {found.block:,}")
        return found


class ChainSettings(NamedTuple):
    """The settings that the chain or its masters store: rules, shards, slaves, sources and the autopilot."""

    block: int
    values: dict[str, Any]


def _query_chain_settings(directory: DataDirectory) -> ChainSettings:
    """Query the chain's settings from the cluster that runs in `directory`. Raises QuarkparsecError."""
    status = ask_status(directory.path)
    values = {"shards": status.shard_count, "slaves": len(status.slaves), **_rules(status.rules)}
    if status.network.role != "follower":
        values["follow"] = []
    elif status.network.sources:  # the list is empty until the follower has contacted them
        values["follow"] = [source.url for source in status.network.sources]
    if autopilot := status.autopilot:
        after_ms, rate = (
            1_000 * autopilot.replace_after_seconds,
            autopilot.copy_megabytes_per_second or COPY_MB_PER_S,
        )
        values |= _autopilot(
            AutopilotSettings(autopilot.on, autopilot.max_shards, after_ms, 0, rate)
        )
    return ChainSettings(status.epoch, values)


def _stored_chain_settings(
    directory: DataDirectory, config: ClusterConfig, genesis: Genesis
) -> ChainSettings:
    """Read the chain's settings from a copy of the newest root chain in `directory`.

    Raises QuarkparsecError, OSError.
    """
    check_is_current(directory.path)
    found = []
    where = directory.path if os.access(directory.path, os.W_OK) else None  # for hard links
    for path in filter(is_database, (directory.path / master.name for master in config.masters)):
        with TemporaryDirectory(prefix=FOLDER_PREFIX, dir=where) as folder:
            copy_to_inspect(path, Path(folder, "root"), is_locked=False)
            with closing(LevelDBStore(Path(folder, "root"))) as store:
                found += [_read(store, config, genesis)] if RootStore(store).is_begun() else []
    if not found:
        raise Unavailable("this directory has no root chain")
    return max(found, key=lambda settings: settings.block)


def _initial_chain_settings(config: ClusterConfig, genesis: Genesis) -> dict[str, Any]:
    """Return the chain's settings that `config` and `genesis` give a new chain."""
    rules = _rules(values_view(genesis.rules))
    return {"shards": genesis.shard_count, **_autopilot(config.autopilot_defaults), **rules}


def _read(store: Reader, config: ClusterConfig, genesis: Genesis) -> ChainSettings:
    """Read the chain's settings at the head of the root chain in `store`."""
    chain, role, urls = RootStore(store), StoredRole.read(store), config.follow or ()
    head, topology = chain.head(), chain.topology()
    named = () if role.follows is False else role.sources
    sources = (*named, *urls) if role.is_follower(NetworkSettings(urls, {})) else ()
    values = {
        "shards": head.shard_count,
        "slaves": len(topology.slaves),
        "follow": [shown_url(url) for url in dict.fromkeys(sources)],
        **_autopilot(config.autopilot_defaults.changed_to(topology.autopilot)),
        **_rules(rules_view(head, genesis.rules)),
    }
    return ChainSettings(head.number, values)


def _autopilot(settings: AutopilotSettings) -> dict[str, Any]:
    """Return the autopilot's `settings` by their names in the report."""
    values = (
        settings.max_shards,
        settings.is_on,
        duration_text(settings.replace_after_ms),
        settings.copy_mb_per_s,
    )
    return dict(zip(AUTOPILOT, values, strict=True))


def _rules(view: dict[str, Any]) -> dict[str, Any]:
    """Return the rules in the JSON-RPC `view` by their names in the report, with quantities as integers."""
    texts = ("fork", "coinbase", "producer", "owner")
    return {
        f"rules.{name}": int(value, 16) if isinstance(value, str) and name not in texts else value
        for name, value in view.items()
        if name not in ("since", "trueBlocks", "nextProposal", "upcoming")
    }


def format_settings(values: Values) -> Iterator[str]:
    """Yield a line for each of `values`, under the headings of `run --help`.

    The value is last, because it may be long.
    """
    yield "Each line has a name, a source and a value."
    headings = *(setting.heading for setting in SETTINGS.values()), _OTHERS, *_HEADINGS.values()
    for heading in dict.fromkeys(headings):
        if not (names := [name for name in values if _heading_of(name) == heading]):
            continue
        yield f"\n{heading}:"
        width = max(map(len, names))
        for name in names:
            entry = values[name]
            yield f"  {name:{width}}  {entry.source:11}  {_text_of(name, entry)}".rstrip()


def _text_of(name: str, entry: Value) -> str:
    """Format the value of the setting `name` for its line."""
    if entry.source is Source.UNKNOWN:
        return ""
    if name in ("rules.senders", "rules.deployers") and not entry.value:
        return "everybody"
    if name in TABLE:
        _, limit = TABLE[name]
        if limit.can_be_lifted and entry.value == limit.unit.write(limit.most):
            return f"{_format_value(entry.value)}, which is as good as no limit"
    return _format_value(entry.value)


def _heading_of(name: str) -> str:
    if name in SETTINGS:
        return SETTINGS[name].heading
    return _HEADINGS.get(name.partition(".")[0], _OTHERS)


def _format_value(value: object) -> str:
    """Format `value` as its flag would take it."""
    if isinstance(value, list):
        return ",".join(map(_format_value, value)) or "none"
    if isinstance(value, dict):  # one of the chain's members
        return f"{value['label']}={value['address']}"
    return str(value).lower() if value is None or isinstance(value, bool) else str(value)
