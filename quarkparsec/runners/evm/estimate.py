"""Estimates the gas limit that a transaction needs, as geth does (eth/gasestimator).

The first run has the highest limit. If it fails, every lower limit would fail, too. The gas that it used before its
refunds is a lower bound. A good guess, which adds a call's stipend and the 64th that a call can't pass on, is often
an upper bound at once. Then bisection narrows the bounds to within 1.5 %.

Beyond geth, success isn't enough, because a contract may go on when an inner call has run out of gas, or skip work
when little is left. A limit only counts if the call has the same effects with it as in the first run.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final, NamedTuple

from quarkparsec.errors import NeedsMoreGas, Rejected
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.runners.evm.call import (
    CallResult,
    Effects,
    GasTooLow,
    available,
    call_with_effects,
)
from quarkparsec.runners.evm.faults import OUT_OF_GAS
from quarkparsec.runners.evm.instructions.calls import CALL_STIPEND_GAS
from quarkparsec.state.journal import Journal
from quarkparsec.types import Gas, Wei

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


class _Run(NamedTuple):
    """A run that has succeeded."""

    spent: int
    """The gas that it has used before its refunds."""
    effects: Effects

    def has_course_of(self, other: _Run) -> bool:
        """Whether both spend the same and change as many things."""
        return self.spent == other.spent and len(self.effects) == len(other.effects)


class _Estimator:
    """The runs of a call in one block."""

    def __init__(
        self,
        journal: Journal,
        wanted: CallMessage,
        block: BlockContext,
        gas_cap: Gas,
        out_of_time: Callable[[], bool],
    ) -> None:
        self._journal, self._wanted, self._out_of_time = journal, wanted, out_of_time
        self._highest: Final = _highest(journal, wanted, block, gas_cap)
        # With one block for all runs, they share the interpreter's cache.
        self._block: Final = block if wanted.max_fee_per_gas else block._replace(base_fee=Wei(0))
        self._runs: Final[dict[int, _Run | CallResult | None]] = {}

    def run(self, gas_limit: int) -> _Run | CallResult | None:
        """The run with a gas limit; its result if it fails, and None if the limit is below the intrinsic gas."""
        if gas_limit not in self._runs:
            limited = self._wanted._replace(gas_limit=Gas(gas_limit))
            try:
                result, effects = call_with_effects(
                    self._journal, limited, self._block, self._out_of_time
                )
            except GasTooLow:
                return None
            spent = result.gas_used + result.refund
            self._runs[gas_limit] = _Run(spent, effects) if result.error is None else result
        return self._runs[gas_limit]

    def estimate(self) -> Gas:
        """The lowest limit that `suffices`, within the tolerance."""
        is_plain = _is_plain(self._journal, self._wanted) and self._highest >= TRANSFER_GAS
        if is_plain and isinstance(self.run(TRANSFER_GAS), _Run):
            return Gas(TRANSFER_GAS)
        spent = self._with_plenty().spent
        return _bisect(self.suffices, spent - 1, self._highest, _guess(spent))

    def suffices(self, gas_limit: int) -> bool:
        """Whether the call does with this limit what it does with the highest."""
        plenty, run = self._with_plenty(), self.run(gas_limit)
        if not isinstance(run, _Run):
            return False
        if run.effects == plenty.effects:
            # An inner call without effects may have run out of gas. The call then spends another amount.
            return run.spent == plenty.spent or gas_limit >= _guess(plenty.spent)
        return run.has_course_of(plenty) and self._only_records_gas(run, plenty)

    def _only_records_gas(self, run: _Run, plenty: _Run) -> bool:
        """Whether two runs differ only in effects that no two limits have in common, such as a logged `gasleft()`, or
        a slot that is derived from it."""
        third = self.run(self._highest - self._highest // 64)
        if not (isinstance(third, _Run) and third.has_course_of(plenty)):
            return False
        return all(
            (value == run.effects.get(name)) == (value == plenty.effects.get(name))
            for name, value in third.effects.items()
        )

    def _with_plenty(self) -> _Run:
        run = self.run(self._highest)
        if isinstance(run, _Run):
            return run
        if run is None or run.error == OUT_OF_GAS:
            raise ExceedsAllowance(self._highest)
        raise AlwaysFails(run)


def estimate_gas(
    journal: Journal,
    wanted: CallMessage,
    blocks: Sequence[BlockContext],
    gas_cap: Gas,
    out_of_time: Callable[[], bool],
) -> Gas:
    """The gas limit to sign, whichever of these blocks comes next: never too low, and at most 1.5 % too high.

    `wanted.gas_limit` is the sender's own limit; below 21,000 it doesn't count. Raises AlwaysFails, and Rejected as
    `call` does. OutOfTime limits all runs together.
    """
    first, *others = (_Estimator(journal, wanted, each, gas_cap, out_of_time) for each in blocks)
    gas = first.estimate()
    expected = first.run(gas)
    for other in others:
        # Mostly the call takes the same course there, which takes one run to see.
        run = other.run(gas)
        is_alike = (
            isinstance(run, _Run)
            and isinstance(expected, _Run)
            and (run.spent, run.effects.keys()) == (expected.spent, expected.effects.keys())
        )
        if not (is_alike or other.suffices(gas)):
            gas = max(gas, other.estimate())
    return gas


def _guess(spent: int) -> int:
    return (spent + CALL_STIPEND_GAS) * 64 // 63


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
