"""Translates the genesis files of geth, Besu, GoQuorum and subnet-evm, and the state dumps of anvil and forge.

Balances and permissions that can't be carried over only cause warnings, because earlier releases have accepted
anything in those fields. Other mistakes raise InvalidInput.
"""

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from functools import partial
from typing import Final

from quarkparsec.chain.fork import FORKS, PRECOMPILES
from quarkparsec.chain.genesis.accounts import Entries
from quarkparsec.chain.genesis.subnet import is_subnet, managed_gas_limit, take_subnet
from quarkparsec.chain.genesis.subnet_rewards import take_rewards
from quarkparsec.chain.genesis.translation import Translation, in_lower_case
from quarkparsec.chain.genesis.values import (
    Fields,
    named,
    number_of,
    read_address,
    read_data,
    read_flag,
    read_list,
    read_number,
    shown,
)
from quarkparsec.codec.quantities import data
from quarkparsec.errors import InvalidInput
from quarkparsec.types import RECIPIENT_BYTES, Recipient

ANVIL_CHAIN_ID: Final = 31_337
"""The chain id that anvil has by default. A dump names none."""

_FIRST_BASE_FEE: Final = 10**9
"""The initial base fee of EIP-1559, for a file that names none."""

_EXTRA_BYTES_MAX: Final = 32
"""A longer `extraData` lists the validators of clique, IBFT or QBFT."""

_USED: Final = frozenset(
    {
        "config",
        "alloc",
        "timestamp",
        "gaslimit",
        "basefeepergas",
        "coinbase",
        "extradata",
        "comment",
    }
)
"""The top-level fields that the translation handles, in lower case."""
_USED_OF_CONFIG: Final = frozenset(
    {"chainid", "zerobasefee", "contractsizelimit", "allowfeerecipients", "comment"}
)
_PARTLY_USED: Final = ("upgrades", "rewardmanagerconfig")
_EARLIER_FORKS: Final = (
    *(
        "homestead",
        "eip15",
        "byzantium",
        "constantinople",
        "petersburg",
        "istanbul",
        "muirglacier",
    ),
    *("berlin", "london", "arrowglacier", "grayglacier", "mergenetsplit", "shanghai", *FORKS),
)
"""The prefixes of the fields that schedule forks which this node has. Each of our forks includes all earlier ones."""

_P256_FORKS: Final = [fork for fork in FORKS if (0x100).to_bytes(20, "big") in PRECOMPILES[fork]]
"""The forks that have P256VERIFY (EIP-7951)."""

_SHORT_ADDRESS: Final = re.compile(r"(?:0[xX])?([0-9a-fA-F]{1,39})")

_FORK_BY_TIME: Final = re.compile(r"(?!bpo\d)(\w+)time")
"""Matches the fields that schedule forks since Shanghai, except the bpo forks, which only change the number of
blobs."""

_ACCOUNT_INGRESS: Final = Recipient((0x8888).to_bytes(RECIPIENT_BYTES))

_INSTEAD: Final = {
    "clique|qbft|ibft2?|istanbul": "its validators neither sign blocks nor get fees; `new-genesis --member` names "
    "who certifies blocks",
    "ethash|blockreward": "no block pays a reward, so the supply doesn't grow",
    "miningbeneficiary|beneficiarymode": "tips go to the coinbase, which `new-genesis --coinbase` names",
    "depositcontractaddress": "there is no beacon chain, so deposited ether never comes back",
    "isquorum": "there are no private transactions, so whoever can read the chain sees all of them",
    "gaspriceenabled|enablegaspriceblock": "only the base fee decides whether gas is free",
    "feemanagerconfig": "no account can change the fees; the operator does, with `change-rules`",
    "rewardmanagerconfig": "no account can direct the fees; the operator does, with `change-rules`",
    "contractnativeminterconfig": "it lets nobody mint, and its initialMint isn't paid",
    "stateupgrades": "no account gets its balanceChange, code or storage; put those into alloc",
    "qip714block|.*permission.*|.*(allow|deny|block|white|black)list.*": "it bars nobody from sending or deploying",
    "(admin|manager|enabled)addresses": "those accounts get no role",
}
"""A pattern for the lower-case names of unsupported fields, at any depth → what this chain does instead."""


