"""Exponential back-off: how long to wait before a process is restarted.

A process that was killed from outside restarts at once, however often that happens. A process that exited by itself
may be unable to run, because its port is taken or the disk is full. So that it doesn't waste the machine's time, the
delay grows with each restart, up to a few seconds. A process that has run for a while counts as healthy, and the
delay starts again from the beginning.
"""

from typing import Final

RESTART_DELAY_MS_MIN: Final = 100
"""Delay before the first restart of a process that crashed."""

RESTART_DELAY_MS_MAX: Final = 4_000
"""Longest delay between restarts. A start costs a second of one core, so a process that keeps crashing takes a fifth
of it."""

RESTART_STEADY_MS: Final = 10_000
"""A process that runs this long counts as healthy."""

CRASH_LOOP_EXITS: Final = 3
"""A process that has exited by itself this many times in a row, each soon after its start, is in a crash loop."""

CRASH_LOOP_LIFE_MS: Final = 60_000
"""An exit within this time after the start counts towards a crash loop.

It includes the startup, which takes long on a busy machine.
"""


class CrashLoop:
    """Detects that one process keeps exiting by itself soon after its start."""

    def __init__(self) -> None:
        self._early_exits = 0

    def is_found(self, lived_ms: float, *, has_outside_cause: bool) -> bool:
        """Record an exit after `lived_ms`, and return whether it completes a crash loop. The count then restarts.

        It also restarts after an exit that `has_outside_cause`, such as a kill or a failing disk.
        """
        self._early_exits = (
            0 if has_outside_cause or lived_ms >= CRASH_LOOP_LIFE_MS else self._early_exits + 1
        )
        is_found = self._early_exits == CRASH_LOOP_EXITS
        self._early_exits %= CRASH_LOOP_EXITS
        return is_found


class Restarts:
    """The exponential back-off between the restarts of one process."""

    def __init__(self) -> None:
        self._delay_ms = RESTART_DELAY_MS_MIN

    def delay_ms(self, lived_ms: float, *, is_own_fault: bool) -> int:
        """Record an exit after `lived_ms`, and return the delay before the restart: 0 unless `is_own_fault`."""
        if lived_ms >= RESTART_STEADY_MS:
            self._delay_ms = RESTART_DELAY_MS_MIN
        if not is_own_fault:
            return 0
        delay_ms = self._delay_ms
        self._delay_ms = min(2 * delay_ms, RESTART_DELAY_MS_MAX)
        return delay_ms
