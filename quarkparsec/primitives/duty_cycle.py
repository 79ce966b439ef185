"""How long background work rests, so that it takes only its share of a process's time."""

from __future__ import annotations

from typing import Final

SAVED_MS_MAX: Final = 50
"""Time that work can save up while there is little of it: enough to read a few thousand rows."""

REST_MS_MIN: Final = 5
"""Shorter pauses would cost as much as they save."""

REST_MS_MAX: Final = 2_000
"""The longest pause after a piece of work that may have stood still with its process or its disk. Requests that wait
behind the pause must not time out."""


def rest_s(worked_s: float, factor: float = 1, cpu_s: float = 0) -> float:
    """The pause after a piece of work: `factor` times as long. Beyond a limit, only the process's CPU time counts."""
    return min(factor * worked_s, max(REST_MS_MAX / 1000, factor * cpu_s))


class DutyCycle:
    """The share of a process's time that some work may use."""

    def __init__(self, now_ms: float, share_percent: int) -> None:
        self._share: Final = share_percent / 100
        self._saved_ms = 0.0
        self._since_ms = now_ms

    def rest_ms(self, worked_ms: float, now_ms: float) -> float:
        """How long to pause now, after `worked_ms` of work since the last call."""
        earned_ms = (now_ms - self._since_ms) * self._share
        saved_ms = min(self._saved_ms + earned_ms, SAVED_MS_MAX) - worked_ms
        self._saved_ms = max(saved_ms, -REST_MS_MAX * self._share)
        self._since_ms = now_ms
        rest_ms = -self._saved_ms / self._share
        return rest_ms if rest_ms >= REST_MS_MIN else 0
