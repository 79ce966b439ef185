"""Callbacks that check the values of the table's flags."""

import re
from collections.abc import Callable
from typing import Any, Final

import click

from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.policy import ANY, LOCALHOST, parse_proxies
from quarkparsec.limits import SHARDS_MAX
from quarkparsec.maintenance.backups.settings import split_keys
from quarkparsec.operator_limits import Written, read_limit
from quarkparsec.types import is_shard_count
from quarkparsec.wire.autopilot import check_max_shards

NO_RECIPIENTS: Final = "none"
"""The value of `--backup-recipients` that ends the encryption."""


def given(read: Callable[[Any], object]) -> Callable[..., object]:
    """Wrap `read` as a click callback that skips absent flags, and turns InvalidInput into BadParameter."""

    def callback(_: object, __: object, value: object) -> object:
        try:
            return None if value is None else read(value)
        except InvalidInput as error:
            raise click.BadParameter(str(error)) from error

    return callback


def limit(name: str, text: str) -> Written:
    """Validate `text` as the limit `name`, and return it in the form for cluster.json."""
    read_limit(name, text)
    return int(text) if text.isdecimal() and int(text) < 2**63 else text


@given
def shards(count: int) -> int:
    """Refuse a `count` of shards that no chain can have."""
    if not is_shard_count(count):
        raise click.BadParameter(f"{count} is not a power of two from 1 to {SHARDS_MAX}")
    return count


@given
def max_shards(count: int) -> int:
    """Refuse a `count` that isn't a valid upper bound for splits."""
    check_max_shards(count)
    return count


@given
def proxies(names: tuple[str, ...]) -> tuple[str, ...]:
    """Refuse what is neither an address nor a network."""
    parse_proxies(names)
    return names


@given
def recipients(text: str) -> tuple[str, ...]:
    """Split a list of public keys. The word for no encryption stays, and an empty text has no key."""
    keys = (NO_RECIPIENTS,) if text == NO_RECIPIENTS else tuple(split_keys(text))
    # "$FIRST,$SECOND" with unset variables must not switch the encryption off.
    if text and not keys:
        raise click.BadParameter(f"{text!r} has no key; {NO_RECIPIENTS} asks for no encryption")
    return keys


@given
def methods(names: tuple[str, ...]) -> tuple[str, ...]:
    """Refuse `names` that don't have the form of a JSON-RPC method."""
    for method in names:
        if not re.fullmatch(r"[a-zA-Z0-9]+_\w+", method, re.ASCII):
            raise click.BadParameter(f"{method!r} is not a method name, such as eth_chainId")
    return names


@given
def hosts(names: tuple[str, ...]) -> tuple[str, ...]:
    """Add localhost, which programs on this machine can always name."""
    for host in names:
        if "://" in host or re.fullmatch(r"[^:]+:\d+", host):
            warn(f"--http.vhosts takes names without scheme and port, so {host} matches nothing")
    return tuple(dict.fromkeys((LOCALHOST, *names))) if names else names


@given
def origins(names: tuple[str, ...]) -> tuple[str, ...]:
    """Warn of origins that no browser sends."""
    for origin in names:
        if "://" not in origin and origin not in (ANY, LOCALHOST, "null"):
            warn(
                f"browsers send origins with a scheme, such as https://{origin}, so {origin} matches nothing"
            )
    return names


def apis(_: object, option: click.Parameter, names: tuple[str, ...] | None) -> object:
    """Drop the namespaces that the node lacks, with a warning."""
    if names is not None:
        # This loads all that a gateway needs.
        from quarkparsec.jsonrpc.methods.table import unknown_namespaces_warning

        if "eth" not in names:
            raise click.BadParameter("eth must be among them")
        if lacking := unknown_namespaces_warning(names):
            warn(f"{option.opts[0]}: {lacking}")
        # Otherwise each gateway would repeat the warning at every start.
        return tuple([name for name in names if not unknown_namespaces_warning([name])])
    return names


def warn(message: str) -> None:
    """Print a warning about a flag to standard error."""
    click.echo(f"Warning: {message}", err=True)
