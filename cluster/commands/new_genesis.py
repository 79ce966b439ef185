"""Create a genesis file for a chain of your own. It refuses the mistakes that can't be undone later."""

import re
import secrets
from collections.abc import Callable, Iterator, Mapping
from fractions import Fraction
from pathlib import Path
from typing import Any, Final

import click

from cluster.command_line.command import Command
from cluster.command_line.options import (
    Account,
    GenesisPath,
    UserPath,
    ValueType,
    check_shards_max,
)
from cluster.commands.allow_lists import (
    EVERYBODY,
    Accounts,
    deployer_notes,
    describe_accounts,
    edit_allow_list,
    edit_deny_list,
)
from cluster.commands.members.options import (
    LabelledAddress,
    approver_option,
    threshold_option,
    with_approvers,
)
from cluster.commands.rule_options import (
    block_option,
    format_fee_rule,
    key_option,
    permission_option,
    rule_options,
)
from cluster.configuration.genesis_file import (
    check_timestamp,
    import_file,
    is_included,
    start_warnings,
    usual_template,
)
from cluster.disk.durable import write_file
from cluster.gateway.page.faucet_key import faucet_key_beside
from cluster.local.directory.rollback import Rollback
from cluster.local.sizing.choice import USUAL_SHARDS, default_shards, small_machine_notes
from cluster.network.keys import add_key, key_beside
from cluster.runtime.cores import usable_cores
from quarkparsec.chain.fees import TRANSACTION_GAS, lowest_base_fee
from quarkparsec.chain.genesis import Genesis, parse_genesis
from quarkparsec.chain.genesis.accounts import read_long_address, write_contract
from quarkparsec.chain.genesis.file import encode_file, plain_fields
from quarkparsec.chain.genesis.translation import gas_limit_max
from quarkparsec.chain.genesis.values import (
    COMMENT,
    load_object,
    read_address,
    read_checked_address,
    read_number,
)
from quarkparsec.chain.members.quorum import usual_threshold
from quarkparsec.chain.permissions.roles import MINTER, ListRole, first_entry, roles_in
from quarkparsec.chain.rules import USUAL_DOUBLING_S
from quarkparsec.codec.plurals import counted
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.checksum import with_checksum
from quarkparsec.crypto.mnemonic import recipient_of
from quarkparsec.errors import InvalidInput
from quarkparsec.limits import POLLED_EPOCH_MS
from quarkparsec.state.spreading import DEPLOYER_LIST, SENDER_LIST
from quarkparsec.types import Address, Recipient, home_key

WEI_PER_ETHER: Final = 10**18
FAUCET_ETHER: Final = 10**9
GAS_PER_MS: Final = 450_000
"""A shard's gas limit for each millisecond between blocks: about what one fast core executes of ordinary calls."""
FULL_EPOCH_MS: Final = 150
"""The pace of full blocks. Osaka's highest gas limit gives GAS_PER_MS at this pace, but not at the usual one."""

_PLACEHOLDERS: Final = (0, 0xFEE00)
"""Coinbases whose key nobody has: that of most other files, and that of the included ones."""

_ETHER: Final = re.compile(r"\d{1,60}(?:\.\d{1,18})?", re.ASCII)

Allocation = tuple[Recipient, int]
"""An account, and the wei that it gets at genesis."""

_CONTRACTS: Final = {"sender": SENDER_LIST, "deployer": DEPLOYER_LIST, "minter": MINTER}
"""The address of each of subnet-evm's role contracts: the two allow-lists and the minter."""


def _admin_option(role: str, effect: str) -> Callable[[Callable[..., None]], Callable[..., None]]:
    """Return the decorator for `--sender-admin`, `--deployer-admin` or `--minter-admin`. `effect` starts its help."""
    return permission_option(
        f"--{role}-admin",
        type=Accounts(for_none=None),
        multiple=True,
        help=f"{effect} accounts grant and revoke those roles, by transactions. Can be repeated.",
    )


