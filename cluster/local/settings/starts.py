"""A launcher's record of the settings with which it has started, in the folder `run`.

cluster.json records neither the flags of one start, nor who wrote a value, and it may have been edited since.
A launcher locks its record for as long as it runs. Only `quarkparsec settings` depends on it.
"""

from collections.abc import Callable
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Final

import click
import msgspec
from click.core import ParameterSource

from cluster.configuration.cluster_file import ClusterConfig, load_config
from cluster.configuration.genesis_file import load_genesis
from cluster.disk import bounded
from cluster.disk.data_lock import DataLock
from cluster.disk.durable import write_file
from cluster.local.directory.layout import DataDirectory
from cluster.local.directory.rollback import Rollback
from cluster.local.options.table import SETTINGS, Lasts
from cluster.local.settings.values import (
    VARIABLES,
    Source,
    Value,
    Values,
    configured,
    from_environment,
)
from quarkparsec.codec.json_text import read_typed_json
from quarkparsec.errors import MALFORMED, InvalidInput, QuarkparsecError

_GIVEN: Final[dict[ParameterSource | None, Source]] = {
    ParameterSource.COMMANDLINE: Source.FLAG,
    ParameterSource.ENVIRONMENT: Source.ENVIRONMENT,
}


class Start(msgspec.Struct, frozen=True):
    """The settings with which a launcher has started."""

    command: str = ""
    """The launcher: run, run-host or run-slave; "" if there is no record."""
    values: Values = {}

    def remembered_in(self, values: Values, config: ClusterConfig) -> Values:
        """Return `values`, marking as remembered those that a flag of this or an earlier start has written into
        `config`."""
        lasting = {Lasts.REMEMBERED, Lasts.FIXED, *[Lasts.FOLLOWER] * bool(config.follow)}
        return values | {
            name: Value(recorded.value, Source.REMEMBERED)
            for name, recorded in self.values.items()
            if name in SETTINGS.keys() & values.keys()
            and SETTINGS[name].lasts in lasting
            and recorded.source in (*_GIVEN.values(), Source.REMEMBERED)
            and recorded.value == values[name].value
        }

    def first_sync(self, directory: DataDirectory) -> Value:
        """Return the `--sync` mode with which the cluster in `directory` was created. Only these records preserve
        it."""
        if (sync := self.values.get("sync")) is not None:
            return Value(sync.value, Source.REMEMBERED) if sync.source is Source.FLAG else sync
        if directory.chains:
            return Value(None, Source.UNKNOWN)
        return Value(SETTINGS["sync"].option["default"], Source.DEFAULT)


def record_path(directory: DataDirectory, slave: str = "") -> Path:
    """Return the path of the record of `run` and `run-host`, or of the `run-slave` of `slave`."""
    return directory.run / (f"{slave}.start.json" if slave else "start.json")


def read_start(path: Path) -> Start:
    """Read the record at `path`. Returns an empty one if the file is missing or damaged."""
    with suppress(OSError, InvalidInput, *MALFORMED):
        return read_typed_json(bounded.read_file(path, bounded.NOTE), Start)
    return Start()


def record_start(
    command: str,
    directory: DataDirectory,
    locks: ExitStack,
    rollback: Rollback,
    *,
    slave: str = "",
    applies: Callable[[str], bool] = lambda _: True,
) -> None:
    """Record the settings of the running command. `applies`: whether its flag for a field holds in this directory."""
    context, path = click.get_current_context(), record_path(directory, slave)
    with suppress(OSError, QuarkparsecError):  # no start may fail for this, even on a full disk
        config = load_config(directory.config)
        values = configured(config, load_genesis(directory.path / config.genesis))
        former = read_start(record_path(directory))
        values = former.remembered_in(values, config) | {"sync": former.first_sync(directory)}
        for name, setting in SETTINGS.items():
            source = _GIVEN.get(context.get_parameter_source(setting.parameter))
            if not applies(setting.field) or setting.parameter not in context.params:
                continue
            if name == "sync":
                if source and not directory.chains:  # later starts ignore the flag
                    values[name] = Value(context.params[setting.parameter], source)
            elif setting.lasts is Lasts.START:
                values[name] = Value(context.params[setting.parameter], source or Source.DEFAULT)
            elif command == "run" and name in values:  # the others' --host isn't for clients
                is_chosen_anew = setting.lasts is Lasts.FOLLOWER and not config.follow
                otherwise = Source.DEFAULT if is_chosen_anew else values[name].source
                values[name] = Value(values[name].value, source or otherwise)
        if source := _GIVEN.get(context.get_parameter_source("runs_etcd")):
            values["etcd"] = Value(context.params["runs_etcd"], source)
        values |= {name: from_environment(name, usual) for name, usual in VARIABLES.items()}
        rollback.watch(path)
        write_file(path, msgspec.json.encode(Start(command, values)))
        locks.enter_context(DataLock(path.parent, path.name)).share()
