"""`quarkparsec add-key`: stores a member's or the producer's key, or a remote signer, in a data directory."""

import asyncio
import secrets
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

import click

from cluster.command_line.command import Command, confirm
from cluster.command_line.options import Account, Url, UserPath, data_dir_option
from cluster.command_line.private_keys import password_option, read_key
from cluster.local.directory.admin_port import ask_admin
from cluster.local.directory.layout import DataDirectory
from cluster.local.directory.rollback import Rollback
from cluster.network.keys import (
    KEY_FILE,
    MEMBER_KEY_FILE,
    StoredKey,
    add_key,
    address_of,
)
from cluster.network.remote_signer import RemoteKey, SignerSettings
from quarkparsec.codec.quantities import data
from quarkparsec.errors import CatchingUp, KeyMissing, Rejected, Unavailable
from quarkparsec.jsonrpc.answers.admin import AdminStatus
from quarkparsec.network.urls import check_url
from quarkparsec.types import Recipient

CATCH_UP_WAIT_S: Final = 20
"""How long the command waits for a follower whose lag doesn't shrink."""

BEGIN_ATTEMPTS_MAX: Final = 5
"""How often the command tries to start attesting, if the follower keeps falling behind in between."""

_POLL_S: Final = 0.2
_FILES: Final = ("root_ca", "client_cert", "client_private_key")


def _signer_option(
    name: str, kind: Any, help_text: str
) -> Callable[[Callable[..., None]], Callable[..., None]]:
    return click.option(
        f"--external-signer.{name}", name.replace("-", "_"), type=kind, help=help_text
    )


@click.command(
    cls=Command,
    examples=["add-key member --new", "add-key producer --file chain.producer.key"],
    usual="--new --file --password-file --data-dir",
)
@click.argument("role", type=click.Choice(("member", "producer")))
@click.option(
    "--file",
    "--keystore",
    "file",
    type=UserPath(),
    help="File with the private key, or an encrypted keystore. The key is copied, without encryption.",
)
@password_option
@click.option("--new", is_flag=True, help="Make a new key.")
@_signer_option("url", Url(), "A remote signer that has the key, and answers eth_sign.")
@_signer_option("address", Account(), "The address of that key.")
@_signer_option("root-ca", UserPath(), "The authority of the signer's certificate, in PEM.")
@_signer_option("client-cert", UserPath(), "The certificate that is shown to the signer, in PEM.")
@_signer_option("client-private-key", UserPath(), "The key of that certificate, in PEM.")
@click.option(
    "--accept",
    type=click.IntRange(1, 2**61),
    metavar="BLOCK",
    help="Let the member sign this block, for which `status` says that it needs the operator's approval.",
)
@click.option("--yes", "-y", is_flag=True, help="Don't ask, even in a terminal.")
@data_dir_option
def main(role: str, yes: bool, data_dir: Path, **options: Any) -> None:
    """Give a cluster the key of a member or of the producer, or a remote signer that has it.

    A member's cluster must be running, and signs from then on. With several masters, run the command on each of their
    hosts. If the cluster has that address already, the new key or signer takes its place.
    """
    if options["accept"] and (role != "member" or options["new"]):
        raise click.UsageError("--accept requires the existing key of a member")
    key = _key_from_options(options)
    DataDirectory(data_dir).check_is_there()
    if isinstance(key, RemoteKey):
        asyncio.run(_test_signer(key))
    path, address = data_dir / (MEMBER_KEY_FILE if role == "member" else KEY_FILE), address_of(key)
    status = _wait_until_caught_up(data_dir, options["accept"]) if role == "member" else None
    all_rules = (status.rules, *status.rules["upcoming"]) if status else ()
    members = [rules for member in all_rules for rules in member.get("members", ())]
    if label := {member.get("approver"): member["label"] for member in members}.get(data(address)):
        raise Rejected(
            f"that is {label}'s key for approvals, which must stay offline; name its key for blocks"
        )
    if status is not None and not options["new"]:
        _confirm(status.epoch, yes=yes)
    with Rollback() as rollback:
        rollback.watch(path)
        add_key(path, key)
        if status is not None:
            _start_attesting(data_dir, address, options["accept"], rollback)
    subject = "The signer" if isinstance(key, RemoteKey) else "The key"
    click.echo(
        f"{subject} of {data(address)} is in {path}. Keep that file secret; backups don't have it."
    )
    if status is not None:
        label = {member["address"]: member["label"] for member in members}.get(data(address))
        click.echo(
            f"This cluster signs for {label} from now on."
            if label
            else "That address isn't a member's yet. This cluster signs with it once the rules name it."
        )


