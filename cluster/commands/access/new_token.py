"""`quarkparsec new-token`: issues a signed token for a user of JSON-RPC."""

import re
from pathlib import Path
from typing import Final

import click

from cluster.access.tokens import TOKEN_CHARACTERS_MAX, create_key, make_token
from cluster.command_line.command import Command
from cluster.command_line.options import Names, data_dir_option
from cluster.configuration.cluster_file import Authentication, load_config
from cluster.local.directory.layout import DataDirectory
from cluster.local.directory.rollback import Rollback
from quarkparsec.codec.durations import parse_duration_ms
from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.methods.development.table import DEVELOPMENT_METHODS
from quarkparsec.jsonrpc.methods.rpc import namespace_of
from quarkparsec.jsonrpc.methods.table import METHODS, unknown_namespaces_warning
from quarkparsec.jsonrpc.users import (
    EVERYTHING,
    READ_METRICS,
    check_permission,
    check_user_name,
    permission_for,
)

LIFETIME_DAYS_MAX: Final = 36_500
"""The longest lifetime of a token. More is surely a mistake, and other programs couldn't show the date."""

_DAY_S: Final = 86_400
_METHODS: Final = (*METHODS, *DEVELOPMENT_METHODS, READ_METRICS)
"""The methods that a token can allow, except the live page's."""
_NAMESPACES: Final = frozenset(("*", "page", *map(namespace_of, _METHODS)))
"""What a permission may name."""


@click.command(cls=Command, examples=["new-token ann --expires-in 90d"])
@click.argument("user")
@click.option(
    "--permissions",
    type=Names(),
    default=EVERYTHING,
    help="The methods that the token allows, such as eth:*,net:version.",
)
@click.option(
    "--expires-in",
    metavar="TIME",
    default="30d",
    help="How long the token is valid, such as 12h or 365d.",
)
@data_dir_option
def main(user: str, permissions: tuple[str, ...], expires_in: str, data_dir: Path) -> None:
    """Print a token with which USER may use JSON-RPC.

    It is valid at once, at every gateway of the cluster. The node keeps no copy. Limits count all tokens of one user
    together.
    """
    check_user_name(user)
    for permission in permissions or ("",):
        check_permission(permission)
    lifetime_s = _parse_lifetime(expires_in)
    directory = DataDirectory(data_dir)
    directory.check_is_there()
    config = load_config(directory.config)
    settings = config.authentication or Authentication()
    key = directory.path / settings.key
    with Rollback() as rollback:
        if is_new := not key.exists():
            create_key(key)
            rollback.created(key)
        token = make_token(directory.path, settings, user, permissions, lifetime_s)
        if len(token) > TOKEN_CHARACTERS_MAX:
            raise InvalidInput("too many permissions for one token; use wildcards such as eth:*")
    if is_new:
        click.echo(f"Created {key}. Every host of the cluster needs this same file.", err=True)
    named = {permission.partition(":")[0] for permission in permissions}
    if mistyped := unknown_namespaces_warning(named - _NAMESPACES):
        click.echo(f"Warning: {mistyped}", err=True)
    if unknown := ", ".join(filter(_names_no_method, permissions)):
        click.echo(
            f"Warning: no method has the permission {unknown}; that of eth_blockNumber is eth:blockNumber",
            err=True,
        )
    if not config.authentication:
        click.echo(
            "Warning: this cluster doesn't require tokens until it is started with "
            "--rpc-http-authentication-enabled",
            err=True,
        )
    click.echo(token)


def _names_no_method(permission: str) -> bool:
    """Return whether `permission` is for a single method that its namespace doesn't have."""
    namespace, _, name = permission.partition(":")
    known = [permission_for(method) for method in _METHODS if namespace_of(method) == namespace]
    return bool(known) and name != "*" and permission not in known


def _parse_lifetime(duration: str) -> int:
    """Convert the `duration` of `--expires-in` to seconds. Raises InvalidInput."""
    days = re.fullmatch(r"([0-9]{1,9})d", duration)
    try:
        seconds = int(days[1]) * _DAY_S if days else int(parse_duration_ms(duration) // 1000)
    except InvalidInput:
        seconds = 0
    if not 0 < seconds <= LIFETIME_DAYS_MAX * _DAY_S:
        raise InvalidInput(
            f"--expires-in must be a time between 1s and {LIFETIME_DAYS_MAX}d, such as 90m, 12h or 30d"
        )
    return seconds
