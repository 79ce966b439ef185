"""Slows a Python process's clocks and timers. A copy of this file is the `sitecustomize` of the node's processes.

All processes read the same file, so their clocks agree, and are slowed from the same moment on. Until then, a cluster
starts and deploys with all cores, and only a very large one has slower clocks. CPU clocks stay as they are: a process
that gets 1/N of a core uses a whole one by its slowed clock.

Only the standard library and uvloop may be imported here.
"""

import contextlib
import mmap
import os
import socket
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

import uvloop

FILE: Final = "slowed-time"
"""The name of the shared file, which stands beside the copy. It has five doubles."""
SINCE_S, FACTOR, SYNC_S, START_S, START_FACTOR = range(5)
"""The doubles: the true monotonic time from which clocks are slowed, by how much, and the time of a disk's sync.
Then the time and the factor for the cluster's start."""

_Stretch = Callable[[Any], Any]


def install(path: Path) -> None:
    """Replace this process's clocks and timers by ones that follow the shared file at `path`."""
    with path.open("rb") as file:
        shared = memoryview(mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ)).cast("d")
    true_monotonic = time.monotonic

    def monotonic() -> float:
        now_s, start_s = true_monotonic(), shared[START_S]
        since_s = min(now_s, shared[SINCE_S])
        starting_s = (since_s - start_s) / shared[START_FACTOR]
        return start_s + starting_s + (now_s - since_s) / shared[FACTOR]

    def stretched(seconds: Any) -> Any:
        """Return the true time that a wait of `seconds` takes. None, for no limit, stays None."""
        is_slowed = true_monotonic() >= shared[SINCE_S]
        return seconds * shared[FACTOR if is_slowed else START_FACTOR] if seconds else seconds

    _replace_clocks(monotonic)
    _replace_waits(stretched, shared[SYNC_S])
    _replace_timers(monotonic, stretched)
    _name_threads()


def python_thread_name(thread_id: int) -> str:
    """Return the name by which the governor knows a Python thread. A native one inherits its creator's name."""
    return f"python-{thread_id}"


def _name_threads() -> None:
    start = threading.Thread.start

    def start_named(thread: threading.Thread) -> None:
        start(thread)
        with contextlib.suppress(OSError):  # it has ended already
            name = python_thread_name(thread.native_id or 0)
            Path(f"/proc/self/task/{thread.native_id}/comm").write_text(name)

    _replace(threading.Thread, start=start_named)


def _replace_clocks(monotonic: Callable[[], float]) -> None:
    """Derive all clocks of `time` from `monotonic`, except those of CPU time."""
    true_clock_ns = time.clock_gettime_ns
    ahead_s = {
        clock: time.clock_gettime(clock) - time.monotonic()
        for clock in (time.CLOCK_REALTIME, time.CLOCK_BOOTTIME, time.CLOCK_MONOTONIC)
    }
    unix_s = ahead_s[time.CLOCK_REALTIME]

    def clock_ns(clock: int) -> int:
        is_slowed = clock in ahead_s
        return int((monotonic() + ahead_s[clock]) * 1e9) if is_slowed else true_clock_ns(clock)

    _replace(
        time,
        monotonic=monotonic,
        monotonic_ns=lambda: int(monotonic() * 1e9),
        perf_counter=monotonic,
        perf_counter_ns=lambda: int(monotonic() * 1e9),
        time=lambda: monotonic() + unix_s,
        time_ns=lambda: int((monotonic() + unix_s) * 1e9),
        clock_gettime=lambda clock: clock_ns(clock) / 1e9,
        clock_gettime_ns=clock_ns,
    )


def _replace_waits(stretched: _Stretch, sync_s: float) -> None:
    """Lengthen the waits of threads. The disk can't be slowed, so a sync is followed by the time that is missing."""
    sleep, fsync = time.sleep, os.fsync
    wait, set_timeout = threading.Condition.wait, socket.socket.settimeout

    def slow_fsync(file: int) -> None:
        fsync(file)
        sleep(stretched(sync_s) - sync_s)

    _replace(time, sleep=lambda seconds: sleep(stretched(seconds)))
    _replace(os, fsync=slow_fsync)
    _replace(threading.Condition, wait=lambda self, timeout=None: wait(self, stretched(timeout)))
    _replace(socket.socket, settimeout=lambda self, timeout: set_timeout(self, stretched(timeout)))


def _replace_timers(monotonic: Callable[[], float], stretched: _Stretch) -> None:
    """Slow uvloop, whose `call_at` uses the two methods below. The standard loop follows `time.monotonic`."""
    call_later = uvloop.Loop.call_later

    def slow_call_later(loop: uvloop.Loop, delay_s: float, *given: Any, **named: Any) -> Any:
        # uvloop rounds to milliseconds, and so doesn't wait at all for less than half of one.
        return call_later(loop, stretched(round(delay_s, 3)), *given, **named)

    _replace(uvloop.Loop, time=lambda _: monotonic(), call_later=slow_call_later)


def _replace(owner: object, **functions: Callable[..., Any]) -> None:
    for name, function in functions.items():
        setattr(owner, name, function)


if __name__ == "sitecustomize":
    install(Path(__file__).with_name(FILE))
