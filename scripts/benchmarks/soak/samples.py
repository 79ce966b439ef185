"""What the processes of a cluster use over time, and whether that is flat."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from statistics import median
from typing import Final, NamedTuple

import psutil

from benchmarks.cpu_time import own_memory_kib

PARTS: Final = 8
"""A run is judged by the medians of so many equal parts."""
GROWTH_MAX: Final = 0.02
"""What may be added in the last quarter of a run, beyond a slack for small values."""


class Sample(NamedTuple):
    """A moment of a run. The dictionaries have an entry for each process, and one for its largest sandbox.

    Sandboxes start when they are needed, up to four, so their sum may rise at any time.
    """

    at_s: float
    committed: int
    cpu_s: float
    pids: Mapping[str, int]
    memory_mib: Mapping[str, float]
    open_files: Mapping[str, int]


def take_sample(processes: Mapping[str, int], at_s: float, committed: int, cpu_s: float) -> Sample:
    memory_mib: dict[str, float] = {}
    open_files: dict[str, int] = {}
    for name, pid in sorted(processes.items()):
        process = psutil.Process(pid)
        groups = {name: [process], f"{name}'s largest sandbox": process.children(recursive=True)}
        for group, grouped in groups.items():
            for each in grouped:
                with suppress(OSError, psutil.Error):  # a sandbox has just ended
                    files, mib = each.num_fds(), own_memory_kib(each.pid) / 1_024
                    open_files[group] = max(open_files.get(group, 0), files)
                    memory_mib[group] = max(memory_mib.get(group, 0), mib)
    return Sample(at_s, committed, cpu_s, processes, memory_mib, open_files)


def by_quarter(values: Sequence[float]) -> list[float]:
    """The level at the end of each quarter: the median of its second half. It takes at least PARTS values."""
    ends = [len(values) * part // PARTS for part in range(PARTS + 1)]
    return [median(values[ends[part] : ends[part + 1]]) for part in range(1, PARTS, 2)]


def is_flat(quarters: Sequence[float], slack: float) -> bool:
    """Whether the last quarter has added next to nothing. Caches fill before, and again after the split."""
    return quarters[-1] - quarters[-2] <= slack + GROWTH_MAX * quarters[-2]
