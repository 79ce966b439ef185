"""An event loop on which a busy machine can't make a short deadline pass.

Its clock only advances while nothing is left to do, and never beyond the next timer. So timers fire in their order,
each after all the work that the one before it has caused, even if the process stands still in between. That holds for
peers that share the loop and talk over loopback, but not for threads and other processes. For those, the clock is at
least never faster than the real one.

A gateway reads this clock, too, when it checks its lease. With the real one, it would take a busy second for a pause
of its process, and repeat refused requests.
"""

import asyncio
import selectors
from collections.abc import Coroutine
from typing import Any, Final
from unittest.mock import patch

from cluster.bus import lease_tracker
from cluster.gateway import root_tracker
from cluster.runtime.driver import boot_time_ms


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
        self._boot_offset_ms = boot_time_ms()
        super().__init__(self._waits)

    def time(self) -> float:
        return self._waits.idle_s

    def boot_time_ms(self) -> int:
        return self._boot_offset_ms + int(1_000 * self.time())

    def suspend(self, seconds: int) -> None:
        """Let time pass as for a suspended machine: leases expire, but no timer fires."""
        self._boot_offset_ms += 1_000 * seconds


def run_steadily[Result](work: Coroutine[Any, Any, Result]) -> Result:
    """Run a scene like `asyncio.run`, on a loop whose clock ignores the pauses of this process."""
    with asyncio.Runner(loop_factory=SteadyLoop) as runner:
        clock = runner.get_loop().boot_time_ms
        with (
            patch.object(lease_tracker, "boot_time_ms", clock),
            patch.object(root_tracker, "boot_time_ms", clock),
        ):
            return runner.run(work)
