"""Time budgets for one block of a shard. They decide when a transaction runs, and never how it ends.

The gas limit bounds how long a transaction can run. So there are kinds (`shard/candidate.py`): *payments*, which can
run hardly any code, *light* and *heavy* transactions, and those in an escalation. Each kind has its own time in a
block, so payments get in however many slow transactions there are, and whatever those pay. The first transaction of a
kind always begins, however slow the machine is. One that has begun runs to its end.

All shards wait for the slowest one. So the master decides in which epochs a shard executes heavy transactions, and
which epochs have an escalation (`root.schedule`).

The budgets grow to the chain's `min_epoch_ms`, up to PACED_TIME_MS_MAX. Otherwise a shard would idle while
transactions wait, and slower blocks would lower the rate.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from quarkparsec.limits import BLOCK_TIME_MS, PACED_TIME_MS_MAX
from quarkparsec.primitives.effects import STOPPED, Stopwatch
from quarkparsec.shard.candidate import Kind
from quarkparsec.types import Demand

LATER_LANE_TIME_MS: Final = 100
"""The time budget of payments, and that of light transactions, in lane 2. A wallet waits for the running epoch and
for its own, so under a flood of calls between shards, this keeps its wait below half a second."""

UNPAID_TIME_MS: Final = LATER_LANE_TIME_MS // 2
"""The time that undone runs, for which nobody pays, may take in a block. It grows with `min_epoch_ms` like lane 2's
budget. Lane 1, sums and tickets each have this much:

    in       what counts                                 when it is used up
    lane 1   runs of heavy transactions                  the other heavy transactions go to lane 2
    sums     runs of debtors, and any after PAID_RUNS    such calls take tickets once they are unsettled, or wait for
                                                         the next block if they haven't run yet
    tickets  runs of calls with REPEATED_MISSES misses   such calls wait for the next block

A call is *unsettled* if its runs keep giving other sums, or using other keys.
"""

PLANNED_TIME_SHARE: Final = 0.8
"""The share of its time budget that a leg of sums is filled to. A call that gets no time invalidates the sums that
the leg has promised."""


def paced_ms(usual_ms: int, min_epoch_ms: int) -> int:
    """Return the time budget `usual_ms`, raised to the chain's `min_epoch_ms` (at most to PACED_TIME_MS_MAX)."""
    return max(usual_ms, min(min_epoch_ms, PACED_TIME_MS_MAX))


