"""The autopilot's exponential back-off after failed moves."""

from collections.abc import Hashable
from typing import Final

RETRY_MS: Final = (10_000, 3_600_000)
"""The pause of all moves after a failure, and the longest pause of the move that failed. That move first waits
twice as long as the others."""


class Retries[Target: Hashable]:
    """Exponential back-off for the targets of failed moves. The pause doubles with each failure."""

    def __init__(self) -> None:
        self._failures: Final[dict[Target, tuple[int, int]]] = {}
        """For each target: the time of its last failure, and the length of the pause that began then."""

    def failed(self, now_ms: int, target: Target) -> None:
        """Note that a move to `target` has failed."""
        _, pause_ms = self._failures.get(target, (0, RETRY_MS[0]))
        self._failures[target] = now_ms, min(2 * pause_ms, RETRY_MS[1])

    def succeeded(self, target: Target) -> None:
        """Forget the failures of `target`."""
        self._failures.pop(target, None)

    def clear(self) -> None:
        """Forget all failures."""
        self._failures.clear()

    def paused(self, now_ms: int) -> set[Target]:
        """Return the targets that are still backing off."""
        return {target for target, times_ms in self._failures.items() if now_ms < sum(times_ms)}
