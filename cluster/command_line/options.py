"""Options and value types that several commands share."""

from __future__ import (
    annotations,  # or `inspect.signature` would fail on the names that only mypy imports
)

import math
import os
import re
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import click
from click.shell_completion import CompletionItem

from cluster import GENESIS_FILES
from quarkparsec.chain.genesis.values import read_checked_address
from quarkparsec.codec.quantities import parse_data
from quarkparsec.errors import InvalidInput
from quarkparsec.limits import SHARDS_MAX
from quarkparsec.types import Hash32, Recipient


class UserPath(click.Path):
    """A path in which `~` is expanded, even in `--data-dir=~/data`, where the shell doesn't expand it."""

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


class NumberRange(click.FloatRange):
    """A number within bounds. click's own range lets `nan` pass, which is neither too small nor too large."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        if math.isnan(number := super().convert(value, param, ctx)):
            self.fail(f"{value} is not a number", param, ctx)
        return number


DATA_DIR: Final = Path("data")

data_dir_option: Final = click.option(
    "--data-dir",
    type=UserPath(),
    default=DATA_DIR,
    help="Data directory of the cluster.",
)


def check_shards_max(shards: int) -> None:
    """Raise InvalidInput if `shards` is more than a new chain may have."""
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
    """A comma-separated list of names."""

    name = "names"

    def convert(
        self, value: Any, param: click.Parameter | None, ctx: click.Context | None
    ) -> tuple[str, ...]:
        return tuple(name.strip().rstrip("/") for name in value.split(",") if name.strip())


class Account(ValueType[Recipient]):
    """An Ethereum address. If it has capital letters, its EIP-55 checksum must be correct."""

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


def zone_name(text: str) -> str:
    """Return `text` if it is a valid zone name; for use as an option's type. Raises ValueError."""
    if not re.fullmatch(r"[\w./-]{1,63}", text):
        raise ValueError(
            f"{text!r} is not a valid zone name; use up to 63 letters, digits, and . / - _"
        )
    return text


def anchor_option(effect: str) -> Callable[[Callable[..., None]], Callable[..., None]]:
    """Return the decorator for the option `--anchor`. `effect` is the last sentence of its help."""
    help_text = f"The hash of a recent block that you trust. {effect}"
    return click.option("--anchor", "--trusted-block", "anchor", type=BlockHash(), help=help_text)


def together(*options: Callable[..., Any]) -> Callable[[Callable[..., Any]], Callable[..., Any]]:
    """Return a decorator that adds all `options` to a command, in this order."""

    def add(command: Callable[..., Any]) -> Callable[..., Any]:
        for option in reversed(options):
            command = option(command)
        return command

    return add