def _add_role_contracts(
    fields: dict[str, Any], options: Mapping[str, Any], faucet: Recipient | None
) -> None:
    """Add each of subnet-evm's role contracts that has admins in `options` to the genesis `fields`.

    The other contracts' admins and the `faucet` get the role to send. Raises InvalidInput.
    """
    admins = {
        role: [
            read_address(address)
            for addresses in options[f"{role}_admin"]
            for address in addresses
        ]
        for role in _CONTRACTS
    }
    for role, contract in _CONTRACTS.items():
        if not admins[role]:
            continue
        if data(contract) in fields["alloc"]:
            raise InvalidInput(
                f"--{role}-admin: the file has an account at {data(contract)} already"
            )
        others = [faucet, *admins["deployer"], *admins["minter"]] if role == "sender" else []
        roles = dict.fromkeys(filter(None, others), ListRole.ENABLED)
        roles |= dict.fromkeys(admins[role], ListRole.ADMIN)
        fields["alloc"][data(contract)] = write_contract(first_entry(contract, roles))
        if contract != MINTER:
            fields[f"{role}_roles"] = True


def _accounts_with_sender_role(genesis: Genesis) -> set[Recipient]:
    """Return the accounts that have a role in the senders' allow-list contract at genesis."""
    entries = genesis.alloc.entries
    return set(roles_in(entries[SENDER_LIST].storage if SENDER_LIST in entries else {}))


def _circulating_supply(genesis: Genesis) -> int:
    """Return the supply at genesis without the minter's reserve, in wei."""
    minter = genesis.alloc.entries.get(MINTER)
    return genesis.supply - (minter.balance if minter and minter.code else 0)


class _AllocationType(ValueType[Allocation]):
    name = "RECIPIENT=ETHER"

    def convert(
        self, value: Any, param: click.Parameter | None, ctx: click.Context | None
    ) -> Allocation:
        recipient, _, ether = value.partition("=")
        if not _ETHER.fullmatch(ether):
            self.fail(
                f"{value} is not RECIPIENT=ETHER, with a number of ether such as 100 or 0.5",
                param,
                ctx,
            )
        try:
            return read_checked_address(recipient), int(Fraction(ether) * WEI_PER_ETHER)
        except InvalidInput as error:
            self.fail(str(error), param, ctx)


@click.command(
    cls=Command,
    examples=["new-genesis --chain-id 4242 --faucet --output chain.json"],
    usual="--output --chain-id --shards --fund --faucet --free-gas --base",
)
@click.option(
    "--chain-id",
    type=int,
    help="Chain id, which wallets sign.",
    show_default="from a base file of yours",
)
@click.option(
    "--shards",
    type=int,
    help="Number of shards, a power of two.",
    show_default=f"{USUAL_SHARDS} if this machine has cores for them, else 1; or pyquarkchain's",
)
@click.option(
    "--fund",
    type=_AllocationType(),
    multiple=True,
    help="Give an account some ether. Can be repeated.",
)
@click.option(
    "--faucet",
    is_flag=True,
    help="Make a key beside the file, from which the live page hands out ether.",
)
@click.option(
    "--free-gas", is_flag=True, help="No base fee, so that accounts without ether can send."
)
@rule_options(
    gas_limit="that of a base file of yours, or 450,000 for each millisecond between blocks, up to the fork's most",
    coinbase="the base file's if it is a real one, else the faucet or the first funded account",
    children_at_home="the base file's, or else yes, unless that has same_key or a common key",
    live_spreading="the base file's, or else yes, unless that has same_key",
)
@_admin_option("sender", "Only accounts with a role may send transactions. These")
@_admin_option("deployer", "Only accounts with a role may create contracts. These")
@_admin_option("minter", "Accounts with a role can issue ether from a reserve. These")
@key_option(
    "--producer",
    type=Account(),
    help="Account whose key signs the blocks, so that others can follow the chain.",
    show_default="a new key beside the file",
)
@key_option(
    "--member",
    type=LabelledAddress(),
    multiple=True,
    help="An organisation that certifies blocks and approves changes of the rules. Can be repeated.",
)
@approver_option
@threshold_option("just above half")
@block_option(
    "--min-epoch-ms",
    type=click.IntRange(0, 2**63 - 1),
    help="Minimum time between two blocks, also after full ones. Below 500, receipts come sooner, "
    "but ethers 5 can miss events.",
    show_default=f"{POLLED_EPOCH_MS}, or that of a base file of yours",
)
@block_option(
    "--timestamp",
    type=int,
    help="Time of block 0, in seconds since 1970.",
    show_default="the base file's",
)
@click.option(
    "--base",
    type=GenesisPath(),
    default="testnet",
    help="Genesis file to copy all other fields from, or the name devnet or testnet. "
    "It may be of geth, Besu, GoQuorum, subnet-evm, anvil, forge or pyquarkchain.",
)
@click.option(
    "--keep-accounts/--no-keep-accounts",
    default=None,
    help="Whether the accounts of the base file stay.",
    show_default="those of another node's file do, and those of your own file without --fund",
)
@click.option("--output", type=UserPath(), required=True, help="File to create.")
def main(base: Path, output: Path, shards: int | None, faucet: bool, **options: Any) -> None:
    """Create a genesis file for a chain of your own."""
    check_shards_max(shards or 1)
    key, key_file = secrets.token_bytes(32), faucet_key_beside(output)
    for path in (key_file, key_beside(output)):
        if path.exists():  # the new chain would take it for its own
            raise InvalidInput(
                f"{output if output.exists() else path} already exists; choose another --output"
            )
    fields, producer_key = _base_fields(base, shards, options), secrets.token_bytes(32)
    _set_keys(fields, options, recipient_of(producer_key))
    allocations: list[Allocation] = [*options["fund"]]
    if faucet:
        allocations.insert(0, (recipient_of(key), FAUCET_ETHER * WEI_PER_ETHER))
    _fund(fields["alloc"], allocations)
    _set_rules(fields, options)
    _add_role_contracts(fields, options, recipient_of(key) if faucet else None)
    if faucet and fields.get("senders"):
        fields["senders"] = edit_allow_list(fields["senders"], [[data(recipient_of(key))]])
    coinbase_remark = _choose_coinbase(fields, options["coinbase"], allocations, has_faucet=faucet)
    text = encode_file(fields)
    genesis = parse_genesis(text)
    check_timestamp(genesis, "choose another with --timestamp")
    _check_senders_have_ether(genesis)
    _write(output, text, key if faucet else None, None if options["producer"] else producer_key)
    _print_summary(output, genesis, coinbase_remark, key_file if faucet else None)
    for warning in start_warnings(genesis):
        click.echo(warning, err=True)
    if genesis.base_fee and not _circulating_supply(genesis):
        click.echo(
            "Warning: the chain has no ether, so nobody can pay for gas. Add accounts to `alloc` before it "
            "starts, or make another file with --fund, --faucet or --free-gas",
            err=True,
        )
    if options["producer"] is None:
        click.echo(
            f"{key_beside(output)} is the producer's key. "
            "Keep it secret, and beside the file until the chain has started"
        )


