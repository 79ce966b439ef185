"""`quarkparsec change-rules`: previews a change of the chain's rules, and records it or writes a proposal."""

import sys
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, Final

import click

from cluster.command_line.command import Command, confirm
from cluster.command_line.options import UserPath, data_dir_option
from cluster.commands.allow_lists import (
    EVERYBODY,
    NOBODY,
    Accounts,
    deployer_notes,
    describe_accounts,
    edit_allow_list,
    edit_deny_list,
    scheduled_list_notes,
)
from cluster.commands.members.approving import (
    expires_option,
    read_proposal,
    read_signature,
    write_proposal,
)
from cluster.commands.members.consequences import (
    next_rules,
    notes,
    scheduled_for,
    threshold_warning,
)
from cluster.commands.members.options import edited_members, member_edits
from cluster.commands.rule_options import (
    FEE_RULES,
    Number,
    format_fee_rule,
    key_option,
    permission_option,
    rule_options,
)
from cluster.disk import bounded
from cluster.local.directory.admin_port import ask_admin
from cluster.local.directory.rollback import Rollback
from cluster.network.keys import KEY_FILE, add_key, read_keys
from quarkparsec.chain.genesis.values import read_checked_address
from quarkparsec.chain.revisions import LATEST_REVISION
from quarkparsec.chain.rule_values import REFILL_BITS, TRANSACTION_GAS_MIN
from quarkparsec.codec.quantities import data
from quarkparsec.codec.times import time_text
from quarkparsec.crypto.checksum import with_checksum
from quarkparsec.errors import (
    Rejected,
    TransactionGasOutOfRange,
    Unavailable,
    UnknownField,
    UnknownSigner,
)
from quarkparsec.jsonrpc.answers.admin import AdminStatus, ChangedRules
from quarkparsec.jsonrpc.views.rules import values_view
from quarkparsec.types import Recipient
from quarkparsec.versions import RELEASE

_NAMES: Final = {
    "fork": "fork",
    "gasLimit": "gas limit of a shard",
    "transactionGasLimit": "gas limit of a transaction",
    "coinbase": "coinbase",
    "codeSizeLimit": "code size limit",
    "senders": "who may send",
    "deployers": "who may deploy",
    "producer": "producer",
    "owner": "owner",
    "spreadContracts": "new spread contracts",
    "baseFeeDoublingSeconds": "base fee",
    "minBaseFee": "lowest base fee",
    "fixedBaseFee": "fixed base fee",
    "deniedSenders": "who is denied",
    "senderRoles": "roles for senders",
    "deployerRoles": "roles for deployers",
    "roleAdmins": "admins of roles",
    "members": "members",
    "threshold": "threshold",
    "reserveRefills": "refills of the reserve",
    "directMints": "a mint",
    "childrenAtHome": "a factory's children",
    "liveSpreading": "existing contracts",
    "collectBaseFee": "paid base fees",
    "revision": "revision",
}
"""The label of each rule in the preview, by the rule's name in JSON-RPC."""
_NEWER_FIELDS: Final = {
    **FEE_RULES,
    "senderRoles": "sender_roles",
    "deployerRoles": "deployer_roles",
    "roleAdmins": "role_admins",
    "reserveRefills": "reserve_refills",
    "directMints": "direct_mints",
    "childrenAtHome": "children_at_home",
    "liveSpreading": "live_spreading",
    "collectBaseFee": "collect_base_fee",
    "revision": "revision",
    "expires": "expires",
}
"""The option of each field that older gateways don't know, and that is therefore only sent if it is given."""

_FLAG_WORDS: Final = {
    "spreadContracts": ("not allowed", "allowed"),
    "directMints": ("runs its recipient's code", "only adds to a balance"),
    "childrenAtHome": ("get its key", "get their own keys"),
    "liveSpreading": ("stay as they are", "may be spread"),
    "collectBaseFee": ("are burned", "go to the coinbase"),
}
"""How the preview shows false and true for each boolean rule."""

_LISTS: Final = ("senders", "deployers", "deniedSenders")


