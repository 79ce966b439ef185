"""Gathers the settings in force from the files, the launchers' records, the environment and the chain."""

from __future__ import annotations

from typing import Final

from msgspec.structs import replace

from cluster.commands.settings import chain
from cluster.commands.settings.text import shown
from cluster.configuration.cluster_file import ClusterConfig, load_config
from cluster.configuration.genesis_file import load_genesis
from cluster.disk.data_lock import SLAVE_LOCK_PREFIX, is_held, is_in_use
from cluster.hosts.own_etcd import remembered, supervises
from cluster.local.directory.hosts import is_ours
from cluster.local.directory.layout import DataDirectory
from cluster.local.directory.shape import LOOPBACK
from cluster.local.options.client_rules import with_rules
from cluster.local.options.pace_override import own_pace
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
from quarkparsec.errors import InvalidInput, QuarkparsecError
from quarkparsec.operator_limits import TABLE

_OF_EVERY_LAUNCHER: Final = ("log-level", "log-format", "console-level")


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
        first = chain.at_first(self._config, genesis)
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
        is_untouched = all(found.get(it, first[it]) == first[it] for it in chain.AUTOPILOT)
        for name, value in found.items():
            if name.startswith("autopilot.") and is_untouched:
                values[name] = Value(value, Source.FILE if value is True else Source.DEFAULT)
            elif name not in values or (source is Source.CHAIN and values[name].value != value):
                values[name] = Value(value, source)

    def _read_chain(self) -> chain.ChainSettings:
        if self.is_running:
            try:
                return chain.asked(self._directory)
            except QuarkparsecError as error:
                self.notes.append(f"the cluster doesn't answer: {error}")
        found = chain.stored(self._directory, self._config, self._genesis)
        if self.is_running or self._is_host:
            self.notes.append(f"this host has the chain up to block {found.block:,}")
        return found