class BlockTime:
    """The time budgets of one block, by kind of transaction, across all jobs that execute its transactions."""

    def __init__(self, *, takes_heavy: bool = True, min_epoch_ms: int = 0) -> None:
        self.min_epoch_ms: Final = min_epoch_ms
        self._first_ms: Final = paced_ms(BLOCK_TIME_MS, min_epoch_ms)
        self._later_ms: Final = paced_ms(LATER_LANE_TIME_MS, min_epoch_ms)
        self.demand = Demand.MET
        """Whether transactions have to wait because of the time limits."""
        self._takes_heavy: Final = takes_heavy
        self._stopwatch = STOPPED
        """The stopwatch of the running job."""
        self._kind = Kind.PAYMENT
        """The kind of the current or last transaction."""
        self._since_ms = 0.0
        """The stopwatch's reading up to which the budgets have been charged."""
        self._left_ms: Final = [float(self._first_ms)] * len(Kind)
        self._begun: Final[set[Kind]] = set()
        self._unpaid_ms = 0.0
        self._heavy_before_sums_ms = float(self._first_ms)
        """The time that lane 1 has left to heavy transactions."""

    @property
    def heavy_ms(self) -> int:
        """The time that heavy transactions have taken."""
        return int(self._first_ms - self._left_ms[Kind.HEAVY])

    @property
    def has_unpaid_time(self) -> bool:
        """Whether undone runs, for which nobody pays, haven't used up their share of this lane's time yet."""
        return self._unpaid_ms < UNPAID_TIME_MS * self._later_ms / LATER_LANE_TIME_MS

    @property
    def has_time_for_batch(self) -> bool:
        """Whether payments and light transactions both have time left, as far as is known."""
        return self._left_ms[Kind.PAYMENT] > 0 and self._left_ms[Kind.LIGHT] > 0

    @property
    def job_ms(self) -> float:
        """For how long the present job has run."""
        return self._stopwatch.elapsed_ms()

    @property
    def worked_ms(self) -> float:
        """The CPU time of the present job, without that of other threads."""
        return self._stopwatch.worked_ms()

    @property
    def run_ms(self) -> float:
        """For how long the present transaction has run."""
        return self._stopwatch.elapsed_ms() - self._since_ms

    def left_ms(self, kind: Kind) -> float:
        """Return the time left in the budget of `kind`, counting the transaction that is running."""
        return self._left_ms[kind] - (self.run_ms if kind is self._kind else 0)

    def renew(self, share: float = 1) -> None:
        """Reset the budgets of payments and light transactions to `share` of lane 2's usual time, and that of undone
        runs.

        Call this when another lane begins. Heavy transactions get no more time.
        """
        self._unpaid_ms = 0.0
        for kind in (Kind.PAYMENT, Kind.LIGHT):
            self._left_ms[kind] = share * self._later_ms
            self._begun.discard(kind)

    def renew_for_sums(self) -> None:
        """Reset the budgets to lane 1's time, for a leg of sums: its calls have skipped lane 1."""
        self.renew(self._first_ms / self._later_ms)
        self._heavy_before_sums_ms = self._left_ms[Kind.HEAVY]

    def is_far_over(self, kind: Kind) -> bool:
        """Return whether transactions of `kind` have taken twice their time budget. Until then, a leg of sums may
        rerun its calls.
        """
        return self._left_ms[kind] < -self._first_ms

    def affordable(self, light_gas: int, heavy_gas: int) -> int | None:
        """Estimate how much gas the next leg of sums can run in its time budget, given the gas of the light and the
        heavy calls that this leg has run.

        Only the time that the leg's own calls have paid for counts, and slow heavy calls leave the light ones their
        gas. Return None if this leg was so quick that time is no limit.
        """
        if light_gas:
            gas, other_gas = light_gas, heavy_gas
            used_ms = self._first_ms - self._left_ms[Kind.LIGHT]
        else:
            gas, other_gas = heavy_gas, 0
            used_ms = self._heavy_before_sums_ms - self._left_ms[Kind.HEAVY]
        share = (used_ms - self._unpaid_ms) / self._first_ms
        if 2 * share <= PLANNED_TIME_SHARE:
            return None
        return int(gas * PLANNED_TIME_SHARE / share) + other_gas

    @contextmanager
    def job(self, watch: Stopwatch) -> Iterator[None]:
        """Charge the time of the enclosed job, measured by `watch`, to the block's budgets."""
        self._stopwatch, self._since_ms, self._kind = watch, 0.0, Kind.PAYMENT
        try:
            yield
        finally:
            self.switch_to(Kind.PAYMENT)
            self._stopwatch, self._since_ms = STOPPED, 0.0

    def excludes(self, kind: Kind) -> bool:
        """Return whether this block excludes all transactions of `kind`, and if so record that in `demand`.

        Only heavy transactions are ever excluded, in the epochs that the master chooses.
        """
        is_put_off = kind is Kind.HEAVY and not self._takes_heavy
        if is_put_off:
            self.demand = max(self.demand, Demand.PUT_OFF)
        return is_put_off

    def has_run_out(self, kind: Kind) -> bool:
        """Return whether the budget of `kind` is used up by the time charged so far, and if so record that in
        `demand`.

        The first transaction of a kind may always start.
        """
        has_run_out = self._left_ms[kind] <= 0 and kind in self._begun
        # Nobody may have paid for an escalation, so it mustn't raise the base fee.
        if has_run_out and kind is not Kind.IN_TURN:
            self.demand = Demand.UNMET
        return has_run_out

    def must_wait(self, kind: Kind) -> bool:
        """Return whether the block has no time for another transaction of `kind`. If it has, start timing that
        transaction.
        """
        if not self._takes_heavy and self.excludes(kind):
            return True
        self.switch_to(kind)
        if self.has_run_out(kind):
            return True
        self._begun.add(kind)
        return False

    def charge_unpaid(self) -> None:
        """Charge the run that has just been undone to the lane's budget for runs without a fee."""
        self._unpaid_ms += self.run_ms

    def switch_to(self, kind: Kind) -> None:
        """Charge the time since the last call to the last transaction's kind. From now on, time belongs to `kind`."""
        now_ms = self._stopwatch.elapsed_ms()
        self._left_ms[self._kind] -= now_ms - self._since_ms
        self._since_ms, self._kind = now_ms, kind
