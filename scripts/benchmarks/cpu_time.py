"""Meters: the CPU time and the memory of the processes of a node on this machine."""

import os
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path
from statistics import fmean
from typing import Final

import psutil

from cluster.runtime.cores import quotas
from quarkparsec.errors import Unavailable

_TICKS_PER_S: Final = os.sysconf("SC_CLK_TCK")
_ENDED_CHILDREN: Final = slice(13, 15)
"""The positions of their user and kernel time in /proc/<pid>/stat, after the name."""

US_PER_S: Final = 1_000_000
QUIET_S: Final = 0.02
QUIET_POLLS_MAX: Final = 15_000
"""Five minutes, which is enough to compact millions of accounts."""


def cpu_times_s(processes: Mapping[str, int]) -> dict[str, float]:
    """Return the CPU seconds of each process, including its descendants, by name. Raises Unavailable."""
    return {name: _seconds(process) for name, process in processes.items()}


def cpu_meter(processes: Mapping[str, int]) -> Callable[[], dict[str, float]]:
    """Return a function that reports the CPU seconds that each process has used since this call."""
    before = cpu_times_s(processes)
    return lambda: {name: now - before[name] for name, now in cpu_times_s(processes).items()}


def own_memory_kib(pid: int) -> int:
    """Return the memory of a process without the files that LevelDB maps, which are the system's cache."""
    return _status(pid, "RssAnon")


def _status(pid: int, name: str) -> int:
    lines = Path(f"/proc/{pid}/status").read_text().splitlines()
    return sum(int(line.split()[1]) for line in lines if line.startswith(name))


def family_of(pid: int) -> list[int]:
    """Return a process and all its descendants."""
    return [pid, *(member for child in _children(pid) for member in family_of(child))]


def _children(pid: int) -> list[int]:
    children: list[int] = []
    with suppress(OSError):  # the process has ended
        for thread in Path(f"/proc/{pid}/task").iterdir():
            with suppress(OSError):
                children += map(int, (thread / "children").read_bytes().split())
    return children


def machine_busy_s() -> float:
    """Return the mean time for which the cores that this process may use have been busy, whoever used them.

    Under a quota, that is the CPU time of all that share it, divided by its cores.
    """
    allowed = os.sched_getaffinity(0)
    for quota in quotas():
        if quota.cores < len(allowed) and (used_s := quota.used_s()) is not None:
            return used_s / quota.cores
    times = psutil.cpu_times(percpu=True)
    own = times if len(times) <= len(allowed) else [times[core] for core in allowed]
    return time.monotonic() - fmean(core.idle + core.iowait for core in own)


def wait_for_compactions() -> None:
    """Wait until this process's other threads are idle, so that their time counts for the work that caused it."""
    for _ in range(QUIET_POLLS_MAX):
        before = time.process_time()
        time.sleep(QUIET_S)
        if time.process_time() - before < QUIET_S / 20:
            return


def own_seconds(pid: int) -> float:
    """Return the CPU time of a process without its descendants. Raises OSError if it has ended."""
    # This is Linux's clock_getcpuclockid(). The ticks in /proc are too coarse for the cost of an epoch.
    return time.clock_gettime(~pid << 3 | 2)


def _seconds(process: int) -> float:
    """Return the CPU time of a process with its descendants. Raises Unavailable if it has ended."""
    try:
        fields = Path(f"/proc/{process}/stat").read_text().rpartition(")")[2].split()
        total_s = own_seconds(process) + sum(map(int, fields[_ENDED_CHILDREN])) / _TICKS_PER_S
    except OSError:
        raise Unavailable(f"the process {process} has ended while it was measured") from None
    for child in _children(process):
        with suppress(Unavailable):  # its time will count among that of the ended children
            total_s += _seconds(child)
    return total_s
