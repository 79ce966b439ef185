"""`quarkparsec handover`: changes the producer by a planned handover or an appointment, or resumes a producer."""

import asyncio
import contextlib
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

import click

from cluster.bus.identity import load_identity
from cluster.command_line.command import Command, confirm
from cluster.command_line.options import Account, Url, UserPath, data_dir_option
from cluster.command_line.private_keys import password_option, read_key
from cluster.commands.members.approving import expires_option, read_signature, write_proposal
from cluster.commands.members.consequences import next_rules
from cluster.commands.members.options import edited_members, member_edits
from cluster.commands.producer.pause import resume_command, set_paused
from cluster.local.directory.admin_port import ask_admin, ask_status
from cluster.local.directory.layout import DataDirectory
from cluster.local.joining.chain import ask_network
from quarkparsec.chain.signed import appointment_summary
from quarkparsec.codec.plurals import counted
from quarkparsec.codec.quantities import data, parse_data
from quarkparsec.codec.times import time_text
from quarkparsec.crypto.signatures import sign_text
from quarkparsec.errors import ProducerReachable, Rejected, Unavailable, UnknownSigner
from quarkparsec.jsonrpc.answers.admin import ChangedRules
from quarkparsec.jsonrpc.answers.cluster import ClusterState, Network
from quarkparsec.network.sources import ROUTE_EXPIRY_MS
from quarkparsec.network.urls import check_url, shown_url

TAKEOVER_WAIT_S: Final = 30.0
"""How long the command waits for the follower to produce."""

_POLL_S: Final = 0.1


@click.command(
    cls=Command,
    examples=["handover http://10.0.0.2:8545", "handover --appoint --owner-key owner.key"],
    usual="--address --appoint --owner-key --signature --yes --data-dir",
)
@click.argument("url", type=Url(), required=False)
@click.option(
    "--address",
    type=Account(),
    help="The address that the follower must have; its banner shows it.",
)
@click.option(
    "--at-block",
    type=click.IntRange(1, 2**61),
    help="First block of the follower.",
    show_default="the earliest",
)
@click.option(
    "--appoint",
    is_flag=True,
    help="On a follower whose producer has failed: take over, with the approval of the owner or the members.",
)
@click.option(
    "--owner-key",
    "--keystore",
    "owner_key",
    type=UserPath(),
    help="File with the owner's key, or an encrypted keystore, for --appoint.",
)
@password_option
@click.option(
    "--signature",
    multiple=True,
    help="The owner's signature of the message that --appoint prints, or @FILE. On a chain with members, that of one "
    "of them, also for the proposal to hand over. Can be repeated.",
)
@expires_option
@click.option(
    "--output",
    type=UserPath(),
    help="File for the proposal, on a chain with members.",
    show_default="proposal-N.txt",
)
@member_edits
@click.option(
    "--force",
    is_flag=True,
    help="With --appoint: even if other clusters have later blocks, whose receipts are lost. "
    "If more blocks could arrive, this cluster is paused first.",
)
@click.option(
    "--resume",
    is_flag=True,
    help="On a cluster with the producer's key: produce and sign from its last block on.",
)
@click.option("--yes", "-y", is_flag=True, help="Don't ask, even in a terminal.")
@data_dir_option
def main(
    url: str | None, appoint: bool, resume: bool, yes: bool, data_dir: Path, **options: Any
) -> None:
    """Change which cluster produces the chain's blocks.

    On the producer, name the URL of a follower. The follower takes over at a block, and this cluster then follows it.
    No receipt is lost. On a chain with members, the command first writes a proposal for them to sign.
    """
    appoint |= bool(options["owner_key"] or (options["signature"] and not url))
    if [bool(url), appoint, resume].count(True) != 1:
        raise click.UsageError("give exactly one of the URL of a follower, --appoint and --resume")
    if not url and (options["address"] or options["at_block"]):
        raise click.UsageError("--address and --at-block require the URL of a follower")
    if options["expires"] and not url:
        raise click.UsageError("--expires requires the URL of a follower")
    for name in ("force", "add_member", "remove_member", "approver", "threshold"):
        if options[name] and not appoint:
            raise click.UsageError(f"--{name.replace('_', '-')} requires --appoint")
    DataDirectory(data_dir).check_is_there()
    if url:
        check_url(url)
        _hand_over(data_dir, url, options, yes=yes)
    elif appoint:
        _appoint(data_dir, options, yes=yes)
    else:
        _confirm(_risk_of_resuming(ask_status(data_dir)), yes=yes)
        ask_admin(data_dir, "admin_resume")
        click.echo("This cluster produces and signs from now on.")