def translate_genesis(file: Fields, draft: Translation) -> None:
    """Translate a genesis file of geth, Besu, GoQuorum or subnet-evm into `draft`."""
    top = in_lower_case(file)
    written = top.inner("config")
    config = in_lower_case(written)
    if "chainid" in config.entries:
        chain_id = config.get("chainid", read_number)
        draft.take("chain_id", chain_id, f"chain id {chain_id}")
    else:
        draft.choose("chain_id", 1337, "chain id 1337")
    _take_fork(config, draft)
    used = _USED_OF_CONFIG | _report_unknown_forks(config, draft)
    draft.take_timestamp(top, "timestamp")
    gas_limit = top.get("gaslimit", read_number, 0) or _subnet_gas_limit(config, draft)
    draft.take_gas_limit(managed_gas_limit(config, gas_limit, draft))
    if limit := config.get("contractsizelimit", read_number, 0):
        draft.take_code_size_limit(limit)
    elif not draft.as_before_0_4:
        used |= _take_quorum_code_size(config, draft)
    entries = draft.read_alloc(top.inner("alloc"), partial(_read_short_address, draft))
    used |= _take_prices(top, config, entries, draft)
    _take_coinbase(top, "coinbase", draft)
    take_rewards(config, draft)
    draft.leave_out(
        f"the rest of {name}" if name.lower() in _PARTLY_USED and draft.is_base else name
        for name in written.entries
        if name.lower() not in used and not name.lower().startswith(_EARLIER_FORKS)
    )
    draft.leave_out(name for name in file.entries if name.lower() not in _USED)
    _take_extra_data(top, draft)
    draft.take_accounts(entries)
    # Of GoQuorum's transitions, only the code size is used.
    unused = {
        name: value
        for name, value in written.entries.items()
        if name.lower() not in used - {"transitions"}
    }
    _warn_of_unused_fields(
        unused
        | {name: value for name, value in file.entries.items() if name.lower() not in _USED},
        draft,
    )
    _warn_of_airdrop(top, draft)
    _warn_of_ingress(entries, draft)


def _read_short_address(draft: Translation, value: object) -> Recipient:
    """Parse an address. A short one is padded with zeros as in Besu, with a warning, since a digit may be lost."""
    if not (isinstance(value, str) and (found := _SHORT_ADDRESS.fullmatch(value.strip()))):
        return read_address(value)
    address = read_address(found[1].zfill(40))
    draft.warn(f"{found[0]} has fewer than 40 digits; as in Besu, it stands for {data(address)}")
    return address


def head_of_dump(dump: Fields) -> Fields:
    """Return the object in a state dump that has its `number` and `timestamp`: `head` in ours, `block` in anvil's."""
    return dump.inner("head" if "head" in dump.entries else "block")


def translate_dump(file: Fields, draft: Translation, funded: Entries | None = None) -> None:
    """Translate the state that `anvil --dump-state` writes into `draft`. Its block number becomes `start_block`.

    The accounts in `funded` are added unless the dump has them.
    """
    block = file.inner("block")
    head = block if draft.as_before_0_4 else head_of_dump(file)
    _take_block(block, head, draft)
    if "number" in head.entries:
        number = head.get("number", number_of(63), 0)
        draft.take("start_block", number, f"the block number {number:,}")
    others = (name for name, value in file.entries.items() if value)
    draft.leave_out(
        name for name in others if name not in ("block", "head", "best_block_number", "accounts")
    )
    draft.take_alloc(file.inner("accounts"), funded)


def translate_allocations(file: Fields, draft: Translation, funded: Entries | None = None) -> None:
    """Translate the bare accounts that forge's `vm.dumpState` writes into `draft`, and add missing `funded` ones."""
    _take_block(Fields({}), Fields({}), draft)
    draft.take_alloc(file, funded)


def _take_block(block: Fields, head: Fields, draft: Translation) -> None:
    """Set the timestamp of `draft` from a dump's `head`, its gas and fees from `block`, and anvil's chain id."""
    draft.choose("chain_id", ANVIL_CHAIN_ID, f"chain id {ANVIL_CHAIN_ID}")
    draft.chosen.append(f"the fork {draft.fields['fork']}")
    draft.take_timestamp(head, "timestamp")
    draft.take_gas_limit(block.get("gas_limit", read_number, 0))
    if "basefee" in block.entries:
        _take_base_fee(block.get("basefee", read_number, _FIRST_BASE_FEE), draft)
    else:
        draft.choose(
            "base_fee", hex(_FIRST_BASE_FEE), f"a first base fee of {_FIRST_BASE_FEE:,} wei"
        )
    _take_coinbase(block, "coinbase" if "coinbase" in block.entries else "beneficiary", draft)


