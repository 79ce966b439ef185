"""Drives one pure state machine: feeds it events, and carries out its effects.

quarkparsec/primitives/effects.py says what those are.

Each driver has one thread, which runs the machine's jobs and writes in the order in which the machine returned them.
So writes reach the disk in order, and two jobs of the same machine never run at the same time. The machine itself is
only stepped on the event loop. A short job or a quick write runs there, too, if the thread has nothing that must come
first: waking the thread, and passing the interpreter's lock to and fro, would cost more than the work.
"""

import asyncio
import logging
import time
from collections.abc import Callable
from concurrent.futures import Executor
from functools import partial
from typing import Any, Final

from cluster.runtime.logs import REPORT_BUG
from quarkparsec.errors import Corrupt, ExecutionFault, Rejected, Unavailable
from quarkparsec.primitives.effects import (
    JobDone,
    Machine,
    Persist,
    Persisted,
    Run,
    Send,
    Stopwatch,
    Tick,
    WakeAt,
)
from quarkparsec.primitives.store import Store, WriteBatch

log = logging.getLogger("driver")


_UNINTERRUPTED: Final = getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC)
"""A clock that counts suspensions. Only Linux has CLOCK_BOOTTIME; elsewhere, CLOCK_MONOTONIC may count them, too."""


def now_ms() -> int:
    """Return the monotonic time in milliseconds, which state machines use. Setting the clock doesn't affect it."""
    return time.monotonic_ns() // 1_000_000


def boot_time_ms() -> int:
    """Return a time like `now_ms` that also advances while the machine is suspended, because leases expire
    meanwhile."""
    return time.clock_gettime_ns(_UNINTERRUPTED) // 1_000_000


def clock_ahead_ms() -> int:
    """Return the Unix time in milliseconds minus `now_ms`. This offset jumps when the clock is set."""
    return time.time_ns() // 1_000_000 - now_ms()


def is_fault(error: BaseException) -> bool:
    """Return whether `error` comes from a bug or a lack of memory, and not from a disk or another process."""
    is_expected = isinstance(error, Unavailable | Corrupt | OSError)
    return not is_expected or isinstance(error, ExecutionFault)


def _start_stopwatch() -> Stopwatch:
    """Start measuring the wall time and the CPU time of a job in this thread."""
    began_s, worked_s = time.monotonic(), time.thread_time()
    return Stopwatch(
        lambda: (time.monotonic() - began_s) * 1000,
        lambda: (time.thread_time() - worked_s) * 1000,
    )


