"""Translates the prices and allow-lists in a genesis file of Avalanche's subnet-evm.

Its contracts for managing them don't exist here, so the lists stay as they begin. All functions raise InvalidInput.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Final

from quarkparsec.chain.genesis.translation import Translation, in_lower_case
from quarkparsec.chain.genesis.values import Fields, read_address, read_list, read_number
from quarkparsec.chain.rules import ALLOWED_MAX
from quarkparsec.codec.quantities import data
from quarkparsec.errors import InvalidInput

_LISTS: Final = (
    ("txAllowListConfig", "senders", "send"),
    ("contractDeployerAllowListConfig", "deployers", "deploy"),
)

_ROLES: Final = ("adminaddresses", "manageraddresses", "enabledaddresses")
"""Accounts in each of these roles are allowed."""

_LOST: Final = {
    "feeManagerConfig": "no account can change the fees; the operator does, with `change-rules`",
    "contractNativeMinterConfig": "no account can mint ether, and an initialMint isn't paid",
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
        *map(str.lower, _LOST),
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
    for name, instead in _LOST.items():
        if config.members.get(name.lower()):
            draft.warn(f"{name} isn't carried over: {instead}")
    return {"feeconfig", *map(str.lower, _LOST), *(name.lower() for name, _, _ in _LISTS)}


def _take_fees(fees: Fields, draft: Translation) -> None:
    if "minbasefee" in fees.members:
        draft.take_price("min_base_fee", fees.get("minbasefee", read_number), "a lowest base fee")
    for names, instead in _LOST_PRICES:
        if found := [name for name in names if fees.members.get(name.lower())]:
            draft.warn(f"of feeConfig, the chain doesn't keep {', '.join(found)}: {instead}")


def _take_list(listed: Fields, name: str, field: str, verb: str, draft: Translation) -> None:
    if listed.members.get("disable") is True:
        return
    roles = [listed.get(role, _read_accounts, list[str]()) for role in _ROLES]
    accounts = sorted(set[str]().union(*roles))
    if len(accounts) > ALLOWED_MAX:
        raise InvalidInput(f"genesis: {name} lists more than {ALLOWED_MAX:,} accounts")
    if not accounts:
        draft.warn(f"{name} lists nobody, which isn't carried over: everybody may {verb}")
        return
    if _is_left_off(listed, name, draft):
        return
    draft.take(field, accounts, f"accounts that may {verb}: {len(accounts):,}")
    if roles[0] or roles[1]:
        draft.warn(
            f"the admins and managers of {name} may {verb}, but can't change the list; "
            "the operator does, with `change-rules`"
        )
    if (time := listed.get("blocktimestamp", read_number, 0)) > int(draft.fields["timestamp"], 16):
        draft.warn(f"{name} holds from block 0, instead of time {time}")


def _read_accounts(value: object) -> list[str]:
    return [data(read_address(each)) for each in read_list(value)]