def _risk_of_resuming(status: ClusterState) -> str:
    """Describe when resuming the cluster with `status` would fork the chain.

    A producer that signs nothing has still made blocks. So for a producer, the fork needn't be at its head.
    """
    network, outcome = status.network, "there will be two histories, and followers stop."
    if network.role == "follower":
        return f"If a block after {status.epoch:,} has been signed, {outcome}"
    reason = (network.trouble or "").partition(";")[0]
    note = f"Note: {reason}.\n" if reason else ""
    return f"{note}If its key has signed any block that this chain lacks, whatever the number, {outcome}"


def _hand_over(data_dir: Path, url: str, options: Mapping[str, Any], *, yes: bool) -> None:
    """Hand the production over to the follower at `url`, or write the proposal that the members must sign first."""
    address, block, expires = options["address"], options["at_block"] or 0, options["expires"]
    signed = list(map(read_signature, options["signature"]))
    approval = signed or None, expires
    name, (_, view) = shown_url(url), asyncio.run(ask_network(url))
    if view.genesis_hash != data(load_identity(DataDirectory(data_dir).config).genesis.hash):
        raise Rejected(f"{name} is on a different chain")
    if view.role != "follower" or view.candidate is None:
        raise Rejected(f"{name} is not a follower, or has no key to produce with")
    if view.trouble or view.syncing:
        raise Rejected(f"{name} isn't ready: {view.trouble or 'it is catching up'}")
    candidate = data(parse_data(view.candidate, size=20))
    if address is not None and data(address) != candidate:
        raise Rejected(f"{name} would produce as {candidate}, not as {data(address)}")
    plan = _dry_run_handover(data_dir, (candidate, url, block, True, *approval))
    if expires and not plan.proposal:
        raise Rejected("only a proposal can expire, and a chain without members has none")
    if plan.proposal and not signed:
        click.echo(f"{name} would produce as {candidate}.")
        next_command = f"handover URL --at-block {block}" if block else "handover URL"
        next_command += f" --expires {time_text(expires)}" if expires else ""
        write_proposal(
            plan.proposal, options["output"], int(plan.before["threshold"], 16), next_command
        )
        return
    final = "" if signed else ", and only it can give the chain back"
    _confirm(f"{name} will produce as {candidate}{final}.", yes=yes)
    answer = ask_admin(data_dir, "admin_handOver", candidate, url, block, False, *approval)
    first = ChangedRules.read(answer).at_block
    click.echo(f"Recorded: {name} produces from block {first:,} on, and this cluster follows it.")
    if not block and not asyncio.run(_wait_for_takeover(url)):
        raise Unavailable(
            f"{name} hasn't taken over yet, so the chain is stalled; `quarkparsec status` there says why"
        )


def _dry_run_handover(data_dir: Path, params: tuple[object, ...]) -> ChangedRules:
    """Call `admin_handOver` with the `params` of a dry run, and return its answer. Raises Rejected."""
    try:
        return ChangedRules.read(ask_admin(data_dir, "admin_handOver", *params))
    except UnknownSigner as error:
        raise Rejected(
            f"{error}. Name the same --at-block and --expires as the proposal, with its date instead of a duration"
        ) from error


async def _wait_for_takeover(url: str) -> bool:
    """Wait up to `TAKEOVER_WAIT_S` for the cluster at `url` to become the producer, and return whether it has."""
    deadline_s = time.monotonic() + TAKEOVER_WAIT_S
    while time.monotonic() < deadline_s:
        with contextlib.suppress(Unavailable):
            if (await ask_network(url))[1].role == "producer":
                return True
        await asyncio.sleep(_POLL_S)
    return False


