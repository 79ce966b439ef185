"""Translates the prices, the allow-lists and the minter in a genesis file of Avalanche's subnet-evm.

For a new file, the lists and the minter become contracts (`chain.permissions.roles`). A file that is run as it is
must keep the hash that earlier releases gave it, so its lists go into the rules. All functions raise InvalidInput.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Final

from quarkparsec.chain.genesis.translation import Translation, in_lower_case
from quarkparsec.chain.genesis.values import Fields, read_address, read_list, read_number
from quarkparsec.chain.permissions.roles import MINTER, ListRole, first_entry
from quarkparsec.chain.rules import ALLOWED_MAX
from quarkparsec.codec.quantities import data
from quarkparsec.errors import InvalidInput
from quarkparsec.state.spreading import DEPLOYER_LIST, SENDER_LIST
from quarkparsec.types import Recipient

_LISTS: Final = (
    ("txAllowListConfig", "sender", "send"),
    ("contractDeployerAllowListConfig", "deployer", "deploy"),
)

_MINTER: Final = "contractNativeMinterConfig"

_ROLES: Final = {
    "enabledaddresses": ListRole.ENABLED,
    "manageraddresses": ListRole.MANAGER,
    "adminaddresses": ListRole.ADMIN,
}
"""The members that list the accounts in each role. An account that is listed twice gets the later role."""

_LOST: Final = {
    "feeManagerConfig": "no account can change the fees; the operator does, with `change-rules`",
    "rewardManagerConfig": "no account can direct the fees; base fees are burned, and tips go to the coinbase",
    "allowFeeRecipients": "base fees are burned, and tips go to the coinbase",
}
"""Permissions that no chain here has, and what holds instead."""

_LOST_PRICES: Final = (
    (
        ("targetGas", "baseFeeChangeDenominator"),
        "the base fee rises while the cluster's blocks are over half full, at the pace of base_fee_doubling_s",
    ),
    (
        ("minBlockGasCost", "maxBlockGasCost", "blockGasCostStep", "targetBlockRate"),
        "a block costs no tips of its own, however soon it comes",
    ),
)

_MARKS: Final = frozenset(
    {
        "feeconfig",
        "warpconfig",
        *(
            f"{upgrade}timestamp"
            for upgrade in ("subnetevm", "durango", "etna", "fortuna", "granite")
        ),
        *map(str.lower, (*_LOST, _MINTER)),
        *(name.lower() for name, _, _ in _LISTS),
    }
)
"""Members of `config` that only subnet-evm has."""

_USUAL_MIN_BASE_FEE: Final = 25 * 10**9
"""subnet-evm's lowest base fee for a file without `feeConfig`."""


def is_subnet(config: Fields, draft: Translation) -> bool:
    """Whether a file is read as one of subnet-evm."""
    return not draft.as_before_0_7 and not _MARKS.isdisjoint(config.members)


def managed_gas_limit(config: Fields, gas_limit: int, draft: Translation) -> int:
    """The gas limit of the blocks after block 0, which has `gas_limit`. The fee manager may set another."""
    if not is_subnet(config, draft):
        return gas_limit
    manager = in_lower_case(config.inner("feemanagerconfig"))
    managed = 0
    with suppress(InvalidInput):  # releases have taken files with anything here
        managed = in_lower_case(manager.inner("initialfeeconfig")).get("gaslimit", read_number, 0)
    differs = _is_on(manager) and managed not in (0, gas_limit)
    theirs = f"initialFeeConfig sets a gas limit of {managed:,}"
    return managed if differs and draft.may_correct(theirs, "here it doesn't") else gas_limit


def _is_on(precompile: Fields) -> bool:
    """Whether subnet-evm ever activates the contract that a member of `config` describes."""
    return precompile.members.get("blocktimestamp") is not None


def _is_left_off(precompile: Fields, name: str, draft: Translation) -> bool:
    """Whether a member of `config` is ignored, because it never takes effect in subnet-evm."""
    if _is_on(precompile):
        return False
    theirs = f"{name} has no blockTimestamp, so subnet-evm ignores it"
    if is_off := draft.may_correct(theirs, "here it holds"):
        draft.warn(f"{theirs}, and so does this chain")
    return is_off