class Driver:
    """One state machine with its store, its thread and its connections."""

    def __init__(
        self,
        name: str,
        machine: Machine,
        store: Store,
        thread: Executor,
        send: Callable[[Any], None],
        announce: Callable[[Any], None],
        stepped: Callable[[], None],
        is_quick: Callable[[WriteBatch], bool] = lambda _: False,
    ) -> None:
        """`is_quick`: whether the store can take a write batch without a sync at once."""
        self._loop: Final = asyncio.get_running_loop()
        self.failed: Final[asyncio.Future[None]] = self._loop.create_future()
        """Set to the error that stopped the machine, or cancelled by `stop`. Once it is done, the machine takes no
        more steps. Raises the error that stopped the machine. It must not be stepped again."""
        self._name: Final = name
        self._machine: Final = machine
        self._store: Final = store
        self._thread: Final = thread
        self._send: Final = send
        self._announce: Final = announce
        self._stepped: Final = stepped
        self._is_quick: Final = is_quick
        self._timer: asyncio.TimerHandle | None = None
        self.worked_ms = 0.0
        """The CPU time of all jobs so far."""
        self._broken = False
        """Whether work in the thread has failed. All later work is then skipped."""
        self._queued = 0
        """The number of jobs and writes given to the thread whose results haven't reached the event loop. Work may
        run inline only at 0."""

    def start(self) -> None:
        """Start the machine."""
        self.run(lambda: self._machine.start(now_ms()))

    def step(self, event: Any) -> None:
        """Feed the machine one event, and carry out its effects. Does nothing if the machine has stopped."""
        self._take(self._machine.step, now_ms(), event)

    def run(self, step: Callable[[], list[Any]]) -> None:
        """Take a step and carry out its effects. Raises Rejected, or Unavailable if the machine has stopped."""
        if not self._take(step):
            raise Unavailable(f"{self._name} has stopped")

    def _take(self, step: Callable[..., list[Any]], *arguments: Any) -> bool:
        """Take a step, and return whether the machine still runs after it. Raises Rejected."""
        if self.failed.done():
            return False
        try:
            for effect in step(*arguments):
                self._carry_out(effect)
        except Rejected:
            raise
        except Exception as error:  # noqa: BLE001 - after any other error, the machine's state is unreliable
            self.fail(error)
        if self.failed.done():
            return False
        self._stepped()
        return True

    def do[Result](self, work: Callable[[], Result], then: Callable[[Result], None]) -> None:
        """Queue `work` for the machine's thread, then call `then` with its result on the event loop.

        If `work` fails, the machine stops.
        """
        self._queued += 1
        self._thread.submit(self._work, work, then)

    def fail(self, error: BaseException) -> None:
        """Stop the machine because of `error`. Code that reads its store also calls this when it finds damage."""
        if self.failed.done():
            return
        if not is_fault(error):  # its caller says what to do
            trace = None if isinstance(error, Unavailable) else error
            log.info("%s has stopped: %s", self._name, error, exc_info=trace)
        else:
            log.critical("%s has stopped: %s; %s", self._name, error, REPORT_BUG, exc_info=error)
        self.failed.set_exception(error)
        self.failed.exception()  # otherwise asyncio complains if nothing awaits it

    def stop(self) -> None:
        """Stop the machine without an error."""
        if not self.failed.done():
            self.failed.cancel()
        if self._timer is not None:
            self._timer.cancel()

    def _carry_out(self, effect: Any) -> None:
        if isinstance(effect, Send):
            self._send(effect.message)
        elif isinstance(effect, Persist):
            is_quick = not effect.sync and self._is_quick(effect.batch)
            self._begin(partial(self._persist, effect), is_short=is_quick)
        elif isinstance(effect, Run):
            self._begin(partial(self._run, effect), is_short=effect.is_short)
        elif isinstance(effect, WakeAt):
            self._wake_at(effect.at_ms)
        else:
            self._announce(effect)

    def _begin(self, work: Callable[[], JobDone | Persisted], *, is_short: bool) -> None:
        """Run a job or a write, inline if it `is_short` and the thread is idle. The machine gets the result in a
        later step."""
        if is_short and not self._queued:
            self._loop.call_soon(self.step, work())
        else:
            self.do(work, self.step)

    def _run(self, effect: Run) -> JobDone:
        stopwatch = _start_stopwatch()
        result = effect.job(stopwatch)
        self.worked_ms += stopwatch.worked_ms()
        return JobDone(effect.job_id, result)

    def _persist(self, effect: Persist) -> Persisted:
        self._store.write(effect.batch, sync=effect.sync)
        return Persisted(effect.token)

    def _work[Result](self, work: Callable[[], Result], then: Callable[[Result], None]) -> None:
        """Do `work` in the thread, unless earlier work has failed: no write may follow one that is missing.

        The result goes straight to the event loop. A future of asyncio in between would cost another iteration.
        """
        if self._broken:
            return
        try:
            result = work()
        except BaseException as error:  # noqa: BLE001 - it stops the machine, on the event loop
            self._broken = True
            self._loop.call_soon_threadsafe(self.fail, error)
        else:
            self._loop.call_soon_threadsafe(self._done, then, result)

    def _done[Result](self, then: Callable[[Result], None], result: Result) -> None:
        self._queued -= 1
        then(result)

    def _wake_at(self, at_ms: int) -> None:
        if self._timer is not None:
            self._timer.cancel()
        delay_s = max(0, at_ms - now_ms()) / 1000
        self._timer = self._loop.call_later(delay_s, self._wake, at_ms)

    def _wake(self, at_ms: int) -> None:
        if now_ms() < at_ms:  # the timer fired a little early, and the machine won't ask again
            self._wake_at(at_ms)
        else:
            self.step(Tick())