@click.command(
    cls=Command,
    examples=[
        "change-rules --gas-limit 60000000 --dry-run",
        "change-rules --proposal proposal-1.txt \\\n  --signature @bank-a.sig --signature @bank-b.sig",
    ],
    usual="--gas-limit --fork --at-block --dry-run --yes --data-dir",
)
@rule_options()
@permission_option(
    "--revoke-sender", type=Accounts(), multiple=True, help="Accounts that may no longer send."
)
@permission_option(
    "--undeny-sender",
    type=Accounts(),
    multiple=True,
    help=f"Accounts to remove from the deny-list. `{EVERYBODY}` empties it.",
)
@permission_option(
    "--revoke-deployer", type=Accounts(), multiple=True, help="Accounts that may no longer deploy."
)
@permission_option(
    "--sender-roles/--no-sender-roles",
    default=None,
    help="Whether senders need a role in the contract at 0x0200…0002, unless they are listed.",
)
@permission_option(
    "--deployer-roles/--no-deployer-roles",
    default=None,
    help="Whether deployers need a role in the contract at 0x0200…0000, unless they are listed.",
)
@permission_option(
    "--role-admins",
    type=Accounts(NOBODY),
    help=f"All accounts that become admins of those contracts and of the minter by calling them, or `{NOBODY}`.",
)
@permission_option(
    "--reserve-refills",
    type=Number(REFILL_BITS, least=0),
    metavar="NUMBER",
    help="A number above that of the last refill lets the next mint by one of --role-admins "
    "refill the minter's reserve with new ether.",
)
@permission_option(
    "--direct-mints/--no-direct-mints",
    default=None,
    help="Whether the minter only adds to a balance, as on a new chain, instead of running its recipient's code.",
)
@key_option(
    "--producer",
    metavar="ADDRESS|new",
    help="Sign the blocks with this key from producer.key, or with a new one, so that others can follow the chain.",
)
@member_edits
@click.option(
    "--revision",
    type=Number(),
    help="On a chain with members: the revision of the rules to switch to.",
)
@click.option(
    "--at-block",
    type=Number(bits=64),
    help="First block with the new rules.",
    show_default="the next after the one that records the change",
)
@expires_option
@click.option(
    "--output",
    type=UserPath(),
    help="File for the proposal, on a chain with members.",
    show_default="proposal-N.txt",
)
@click.option(
    "--proposal",
    type=UserPath(),
    help="Submit the proposal in this file. Without signatures, only show it; any cluster of the chain can.",
)
@click.option(
    "--signature",
    multiple=True,
    help="A member's signature of the proposal, or @FILE. Can be repeated.",
)
@click.option("--dry-run", is_flag=True, help="Only check and show the change.")
@click.option("--yes", "-y", is_flag=True, help="Don't ask, even in a terminal.")
@data_dir_option
def main(
    proposal: Path | None,
    signature: tuple[str, ...],
    dry_run: bool,
    yes: bool,
    data_dir: Path,
    **options: Any,
) -> None:
    """Change the fork, the limits, the fees, the coinbase, the permissions or the keys of a running chain.

    A block records the change, which takes effect at a later block. Earlier blocks keep their rules, and the genesis
    file stays as it is. To cancel a scheduled change, set the old values with the same --at-block.

    On a chain with members, the command writes a proposal. Once enough members have signed it, submit it with
    --proposal and their signatures.
    """
    named = {name for name, value in options.items() if value not in (None, ())}
    if proposal is not None and named:
        raise click.UsageError("--proposal can't be combined with options that change rules")
    if proposal is not None:
        _submit_proposal(
            data_dir, proposal, list(map(read_signature, signature)), dry_run=dry_run, yes=yes
        )
        return
    if signature:
        raise click.UsageError("--signature requires --proposal")
    if named <= {"at_block", "expires", "output"}:
        raise click.UsageError(
            "nothing to change; give a new --gas-limit, --transaction-gas-limit, --fork, --coinbase, "
            "--code-size-limit, --producer, --owner, --approver, --threshold, --revision or --spread-contracts, "
            "members to add or remove, --sender-roles, --deployer-roles, --role-admins, --reserve-refills, "
            "--direct-mints, --children-at-home, --live-spreading or --collect-base-fee, "
            "a --base-fee-doubling, --min-base-fee or --fixed-base-fee, or accounts to allow, revoke or deny"
        )
    with Rollback() as rollback:
        if options["producer"] is not None:
            options["producer"] = _resolve_producer(
                data_dir, options["producer"], rollback, is_dry_run=dry_run
            )
        _change_rules(data_dir, options["at_block"], options, rollback, dry_run=dry_run, yes=yes)


