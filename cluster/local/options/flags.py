"""Gives commands their options from the table, and reads what a command line changes."""

from collections.abc import Callable, Mapping
from functools import wraps
from pathlib import Path
from typing import Any

import click

from cluster.command_line.options import together
from cluster.local.options.table import SETTINGS, Lasts
from cluster.runtime.logs import LogOptions
from quarkparsec.codec.quantities import data


def flags(*names: str) -> Callable[[Callable[..., Any]], Callable[..., Any]]:
    """Return a decorator that adds the options with these `names`, or under these headings, to a command."""
    return together(
        *(
            click.option(
                *setting.flags,
                setting.parameter,
                heading=setting.heading,
                lasts=setting.lasts,
                **setting.option,
            )
            for setting in SETTINGS.values()
            if setting.name in names or setting.heading in names
        )
    )


def log_options(command: Callable[..., None]) -> Callable[..., None]:
    """Add the options for logs to a command. It gets them as `logs`, with `--console-level` if it has that."""

    @wraps(command)
    def with_logs(
        log_level: str, log_format: str, console_level: str = "off", **others: Any
    ) -> None:
        command(logs=LogOptions(log_level, log_format, console_level), **others)

    return flags("log-level", "log-format")(with_logs)


def changes_of(options: Mapping[str, Any]) -> dict[str, Any]:
    """Return the given `options` that are remembered, by their fields in cluster.json."""
    changes = {}
    for setting in SETTINGS.values():
        value = options.get(setting.parameter)
        if isinstance(value, Path):  # links aren't resolved: a renewal points them at other files
            value = str(value.absolute())
        is_given = value if setting.option.get("multiple") else value is not None
        if is_given and setting.lasts is Lasts.REMEMBERED:
            changes[setting.field] = data(value) if isinstance(value, bytes) else value
    return changes
