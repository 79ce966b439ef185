"""The fees that the transactions of a load test offer.

Under load, the base fee rises by up to an eighth with every block. So the fee cap is far above the current base fee,
and no transaction has to wait for a lower one. But a sender must be able to pay the cap for all its waiting
transactions, so the cap is limited by the money of the funders.
"""

from __future__ import annotations

from typing import Final, NamedTuple

from quarkparsec.errors import Rejected

CAP_OVER_BASE_FEE: Final = 1_000
CAP_OVER_BASE_FEE_MIN: Final = 2
"""A fee cap is at least this many times the base fee, which may rise while the load waits."""
TIP: Final = 10**9
"""The priority fee: one gwei, the usual default of wallets."""


class Fees(NamedTuple):
    """Wei per gas."""

    tip: int
    cap: int


def choose_fees(base_fee: int, gas: int, budget: int) -> Fees:
    """The fees for `gas` that `budget` wei can pay. Raises Rejected if the budget is too small."""
    affordable = budget // gas
    cap = min(max(CAP_OVER_BASE_FEE * base_fee, 2 * TIP), affordable)
    if cap < CAP_OVER_BASE_FEE_MIN * base_fee or cap == 0:
        raise Rejected(
            f"{budget} wei are too little to pay for {gas} gas at a base fee of {base_fee} wei"
        )
    return Fees(min(TIP, cap - base_fee), cap)
