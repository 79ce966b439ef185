"""The options with which `restore` and `backup --verify` read a repository."""

import os
from contextlib import suppress
from datetime import datetime
from pathlib import Path
from typing import Any, Final

import click
from click.core import ParameterSource

from cluster.command_line.command import Option
from cluster.command_line.options import UserPath, together
from quarkparsec.maintenance.backups.restore_plan import RestoreTarget
from quarkparsec.maintenance.backups.settings import parse_bucket_url

HEADING: Final = "From a continuous backup"


class PathOrBucket(UserPath):
    """A path, or a bucket's URL as a string, because a Path would drop one of the URL's slashes."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        is_url = "://" in os.fspath(value) and not os.path.lexists(value)
        return value if is_url else super().convert(value, param, ctx)


def is_repository(source: Path | str) -> bool:
    """Return whether `source` is a continuous backup's folder or bucket, not a backup file. Raises InvalidInput."""
    if isinstance(source, str):
        parse_bucket_url(source)
    return isinstance(source, str) or source.is_dir()


def _read_time(_: object, __: object, text: str | None) -> int | None:
    """Convert `text`, an ISO 8601 time or a Unix time, to a Unix time. Raises click.BadParameter."""
    if text is None:
        return None
    with suppress(ValueError, OverflowError):
        is_timestamp = text.isascii() and text.isdecimal() and len(text) != len("20270131")
        return int(text) if is_timestamp else int(datetime.fromisoformat(text).timestamp())
    raise click.BadParameter(
        f"{text[:40]!r} is neither a time such as 2027-01-31T14:05:00Z nor seconds since 1970"
    )


def _option(*names: str, **options: Any) -> Any:
    return click.option(*names, cls=Option, heading=HEADING, **options)


_BLOCK: Final = click.IntRange(0, 2**61)

key_and_timeline_options: Final = together(
    _option(
        "--identity",
        "key_files",
        type=UserPath(),
        multiple=True,
        help="File with a private key of age or SSH, for an encrypted backup. Can be repeated.",
    ),
    _option(
        "--timeline",
        type=click.IntRange(1),
        metavar="N",
        help="The timeline to read.",
        show_default="the latest; to verify, all",
    ),
)

target_options: Final = together(
    _option("--to-block", type=_BLOCK, metavar="BLOCK", help="Restore up to this block."),
    _option(
        "--to-time",
        callback=_read_time,
        metavar="TIME",
        help="Restore up to the last block at or before this time, such as 2027-01-31T14:05:00Z. "
        "Without a zone, it is local time.",
    ),
    _option(
        "--full-backup",
        type=_BLOCK,
        metavar="BLOCK",
        help="Start from the full backup of this block.",
        show_default="the latest before the target",
    ),
)


def pop_target(options: dict[str, Any]) -> RestoreTarget:
    """Remove the options that select a restore target from `options`, and return the target.

    Raises click.UsageError.
    """
    names = "to_block", "to_time", "timeline", "full_backup"
    target = RestoreTarget(*(options.pop(name, None) for name in names))
    if target.block is not None and target.time_s is not None:
        raise click.UsageError("use either --to-block or --to-time")
    return target


def check_no_repository_options(context: click.Context) -> None:
    """Raise click.UsageError if the command line has an option that only applies to a continuous backup."""
    for option in context.command.params:
        source = context.get_parameter_source(option.name or "")
        if getattr(option, "heading", "") == HEADING and source is ParameterSource.COMMANDLINE:
            raise click.UsageError(
                f"{option.opts[0]} is for the folder or the bucket of a continuous backup, not for one file"
                + "; first decrypt that with `age --decrypt`" * (option.name == "key_files")
            )
