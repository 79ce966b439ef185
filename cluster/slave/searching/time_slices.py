"""Time slicing: long work runs on the event loop for a moment at a time, and for a fixed share of the time.

A thread would cost several times as much: LevelDB gives the interpreter away at every row, and gets it back only
after another thread's turn. All work takes its slices in turn, so a short search never waits for a long one to end.
"""

import asyncio
from contextlib import closing
from time import monotonic
from typing import Final

from quarkparsec.primitives.duty_cycle import DutyCycle
from quarkparsec.shard.index.steps import Steps

SLICE_S: Final = 0.002
"""The length of a slice. The messages of an epoch wait at most this long, plus one step."""

SHARE_PERCENT: Final = 40
"""The share of a slave's time that all searches and the indexing get together, after an initial burst."""


class TimeSlices:
    """The slices of one event loop."""

    def __init__(self) -> None:
        self._lock: Final = asyncio.Lock()
        self._duty: Final = DutyCycle(monotonic() * 1000, SHARE_PERCENT)
        self._next_slice_s = 0.0
        """When the next slice may begin."""

    async def run[Result](self, steps: Steps[Result]) -> Result:
        """Do all steps, and return their result. Raises their errors."""
        with closing(steps):
            while True:
                async with self._lock:
                    await asyncio.sleep(self._next_slice_s - monotonic())
                    try:
                        self._run_slice(steps)
                    except StopIteration as end:
                        result: Result = end.value
                        return result

    def _run_slice[Result](self, steps: Steps[Result]) -> None:
        began_s = monotonic()
        end_s = began_s + SLICE_S
        try:
            next(steps)
            while monotonic() < end_s:
                next(steps)
        finally:
            now_s = monotonic()
            rest_ms = self._duty.rest_ms((now_s - began_s) * 1000, now_s * 1000)
            self._next_slice_s = now_s + rest_ms / 1000
