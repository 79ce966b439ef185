"""Holds processes to their share of a core: it stops one that has used its share, and continues it later.

A cgroup's quota would do the same, but needs root. The Python threads of a process have one share, because they have
one interpreter lock. Its other threads, such as the one in which LevelDB compacts, have a second one: on a machine
with enough cores, they run beside the first.
"""

import math
import os
import signal
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final, NamedTuple

from benchmarks.cpu_time import family_of, own_seconds
from benchmarks.growth.slowed.clocks import python_thread_name

TICK_S: Final = 0.002
"""The true time between two decisions. Linux updates another process's CPU clock only every few milliseconds."""
SAVED_S_MAX: Final = 0.002
"""The CPU time that a process may save up. It makes up for waiting until a true core is free."""
HOST_SAVED_S_MAX: Final = 0.01
"""The CPU time that a host may save up for each core, so that its processes' slices of time may overlap."""
SEARCH_S: Final = 0.5
"""The true time between two searches for new processes, such as a slave's sandboxes."""


class Host(NamedTuple):
    """The processes of one seeming machine."""

    pids: Collection[int]
    """Processes that belong to the host, with all their descendants."""
    cores: float = math.inf


class TokenBucket:
    """The CPU time that some processes may use. It grows at `rate`, and is negative while they are ahead."""

    def __init__(self, rate: float, capacity_s: float) -> None:
        self._rate: Final = rate
        self._capacity_s: Final = capacity_s
        self._left_s = 0.0

    def allows(self, passed_s: float, used_s: float) -> bool:
        """Record that `used_s` of CPU time were used in `passed_s`, and return whether more may be used now."""
        self._left_s = min(self._capacity_s, self._left_s + self._rate * passed_s - used_s)
        return self._left_s >= 0


class Threads(NamedTuple):
    """The threads of a process that have one share."""

    pid: int
    run_python: bool


class Shares:
    """Decides which processes of a host must pause, so that no share is more than one of its seeming cores."""

    def __init__(self, factor: float, cores: float) -> None:
        self._all: Final = (
            TokenBucket(cores / factor, cores * HOST_SAVED_S_MAX) if math.isfinite(cores) else None
        )
        self._buckets: Final = defaultdict[Threads, TokenBucket](
            lambda: TokenBucket(1 / factor, SAVED_S_MAX)
        )

    def to_pause(self, passed_s: float, used_s: Mapping[Threads, float]) -> set[int]:
        """Return the processes that must pause, given the CPU time that was used in the last `passed_s`."""
        ahead = {
            threads.pid
            for threads, own_s in used_s.items()
            if not self._buckets[threads].allows(passed_s, own_s)
        }
        has_cores = self._all is None or self._all.allows(passed_s, sum(used_s.values()))
        return ahead if has_cores else {threads.pid for threads in used_s}


class _Meter:
    """Reads the CPU time of a process's two shares. All methods raise OSError once it has ended."""

    def __init__(self, pid: int) -> None:
        self._pid: Final = pid
        self._python, self._native = Threads(pid, run_python=True), Threads(pid, run_python=False)
        self._total_s = own_seconds(pid)
        self._native_s: Final[dict[Path, float]] = {}
        """The last CPU time of every native thread, by the file that has it."""
        self._judged: Final = {pid}

    def search(self) -> None:
        """Find new native threads that have begun to work. By then, a Python thread has got its name."""
        for folder in Path(f"/proc/{self._pid}/task").iterdir():
            thread, clock = int(folder.name), folder / "schedstat"
            if thread not in self._judged and (used_s := _thread_s(clock)) > SAVED_S_MAX:
                self._judged.add(thread)
                if (folder / "comm").read_text().strip() != python_thread_name(thread):
                    self._native_s[clock] = used_s

    def read(self) -> dict[Threads, float]:
        """Return the CPU time that each share has used since the last reading."""
        before_s, self._total_s = self._total_s, own_seconds(self._pid)
        native_s = 0.0
        if self._total_s > before_s:
            for clock, last_s in self._native_s.items():
                self._native_s[clock] = max(last_s, _thread_s(clock))
                native_s += self._native_s[clock] - last_s
        return {self._python: self._total_s - before_s - native_s, self._native: native_s}


def _thread_s(schedstat: Path) -> float:
    """Return a thread's CPU time. It is 0 if the thread has ended, or if Linux doesn't keep such statistics."""
    try:
        return int(schedstat.read_bytes().split()[0]) / 1e9
    except OSError, IndexError:
        return 0.0


class _GovernedHost:
    """Carries out the decisions of `Shares` for the real processes of a host."""

    def __init__(self, host: Host, factor: float) -> None:
        self._roots: Final = host.pids
        self._shares: Final = Shares(factor, host.cores)
        self._meters: Final[dict[int, _Meter]] = {}
        self._paused: set[int] = set()

    def search(self) -> None:
        """Begin to govern new processes and threads."""
        for pid in {pid for root in self._roots for pid in family_of(root)}:
            with suppress(OSError):
                self._meters[pid] = self._meters.get(pid) or _Meter(pid)
                self._meters[pid].search()

    def tick(self, passed_s: float) -> None:
        used_s: dict[Threads, float] = {}
        for pid, meter in list(self._meters.items()):
            try:
                used_s |= meter.read()
            except OSError:  # it has ended, and its id must get no further signal
                del self._meters[pid]
                self._paused.discard(pid)
        self.pause_only(self._shares.to_pause(passed_s, used_s))

    def pause_only(self, pids: set[int]) -> None:
        for pid in pids ^ self._paused:
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGSTOP if pid in pids else signal.SIGCONT)
        self._paused = pids


@contextmanager
def governing(hosts: Sequence[Host], factor: float) -> Iterator[None]:
    """Give every process of `hosts` 1/`factor` of a core, during a `with` block. The caller should be mostly idle."""
    is_over = threading.Event()
    governed = [_GovernedHost(host, factor) for host in hosts]
    thread = threading.Thread(target=_govern, args=(governed, is_over.is_set), name="governor")
    thread.start()
    try:
        yield
    finally:
        is_over.set()
        thread.join()


def _govern(hosts: Sequence[_GovernedHost], is_over: Callable[[], bool]) -> None:
    ticked_s, search_s = time.monotonic(), 0.0
    try:
        while not is_over():
            now_s = time.monotonic()
            for host in hosts:
                host.tick(now_s - ticked_s)
            if now_s >= search_s:
                search_s = now_s + SEARCH_S
                for host in hosts:
                    host.search()
            ticked_s = now_s
            time.sleep(TICK_S)
    finally:
        for host in hosts:
            host.pause_only(set())
