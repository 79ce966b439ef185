"""Whether gateways limit the chain: for how long their event loops were saturated while the slaves had room.

This is kept apart from the epochs' statistics, because reads alone can saturate a gateway.
"""

from collections import Counter, defaultdict, deque
from statistics import median_low
from typing import Final, NamedTuple

from quarkparsec.wire.load import GatewayUse

SATURATED_CORES: Final = 0.85
"""An event loop that uses this much of a core lets requests wait."""

PRESSED_CORES: Final = 0.6
"""A process that uses this much of a core is busy. If no core is idle, even a saturated one may get no more."""

SPARE_CORES_MIN: Final = 0.5
"""With fewer idle cores, a further process would mostly take its time from the others."""

SATURATED_S_MIN: Final = 3
"""A shorter saturation may be one large answer, or a process's start."""


class Saturation(NamedTuple):
    """A gateway whose processes were saturated."""

    seconds: int
    use: GatewayUse
    """The report of the last such second."""


class SaturatedGateways:
    """The recent seconds in which each gateway process was saturated, while every slave had room."""

    def __init__(self, window_ms: int) -> None:
        self._window_ms: Final = window_ms
        self._seconds: Final = deque[tuple[int, str, GatewayUse]]()
        """The time, the process and the report of each, oldest first."""

    def record_use(self, now_ms: int, process: str, use: GatewayUse, busiest_slave: float) -> None:
        """Record the last second of `process`, in which no slave used more cores than `busiest_slave`."""
        self._forget_old(now_ms)
        least = SATURATED_CORES if use.idle >= SPARE_CORES_MIN else PRESSED_CORES
        if use.loop >= least and busiest_slave < min(use.loop, SATURATED_CORES):
            self._seconds.append((now_ms, process, use))

    def worst(self, now_ms: int) -> Saturation | None:
        """Return the gateway that was saturated for longest, if any was for SATURATED_S_MIN.

        Most of its processes must have been. If one client's connection keeps a single one busy, more wouldn't help.
        """
        self._forget_old(now_ms)
        counts = defaultdict[str, Counter[str]](Counter)
        last: dict[str, GatewayUse] = {}
        for _, process, use in self._seconds:
            counts[use.gateway][process] += 1
            last[use.gateway] = use
        found = []
        for gateway, use in last.items():
            seconds = [*counts[gateway].values()]
            found.append(
                Saturation(median_low(seconds + [0] * (use.processes - len(seconds))), use)
            )
        worst = max(found, key=lambda saturation: saturation.seconds, default=None)
        return worst if worst and worst.seconds >= SATURATED_S_MIN else None

    def _forget_old(self, now_ms: int) -> None:
        while self._seconds and self._seconds[0][0] <= now_ms - self._window_ms:
            self._seconds.popleft()
