"""Translates the prices and allow-lists in a genesis file of Avalanche's subnet-evm.

Its contracts for managing them don't exist here, so the lists stay as they begin. All functions raise InvalidInput.
"""

from __future__ import annotations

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


def take_subnet(config: Fields, draft: Translation) -> set[str]:
    """Take what subnet-evm adds to geth's `config`. Returns the names of the members that are dealt with."""
    manager = in_lower_case(config.inner("feemanagerconfig"))
    fees = manager.inner("initialfeeconfig")
    _take_fees(in_lower_case(fees if fees.members else config.inner("feeconfig")), draft)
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
