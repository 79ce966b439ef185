"""`quarkparsec replace-secrets`: key rotation of `secret` and `jwt.hex`, while the chain keeps running.

Each of the two files may hold several secrets. The first is used, and all are accepted. So neighbouring steps work
together, and each host can take a step by itself:

    old  ──add──▶  old, new  ──promote──▶  new, old  ──remove──▶  new

Before a step, the command tries a handshake with each slave, using the secrets that this host would have afterwards.
So a step that comes too early is refused, instead of cutting the host off. Repeating a step changes nothing. A host
that was off takes its steps after the others have taken all, so `add` also goes ahead if the slaves work with the new
secrets alone.
"""

import asyncio
import re
import secrets
from collections.abc import Sequence
from pathlib import Path
from typing import Final, NamedTuple

import click

from cluster.access.former_secrets import FORMER_SECRETS, remember
from cluster.bus.connection import Connection, connect
from cluster.bus.credentials import Credentials
from cluster.bus.identity import Identity, load_identity
from cluster.command_line.command import Command
from cluster.command_line.options import UserPath, data_dir_option
from cluster.configuration.cluster_file import SECRETS_MAX, SlaveConfig, load_secrets
from cluster.disk import bounded
from cluster.disk.durable import is_private, write_file
from cluster.gateway.port.admin import load_token_secrets
from cluster.local.directory.hosts import is_ours, other_hosts
from cluster.local.directory.layout import DataDirectory
from cluster.local.directory.rollback import Rollback
from quarkparsec.codec.text import plain_text
from quarkparsec.errors import InvalidInput, Rejected, Unavailable
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.session import SECRET_BYTES, Peer, Role

_FILE: Final = re.compile(rb"\s*secret\s+([0-9a-f]{64})\s+jwt\.hex\s+([0-9a-f]{64})\s*")
_STEP_BEFORE: Final = {"promote": "add", "remove": "promote"}
_DONE: Final = {
    "add": "This host accepts the new secrets, too. Once all hosts do, continue with promote.",
    "promote": "This host uses the new secrets. Once all hosts do, continue with remove.",
    "remove": "This host accepts only the new secrets.",
}


class NewSecrets(NamedTuple):
    """The new secrets for the two files: `secret` for the bus, and `jwt.hex` for the admin port."""

    of_bus: bytes
    of_admin: bytes


@click.command(cls=Command, examples=["replace-secrets"])
@click.argument("step", type=click.Choice(["new", *_DONE]), required=False)
@click.argument("file", type=UserPath(), required=False)
@data_dir_option
def main(step: str | None, file: Path | None, data_dir: Path) -> None:
    """Replace the cluster's secret and jwt.hex. The chain needn't stop.

    On one machine, it needs no arguments. On several hosts, the step new writes FILE, which you copy to all of them.
    Then run add FILE on each host, then promote FILE on each, and then remove FILE on each.
    """
    if step is not None and file is None:
        raise click.UsageError(f"{step} needs the FILE of the new secrets, such as new-secrets")
    fresh = NewSecrets(secrets.token_bytes(SECRET_BYTES), secrets.token_bytes(SECRET_BYTES))
    if step == "new" and file is not None:
        _write_new(file, fresh)
        return
    directory = DataDirectory(data_dir)
    directory.check_is_there()
    identity = load_identity(directory.config)
    if step is not None and file is not None:
        take_step(identity, step, _read_new(file))
        click.echo(_DONE[step])
        return
    config = identity.config
    if others := other_hosts(config):
        raise InvalidInput(
            f"the cluster also runs on {', '.join(others)}, so it needs the steps new, add, promote "
            "and remove; see --help"
        )
    for step_name in _DONE:
        take_step(identity, step_name, fresh)
    click.echo(f"{config.secret} and {config.token} are replaced.")


def take_step(identity: Identity, step: str, new: NewSecrets) -> None:
    """Apply `step` with the `new` secrets to both files of this host, or to neither.

    Raises InvalidInput, Rejected, OSError.
    """
    bus_file = identity.folder / identity.config.secret
    admin_file = identity.folder / identity.config.token
    held = load_secrets(bus_file)
    of_bus = _secrets_after(step, held, new.of_bus)
    of_admin = _secrets_after(step, load_token_secrets(admin_file), new.of_admin)
    asyncio.run(_check_slaves(identity, step, of_bus, new.of_bus))
    with Rollback() as rollback:
        rollback.watch(bus_file, admin_file, identity.folder / FORMER_SECRETS)
        remember(identity.folder, (secret for secret in held if secret not in of_bus))
        write_file(admin_file, [f"{secret.hex()}\n".encode() for secret in of_admin], private=True)
        write_file(bus_file, of_bus, private=True)