def _set_keys(fields: dict[str, Any], options: dict[str, Any], new_producer: Recipient) -> None:
    """Set the producer, and the owner or the members, in `fields`. Those of the base file belong to another chain."""
    for name in ("owner", "members", "threshold"):
        fields.pop(name, None)
    fields["producer"] = data(options["producer"] or new_producer)
    if options["owner"] is not None:
        fields["owner"] = data(options["owner"])
    if options["member"] or options["approver"] or options["threshold"]:
        fields["members"] = with_approvers(options["member"], options["approver"])
        fields["threshold"] = options["threshold"] or usual_threshold(len(options["member"]))


def _write(
    output: Path, text: bytes, faucet_key: bytes | None, producer_key: bytes | None
) -> None:
    """Write the genesis `text` to `output`, and the given keys beside it; all files or none. Raises OSError."""
    with Rollback() as rollback:
        write_file(output, text, replace=False)
        rollback.created(output)
        if faucet_key is not None:
            path = faucet_key_beside(output)
            write_file(path, f"{data(faucet_key)}\n".encode(), private=True, replace=False)
            rollback.created(path)
        if producer_key is not None:
            add_key(key_beside(output), producer_key)


def _base_fields(base: Path, shards: int | None, options: dict[str, Any]) -> dict[str, Any]:
    """Load the file `base`, and return the fields that the new genesis file starts from. Raises InvalidInput."""
    if is_included(base) and options["chain_id"] is None:
        raise click.UsageError("Missing option '--chain-id'.")
    wanted_ms = options["min_epoch_ms"]
    interval_ms = POLLED_EPOCH_MS if wanted_ms is None else wanted_ms
    template = _with_block_interval(usual_template(), interval_ms)
    text, report, is_foreign = import_file(base, shards, template, is_base=True)
    for line in report:
        click.echo(line)
    count = len(parse_genesis(text).alloc.entries)
    fields = (
        _with_block_interval(plain_fields(text), interval_ms)
        if is_included(base)
        else plain_fields(text)
    )
    if not is_foreign and shards is None:
        fields["shard_count"] = default_shards(usable_cores())
    if wanted_ms is not None or options["gas_limit"] is not None:
        fields.pop("full_epoch_ms", None)  # who chooses either has chosen the gas of a second
    elif is_included(base):
        fields["full_epoch_ms"] = FULL_EPOCH_MS
    keeps = options["keep_accounts"]
    if keeps or (keeps is None and (is_foreign or not (is_included(base) or options["fund"]))):
        fields["alloc"] = load_object(text)["alloc"]
        return fields
    fields.pop("start_block", None)  # it belongs to the accounts
    if keeps is None and count and not is_included(base):
        click.echo(
            f"Note: the {count:,} accounts of {base} are left out; --keep-accounts keeps them"
        )
    return fields


