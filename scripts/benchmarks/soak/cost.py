"""The node's CPU time, and a test for a trend in it: Theil and Sen's slope, with allowance for steps."""

import math
from collections.abc import Sequence
from contextlib import suppress
from itertools import batched, combinations
from statistics import median
from typing import Final

from benchmarks.cpu_time import cpu_times_s
from quarkparsec.errors import Unavailable

RISE_MAX: Final = 0.12
"""The share by which the cost may keep rising in a quarter of a run. At a lower limit, the noise of a virtual machine
would fail sound runs. tests/scripts/benchmarks/soak/test_cost.py shows what passes and what is found."""
POINTS: Final = 40
"""The costs are condensed to this many points, each the lowest of three samples, because
restarts and backups only add."""


class CpuMeter:
    """Adds up the CPU time of launchers and all that they start, also of those that have ended.

    Linux adds the time of an ended process to its parent's. So only the end of a launcher needs care.
    """

    def __init__(self) -> None:
        self._ended_s = 0.0
        self._spent_s: Final[dict[int, float]] = {}
        """By the id of each running launcher, its highest reading. One may miss a process that is just ending."""

    def watch(self, launcher: int) -> None:
        """Count the process with the id `launcher`, from its start."""
        self._spent_s[launcher] = 0

    def retire(self, launcher: int) -> None:
        """Read `launcher` for the last time, just before it is killed. Its id may then be used again."""
        self.total_s()
        self._ended_s += self._spent_s.pop(launcher)

    def total_s(self) -> float:
        """Return the CPU time so far."""
        for pid, before_s in self._spent_s.items():
            with suppress(Unavailable):  # it has exited by itself, which fails the run anyway
                self._spent_s[pid] = max(before_s, cpu_times_s({"": pid})[""])
        return self._ended_s + sum(self._spent_s.values())


def lasting_rise(costs: Sequence[float]) -> float:
    """Return the share by which `costs`, those of at least eight equal intervals, keep rising in a quarter of a run.

    It is the smaller of two slopes. That of the last three quarters leaves out the warm-up and the step at which the
    shards double, and is the less noisy. That of the second half is small if the curve flattens.
    """
    groups = batched(costs, max(1, len(costs) // POINTS), strict=False)
    points = [math.log(min(group)) for group in groups]
    slope = min(_least_slope(points, len(points) // part) for part in (4, 2))
    return math.expm1(slope * len(points) / 4)


def _least_slope(points: Sequence[float], first: int) -> float:
    """Return the slope of `points` from the index `first` on, as far as no step explains it.

    A slope is the median of those between two points. Pairs across one step don't count, which is assumed wherever
    it explains the most.
    """
    pairs = [
        (a, b, (points[b] - points[a]) / (b - a))
        for a, b in combinations(range(first, len(points)), 2)
    ]
    return min(
        median(slope for a, b, slope in pairs if not a < step <= b)
        for step in range(first, len(points))
    )
