"""Exponential back-off: how long to wait before a process is restarted.

A process that was killed from outside restarts at once, however often that happens. A process that exited by itself
may be unable to run, because its port is taken or the disk is full. So that it doesn't waste the machine's time, the
delay grows with each restart, up to a few seconds. A process that has run for a while counts as healthy, and the
delay starts again from the beginning.
"""

from __future__ import annotations

from typing import Final

RESTART_DELAY_MS_MIN: Final = 100
"""Delay before the first restart of a process that crashed."""

RESTART_DELAY_MS_MAX: Final = 4_000
"""Longest delay between restarts. A start costs a second of one core, so a process that keeps crashing takes a fifth
of it."""

RESTART_STEADY_MS: Final = 10_000
"""A process that runs this long counts as healthy."""

CRASH_LOOP_ENDS: Final = 3
"""A process that has ended by itself so many times in a row, each soon after its start, won't recover unaided."""

CRASH_LOOP_LIFE_MS: Final = 60_000
"""What counts as soon for that. It includes the start, which takes long on a busy machine."""


class CrashLoop:
    """Notices that one process keeps ending by itself."""

    def __init__(self) -> None:
        self._ends = 0

    def is_found(self, lived_ms: float, *, was_killed: bool) -> bool:
        """Count an end after `lived_ms`. Returns whether that completes a crash loop, and then counts anew."""
        self._ends = 0 if was_killed or lived_ms >= CRASH_LOOP_LIFE_MS else self._ends + 1
        is_found = self._ends == CRASH_LOOP_ENDS
        self._ends %= CRASH_LOOP_ENDS
        return is_found


class Restarts:
    """The restarts of one process."""

    def __init__(self) -> None:
        self._delay_ms = RESTART_DELAY_MS_MIN

    def delay_ms(self, lived_ms: float, *, is_own_fault: bool) -> int:
        """The delay for a process that has just ended after `lived_ms`."""
        if lived_ms >= RESTART_STEADY_MS:
            self._delay_ms = RESTART_DELAY_MS_MIN
        if not is_own_fault:
            return 0
        delay_ms = self._delay_ms
        self._delay_ms = min(2 * delay_ms, RESTART_DELAY_MS_MAX)
        return delay_ms
