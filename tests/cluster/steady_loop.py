"""An event loop on which a busy machine can't make a short deadline pass.

Its clock only advances while nothing is left to do, and never beyond the next timer. So timers fire in their order,
each after all the work that the one before it has caused, even if the process stands still in between. That holds for
peers that share the loop and talk over loopback, but not for threads and other processes. For those, the clock is at
least never faster than the real one.
"""

import asyncio
import selectors
from collections.abc import Coroutine
from typing import Any, Final


class _Selector(selectors.DefaultSelector):
    """Adds up the waits in which nothing has happened."""

    idle_s = 0.0

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        events = super().select(timeout)
        if timeout and not events:
            self.idle_s += timeout
        return events


class SteadyLoop(asyncio.SelectorEventLoop):
    def __init__(self) -> None:
        self._waits: Final = _Selector()
        super().__init__(self._waits)

    def time(self) -> float:
        return self._waits.idle_s


def run_steadily[Result](work: Coroutine[Any, Any, Result]) -> Result:
    """Run a scene like `asyncio.run`, on a loop whose clock ignores the pauses of this process."""
    with asyncio.Runner(loop_factory=SteadyLoop) as runner:
        return runner.run(work)
