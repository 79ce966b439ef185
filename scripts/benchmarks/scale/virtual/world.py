"""The virtual time, and the scheduler: the process with the earliest clock runs next, in the one real thread.

Work is done in pieces. A piece begins at its process's clock, and lasts as long as the CPU time that it really takes.
"""

from __future__ import annotations

import asyncio
import gc
import itertools
import signal
from collections import Counter
from collections.abc import Callable
from heapq import heappop, heappush
from time import thread_time
from types import FrameType
from typing import TYPE_CHECKING, Any, Final, TypeVar

from benchmarks.scale.virtual import costs
from benchmarks.scale.virtual.speed import Speedometer

if TYPE_CHECKING:
    from benchmarks.scale.virtual.loop import VirtualProcess
    from benchmarks.scale.virtual.threads import Job

CALIBRATION_S: Final = 0.012
"""The CPU time between two measurements of the machine's speed."""

YOUNG_OBJECTS_MAX: Final = 50_000
"""The node's threshold for collecting garbage. The node can't be imported before its clocks are replaced."""

_Result = TypeVar("_Result")


class World:
    """Virtual processes, and the network between them."""

    def __init__(self, one_way_s: float, cpu_time: Callable[[], float] = thread_time) -> None:
        self.one_way_s: Final = one_way_s
        self.is_timed = False
        """Until it is set, work takes no time."""
        self.process: VirtualProcess | None = None
        self.job: Job | None = None
        """The thread's work that is running, if it isn't the event loop's."""
        self.listeners: Final[dict[int, tuple[VirtualProcess, Callable[[], Any]]]] = {}
        """By port: who listens, and what makes the protocol of a connection."""
        self.order: Final = itertools.count()
        """Breaks ties between equal times."""
        self.errors: Final[list[str]] = []
        """What no callback or task has caught. The first one ends the run."""
        self._cpu_time: Final = cpu_time
        self._queue: Final[list[tuple[float, int, VirtualProcess]]] = []
        self._speedometer: Final = Speedometer()
        self._speed = 1.0
        self._base_s = 1_000.0
        """The virtual time when the CPU time was `_began_s`, and what has been charged since."""
        self._began_s = 0.0
        self._is_running = False
        """Whether the clock runs."""
        self._young_objects: Final[Counter[VirtualProcess]] = Counter()
        """By how many objects each process has grown since its last collection of garbage."""
        self._objects_before = 0

    @property
    def running(self) -> VirtualProcess:
        """The process whose work this is."""
        if self.process is None:
            raise RuntimeError("no virtual process is running")
        return self.process

    def now(self) -> float:
        """The clock of the running piece."""
        if not self._is_running:
            return self._base_s
        return self._base_s + (self._cpu_time() - self._began_s) * self._speed

    def charge(self, seconds: float) -> None:
        """Count CPU time that a stand-in has saved."""
        if self._is_running:
            self._base_s += seconds

    def sync(self) -> None:
        """Count a sync of a file."""
        self.charge(costs.SYNC_S)
        self.wait(costs.SYNC_WAIT_S)

    def wait(self, seconds: float) -> None:
        """Count a call that blocks. A thread waits for it without the core, but the event loop stands still."""
        if self.job is not None and self._is_running:
            self.job.wait_s += seconds
        else:
            self.charge(seconds)

    def begin_piece(self, at_s: float) -> None:
        self._is_running = self.is_timed and not self.running.is_free
        self._objects_before = gc.get_count()[0]
        self._base_s, self._began_s = at_s, self._cpu_time()

    def end_piece(self) -> float:
        """Stop the clock, and return its time."""
        if self._is_running:
            self._charge_collection()
        self._base_s, self._is_running = self.now(), False
        return self._base_s

    def _charge_collection(self) -> None:
        """Count a collection of garbage when the running process's own collector would begin one.

        The real collector counts the objects of all processes together, so it would pause them far too often.
        """
        count = self._young_objects[self.running] + gc.get_count()[0] - self._objects_before
        collections, self._young_objects[self.running] = divmod(max(0, count), YOUNG_OBJECTS_MAX)
        self.charge(collections * costs.COLLECTION_S)

    def schedule(self, process: VirtualProcess, at_s: float) -> None:
        heappush(self._queue, (at_s, next(self.order), process))

    def run(self, until: asyncio.Future[_Result]) -> _Result:
        """Run all processes until a future is done. Raises its error, or RuntimeError after another one."""
        while not until.done():
            at_s, _, process = heappop(self._queue)
            if at_s == process.due_s:
                process.step(at_s)
            if self.errors:
                raise RuntimeError(self.errors[0])
        return until.result()

    def scale_to_reference_core(self) -> None:
        """From now on, convert CPU times into those of the reference core. This takes the signal SIGPROF."""
        signal.signal(signal.SIGPROF, self._calibrate)
        signal.setitimer(signal.ITIMER_PROF, CALIBRATION_S, CALIBRATION_S)

    def _calibrate(self, _signal: int, frame: FrameType | None) -> None:
        """Measure the speed off the clock. It may interrupt any work, except this module's arithmetic."""
        if self.is_timed and frame is not None and frame.f_globals is not globals():
            self._base_s = self.now()
            self._speed = self._speedometer.measure()
            self._began_s = self._cpu_time()
