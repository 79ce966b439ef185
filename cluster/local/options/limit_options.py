"""The flags for the limits that an operator sets, made from the table in quarkparsec/operator_limits.py.

They are kept in cluster.json, so a later start needs them only to change something.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

import click
import msgspec

from cluster.command_line.command import Switch
from cluster.configuration.cluster_file import ClusterConfig
from quarkparsec.errors import InvalidInput
from quarkparsec.operator_limits import DEFAULT_LIMITS, SWITCH, TABLE, Written, read_limit


def limit_options(command: Callable[..., Any]) -> Callable[..., Any]:
    """Add these options to a command."""
    for name, (field, limit) in reversed(list(TABLE.items())):
        command = click.option(
            f"--{name}",
            field,
            metavar=limit.unit.name,
            cls=Switch if limit.unit is SWITCH else click.Option,
            callback=partial(_check, name),
            help=limit.meaning,
            show_default=f"as before, or {DEFAULT_LIMITS.written(name)}",
        )(command)
    return command


def limits_of(options: dict[str, Any]) -> dict[str, Written]:
    """Take these options out of a command's options. Returns those that were given, by their names."""
    given = {name: options.pop(field) for name, (field, _) in TABLE.items()}
    return {name: value for name, value in given.items() if value is not None}


def with_limits(config: ClusterConfig, given: Mapping[str, Written]) -> ClusterConfig:
    """A copy of the configuration with these limits. Defaults are left out, so that earlier releases can read it."""
    if not given:
        return config
    changed = {
        name: value
        for name, value in {**(config.limits or {}), **given}.items()
        if read_limit(name, value) != getattr(DEFAULT_LIMITS, TABLE[name][0])
    }
    return msgspec.structs.replace(config, limits=changed or msgspec.UNSET)


def _check(name: str, _: object, __: object, text: str | None) -> Written | None:
    if text is None:
        return None
    try:
        read_limit(name, text)
    except InvalidInput as error:
        raise click.BadParameter(str(error)) from error
    return int(text) if text.isdecimal() and int(text) < 2**63 else text
