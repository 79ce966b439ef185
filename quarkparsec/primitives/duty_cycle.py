"""Duty cycles: pauses that limit background work to a share of a process's time."""

from typing import Final

SAVED_MS_MAX: Final = 50
"""The largest burst: the time credit that accumulates while there is little work.

It is enough to read a few thousand rows.
"""

DUTY_PAUSE_MS_MIN: Final = 5
"""The shortest pause. Shorter ones would cost as much as they save."""

DUTY_PAUSE_MS_MAX: Final = 2_000
"""The longest pause after work that may only have been slow because its process or its disk stalled.

Requests that wait behind the pause must not time out.
"""


def rest_s(worked_s: float, factor: float = 1, cpu_s: float = 0) -> float:
    """Return how long to pause after `worked_s` of work: `factor` times as long.

    The pause exceeds DUTY_PAUSE_MS_MAX only as far as `cpu_s`, the CPU time of the work, justifies that.
    """
    return min(factor * worked_s, max(DUTY_PAUSE_MS_MAX / 1000, factor * cpu_s))


class DutyCycle:
    """A token bucket that limits some work to `share_percent` of a process's time."""

    def __init__(self, now_ms: float, share_percent: int) -> None:
        self._share: Final = share_percent / 100
        self._saved_ms = 0.0
        """The time credit, negative while the work is over its share: -DUTY_PAUSE_MS_MAX · share ≤ credit ≤
        SAVED_MS_MAX."""
        self._since_ms = now_ms

    def rest_ms(self, worked_ms: float, now_ms: float) -> float:
        """Charge `worked_ms` of work since the last call, and return how long to pause now, in milliseconds."""
        earned_ms = (now_ms - self._since_ms) * self._share
        saved_ms = min(self._saved_ms + earned_ms, SAVED_MS_MAX) - worked_ms
        self._saved_ms = max(saved_ms, -DUTY_PAUSE_MS_MAX * self._share)
        self._since_ms = now_ms
        rest_ms = -self._saved_ms / self._share
        return rest_ms if rest_ms >= DUTY_PAUSE_MS_MIN else 0