def _secrets_after(step: str, held: Sequence[bytes], new: bytes) -> Sequence[bytes]:
    """Return the secrets that a file with the secrets `held` has after `step`.

    Raises Rejected if the previous step is missing, or the file is full.
    """
    if step == "add":
        if new not in held and len(held) == SECRETS_MAX:
            raise Rejected(f"this host has {SECRETS_MAX} secrets; finish an earlier replacement")
        return held if new in held else [*held, new]
    if new not in (held if step == "promote" else held[:1]):
        raise Rejected(f"{_STEP_BEFORE[step]} comes first, with the same file and on every host")
    return [new, *(secret for secret in held if secret != new)] if step == "promote" else [new]


async def _check_slaves(
    identity: Identity, step: str, planned: Sequence[bytes], new: bytes
) -> None:
    """Raise Rejected if a running slave wouldn't work with a host that has the `planned` secrets."""
    peer = Peer(Role.GATEWAY, "replace-secrets")

    async def find_handshake_error(
        slave: SlaveConfig, held: Sequence[bytes] = planned
    ) -> str | None:
        """Try a handshake with `slave`, using the secrets `held`. Returns why it was refused, or None."""
        credentials = Credentials(peer, lambda: held, identity.genesis.hash)
        name = f"{slave.name} on {slave.host}"
        try:
            connection = await connect(slave.host, slave.port, credentials, _HandshakeOnly())
        except Unavailable:
            if not is_ours(slave.host):
                click.echo(f"Warning: {name} doesn't answer; it needs every step, too", err=True)
            return None
        except Rejected as refusal:
            if step == "add" and held[0] != new:
                return await find_handshake_error(slave, [new])
            if step == "add":
                return f"{name} doesn't work with this host: {refusal}"
            return f"{name} isn't ready: run {_STEP_BEFORE[step]} there first, with the same file"
        connection.close()
        await connection.lost.wait()
        return None

    if errors := [
        *filter(None, await asyncio.gather(*map(find_handshake_error, identity.config.slaves)))
    ]:
        raise Rejected(f"{errors[0]}. Nothing was changed")


class _HandshakeOnly:
    """A `PeerHandler` for a connection that ends after its handshake."""

    async def opened(self, connection: Connection) -> None:
        """Do nothing: only the handshake matters."""

    async def handle(self, connection: Connection, message: Message) -> Message:
        raise InvalidInput(f"a command answers no requests, but got {type(message).__name__}")

    def notice(self, connection: Connection, message: Message) -> None:
        """Ignore the notification."""

    def closed(self, connection: Connection) -> None:
        """Do nothing: the command itself closes the connection."""


def _write_new(file: Path, new: NewSecrets) -> None:
    """Write the `new` secrets to `file`, which must not exist. Raises InvalidInput."""
    if file.exists():
        raise InvalidInput(f"{file} already exists; choose another name")
    text = f"secret {new.of_bus.hex()}\njwt.hex {new.of_admin.hex()}\n"
    write_file(file, text.encode(), private=True, replace=False)
    click.echo(f"Written to {file}. Copy it to all hosts, keep it secret, and continue with add.")


def _read_new(file: Path) -> NewSecrets:
    """Read the secrets from a `file` that the step `new` has written. Raises InvalidInput."""
    try:
        found = _FILE.fullmatch(plain_text(bounded.read_file(file, bounded.SECRET)))
    except InvalidInput:  # random bytes, such as those of `secret`, may begin like UTF-16
        found = None
    if found is None:
        raise InvalidInput(
            f"{file} is damaged, or wasn't written by `quarkparsec replace-secrets new`"
        )
    if not is_private(file):
        raise InvalidInput(f"{file} is readable by others; run `chmod 600 {file}`")
    return NewSecrets(*(bytes.fromhex(digits.decode()) for digits in found.groups()))
