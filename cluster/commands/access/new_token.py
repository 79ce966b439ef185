"""`quarkparsec new-token`: a token for a user of JSON-RPC."""

from __future__ import annotations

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
from quarkparsec.jsonrpc.users import EVERYTHING, check_permission, check_user_name

LIFETIME_DAYS_MAX: Final = 36_500
"""Longer is a mistake, and other programs couldn't show the date."""

_DAY_S: Final = 86_400


@click.command(cls=Command, examples=["new-token ann --expires-in 90d"])
@click.argument("user")
@click.option(
    "--permissions",
    type=Names(),
    default=EVERYTHING,
    help="The methods that it opens, such as eth:*,net:version.",
)
@click.option(
    "--expires-in",
    metavar="TIME",
    default="30d",
    help="How long it is valid, such as 12h or 365d.",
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
    lasts_s = _seconds(expires_in)
    directory = DataDirectory(data_dir)
    directory.check_is_there()
    config = load_config(directory.config)
    settings = config.authentication or Authentication()
    key = directory.path / settings.key
    with Rollback() as rollback:
        if is_new := not key.exists():
            create_key(key)
            rollback.created(key)
        token = make_token(directory.path, settings, user, permissions, lasts_s)
        if len(token) > TOKEN_CHARACTERS_MAX:
            raise InvalidInput("so many permissions fit into no request; use those such as eth:*")
    if is_new:
        click.echo(f"Created {key}. Every host of the cluster needs this same file.", err=True)
    if not config.authentication:
        click.echo(
            "Warning: this cluster asks for no token until it is started with "
            "--rpc-http-authentication-enabled",
            err=True,
        )
    click.echo(token)


def _seconds(duration: str) -> int:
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