def _take_fork(config: Fields, draft: Translation) -> None:
    """Set the fork of `draft` to the last one that `config` schedules, which then applies from block 0."""
    times = {fork: config.get(f"{fork}time", read_number, -1) for fork in FORKS}
    scheduled = [fork for fork in FORKS if times[fork] >= 0]
    if (
        set(scheduled).isdisjoint(_P256_FORKS)
        and is_subnet(config, draft)
        and draft.may_correct(
            "subnet-evm has P256VERIFY since Granite",
            f"here that needs the fork {_P256_FORKS[0]}, and until then a valid signature gives 0x",
        )
    ):
        draft.choose("fork", _P256_FORKS[0], f"the fork {_P256_FORKS[0]}, for P256VERIFY")
        return
    if not scheduled:
        draft.choose("fork", FORKS[0], f"the fork {FORKS[0]}, the oldest that this node has")
        return
    fork = scheduled[-1]
    since = f", from block 0 instead of time {times[fork]}" if times[fork] else ""
    draft.take("fork", fork, f"the fork {fork}{since}")


def _report_unknown_forks(config: Fields, draft: Translation) -> set[str]:
    """Report the forks that `config` schedules and this node lacks. Returns the names of their fields."""
    names = set()
    for name, time in config.entries.items():
        found = _FORK_BY_TIME.fullmatch(name)
        if found and time is not None and not name.startswith(_EARLIER_FORKS):
            names.add(name)
            draft.changed.append(
                f"the fork {named(found[1])} isn't applied, because this node lacks it"
            )
    return names


def _take_quorum_code_size(config: Fields, draft: Translation) -> set[str]:
    """Copy GoQuorum's code size limit from `config` into `draft`. Returns the names of the fields handled.

    GoQuorum has three fields for the limit, all in KiB. The newest field's last value applies from block 0.
    """
    with suppress(InvalidInput):  # Besu's `transitions` is an object, and has no such limit
        sizes = [config.get("maxcodesize", read_number, 0)]
        for field, key in (("maxcodesizeconfig", "size"), ("transitions", "contractsizelimit")):
            sizes += [
                in_lower_case(step).get(key, read_number, 0) for step in _steps(config, field)
            ]
        if kib := next(filter(None, reversed(sizes)), 0):
            draft.take_code_size_limit(1024 * kib)
            draft.leave_out(
                f"{name} of transitions"
                for name in dict.fromkeys(
                    name for step in _steps(config, "transitions") for name in step.entries
                )
                if name.lower() not in ("block", "contractsizelimit")
            )
            return {"maxcodesize", "maxcodesizechangeblock", "maxcodesizeconfig", "transitions"}
    return set()


def _steps(config: Fields, name: str) -> list[Fields]:
    """Return the objects in the list `name`, in which GoQuorum schedules changes."""
    listed: list[object] = config.get(name, read_list, [])
    return [Fields(step) for step in listed]


def _subnet_gas_limit(config: Fields, draft: Translation) -> int:
    """Return the gas limit in subnet-evm's `feeConfig`, or 0 if there is none."""
    if draft.as_before_0_7:
        return 0
    return in_lower_case(config.inner("feeconfig")).get("gaslimit", read_number, 0)


def _take_prices(top: Fields, config: Fields, alloc: Entries, draft: Translation) -> set[str]:
    """Copy the base fee, its bounds and subnet-evm's allow-lists into `draft`.

    `top` is the whole foreign file. Returns the names of the fields of `config` that were handled.
    """
    has_fees = any(name.startswith(("london", "shanghai", *FORKS)) for name in config.entries)
    wei = top.get("basefeepergas", read_number, _FIRST_BASE_FEE if has_fees else 0)
    is_free = config.get("zerobasefee", read_flag, False)
    wei = 0 if is_free else wei
    if draft.as_before_0_7:
        _take_base_fee(wei, draft)
        return set()
    for name in (
        "min_base_fee",
        "fixed_base_fee",
    ):
        # the template may be that of a running chain
        draft.fields.pop(name, None)
    used = take_subnet(config, draft, alloc)
    if least := int(draft.fields.get("min_base_fee", "0"), 16):
        wei = max(least, top.get("basefeepergas", read_number, 0))
    _take_base_fee(wei, draft)
    if wei and config.get("fixedbasefee", read_flag, False):
        draft.take_price("fixed_base_fee", wei, "a fixed base fee")
        draft.warn(
            f"Besu fixes the base fee at its --min-gas-price, which the file doesn't say; here it is {wei:,} wei, "
            "and `--fixed-base-fee` of `new-genesis` or `change-rules` sets another"
        )
    elif not is_free and config.get("fixedbasefee", read_flag, False):
        draft.warn(
            "Besu fixes the base fee at its --min-gas-price, which the file doesn't say; here gas is free for good, "
            "unless `new-genesis --base FILE --fixed-base-fee PRICE` sets one"
        )
    return {*used, "fixedbasefee"}


