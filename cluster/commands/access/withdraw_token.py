"""`quarkparsec withdraw-token`: adds to the revocation list that the gateways of a host read."""

import fcntl
import os
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path

import click

from cluster.access.tokens import load_issuers, load_withdrawals, verify
from cluster.command_line.command import Command
from cluster.command_line.options import data_dir_option
from cluster.configuration.cluster_file import Authentication, load_config
from cluster.disk import bounded
from cluster.disk.durable import write_file
from cluster.local.directory.hosts import other_hosts
from cluster.local.directory.layout import DataDirectory
from quarkparsec.codec.text import plain_text
from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.users import (
    BARRED_UNTIL_S,
    ISSUED_AHEAD_S_MAX,
    check_user_name,
    parse_withdrawals,
    token_withdrawal,
    user_withdrawal,
)


@click.command(cls=Command, examples=["withdraw-token --user ann"], usual="--user --data-dir")
@click.argument("token", required=False)
@click.option("--user", help="Withdraw all tokens that this user has been given so far.")
@click.option(
    "--until",
    type=click.DateTime(),
    metavar="DATE",
    help="With --user: also tokens that a wrong clock has dated up to this UTC time, such as 2030-01-31T12:00:00.",
)
@click.option(
    "--bar/--unbar",
    "bars",
    default=None,
    help="With --user: also refuse all later tokens, whatever their dates, or stop doing so.",
)
@data_dir_option
def main(
    token: str | None, user: str | None, until: datetime | None, bars: bool | None, data_dir: Path
) -> None:
    """Withdraw TOKEN, or all tokens of a user. With - as TOKEN, it is read from standard input.

    Within a second, the gateways of this host refuse it, and close its WebSockets. Run this on every host.
    """
    if (token is None) == (user is None):
        raise click.UsageError("give either a TOKEN or --user")
    if user is None and (until or bars is not None):
        option = "--until" if until else "--bar" if bars else "--unbar"
        raise click.UsageError(f"{option} requires --user")
    directory = DataDirectory(data_dir)
    directory.check_is_there()
    config = load_config(directory.config)
    settings = config.authentication or Authentication()
    list_path = directory.path / settings.withdrawn
    was_barred = load_withdrawals(list_path).bars(user or "")
    # Another issuer's valid tokens may be dated a little ahead.
    ahead_s = ISSUED_AHEAD_S_MAX if user and settings.public_key else 0
    if user is not None:
        check_user_name(user)
        if bars is False and not was_barred:
            raise InvalidInput(f"{user} isn't barred on this host; nothing was withdrawn")
        until_s = int(until.replace(tzinfo=UTC).timestamp()) if until else 0
        with _editing_lines(list_path) as lines:
            _withdraw_user(lines, user, max(int(time.time()) + ahead_s, until_s), bars=bars)
        is_barred = was_barred if bars is None else bars
        subject = (
            f"All tokens that {user} has {'or gets before --unbar' if is_barred else 'so far'} are"
        )
    else:
        text = _read_token_from_stdin() if token == "-" else token  # noqa: S105 - no secret
        try:
            issuers = load_issuers(directory.path, settings)
            grant = verify((text or "").strip(), issuers)
        except InvalidInput as error:
            raise InvalidInput(f"{error}; nothing was withdrawn") from error
        with _editing_lines(list_path) as lines:
            lines.append(token_withdrawal(grant.token_id).encode())
        subject = f"This token of {grant.user} is"
    time.sleep(ahead_s)  # so that a token which is issued after this command counts as a later one
    click.echo(f"{subject} withdrawn.")
    if bars is False:
        click.echo(f"{user} is no longer barred, and can be given new tokens.")
    if not config.authentication:
        click.echo(
            "Warning: this cluster doesn't require tokens, so everybody may use it", err=True
        )
    if others := other_hosts(config):
        click.echo(f"This applies only to this host. Run the same command on {', '.join(others)}.")


def _read_token_from_stdin() -> str:
    given = bounded.read_stream(sys.stdin.buffer, "standard input", bounded.TOKEN)
    return plain_text(given).decode("latin-1")


def _withdraw_user(lines: list[bytes], user: str, until_s: int, *, bars: bool | None) -> None:
    """Add a line to `lines` that withdraws the tokens of `user` issued up to `until_s`.

    `bars` adds or removes the ban on later tokens; None leaves it as it is.
    """
    bar = user_withdrawal(user, BARRED_UNTIL_S).encode()
    others = [line for line in lines if line.strip() != bar]
    is_barred = len(others) < len(lines) if bars is None else bars
    # A token that follows a withdrawal at once is dated a second ahead.
    until_s = max(until_s, parse_withdrawals(b"\n".join(others)).users.get(user, 0) + 1)
    lines[:] = [*others, user_withdrawal(user, until_s).encode(), *[bar] * is_barred]


@contextmanager
def _editing_lines(path: Path) -> Iterator[list[bytes]]:
    """Yield the lines of `path` for editing, and write them back.

    A lock keeps concurrent commands from losing lines.
    """
    folder = os.open(path.parent, os.O_RDONLY)
    try:
        fcntl.flock(folder, fcntl.LOCK_EX)
        before = bounded.read_file(path, bounded.WITHDRAWALS) if path.exists() else b""
        lines = plain_text(before).strip().splitlines()
        yield lines
        after = b"".join(line + b"\n" for line in lines)
        if len(after) > bounded.WITHDRAWALS.bytes_max:  # gateways would ignore the file
            raise InvalidInput(f"{path} is full; delete the lines of tokens that have expired")
        write_file(path, after)
    finally:
        os.close(folder)
