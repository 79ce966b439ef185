"""Thread pools. A job runs at once, but its results are held back until its process's core has had time for it."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator
from concurrent.futures import Executor, Future
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from benchmarks.scale.virtual import costs
from benchmarks.scale.virtual.world import World

if TYPE_CHECKING:
    from benchmarks.scale.virtual.loop import Callback


class Job:
    """Work for a thread."""

    def __init__(self, pool: VirtualPool, work: Callable[[], object]) -> None:
        self.pool: Final = pool
        self.future: Final = Future[Any]()
        self.left_s = 0.0
        """The CPU time that it has yet to get."""
        self.wait_s = 0.0
        """For the disk, after that."""
        self.posted: Final[list[Callback]] = []
        """What it has handed to the event loop."""
        self._work: Final = work
        self._tell: Callable[[], None] = lambda: None

    def run(self) -> None:
        """Do the work, and keep its outcome."""
        try:
            self._tell = partial(self.future.set_result, self._work())
        except Exception as error:  # noqa: BLE001 - whoever has submitted the work gets it
            self._tell = partial(self.future.set_exception, error)

    def end(self) -> None:
        """Free the thread, and tell the outcome."""
        self.pool.idle_threads += 1
        self._tell()


class VirtualPool(Executor):
    """Stands in for ThreadPoolExecutor."""

    def __init__(self, world: World, max_workers: int = 4, thread_name_prefix: str = "") -> None:
        self.idle_threads = max_workers
        self._world: Final = world
        self._waiting: Final = deque[Job]()

    def submit(self, work: Callable[..., Any], /, *given: Any, **named: Any) -> Future[Any]:
        self._world.charge(costs.JOB_S)
        job = Job(self, partial(work, *given, **named))
        self._waiting.append(job)
        self._world.running.look_at(self)
        return job.future

    def take_jobs(self) -> Iterator[Job]:
        """The jobs for which threads are idle."""
        while self.idle_threads and self._waiting:
            job = self._waiting.popleft()
            if job.future.set_running_or_notify_cancel():
                self.idle_threads -= 1
                yield job