def _with_block_interval(fields: dict[str, Any], min_epoch_ms: int) -> dict[str, Any]:
    """Return `fields` with the block interval `min_epoch_ms`. Slower blocks get more gas, to keep the throughput."""
    gas_limit = max(read_number(fields["gas_limit"]), GAS_PER_MS * min_epoch_ms)
    gas_limit = min(gas_limit, gas_limit_max(fields["fork"]))
    return fields | {"min_epoch_ms": min_epoch_ms, "gas_limit": hex(gas_limit)}


def _fund(alloc: dict[str, Any], allocations: list[Allocation]) -> None:
    """Add `allocations` to the balances in `alloc`. Raises InvalidInput if an account is named twice."""
    names = {read_long_address(name): name for name in alloc if name != COMMENT}
    funded = set()
    for recipient, wei in allocations:
        if recipient in funded:
            raise InvalidInput(
                f"--fund names {_checksummed(recipient)} twice; give it the sum once"
            )
        funded.add(recipient)
        name = names.get(Address(recipient, home_key(recipient)), data(recipient))
        account = alloc[name] = alloc.get(name) or {}
        account["balance"] = hex(read_number(account.get("balance") or 0) + wei)


def _set_rules(fields: dict[str, Any], options: dict[str, Any]) -> None:
    """Copy the rules that were given in `options` into `fields`."""
    for name in (
        "chain_id",
        "code_size_limit",
        "timestamp",
        "min_epoch_ms",
        "fork",
        "spread_contracts",
    ):
        if options[name] is not None:
            fields[name] = options[name]
    if (gas_limit := options["gas_limit"]) is not None:
        transaction_limit = min(gas_limit, read_number(fields["transaction_gas_limit"]))
        fields |= {"gas_limit": hex(gas_limit), "transaction_gas_limit": hex(transaction_limit)}
    if options["transaction_gas_limit"] is not None:
        fields["transaction_gas_limit"] = hex(options["transaction_gas_limit"])
    _set_fees(fields, options)
    _set_placement(fields, options)
    if denied := options["deny_sender"]:
        listed = [data(read_address(address)) for address in fields.get("denied_senders") or ()]
        fields["denied_senders"] = edit_deny_list(listed, denied)
    for role in ("sender", "deployer"):
        if allowed := options[f"allow_{role}"]:
            fields[f"{role}s"] = edit_allow_list(fields.get(f"{role}s") or (), allowed)


def _set_placement(fields: dict[str, Any], options: dict[str, Any]) -> None:
    """Set `children_at_home` and `live_spreading` in `fields`, from `options` or by default.

    They default to true, unless the base file keeps contracts together: by restricting calls, or, for
    `children_at_home`, by giving all contracts one key.
    """
    is_any_key = fields["contract_calls"] == "any_key"
    for rule, is_usual, obstacle in (
        (
            "children_at_home",
            fields.get("contract_key") == "home",
            "a factory couldn't call its children",
        ),
        ("live_spreading", True, "calls stay in their contracts' shards"),
    ):
        if options[rule] and not is_any_key:
            raise click.UsageError(
                f"--{rule.replace('_', '-')} needs a base file with any_key: under same_key, {obstacle}"
            )
        if options[rule] is not None:
            fields[rule] = options[rule]
        elif is_any_key and is_usual:
            fields.setdefault(rule, True)