def _change_rules(
    data_dir: Path,
    at_block: int | None,
    options: Mapping[str, Any],
    rollback: Rollback,
    *,
    dry_run: bool,
    yes: bool,
) -> None:
    """Preview the change in `options`, and record it; with members, write a proposal instead.

    Raises Rejected, Unavailable.
    """
    status = _read_status(data_dir)
    base_rules = scheduled_for(status, at_block)
    request = _build_request(base_rules, at_block, options)
    plan, answer = _preview(data_dir, request, status)
    click.echo(f"{_heading(at_block)}\n{plan}")
    _print_conditions(options["expires"], threshold_warning(status, request, at_block))
    if dry_run:
        click.echo("Nothing was changed.")
        return
    if answer.proposal:
        rules = next_rules(_read_status(data_dir))
        threshold, revision = (int(rules[name], 16) for name in ("threshold", "revision"))
        revision = revision or LATEST_REVISION  # block 0 names none
        write_proposal(
            answer.proposal,
            options["output"],
            threshold,
            "change-rules --proposal {}",
            revision,
        )
        rollback.commit()  # the proposal may name a new key
        return
    if sys.stdin.isatty() and not yes:
        if not click.confirm("Make this change?"):
            raise click.ClickException("nothing was changed")
        status = _read_status(data_dir)
        base_rules = scheduled_for(status, at_block)
        request = _build_request(base_rules, at_block, options)
        if _preview(data_dir, request, status)[0] != plan:
            raise Rejected("somebody else has changed the rules meanwhile; run the command again")
    rollback.commit()  # whatever the answer is, the chain may need a new key from now on
    recorded = _record_change(data_dir, request)
    if missed := _overwritten_edits(base_rules, recorded):
        recorded = _record_change(data_dir, missed | {"atBlock": at_block})
    _print_recorded(recorded)


def _submit_proposal(
    data_dir: Path, path: Path, signatures: list[str], *, dry_run: bool, yes: bool
) -> None:
    """Show the proposal in `path`, and record it if there are `signatures`.

    Raises InvalidInput, Rejected, Unavailable.
    """
    status = _read_status(data_dir)
    change = read_proposal(path, status).change
    values, before = values_view(change), scheduled_for(status, change.block)
    lines = *_differences(before, before | values), *notes(status, values, change.block)
    click.echo("\n".join((_heading(change.block), *lines)))
    warning = threshold_warning(status, values, change.block)
    _print_conditions(change.expires, warning)
    request = values | {"atBlock": change.block or None, "signatures": signatures}
    if change.expires:
        request["expires"] = change.expires
    try:
        if signatures:
            _call_admin(data_dir, "admin_changeRules", request | {"dryRun": True})
    except UnknownSigner as error:
        may_read = path.is_file()  # a pipe can't be read again
        if not (may_read and b"\r" in bounded.read_file(path, bounded.PROPOSAL)):
            raise
        raise Rejected(
            f"{error}. {path} has Windows line ends, and must be signed without them: "
            f"\"$(tr -d '\\r' < {path})\""
        ) from error
    if dry_run or not signatures:
        click.echo("Nothing was changed.")
    else:
        confirm(yes=yes or not warning)
        _print_recorded(_record_change(data_dir, request))


def _print_conditions(expires: int | None, warning: str | None) -> None:
    if expires:
        click.echo(f"The proposal expires at {time_text(expires)}.")
    if warning:
        click.echo(warning)


