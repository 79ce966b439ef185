"""Measures how many cores this process uses, and how many more it could have."""

from __future__ import annotations

import os
import time
from typing import Final, NamedTuple

import psutil

from cluster.runtime.cores import Quota, quotas
from quarkparsec.wire.routing import CoreUse


class _Reading(NamedTuple):
    """Clocks, all in seconds."""

    wall_s: float
    own_s: float
    idle_s: float
    """The idle time of the cores on which this process may run."""
    used_s: tuple[float, ...]
    """For each quota, the CPU time of all processes that share it."""


class CoreMeter:
    """The averages between two readings."""

    def __init__(self) -> None:
        self._quotas: Final = quotas()
        self._last = _read(self._quotas)

    def read(self) -> CoreUse:
        """The use since the last call. A core that a quota forbids isn't idle."""
        last, now = self._last, _read(self._quotas)
        self._last, took_s = now, max(now.wall_s - last.wall_s, 1e-3)
        left = [
            quota.cores - (after - before) / took_s
            for quota, before, after in zip(self._quotas, last.used_s, now.used_s, strict=True)
        ]
        idle = min([(now.idle_s - last.idle_s) / took_s, *left])
        return CoreUse((now.own_s - last.own_s) / took_s, max(0.0, idle))


def _read(limits: list[Quota]) -> _Reading:
    times = psutil.cpu_times(percpu=True)
    allowed = os.sched_getaffinity(0) if hasattr(os, "sched_getaffinity") else range(len(times))
    # A container may list only its own cores, numbered from 0.
    own = times if len(times) <= len(allowed) else [times[it] for it in allowed if it < len(times)]
    idle_s = sum(each.idle + getattr(each, "iowait", 0) for each in own)
    own_s = time.process_time()
    used_s = tuple([quota.used_s() or own_s for quota in limits])
    return _Reading(time.monotonic(), own_s, idle_s, used_s)
