"""Options that several commands share."""

from __future__ import annotations

import os
import re
from collections.abc import Callable
from functools import wraps
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import click
from click.shell_completion import CompletionItem

from cluster import GENESIS_FILES
from cluster.limits import START_TIMEOUT_MS
from cluster.runtime.logs import LEVELS, LogOptions
from quarkparsec.chain.genesis.values import read_checked_address
from quarkparsec.codec.quantities import parse_data
from quarkparsec.errors import InvalidInput
from quarkparsec.limits import SHARDS_MAX
from quarkparsec.types import Hash32, Recipient
from quarkparsec.wire.autopilot import check_max_shards


class UserPath(click.Path):
    """A path as people write it: `~` is the home folder, even in `--data-dir=~/data`, where the shell keeps it."""

    def __init__(self) -> None:
        super().__init__(path_type=Path)

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        if not os.fspath(value):  # from a shell variable that is not set
            self.fail("the path is empty", param, ctx)
        return super().convert(os.path.expanduser(value), param, ctx)


class GenesisPath(UserPath):
    """A genesis file, or the name of one that comes with the node. `./testnet` is a file of that name."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        included = {path.stem: path for path in GENESIS_FILES.glob("*.json")}
        return super().convert(included.get(value, value), param, ctx)

    def shell_complete(
        self, ctx: click.Context, param: click.Parameter, incomplete: str
    ) -> list[CompletionItem]:
        names = sorted(path.stem for path in GENESIS_FILES.glob("*.json"))
        found = [CompletionItem(name) for name in names if name.startswith(incomplete)]
        return found + super().shell_complete(ctx, param, incomplete)


data_dir_option: Final = click.option(
    "--data-dir",
    type=UserPath(),
    default=Path("data"),
    help="Data directory of the cluster.",
)

_log_level_option: Final = click.option(
    "--log-level",
    type=click.Choice(LEVELS[:-1]),
    default="info",
    help="Log messages of this level and above.",
)

_log_format_option: Final = click.option(
    "--log-format",
    "--log.format",
    "log_format",
    type=click.Choice(["text", "json"]),
    default="text",
    envvar="QUARKPARSEC_LOG_FORMAT",
    show_envvar=True,
    help="Lines for people, or one JSON object per line.",
)

console_level_option: Final = click.option(
    "--console-level",
    type=click.Choice([*LEVELS[:-1], "off"]),
    default="warning",
    help="Also print the processes' log messages of this level and above.",
)

start_timeout_option: Final = click.option(
    "--start-timeout-s",
    type=click.FloatRange(1),
    default=START_TIMEOUT_MS / 1000,
    help="Seconds to wait for a start that makes no progress.",
)


def check_shards_max(shards: int) -> None:
    """Raise InvalidInput if a new chain may not have so many shards."""
    if shards > SHARDS_MAX:
        raise InvalidInput(f"{shards} shards are more than the maximum of {SHARDS_MAX}")


if TYPE_CHECKING:
    ValueType = click.ParamType
else:

    class ValueType(click.ParamType):
        """`click.ParamType[T]`, also for the versions of click in which that class isn't generic."""

        def __class_getitem__(cls, _: type) -> type:
            return cls


class Url(ValueType[str]):
    """The URL of a node. As with curl, `http://` may be left out."""

    name = "url"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> str:
        return str(value) if "://" in value else f"http://{value}"


class Names(ValueType[tuple[str, ...]]):
    """Names with commas between them."""

    name = "names"

    def convert(
        self, value: Any, param: click.Parameter | None, ctx: click.Context | None
    ) -> tuple[str, ...]:
        return tuple(name.strip().rstrip("/") for name in value.split(",") if name.strip())


class Account(ValueType[Recipient]):
    """An ordinary address. With capital letters, its checksum must be right."""

    name = "address"

    def convert(
        self, value: Any, param: click.Parameter | None, ctx: click.Context | None
    ) -> Recipient:
        try:
            return read_checked_address(value)
        except InvalidInput as error:
            self.fail(str(error), param, ctx)


class BlockHash(ValueType[Hash32]):
    """The hash of a block."""

    name = "hash"

    def convert(
        self, value: Any, param: click.Parameter | None, ctx: click.Context | None
    ) -> Hash32:
        try:
            return Hash32(parse_data(value.strip(), size=32))
        except InvalidInput:
            self.fail("a block's hash is 0x and 64 hex digits", param, ctx)


def cores_option(whose: str) -> Callable[[Callable[..., None]], Callable[..., None]]:
    """The option `--cores`, for the processes of what `whose` names."""
    return click.option(
        "--cores",
        type=click.IntRange(1),
        envvar="QUARKPARSEC_CORES",
        show_envvar=True,
        help=f"Choose the slaves and gateways of {whose} for this many cores.",
        show_default="those that its affinity and cgroups allow",
    )


def zone_name(text: str) -> str:
    """The type of an option that names a zone. Raises ValueError."""
    if not re.fullmatch(r"[\w./-]{1,63}", text):
        raise ValueError(
            f"{text!r} is no zone's name: that has up to 63 letters, digits, and . / - _"
        )
    return text


def anchor_option(effect: str) -> Callable[[Callable[..., None]], Callable[..., None]]:
    """The option `--anchor`. `effect` ends its help."""
    words = f"The hash of a recent block that you trust. {effect}"
    return click.option("--anchor", "--trusted-block", "anchor", type=BlockHash(), help=words)


def follow_options(command: Callable[..., None]) -> Callable[..., None]:
    """Add `--follow`, `--trust` and `--anchor` to a command that makes a cluster."""
    follow_option = click.option(
        "--follow",
        type=Url(),
        multiple=True,
        help="Follow the chain from this node, and check every block. Can be repeated. "
        "With `URL#token-file=PATH`, its token comes from that file, and can be renewed there.",
        show_default="as before, or produce",
    )
    trust_option = click.option(
        "--trust", type=Account(), help="The first producer, if the genesis file names none."
    )
    anchored = anchor_option("A follower shows no blocks until it has that one.")
    return follow_option(trust_option(anchored(command)))


def log_options(command: Callable[..., None]) -> Callable[..., None]:
    """Add the options for logs to a command. It gets them as `logs`, with `--console-level` if it has that."""

    @wraps(command)
    def with_logs(
        log_level: str, log_format: str, console_level: str = "off", **others: Any
    ) -> None:
        command(logs=LogOptions(log_level, log_format, console_level), **others)

    return _log_level_option(_log_format_option(with_logs))


def together(*options: Callable[..., Any]) -> Callable[[Callable[..., Any]], Callable[..., Any]]:
    """A decorator that adds several options to a command, in this order."""

    def add(command: Callable[..., Any]) -> Callable[..., Any]:
        for option in reversed(options):
            command = option(command)
        return command

    return add


def _checked_max_shards(_: click.Context, __: click.Parameter, count: int | None) -> int | None:
    try:
        check_max_shards(count or 0)
    except InvalidInput as error:
        raise click.BadParameter(str(error)) from error
    return count


max_shards_option = click.option(
    "--max-shards",
    type=int,
    callback=_checked_max_shards,
    metavar="N",
    help="Let the autopilot double the shards up to this power of two, while slaves stay idle under a lasting "
    "backlog that would divide. A split can't be undone. With 0, it never splits.",
    show_default="as before, or 0",
)
