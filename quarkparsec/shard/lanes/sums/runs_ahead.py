"""Runs a leg's calls in batches, ahead of the pass that goes through them one by one.

A run that was made ahead only counts if the words that it has seen are there when the pass reaches its call. So a
batch can cost time, but never changes a result. A wasted run costs more than a batch saves on a used one. So a
batch is half as long as the series of calls before it that have all needed a run.
"""

from collections.abc import Callable, Iterator
from itertools import islice, tee
from math import inf
from typing import Final

from quarkparsec.chain.transaction import Transaction
from quarkparsec.runners.patterns.word_runner import WordRun, WordRunner
from quarkparsec.shard.lanes.block_time import BlockTime
from quarkparsec.types import Hash32


class RunsAhead:
    """The runs of one leg's last batch that the pass hasn't reached yet."""

    def __init__(self, runner: WordRunner, time: BlockTime) -> None:
        self._runner: Final = runner
        self._time: Final = time
        self._runs: dict[Hash32, WordRun] = {}
        self._ms_per_gas = self._last_ms_per_gas = inf
        """The time that counts for each unit of gas in the last batch, and that batch's own time."""
        self._streak = self._next_index = 0
        """How many calls in a row have run without a wasted run, and the position of the call that would follow."""
        self.wasted = 0
        """How many runs of all batches weren't used."""

    def clear(self) -> None:
        """Drop the remaining runs. Call this between two passes: codes and barred keys change then."""
        self.wasted += len(self._runs)
        self._runs, self._streak = {}, 0

    def has(self, call: Transaction) -> bool:
        """Return whether `call` has been run ahead, so that its time is spent already."""
        return call.hash in self._runs

    def run(
        self, index: int, call: Transaction, next_calls: Callable[[], Iterator[Transaction]]
    ) -> tuple[WordRun, float]:
        """Return a run of `call` on the table's words, to which its amounts are added, and its CPU time.

        The caller must have checked the sender's nonce and balance. `index` is the
        call's position in the leg. `next_calls` yields `call` and those that may run after it.
        """
        runner, run = self._runner, self._runs.get(call.hash)
        if run is None or not run.seen.items() <= runner.table.words.items():
            if self._runs or index != self._next_index:
                self.clear()
            if (size := self._streak // 2) > 1:
                self._run_batch(islice(next_calls(), size))
            run = self._runs.get(call.hash)
        self._streak, self._next_index = self._streak + 1, index + 1
        if run is None or run.done is None:
            began_ms = self._time.worked_ms
            return runner.run(call), self._time.worked_ms - began_ms
        del self._runs[call.hash]
        runner.journal.add(run.added)
        return run, run.done.gas_used * self._ms_per_gas

    def _run_batch(self, calls: Iterator[Transaction]) -> None:
        offered, taken = tee(calls)  # a batch may have gas for only a few of them
        began_ms, runs = self._time.worked_ms, self._runner.run_ahead(offered)
        self._runs = {call.hash: run for run, call in zip(runs, taken, strict=False)}
        if gas := sum([run.done.gas_used for run in runs if run.done]):
            # The quicker of two batches counts, so that a garbage collection puts nobody in debt.
            own = (self._time.worked_ms - began_ms) / gas
            self._ms_per_gas, self._last_ms_per_gas = min(own, self._last_ms_per_gas), own