def _record_change(data_dir: Path, request: Mapping[str, Any]) -> ChangedRules:
    """Send `request` to `admin_changeRules`, which records it in a block. Raises Rejected, Unavailable."""
    try:
        return ChangedRules.read(ask_admin(data_dir, "admin_changeRules", request))
    except Unavailable as error:
        text = "the change may have been recorded anyway; check with `quarkparsec status`"
        raise Unavailable(f"{error}; {text}") from error


def _heading(at_block: int | None) -> str:
    return f"From {f'block {at_block:,}' if at_block else 'the next block'} on:"


def _print_recorded(recorded: ChangedRules) -> None:
    click.echo(f"Recorded: the new rules hold from block {recorded.at_block:,} on.")


def _overwritten_edits(base_rules: Mapping[str, Any], recorded: ChangedRules) -> dict[str, Any]:
    """Return corrected account lists if the `recorded` change has overwritten concurrent edits.

    The command computes whole lists from `base_rules`. An edit that took effect between that read and the change is
    lost, and must be applied again.
    """
    missed = {}
    for name in _LISTS:
        read, before, after = (
            {*rules.get(name, ())} for rules in (base_rules, recorded.before, recorded.after)
        )
        due = (after | (before - read)) - (read - before)
        # An allow-list without accounts allows everybody, so additions and removals can't be derived from it.
        is_comparable = name == "deniedSenders" or (before and after and due)
        if before != after and due != after and is_comparable:
            missed[name] = sorted(due)
    return missed


def _resolve_producer(
    data_dir: Path, choice: str, rollback: Rollback, *, is_dry_run: bool
) -> Recipient:
    """Return the address for the value `choice` of `--producer`.

    For "new", create a key, or reuse the last one in the key file if the chain has never named a producer.
    """
    if choice != "new":
        return read_checked_address(choice)
    status, path = _read_status(data_dir), data_dir / KEY_FILE
    rules = status.rules
    named = {scheduled.get("producer") for scheduled in (rules, *rules["upcoming"])}
    unused = [
        stored_address
        for stored_address in list(read_keys(path))[-1:]
        if named == {None} and data(stored_address) not in named
    ]
    if is_dry_run and not unused:
        raise click.UsageError(
            "--producer new creates a key, so it can't be combined with --dry-run"
        )
    address = unused[0] if unused else _new_key(path, rollback)
    click.echo(f"The key of {data(address)} is in {path}. Keep it secret; backups don't have it.")
    return address


def _new_key(path: Path, rollback: Rollback) -> Recipient:
    """Add a new key to the key file at `path`, and return its address. `rollback` removes it after a failure."""
    rollback.on_failure(lambda: click.echo("The new key isn't needed, and was deleted.", err=True))
    rollback.watch(path)
    return add_key(path)


def _build_request(
    rules: Mapping[str, Any], at_block: int | None, options: Mapping[str, Any]
) -> dict[str, Any]:
    """Build the argument of `admin_changeRules` from `options`.

    Lists are edited starting from `rules`, which are those scheduled for `at_block`. Raises InvalidInput.
    """
    request = {
        "fork": options["fork"],
        "gasLimit": options["gas_limit"],
        "transactionGasLimit": options["transaction_gas_limit"],
        "coinbase": data(options["coinbase"]) if options["coinbase"] else None,
        "codeSizeLimit": options["code_size_limit"],
        "producer": data(options["producer"]) if options["producer"] else None,
        "owner": data(options["owner"]) if options["owner"] else None,
        "spreadContracts": options["spread_contracts"],
        "atBlock": at_block,
    }
    # A gateway refuses a name that is newer than its release, even without a value.
    request |= {
        name: options[option]
        for name, option in _NEWER_FIELDS.items()
        if options[option] is not None
    }
    if options["reserve_refills"]:  # a JSON number has at most 64 bits
        request["reserveRefills"] = hex(options["reserve_refills"])
    request |= edited_members(rules, options)
    if options["deny_sender"] or options["undeny_sender"]:
        listed = rules.get("deniedSenders", ())
        request["deniedSenders"] = edit_deny_list(
            listed, options["deny_sender"], options["undeny_sender"]
        )
    for role in ("sender", "deployer"):
        allowed, revoked = options[f"allow_{role}"], options[f"revoke_{role}"]
        if allowed or revoked:
            listed = rules.get(f"{role}s", ())
            request[f"{role}s"] = edit_allow_list(listed, allowed, revoked)
    return request