def _set_fees(fields: dict[str, Any], options: dict[str, Any]) -> None:
    """Set the base fee and its rules in `fields`. Raises click.UsageError if the `options` conflict."""
    fields.setdefault("base_fee_doubling_s", USUAL_DOUBLING_S)
    if options["base_fee_doubling"] is not None:
        fields["base_fee_doubling_s"] = options["base_fee_doubling"]
    for name in ("min_base_fee", "fixed_base_fee"):
        if options[name] and options["free_gas"]:
            raise click.UsageError(f"--free-gas can't be combined with --{name.replace('_', '-')}")
        if options[name]:
            fields[name] = hex(options[name])
        elif options[name] == 0 or options["free_gas"]:
            fields.pop(name, None)
    first = max(read_number(fields["base_fee"]), options["min_base_fee"] or 0)
    if options["min_base_fee"] or options["fixed_base_fee"]:
        fields["base_fee"] = hex(options["fixed_base_fee"] or first)
    if options["free_gas"]:
        fields["base_fee"] = "0x0"
    if options["collect_base_fee"]:
        fields["collect_base_fee"] = True
    elif options["collect_base_fee"] is False:
        # Without the field, earlier releases can read the file.
        fields.pop("collect_base_fee", None)


def _choose_coinbase(
    fields: dict[str, Any],
    wanted: Recipient | None,
    allocations: list[Allocation],
    *,
    has_faucet: bool,
) -> str:
    """Set the coinbase in `fields` to `wanted`, or else replace a placeholder with a real account.

    Tips that go to a placeholder are lost. Returns the end of a sentence that explains an automatic choice; it is
    empty if none was made.
    """
    if wanted is not None:
        fields["coinbase"] = data(wanted)
    elif int(fields["coinbase"], 16) in _PLACEHOLDERS:
        users = (
            name
            for name, account in fields["alloc"].items()
            if isinstance(account, dict)
            and read_number(account.get("balance") or 0) >= WEI_PER_ETHER
            and not account.get("code")
        )
        found = (read_long_address(name).recipient for name in users)
        senders = map(read_checked_address, map(str.lower, fields.get("senders") or ()))
        first_funded = "the faucet" if has_faucet else "the first account that was funded"
        for first, text in (
            (allocations[0][0] if allocations else None, first_funded),
            (next(found, None), "the first account with ether that the base file lists"),
            (next(senders, None), "one of the allowed senders"),
        ):
            if first is not None:
                fields["coinbase"] = data(first)
                return f", {text}; --coinbase names another"
    return ""


def _check_senders_have_ether(genesis: Genesis) -> None:
    """Raise InvalidInput if no account of the allow-list could ever send a transaction."""
    if not genesis.base_fee:
        return
    entries, permissions = genesis.alloc.entries, genesis.permissions
    senders = permissions.senders - permissions.denied_senders
    if senders or permissions.sender_roles:
        senders |= permissions.role_admins
    if permissions.sender_roles:
        senders |= _accounts_with_sender_role(genesis)
    if senders and not any(sender in entries and entries[sender].balance for sender in senders):
        raise InvalidInput(
            "no allowed sender would have ether for gas; --fund one of them, or add --free-gas"
        )


def _print_summary(
    output: Path, genesis: Genesis, coinbase_remark: str, key_file: Path | None
) -> None:
    """Print a summary of the new `genesis`. `coinbase_remark` explains how the coinbase was chosen."""
    ether, (_, senders, deployers) = (
        _circulating_supply(genesis) / WEI_PER_ETHER,
        genesis.permissions,
    )
    click.echo(
        f"{output}: chain {genesis.chain_id}, {counted(genesis.shard_count, 'shard')}, {ether:,} ether, "
        f"hash {genesis.hash.hex()}"
    )
    is_lost = int.from_bytes(genesis.coinbase, "big") in _PLACEHOLDERS
    fees = "Tips and base fees" if genesis.collect_base_fee else "Tips"
    click.echo(
        f"{fees} go to {_checksummed(genesis.coinbase)}{', whose key nobody has' if is_lost else coinbase_remark}"
    )
    for line in (*_permission_lines(genesis), *_member_lines(genesis)):
        click.echo(line)
    if denied := genesis.permissions.denied_senders:
        click.echo(f"Who is denied: {describe_accounts(denied)}")
    for line in (
        *_setting_lines(genesis),
        *small_machine_notes(genesis.shard_count, usable_cores()),
    ):
        click.echo(line)
    for note in deployer_notes([*map(data, senders)], [*map(data, deployers)]):
        click.echo(note)
    if key_file is not None:
        click.echo(
            f"{key_file} is the faucet's key. Keep it secret, and beside the file until the chain has started"
        )


