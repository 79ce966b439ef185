"""Meters: the CPU time and the memory of the processes of a node on this machine."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Final

from cluster.commands.loadtest.report import LoadReport

_TICKS_PER_S: Final = os.sysconf("SC_CLK_TCK")
_ENDED_CHILDREN: Final = slice(13, 15)
"""The positions of their user and kernel time in /proc/<pid>/stat, after the name."""

US_PER_S: Final = 1_000_000
IDLE_S: Final = 4
"""Several heartbeats."""
QUIET_S: Final = 0.02
QUIET_POLLS_MAX: Final = 15_000
"""Five minutes, which is enough to compact millions of accounts."""


def cpu_times_s(processes: Mapping[str, int]) -> dict[str, float]:
    """Return the CPU seconds of each process, including its descendants, by name."""
    return {name: _seconds(process) for name, process in processes.items()}


def cpu_meter(processes: Mapping[str, int]) -> Callable[[], dict[str, float]]:
    """Return a function that reports the CPU seconds that each process has used since this call."""
    before = cpu_times_s(processes)
    return lambda: {name: now - before[name] for name, now in cpu_times_s(processes).items()}


def idle_shares(processes: Mapping[str, int]) -> dict[str, float]:
    """Measure the share of a core that each process uses without any request, by name."""
    meter = cpu_meter(processes)
    time.sleep(IDLE_S)
    return {name: spent_s / IDLE_S for name, spent_s in meter().items()}


def cpu_us(report: LoadReport, prefix: str = "") -> float:
    """Return the CPU time per transaction of the processes whose names begin with `prefix`."""
    spent_s = sum(seconds for name, seconds in report.cpu_s.items() if name.startswith(prefix))
    return US_PER_S * spent_s / report.transactions


def own_memory_kib(pid: int) -> int:
    """Return the memory of a process without the files that LevelDB maps, which are the system's cache."""
    return _status(pid, "RssAnon")


def peak_memory_kib(pid: int) -> int:
    """Return the sum of the highest resident memory of a process and of each descendant, with mapped files."""
    return _status(pid, "VmHWM") + sum(map(peak_memory_kib, _children(pid)))


def _status(pid: int, name: str) -> int:
    lines = Path(f"/proc/{pid}/status").read_text().splitlines()
    return sum(int(line.split()[1]) for line in lines if line.startswith(name))


def _children(pid: int) -> list[int]:
    lists = [path.read_text() for path in Path(f"/proc/{pid}").glob("task/*/children")]
    return [int(child) for children in lists for child in children.split()]


def wait_for_compactions() -> None:
    """Wait until this process's other threads are idle, so that their time counts for the work that caused it."""
    for _ in range(QUIET_POLLS_MAX):
        before = time.process_time()
        time.sleep(QUIET_S)
        if time.process_time() - before < QUIET_S / 20:
            return


def _seconds(process: int) -> float:
    folder = Path(f"/proc/{process}")
    fields = (folder / "stat").read_text().rpartition(")")[2].split()
    ended_s = sum(map(int, fields[_ENDED_CHILDREN])) / _TICKS_PER_S
    # This is Linux's clock_getcpuclockid(). The ticks in /proc are too coarse for the cost of an epoch.
    own_s = time.clock_gettime(~process << 3 | 2)
    return own_s + ended_s + sum(map(_seconds, _children(process)))