def _appoint(data_dir: Path, options: Mapping[str, Any], *, yes: bool) -> None:
    """Appoint this follower as the producer, with `--force` after pausing it.

    The signed message names this cluster's last block. So that must not change, even if a stolen key produces more
    blocks.
    """
    with contextlib.ExitStack() as undo:
        if options["force"] and _may_import(ask_status(data_dir).network):
            undo.callback(set_paused, data_dir, False)
            set_paused(data_dir, True)
        _appoint_at_head(data_dir, options, yes=yes)
        undo.pop_all()


def _may_import(network: Network) -> bool:
    """Return whether this is an unpaused follower that could still import blocks.

    With members, even a failing source counts, because an attacker may control it.
    """
    has_source = network.certification or any(not source.trouble for source in network.sources)
    return bool(has_source) and network.role == "follower" and not network.paused


def _appoint_at_head(data_dir: Path, options: Mapping[str, Any], *, yes: bool) -> None:
    """Submit the appointment at the current head, or print the message to sign if there are no signatures yet."""
    status = ask_status(data_dir)
    rules = next_rules(status)  # the head may still name a key that the next block removes
    other_params = options["force"], edited_members(rules, options) or None
    text: str = _call_appoint(data_dir, "0x", *other_params)
    signatures = list(map(read_signature, options["signature"]))
    if options["owner_key"] is not None:
        signatures.append(
            data(sign_text(text, read_key(options["owner_key"], options["password"])))
        )
    if not signatures:
        signers = (
            counted(int(rules["threshold"], 16), "member") if rules.get("members") else "The owner"
        )
        state = "Nothing was changed."
        if status.network.paused:
            state = "This cluster is paused until then, so the message stays the same. "
            if rules.get("members"):
                state += "Each member must run `quarkparsec pause`, too, "
                state += "and sign only if it has signed no later block. "
            state += f"To abort, run `{resume_command(data_dir)}`."
        click.echo(
            f"{signers} must sign this message, for example with `cast wallet sign`:\n\n{text}\n\n"
            f"Then run this command again, with the same options and --signature. {state}"
        )
        if summary := appointment_summary(text, int(rules["revision"], 16)):
            click.echo(f"\nA hardware wallet can sign this summary instead:\n\n{summary}")
        return
    head = status.epoch
    if scheduled := status.rules["upcoming"]:
        blocks = ", ".join(f"{int(change['atBlock'], 16):,}" for change in scheduled)
        click.echo(f"The changes of rules that are scheduled are withdrawn: for block {blocks}.")
    _confirm(_risk_of_appointing(status), yes=yes)
    _call_appoint(data_dir, signatures if signatures[1:] else signatures[0], *other_params)
    click.echo(f"This cluster produces from block {head + 1:,} on. The others must follow it.")


def _call_appoint(data_dir: Path, *params: object) -> Any:
    """Call `admin_appoint`, and wait for routes to a lost producer to expire. Raises Rejected, Unavailable."""
    deadline_s = None
    while True:
        try:
            return ask_admin(data_dir, "admin_appoint", *params)
        except UnknownSigner as error:
            raise Rejected(
                f"{error}. The message names this cluster's last block; --appoint alone prints the present one"
            ) from error
        except ProducerReachable:
            if deadline_s and time.monotonic() > deadline_s:
                raise
        if deadline_s is None:
            deadline_s = time.monotonic() + ROUTE_EXPIRY_MS / 1000
            click.echo("Checking whether the sources still reach the producer.", err=True)
        time.sleep(_POLL_S)


def _risk_of_appointing(status: ClusterState) -> str:
    """Describe which receipts are lost if the follower with this `status` takes over at its head."""
    head, network = status.epoch, status.network
    highest = max([head + network.lag, *(source.block for source in network.sources)])
    if highest > head:
        return f"Another cluster has blocks up to {highest:,}. Receipts of blocks after {head:,} are lost."
    return f"Receipts of blocks after {head:,} are lost, if the old producer has made any."


def _confirm(warning: str, *, yes: bool) -> None:
    click.echo(warning)
    confirm(yes=yes)
