"""Slow processors and a slow network. A job takes simulated time for the gas that it executes, and its stopwatch
shows that."""

from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from random import Random
from typing import Any, Final, NamedTuple
from unittest.mock import patch

from quarkparsec.primitives.effects import Stopwatch
from quarkparsec.runners import dispatch
from quarkparsec.runners.batch import Batches
from quarkparsec.runners.outcome import Failed
from tests.simulation.network import Network
from tests.simulation.process import Process

JOB_MS: Final = 0.2
RUN_MS: Final = 0.1
GAS_MS: Final = 500 / 2**24
"""What a job, a run of a transaction, and a unit of the slowest gas take on a usual processor."""


class Slowness(NamedTuple):
    """How slow a cluster is."""

    factor: int = 1
    """How many times longer a job takes than on a usual processor."""
    round_trip_ms: int = 0
    is_one_shard: bool = False
    """Whether only the last shard is that slow, and the others wait for it."""
    is_crowded: bool = False
    """Whether the processors are fast, but busy with other processes. Then a job's CPU time is the usual one."""


def draw_slowness(seed: int) -> Slowness:
    """Any five seeds in a row have every slow combination of a processor and a network."""
    random = Random(f"slowness {seed}")
    factor, round_trip_ms = ((100, 100), (10, 0), (1, 100), (100, 0), (10, 100))[seed % 5]
    return Slowness(factor, round_trip_ms, random.random() < 0.3, random.random() < 0.5)


class Processor:
    """Adds up the work of the running job, in the time of a usual processor."""

    def __init__(self) -> None:
        self.worked_ms = 0.0

    def stopwatch(self, factor: int, *, is_crowded: bool) -> Stopwatch:
        """For a job that begins now."""
        self.worked_ms = JOB_MS
        own_factor = 1 if is_crowded else factor
        return Stopwatch(lambda: factor * self.worked_ms, lambda: own_factor * self.worked_ms)

    @contextmanager
    def counting(self) -> Iterator[None]:
        """Count all runs of transactions."""
        self._evm, self._transfer = dispatch.load_evm(), dispatch.transfer
        self._batch, self._calls = Batches.run, dispatch.load_batch_runner()
        with (
            patch.multiple(dispatch, load_evm=lambda: self._run, transfer=self._pay),
            patch.object(dispatch, "load_batch_runner", lambda: self._run_calls),
            patch.object(Batches, "run", lambda batches: self._run_batch(batches)),
        ):
            yield

    def _run_batch(self, batches: Batches) -> Any:
        """Count a batch's payments. `_run_calls` counts the rest."""
        before_ms, executed = self.worked_ms, self._batch(batches)
        self.worked_ms = max(self.worked_ms, before_ms + RUN_MS * len(executed))
        return executed

    def _run_calls(self, journal: Any, block: Any, calls: Any, *rest: Any) -> Any:
        results, version = self._calls(journal, block, calls, *rest)
        for (call, *_), result in zip(calls, results, strict=False):
            self.worked_ms += RUN_MS + (call.gas_limit - result.gas_left) * GAS_MS
        return results, version

    def _pay(self, *arguments: Any) -> Any:
        self.worked_ms += RUN_MS
        return self._transfer(*arguments)

    def _run(self, *arguments: Any) -> Any:
        """A run that stops for a fetch is charged to the job in which it ends."""
        outcome = self._evm(*arguments)
        self.worked_ms += (
            RUN_MS + (0 if isinstance(outcome, Failed) else outcome.gas_used) * GAS_MS
        )
        return outcome


class SlowProcess(Process):
    """A process whose writes and jobs begin when the one before has taken its time."""

    def __init__(self, world: Any, name: str, disk: Any, boot: Any) -> None:
        super().__init__(world, name, disk, boot)
        self._queue: Final[deque[Callable[[], Any]]] = deque()

    def in_turn(self, work: Callable[[], Any]) -> None:
        self._queue.append(work)
        if len(self._queue) == 1:
            self.at(self._world.now_ms, self._work)

    def _work(self) -> None:
        world = self._world
        result, took_ms = world.timed(self, self._queue[0])
        self.at(world.now_ms + took_ms, self._end, result)

    def _end(self, result: Any) -> None:
        self._queue.popleft()
        if self._queue:
            self.at(self._world.now_ms, self._work)
        self._feed(result)


class SlowNetwork(Network):
    """Every message takes half a round trip longer."""

    def _arrival_ms(self, sender: Process, receiver: Process) -> int:
        return super()._arrival_ms(sender, receiver) + self._world.slowness.round_trip_ms // 2
