"""Translates the prices in a genesis file of Avalanche's subnet-evm, and its roles through `subnet_roles`.

All functions raise InvalidInput.
"""

from contextlib import suppress
from typing import Final

from quarkparsec.chain.genesis.accounts import Entries
from quarkparsec.chain.genesis.subnet_roles import (
    CONTRACTS,
    is_activated,
    is_ignored,
    take_contract,
)
from quarkparsec.chain.genesis.translation import Translation, in_lower_case
from quarkparsec.chain.genesis.values import Fields, read_number
from quarkparsec.errors import InvalidInput

_UNSUPPORTED_FEE_FIELDS: Final = (
    (
        ("targetGas", "baseFeeChangeDenominator"),
        "the base fee rises while the cluster's blocks are over half full, at the pace of base_fee_doubling_s",
    ),
    (
        ("minBlockGasCost", "maxBlockGasCost", "blockGasCostStep", "targetBlockRate"),
        "a block costs no tips of its own, however soon it comes",
    ),
)
"""Groups of fields in `feeConfig` that have no equivalent, each with what this chain does instead."""

_SUBNET_FIELDS: Final = frozenset(
    {
        "feeconfig",
        "warpconfig",
        *(
            f"{upgrade}timestamp"
            for upgrade in ("subnetevm", "durango", "etna", "fortuna", "granite")
        ),
        "feemanagerconfig",
        "rewardmanagerconfig",
        "allowfeerecipients",
        *(contract.name.lower() for contract in CONTRACTS),
    }
)
"""Fields of `config` that only subnet-evm has."""

_USUAL_MIN_BASE_FEE: Final = 25 * 10**9
"""subnet-evm's lowest base fee for a file without `feeConfig`."""


def is_subnet(config: Fields, draft: Translation) -> bool:
    """Return whether `config` is to be read as that of subnet-evm."""
    return not draft.as_before_0_7 and not _SUBNET_FIELDS.isdisjoint(config.entries)


def managed_gas_limit(config: Fields, gas_limit: int, draft: Translation) -> int:
    """Return the gas limit that subnet-evm's fee manager sets in `config`, or `gas_limit` if that doesn't apply.

    It applies only if the manager is activated, and `draft` may still change its genesis hash.
    """
    if not is_subnet(config, draft):
        return gas_limit
    manager = in_lower_case(config.inner("feemanagerconfig"))
    managed = 0
    with suppress(InvalidInput):  # releases have taken files with anything here
        managed = in_lower_case(manager.inner("initialfeeconfig")).get("gaslimit", read_number, 0)
    differs = is_activated(manager) and managed not in (0, gas_limit)
    theirs = f"initialFeeConfig sets a gas limit of {managed:,}"
    return managed if differs and draft.may_correct(theirs, "here it doesn't") else gas_limit


def take_subnet(config: Fields, draft: Translation, alloc: Entries | None = None) -> set[str]:
    """Translate what subnet-evm adds to geth's `config`. Returns the names of the fields that this has handled."""
    manager = in_lower_case(config.inner("feemanagerconfig"))
    fees = manager.inner("initialfeeconfig")
    if not fees.entries or is_ignored(manager, "feeManagerConfig", draft):
        fees = config.inner("feeconfig")
    _take_fees(in_lower_case(fees), draft)
    if (
        not fees.entries
        and is_subnet(config, draft)
        and draft.may_correct(
            "without feeConfig, subnet-evm has a lowest base fee of 25 gwei", "this chain hasn't"
        )
    ):
        draft.take_price("min_base_fee", _USUAL_MIN_BASE_FEE, "subnet-evm's usual lowest base fee")
    for contract in CONTRACTS:
        take_contract(contract, config, alloc or {}, draft)
    return {"feeconfig", *(contract.name.lower() for contract in CONTRACTS)}


def _take_fees(fees: Fields, draft: Translation) -> None:
    """Copy the minimum base fee from subnet-evm's `fees` into `draft`, and warn of unsupported fields."""
    if "minbasefee" in fees.entries:
        draft.take_price("min_base_fee", fees.get("minbasefee", read_number), "a lowest base fee")
    for names, instead in _UNSUPPORTED_FEE_FIELDS:
        if found := [name for name in names if fees.entries.get(name.lower())]:
            draft.warn(f"of feeConfig, the chain doesn't keep {', '.join(found)}: {instead}")