def _preview(
    data_dir: Path, change: Mapping[str, Any], status: AdminStatus
) -> tuple[str, ChangedRules]:
    """Dry-run `change`, and return a description with a line for each changed rule, and the gateway's answer.

    Raises Rejected, Unavailable.
    """
    try:
        plan = ChangedRules.read(
            _call_admin(data_dir, "admin_changeRules", {**change, "dryRun": True})
        )
    except TransactionGasOutOfRange as error:
        if change["transactionGasLimit"]:
            raise
        if (change["gasLimit"] or TRANSACTION_GAS_MIN) < TRANSACTION_GAS_MIN:
            raise Rejected(f"--gas-limit must be at least {TRANSACTION_GAS_MIN}") from error
        raise Rejected(f"{error}; lower that too, with --transaction-gas-limit") from error
    except UnknownField as error:
        raise Rejected(
            f"rules can change once every process runs release {RELEASE} or a later one, "
            "but the gateway is older; `quarkparsec status` shows who runs which"
        ) from error
    before, after = plan.before, plan.after
    lines = [*_differences(before, after)]
    if "revision" in change:
        lines.append(f"  the rules get revision {change['revision']}")
    if "senders" in change or "deployers" in change:
        lines += deployer_notes(after["senders"], after["deployers"])
    lines += scheduled_list_notes(plan, status.rules["upcoming"])
    lines += notes(status, change, change["atBlock"])
    return "\n".join(lines), plan


def _read_status(data_dir: Path) -> AdminStatus:
    return AdminStatus.read(_call_admin(data_dir, "admin_status"))


def _call_admin(data_dir: Path, method: str, *params: object) -> Any:
    """Call `method` on the admin port. Raises Unavailable with a hint if the cluster isn't running."""
    try:
        return ask_admin(data_dir, method, *params)
    except Unavailable as error:
        raise Unavailable(f"{error}; rules can only change while the cluster runs") from error


def _differences(before: Mapping[str, Any], after: Mapping[str, Any]) -> Iterator[str]:
    """Yield a line for each rule that differs between `before` and `after`, and for each changed list entry."""
    width = max(map(len, _NAMES.values()))
    for name, text in _NAMES.items():
        new = after.get(name, "none")
        old = before.get(name, [] if isinstance(new, list) else "none")
        if old != new:
            yield f"  {text:{width}}  {_format_value(name, old)} → {_format_value(name, new)}"
        if isinstance(new, list) and (new or name not in ("senders", "deployers")):
            yield from (f"    + {_format_entry(entry)}" for entry in new if entry not in old)
            yield from (f"    - {_format_entry(entry)}" for entry in old if entry not in new)


def _format_entry(entry: str | Mapping[str, str]) -> str:
    """Format `entry` of a list in the rules: an address, or a member with its label and approver."""
    if isinstance(entry, str):
        return _checksummed(entry)
    approver = f" (approver {_checksummed(entry['approver'])})" if "approver" in entry else ""
    return f"{_checksummed(entry['address'])} {entry['label']}{approver}"


def _format_value(name: str, value: str | bool | list[Any]) -> str:
    """Format the JSON `value` of the rule `name` for the preview."""
    if isinstance(value, bool):
        return _FLAG_WORDS.get(name, ("not needed", "needed"))[value]
    if isinstance(value, list):
        return describe_accounts(value, EVERYBODY if name in ("senders", "deployers") else NOBODY)
    if name in FEE_RULES:
        return format_fee_rule(name, int(value, 16))
    if name == "fork" or value == "none":
        return value
    return (
        _checksummed(value) if name in ("coinbase", "producer", "owner") else f"{int(value, 16):,}"
    )


def _checksummed(text: str) -> str:
    return f"0x{with_checksum(text[2:])}"