def _permission_lines(genesis: Genesis) -> Iterator[str]:
    """Yield lines on who may send, deploy and mint, if any of that differs from an open chain."""
    permissions = genesis.permissions
    senders, deployers = (
        " and ".join([*[describe_accounts(listed)] * bool(listed), "accounts with a role"])
        if has_roles
        else describe_accounts(listed)
        for listed, has_roles in (
            (permissions.senders, permissions.sender_roles),
            (permissions.deployers, permissions.deployer_roles),
        )
    )
    if (senders, deployers) != (EVERYBODY, EVERYBODY):
        yield f"Who may send: {senders}. Who may deploy: {deployers}"
    if genesis.key_of_contract(MINTER) is not None:
        yield f"Accounts with a role can issue more ether, with mintNativeCoin at {data(MINTER)}"


def _member_lines(genesis: Genesis) -> Iterator[str]:
    """Yield lines on the members, their fault tolerance and their approvers."""
    if count := len(genesis.members):
        threshold = genesis.threshold
        yield (
            f"Members: {', '.join(member.label for member in genesis.members)}. {threshold} of {count} must sign, "
            f"so {count - threshold} may fail, and {2 * threshold - count - 1} may be dishonest"
        )
    for member in genesis.members:
        if member.approver:
            yield f"{member.label} approves with the key of {_checksummed(member.approver)}"


def _setting_lines(genesis: Genesis) -> list[str]:
    """Describe the settings of `genesis` that the chain's users will notice, with the names of their fields."""
    idle = f"every {_duration(genesis.heartbeat_ms)}" if genesis.heartbeat_ms else "none"
    order = "random" if genesis.shuffle == "seeded" else "by tip, then by arrival"
    kept = "every block" if genesis.archive else f"the last {_duration(genesis.history_ms)}"
    return [
        f"Base fee: {_describe_base_fee(genesis)}",
        f"Block interval: a block at most every {_duration(genesis.min_epoch_ms)} (min_epoch_ms), "
        f"{genesis.confirmations} empty ones after a transaction (confirmations), and then {idle} (heartbeat_ms)",
        *_block_interval_lines(genesis),
        f"Order within a block: {order} (shuffle)",
        f"History: all blocks, and the state of {kept} (archive, history_ms)",
    ]


def _block_interval_lines(genesis: Genesis) -> list[str]:
    """Describe the trade-off of the block interval: a long one delays receipts, a short one makes ethers 5 miss
    events.
    """
    interval_ms = genesis.min_epoch_ms
    if interval_ms < POLLED_EPOCH_MS:
        cost = (
            "  With more than two blocks a second, ethers 5 misses events without an error, unless it polls more "
            f"often; --min-epoch-ms {POLLED_EPOCH_MS} prevents that, but receipts take longer"
        )
    else:
        cost = (
            f"  A transaction waits up to {_duration(interval_ms)} for its block. With a lower --min-epoch-ms, "
            f"receipts come sooner, but below {POLLED_EPOCH_MS}, ethers 5 misses events"
        )
    full_ms = genesis.shortest_epoch_ms
    payments = genesis.gas_limit // TRANSACTION_GAS * 1_000 // max(1, full_ms)
    rate = f", enough for {payments:,} payments a second" if interval_ms else ""
    lines = [cost, f"Gas: {genesis.gas_limit:,} in each shard's block (gas_limit){rate}"]
    if full_ms < interval_ms:
        lines.insert(
            1, f"  After a full block, the next comes in {_duration(full_ms)} (full_epoch_ms)"
        )
    if interval_ms < POLLED_EPOCH_MS and 0 < genesis.heartbeat_ms < POLLED_EPOCH_MS:
        lines.insert(1, "  With this heartbeat, it even misses them while the chain is idle")
    return lines


def _describe_base_fee(genesis: Genesis) -> str:
    if not genesis.base_fee:
        return "none, gas is free"
    if genesis.fixed_base_fee:
        return f"fixed at {format_fee_rule('fixedBaseFee', genesis.fixed_base_fee)}"
    least = lowest_base_fee(genesis.base_fee, genesis.rules)
    pace = format_fee_rule("baseFeeDoublingSeconds", genesis.rules.base_fee_doubling_s)
    return f"at least {format_fee_rule('minBaseFee', least)}; it {pace}"


def _duration(ms: int) -> str:
    for unit, length in (("h", 3_600_000), ("s", 1_000)):
        if ms and not ms % length:
            return f"{ms // length:,} {unit}"
    return f"{ms:,} ms"


def _checksummed(recipient: Recipient) -> str:
    return f"0x{with_checksum(recipient.hex())}"
