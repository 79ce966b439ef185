"""The time that a shard may spend on one block. Gas doesn't measure it: the same gas can take ten times as long.

The gas limit bounds how long a transaction can run. So there are three kinds (`shard/candidate.py`): *payments*,
which can run hardly any code, *light* and *heavy* transactions. Each kind has its own time in a block, so payments
get in however many slow transactions there are, and whatever those pay. The last transaction of a kind may exceed the
remaining time. A heavy one may run up to the limit for a single transaction; then it is given up (`runners.trial`).

All shards wait for the slowest one. So the master decides in which epochs a shard executes heavy transactions
(`root.schedule`).
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final, TypeVar

from quarkparsec.chain.transaction import Transaction
from quarkparsec.effects import STOPPED, Stopwatch
from quarkparsec.limits import BLOCK_TIME_MS
from quarkparsec.runners.trial import OutOfTime
from quarkparsec.shard.candidate import Kind, kind_by_gas, kind_of
from quarkparsec.types import Demand

TRANSACTION_TIME_MS_MAX: Final = 1_000
"""A transaction that computes longer fails, because all shards wait for it. Useful transactions take less than a
third of this at the development chain's transaction gas limit."""

LATER_LANE_TIME_MS: Final = 100
"""For payments, and for light transactions, in lane 2. A wallet waits for the running epoch and for its own, so under
a flood of calls between shards, this keeps its wait below half a second."""

Result = TypeVar("Result")


class BlockTime:
    """The remaining time of one block, across all jobs that execute its transactions."""

    def __init__(self, *, takes_heavy: bool = True) -> None:
        self.demand = Demand.MET
        """Whether transactions have to wait because of the time limits."""
        self._takes_heavy: Final = takes_heavy
        self._watch = STOPPED
        """The stopwatch of the running job."""
        self._kind = Kind.PAYMENT
        """The kind of the current or last transaction."""
        self._since_ms = 0.0
        """The time on that watch up to which the budgets are charged."""
        self._left_ms: Final = [float(BLOCK_TIME_MS)] * len(Kind)

    def renew(self) -> None:
        """Renew the time for payments and light transactions when another lane begins. Heavy ones get no more."""
        self._left_ms[Kind.PAYMENT] = self._left_ms[Kind.LIGHT] = float(LATER_LANE_TIME_MS)

    def has_run_out(self, gas_limit: int) -> bool:
        """Whether transactions with this gas limit must wait for another block, as far as is known."""
        has_run_out = self._left_ms[kind_by_gas(gas_limit)] <= 0
        if has_run_out:
            self.demand = Demand.UNMET
        return has_run_out

    @contextmanager
    def job(self, watch: Stopwatch) -> Iterator[None]:
        """Measure the time of a job that executes transactions."""
        self._watch, self._since_ms, self._kind = watch, 0.0, Kind.PAYMENT
        try:
            yield
        finally:
            self._account(Kind.PAYMENT)
            self._watch = STOPPED

    def is_up_for(self, transaction: Transaction) -> bool:
        """Whether a transaction must wait for another block. If not, its time starts now."""
        kind = kind_of(transaction)
        self._account(kind)
        if self._left_ms[kind] <= 0:
            self.demand = Demand.UNMET
            return True
        if kind is Kind.HEAVY and not self._takes_heavy:
            self.demand = max(self.demand, Demand.PUT_OFF)
            return True
        return False

    def limit(
        self, transaction: Transaction, execute: Callable[[OutOfTime | None], Result]
    ) -> Result:
        """Execute a transaction. Only a heavy one has a time limit; the others have their gas limit."""
        if kind_of(transaction) is not Kind.HEAVY:
            return execute(None)
        worked_ms = self._watch.worked_ms
        end_ms = worked_ms() + TRANSACTION_TIME_MS_MAX
        return execute(lambda: worked_ms() > end_ms)

    def _account(self, kind: Kind) -> None:
        """Charge the time since the last call to the last transaction's kind. From now on, time belongs to `kind`."""
        now_ms = self._watch.elapsed_ms()
        self._left_ms[self._kind] -= now_ms - self._since_ms
        self._since_ms, self._kind = now_ms, kind