def _take_base_fee(wei: int, draft: Translation) -> None:
    draft.take("base_fee", hex(wei), f"a first base fee of {wei:,} wei" if wei else "free gas")


def _take_coinbase(fields: Fields, name: str, draft: Translation) -> None:
    coinbase = data(fields.get(name, partial(_read_short_address, draft), bytes(20)))
    draft.fields["coinbase"] = coinbase
    if int(coinbase, 16):  # zero is a placeholder, which `new-genesis` replaces
        draft.taken.append(f"the coinbase {coinbase}")


def _take_extra_data(top: Fields, draft: Translation) -> None:
    """Copy `extraData` into `draft`, or report it as ignored if it is malformed or has more than 32 bytes."""
    with suppress(InvalidInput):  # templates have placeholders here
        extra = top.get("extradata", read_data, b"")
        if len(extra) <= _EXTRA_BYTES_MAX:
            draft.fields["extra_data"] = data(extra)
            return
    draft.leave_out(["extraData"])


def _warn_of_unused_fields(unused: Mapping[str, object], draft: Translation) -> None:
    """Warn about the unsupported features that the fields in `unused` configure, once for each feature."""
    first: dict[str, str] = {}
    for path, instead in _unsupported_fields(unused, ""):
        first.setdefault(instead, path)
    for instead, path in first.items():
        # Where the reward manager sends the fees is taken over (`subnet_rewards`).
        subject = f"the contract of {path}" if instead == _INSTEAD["rewardmanagerconfig"] else path
        draft.warn(f"{subject} isn't carried over: {instead}")


def _warn_of_airdrop(file: Fields, draft: Translation) -> None:
    """Warn if `file`, whose names are in lower case, has an airdrop. subnet-evm reads its accounts from another
    file."""
    if _is_set("airdrophash", file.entries.get("airdrophash")):
        draft.warn(
            f"the airdrop of {shown(file.entries.get('airdropamount'))} wei for each account isn't paid, because "
            "another file lists them; add them to alloc, or with `new-genesis --fund`"
        )


def _warn_of_ingress(alloc: Entries, draft: Translation) -> None:
    """Warn if `alloc` seems to have Besu's account permissioning contract, which has no effect here.

    Only Besu's options enable that contract, but it has a customary address.
    """
    if _ACCOUNT_INGRESS in alloc and alloc[_ACCOUNT_INGRESS].code:
        draft.warn(
            f"if {data(_ACCOUNT_INGRESS)} is Besu's contract for the permissions of accounts, it bars nobody here; "
            "`new-genesis --sender-admin` makes one that does"
        )


def _unsupported_fields(value: object, path: str) -> Iterator[tuple[str, str]]:
    """Yield the path of each unsupported field that is set within `value`, with what this chain does instead."""
    for element in value if isinstance(value, list) else ():
        yield from _unsupported_fields(element, path)
    for name, inner in value.items() if isinstance(value, dict) else ():
        short = named(name).lower()
        instead = next(
            (text for names, text in _INSTEAD.items() if re.fullmatch(names, short)), ""
        )
        if instead and _is_set(short, inner):
            yield path + named(name), instead
        if not (instead and short.endswith("config")):  # a contract's warning covers its roles
            yield from _unsupported_fields(inner, f"{path}{named(name)}.")


def _is_set(name: str, value: object) -> bool:
    """Return whether the field `name` has an effect with `value`. An amount of 0 has none, but block 0 has."""
    with suppress(InvalidInput):
        return bool(read_number(value)) or name.endswith("block")
    return value not in (None, False, "", [])
