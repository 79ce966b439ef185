"""The real master and shards, each with a core of its own. Clients keep a fixed number of calls waiting.

No clock is read. A job takes the time of the work that it is counted to do, so every run gives the same result.
"""

from collections import Counter
from contextlib import ExitStack
from functools import cache, partial
from itertools import islice, pairwise
from math import ceil
from typing import NamedTuple
from unittest.mock import patch

from quarkparsec.broker.lock_table import LockTable
from quarkparsec.primitives.effects import Stopwatch
from quarkparsec.root.states import EpochCommitted
from quarkparsec.root.topology import SlavePlace
from quarkparsec.runners import dispatch
from quarkparsec.shard.events import BlockCommitted
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.in_shard import Taker
from quarkparsec.shard.lanes.sums.leg import Leg
from quarkparsec.shard.lanes.sums.owner import Owner
from quarkparsec.shard.lanes.tickets.escalation import LockEscalation
from quarkparsec.shard.lanes.tickets.task import Task
from tests.simulation.backlog.loads import SHARD_COUNT, calls, genesis
from tests.simulation.harness import FaultlessCluster, first_disks

COSTS_MS = {"runs": 3.2, "candidates": 0.5, "submitted": 0.5, "locks": 0.2, "included": 0.8}
"""Eight times what a swap's run, a candidate of lane 1, a submitted call, a lock and a receipt take on a real core.
So blocks have an eighth of their usual transactions, and the test is quick.
A dealt call counts as a submitted one, and a promised sum as a lock."""

BURNT_GAS_MIN, BURNT_MS = 300_000, 40
"""A run that uses so much gas takes this much longer, as a loop of signature checks does."""

SLAVES = tuple(SlavePlace(f"slave-{number}", "127.0.0.1", number) for number in range(SHARD_COUNT))

WARM_BLOCKS = 5
COUNTED_BLOCKS = 6


class Result(NamedTuple):
    """What the counted blocks come to."""

    per_s: float
    runs_per_call: float
    turns: int
    per_block: float


@cache
def _first_disks():
    return first_disks(genesis(), SLAVES)


class BacklogWorld(FaultlessCluster):
    """One run. `backlog`: the calls that wait in each shard.

    `extra`: calls that reach their shards first. They count neither as backlog nor for the rate.
    `is_extra_late`: they arrive after the warm-up instead.
    """

    def __init__(
        self,
        load,
        backlog,
        extra=(),
        blocks=COUNTED_BLOCKS,
        warm_blocks=WARM_BLOCKS,
        is_extra_late=False,
    ):
        super().__init__(genesis(), _first_disks())
        self._extra = {process: [] for process in self.shards.values()}
        for call in extra:
            self._extra[self.shards[call.transaction.origin_key % SHARD_COUNT]].append(call)
        self._extra_raws = {call.transaction.raw for call in extra}
        self._counted_blocks, self._warm_blocks, self.extra_done = blocks, warm_blocks, 0
        self._calls = {shard: calls(load, shard_id) for shard_id, shard in self.shards.items()}
        self._backlog, self._is_extra_late = backlog, is_extra_late
        self._counts, self._worked_ms = Counter(), 0.0
        self._blocks = []
        """The time and the counts at each root block."""

    def run(self):
        with ExitStack() as stack:
            self._count_work(stack)
            self.start()
            for process in self.shards.values():
                if not self._is_extra_late:
                    self.at(self.now_ms + 100, partial(self.admit, process, self._extra[process]))
                self.at(self.now_ms + 100, partial(self._fill, process))
            if self._is_extra_late:
                self.run_until(lambda: len(self._blocks) >= self._warm_blocks)
                for process, late in self._extra.items():
                    self.at(self.now_ms, partial(self.admit, process, late))
            self.run_until(lambda: len(self._blocks) >= self._warm_blocks + self._counted_blocks)
        (began_ms, before), (ended_ms, after) = (
            self._blocks[self._warm_blocks - 1],
            self._blocks[-1],
        )
        counts = after - before
        done = counts["included"] - counts["extra"]
        return Result(
            1_000 * done / (ended_ms - began_ms),
            counts["runs"] / done,
            counts["turns"],
            done / self._counted_blocks,
        )

    @property
    def intervals_ms(self):
        """The time that each counted block has taken."""
        counted = self._blocks[self._warm_blocks - 1 :]
        return [end_ms - begin_ms for (begin_ms, _), (end_ms, _) in pairwise(counted)]

    def _count_work(self, stack):
        def counting(name, real, amount=lambda *_: 1):
            def counted(*arguments, **named):
                self._counts[name] += (much := amount(*arguments))
                self._worked_ms += much * COSTS_MS.get(name, 0)
                return real(*arguments, **named)

            return counted

        real_run, real_batch = dispatch.load_evm(), dispatch.load_batch_runner()

        def run(*arguments):
            outcome = real_run(*arguments)
            self._worked_ms += BURNT_MS * (getattr(outcome, "gas_used", 0) >= BURNT_GAS_MIN)
            return outcome

        def run_batch(journal, block, calls, *rest):
            results, version = real_batch(journal, block, calls, *rest)
            for (_, gas, *_), result in zip(calls, results, strict=False):
                self._worked_ms += BURNT_MS * (gas - result.gas_left >= BURNT_GAS_MIN)
            self._counts["runs"] += len(results)
            self._worked_ms += len(results) * COSTS_MS["runs"]
            return results, version

        evm = counting("runs", run)
        stack.enter_context(patch.object(dispatch, "load_evm", lambda: evm))
        stack.enter_context(patch.object(dispatch, "load_batch_runner", lambda: run_batch))
        for name, owner, method, *amount in (
            ("candidates", Taker, "_take"),
            ("candidates", Taker, "_run_batch", lambda _, batch: len(batch)),
            ("submitted", Task, "__init__"),
            ("submitted", Leg, "begin", lambda _, dealt: len(dealt)),
            (
                "locks",
                Owner,
                "answer",
                lambda _, heard: sum(len(promise.amounts) for promise in heard),
            ),
            ("locks", LockTable, "apply", lambda _, command: len(getattr(command, "needs", ()))),
            ("included", BlockDraft, "include"),
            ("extra", BlockDraft, "include", lambda _, call, *__: call.raw in self._extra_raws),
            ("turns", LockEscalation, "receive"),
        ):
            counted = counting(name, getattr(owner, method), *amount)
            stack.enter_context(patch.object(owner, method, counted))

    def _fill(self, process):
        pool = process.machine.pool
        left = sum(pool.find(call.transaction.hash) is not None for call in self._extra[process])
        self.extra_done = self._counts["extra"]
        self.admit(process, [*islice(self._calls[process], self._backlog + left - len(pool))])

    # --- what the processes ask of their world

    def timed(self, _, work):
        self._worked_ms = 0.0
        return work(), ceil(self._worked_ms)

    def stopwatch(self):
        return Stopwatch(lambda: self._worked_ms, lambda: self._worked_ms)

    def announced(self, process, effect):
        if isinstance(effect, EpochCommitted):
            self._blocks.append((self.now_ms, self._counts.copy()))
        elif isinstance(effect, BlockCommitted):
            assert all(receipt.status for receipt in effect.receipts)
            self.at(self.now_ms, partial(self._fill, process))