def take_subnet(config: Fields, draft: Translation) -> set[str]:
    """Take what subnet-evm adds to geth's `config`. Returns the names of the members that are dealt with."""
    manager = in_lower_case(config.inner("feemanagerconfig"))
    fees = manager.inner("initialfeeconfig")
    if not fees.members or _is_left_off(manager, "feeManagerConfig", draft):
        fees = config.inner("feeconfig")
    _take_fees(in_lower_case(fees), draft)
    if (
        not fees.members
        and is_subnet(config, draft)
        and draft.may_correct(
            "without feeConfig, subnet-evm has a lowest base fee of 25 gwei", "this chain hasn't"
        )
    ):
        draft.take_price("min_base_fee", _USUAL_MIN_BASE_FEE, "subnet-evm's usual lowest base fee")
    for name, field, verb in _LISTS:
        if config.members.get(name.lower()) is not None:
            _take_list(in_lower_case(config.inner(name.lower())), name, field, verb, draft)
    if config.members.get(_MINTER.lower()):
        _take_minter(config, draft)
    for name, instead in _LOST.items():
        if config.members.get(name.lower()):
            draft.warn(f"{name} isn't carried over: {instead}")
    return {"feeconfig", *map(str.lower, (*_LOST, _MINTER, *(name for name, _, _ in _LISTS)))}


def _take_fees(fees: Fields, draft: Translation) -> None:
    if "minbasefee" in fees.members:
        draft.take_price("min_base_fee", fees.get("minbasefee", read_number), "a lowest base fee")
    for names, instead in _LOST_PRICES:
        if found := [name for name in names if fees.members.get(name.lower())]:
            draft.warn(f"of feeConfig, the chain doesn't keep {', '.join(found)}: {instead}")


def _take_list(listed: Fields, name: str, field: str, verb: str, draft: Translation) -> None:
    if listed.members.get("disable") is True:
        return
    roles = _read_roles(listed)
    if len(roles) > ALLOWED_MAX and not draft.is_base:
        raise InvalidInput(
            f"genesis: {name} lists more than {ALLOWED_MAX:,} accounts; `new-genesis --base FILE` takes them"
        )
    if not roles:
        draft.warn(f"{name} lists nobody, which isn't carried over: everybody may {verb}")
        return
    if _is_left_off(listed, name, draft):
        return
    words = f"accounts that may {verb}: {len(roles):,}"
    is_managed = any(role is not ListRole.ENABLED for role in roles.values())
    if is_managed:
        draft.may_correct(
            f"the admins and managers of {name} can change it", "here only the operator can"
        )
    if draft.is_base:
        contract = SENDER_LIST if field == "sender" else DEPLOYER_LIST
        draft.contracts[contract] = first_entry(contract, roles)
    if draft.is_base and (is_managed or len(roles) > ALLOWED_MAX):
        draft.take(f"{field}_roles", True, f"{words}, with their roles")
    else:  # in the rules, the operator can still change a list that has no admin
        draft.take(f"{field}s", sorted(map(data, roles)), words)
    _note_time(listed, name, draft)


def _take_minter(config: Fields, draft: Translation) -> None:
    if not draft.may_correct(f"with {_MINTER}, accounts can mint ether", "here none can"):
        return
    minter = in_lower_case(config.inner(_MINTER.lower()))
    if minter.members.get("disable") is True or _is_left_off(minter, _MINTER, draft):
        return
    roles, gifts = _read_roles(minter), minter.inner("initialmint")
    draft.contracts[MINTER] = first_entry(MINTER, roles)
    for text in gifts.members:
        draft.minted[gifts.key(text, read_address)] = gifts.get(text, read_number)
    draft.taken.append(f"accounts that may mint: {len(roles):,}")
    _note_time(minter, _MINTER, draft)


def _note_time(precompile: Fields, name: str, draft: Translation) -> None:
    time = precompile.get("blocktimestamp", read_number, 0)
    if time > int(draft.fields["timestamp"], 16):
        draft.warn(f"{name} holds from block 0, instead of time {time}")


def _read_roles(listed: Fields) -> dict[Recipient, ListRole]:
    return {
        account: role
        for name, role in _ROLES.items()
        for account in listed.get(name, _read_accounts, list[Recipient]())
    }


def _read_accounts(value: object) -> list[Recipient]:
    return list(map(read_address, read_list(value)))
