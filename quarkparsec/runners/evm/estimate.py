"""Estimates the gas limit that a transaction needs, as geth does (eth/gasestimator).

The first run has the highest limit. If it fails, every lower limit would fail, too. The gas that it used before its
refunds is a lower bound. A good guess, which adds a call's stipend and the 64th that a call can't pass on, is often
an upper bound at once. Then bisection narrows the bounds to within 1.5 %.

Beyond geth, a limit below the guess only counts if the call spends as much with it as in the first run.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final

from quarkparsec.errors import NeedsMoreGas, Rejected
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.runners.evm.call import CallResult, GasTooLow, available, call
from quarkparsec.runners.evm.faults import OUT_OF_GAS
from quarkparsec.runners.evm.instructions.calls import CALL_STIPEND_GAS
from quarkparsec.state.journal import Journal
from quarkparsec.types import Gas

TRANSFER_GAS: Final = 21_000
TOLERANCE: Final = 0.015


class AlwaysFails(Rejected):
    """The call fails with any gas limit."""

    def __init__(self, result: CallResult) -> None:
        super().__init__(result.error)
        self.result: Final = result
        """`output` is what the code reverted with."""


class ExceedsAllowance(NeedsMoreGas):
    """The error of an estimate, with the limit that didn't suffice."""

    def __init__(self, allowance: int) -> None:
        super().__init__(f"gas required exceeds allowance ({allowance})")
        self.allowance: Final = allowance


def estimate_gas(
    journal: Journal,
    wanted: CallMessage,
    block: BlockContext,
    gas_cap: Gas,
    out_of_time: Callable[[], bool],
) -> Gas:
    """The gas limit to sign: never too low, and at most 1.5 % too high.

    `wanted.gas_limit` is the sender's own limit; below 21,000 it doesn't count. Raises AlwaysFails, and Rejected as
    `call` does. OutOfTime limits all runs together.
    """

    def run(gas_limit: int) -> CallResult | None:
        """The result of the call with a gas limit; None if that is below the intrinsic gas."""
        try:
            return call(journal, wanted._replace(gas_limit=Gas(gas_limit)), block, out_of_time)
        except GasTooLow:
            return None

    highest = _highest(journal, wanted, block, gas_cap)
    is_plain = _is_plain(journal, wanted) and highest >= TRANSFER_GAS
    if is_plain and (result := run(TRANSFER_GAS)) is not None and result.error is None:
        return Gas(TRANSFER_GAS)
    result = run(highest)
    if result is None or result.error == OUT_OF_GAS:
        raise ExceedsAllowance(highest)
    if result.error is not None:
        raise AlwaysFails(result)
    spent = result.gas_used + result.refund
    guess = (spent + CALL_STIPEND_GAS) * 64 // 63

    def suffices(gas_limit: int) -> bool:
        other = run(gas_limit)
        if other is None or other.error is not None:
            return False
        # A contract may go on when its inner call has run out of gas. It then spends another amount.
        return gas_limit >= guess or other.gas_used + other.refund == spent

    return _bisect(suffices, spent - 1, highest, guess)


def estimate_in_all(
    journal: Journal,
    wanted: CallMessage,
    blocks: Sequence[BlockContext],
    gas_cap: Gas,
    out_of_time: Callable[[], bool],
) -> Gas:
    """A gas limit that suffices in whichever of these blocks comes next. Raises the errors of `estimate_gas`.

    Mostly the first block's estimate holds in the others, which takes one run to see.
    """
    gas = estimate_gas(journal, wanted, blocks[0], gas_cap, out_of_time)
    for block in blocks[1:]:
        if call(journal, wanted._replace(gas_limit=gas), block, out_of_time).error is not None:
            gas = max(gas, estimate_gas(journal, wanted, block, gas_cap, out_of_time))
    return gas


def _bisect(suffices: Callable[[int], bool], too_low: int, enough: int, guess: int) -> Gas:
    if guess < enough:
        if suffices(guess):
            enough = guess
        else:
            too_low = guess
            # Deep calls keep several 64ths back. Bisection would come down to this limit in six runs.
            near = guess + guess // 32
            if near < enough and suffices(near):
                enough = near
    step = int(enough * TOLERANCE)
    if step < enough - too_low <= 3 * step:
        # A large call mostly needs nearly all of that limit. One run shows it, where bisection takes two.
        if suffices(enough - step):
            enough -= step
        else:
            too_low = enough - step
    while too_low + 1 < enough and (enough - too_low) / enough >= TOLERANCE:
        # Most transactions need little more gas than they use, so search near the lower bound first.
        middle = min((enough + too_low) // 2, too_low * 2)
        if suffices(middle):
            enough = middle
        else:
            too_low = middle
    return Gas(enough)


def _highest(journal: Journal, wanted: CallMessage, block: BlockContext, gas_cap: Gas) -> int:
    """The lowest of: the sender's own limit or else the block's, what the sender can pay for, and `gas_cap`."""
    highest = wanted.gas_limit if wanted.gas_limit >= TRANSFER_GAS else block.gas_limit
    if wanted.max_fee_per_gas:
        left = available(journal, wanted) - wanted.value
        if left < 0:
            raise Rejected("insufficient funds for transfer")
        highest = Gas(min(highest, left // wanted.max_fee_per_gas))
    return min(highest, gas_cap)


def _is_plain(journal: Journal, wanted: CallMessage) -> bool:
    return wanted.to is not None and not wanted.data and not journal.has_code(wanted.to)