def _key_from_options(options: dict[str, Any]) -> StoredKey:
    """Return the key that `options` select: from a file, newly generated, or a remote signer. Raises InvalidInput."""
    if [bool(options[name]) for name in ("file", "new", "url")].count(True) != 1:
        raise click.UsageError(
            "use exactly one of --file (or --keystore), --new and --external-signer.url"
        )
    if not options["url"]:
        if options["address"] or any(options[name] for name in _FILES):
            raise click.UsageError("the --external-signer options require --external-signer.url")
        return (
            read_key(options["file"], options["password"])
            if options["file"]
            else secrets.token_bytes(32)
        )
    check_url(options["url"])
    if options["address"] is None:
        raise click.UsageError(
            "--external-signer.address is required, to select one of the signer's keys"
        )
    if options["client_private_key"] and not options["client_cert"]:
        raise click.UsageError("--external-signer.client-private-key needs its client-cert")
    files = {name: str(options[name].absolute()) for name in _FILES if options[name]}
    return RemoteKey(SignerSettings(data(options["address"]), options["url"], **files))


async def _test_signer(key: RemoteKey) -> None:
    """Have the remote signer of `key` sign a test message. Raises Unavailable."""
    try:
        await key.fetch("QuarkParsec: this message only tests the signer")
    finally:
        await key.close()


def _wait_until_caught_up(data_dir: Path, accepted: int | None) -> AdminStatus:
    """Wait until the cluster has caught up, is just before block `accepted`, or makes no progress, and return its
    status.

    Raises Unavailable.
    """
    deadline_s, least_lag = time.monotonic() + CATCH_UP_WAIT_S, None
    while True:
        try:
            status = AdminStatus.read(ask_admin(data_dir, "admin_status"))
        except Unavailable as error:
            raise Unavailable(
                f"{error}; a member's key can only be added while its cluster runs"
            ) from error
        network = status.network
        is_behind = network.role == "follower" and (network.syncing or network.trouble)
        lag = network.lag if is_behind else 0
        if lag and (least_lag is None or lag < least_lag):
            deadline_s, least_lag = time.monotonic() + CATCH_UP_WAIT_S, lag
        if not is_behind or status.epoch + 1 == accepted or time.monotonic() > deadline_s:
            return status
        time.sleep(_POLL_S)


def _confirm(head: int, *, yes: bool) -> None:
    """Warn about double signing with an existing key, and ask the user to continue. `head` is the last block."""
    click.echo(
        "A member must never sign two histories. If this key has signed in another data directory, stop that one, "
        f"and make sure that the other members have the same block {head:,} as this cluster."
    )
    confirm(yes=yes)


def _start_attesting(
    data_dir: Path, address: Recipient, accepted: int | None, rollback: Rollback
) -> None:
    """Make the cluster start attesting with the key of `address`. Raises Rejected, Unavailable."""
    for attempts_left in reversed(range(BEGIN_ATTEMPTS_MAX)):
        try:
            ask_admin(data_dir, "admin_beginAttesting", data(address), *filter(None, [accepted]))
        except KeyMissing as error:
            rollback.commit()  # another host's master leads, and needs its own copy
            raise Rejected(f"this host has the key now, but {error}") from error
        except CatchingUp:
            if not attempts_left:
                raise
            _wait_until_caught_up(data_dir, accepted)
        else:
            return
