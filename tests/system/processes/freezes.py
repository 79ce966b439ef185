"""Notices a node that freezes while a client waits, by measures that a busy machine doesn't change.

A node *computes* for the CPU time of one of its processes. It is *blocked* while none of their threads runs or waits
for a core, and nothing on the machine waits for a disk. Sandboxes don't count: long calls are what they are for.
"""

import os
import threading
import time
from collections import Counter
from contextlib import contextmanager, suppress
from pathlib import Path

COMPUTING_S_MAX = 5.0
"""A block that is full of the slowest gas takes a fraction of this."""
BLOCKED_S_MAX = 10.0
"""Twice the longest deadline for which a client may have to wait."""
SAMPLE_S = 0.25


class Wait:
    """What the node has done since a client last got ahead."""

    def __init__(self, what, computing_s_max, blocked_s_max):
        self.freeze = ""
        """The first freeze in words, if there was one."""
        self._what, self._limits_s = what, (computing_s_max, blocked_s_max)
        self.gets_ahead()

    def gets_ahead(self):
        """The client has got an answer, or has seen a new block."""
        self._computed_s, self._blocked_s = Counter(), 0.0

    def add(self, computed_s, blocked_s):
        self._computed_s.update(computed_s)
        self._blocked_s += blocked_s
        computing_s_max, blocked_s_max = self._limits_s
        found = [
            f"{name} computes for more than {computing_s_max:g} s"
            for name, seconds in self._computed_s.items()
            if seconds > computing_s_max
        ]
        if self._blocked_s > blocked_s_max:
            found.append(f"the node is blocked for more than {blocked_s_max:g} s")
        if found and not self.freeze:
            self.freeze = f"{found[0]} while {self._what} waits"


class Watch:
    """Samples the processes of a data directory, in a thread that runs while the context is open."""

    def __init__(self, data_dir):
        self.freezes = []
        """The freezes of all waits that have ended."""
        self._run, self._waits = Path(data_dir) / "run", set()
        self._is_over = threading.Event()
        self._thread = threading.Thread(target=self._sample, daemon=True)

    def __enter__(self):
        self._thread.start()
        return self

    def __exit__(self, *_):
        self._is_over.set()
        self._thread.join()

    @contextmanager
    def waiting(self, what, computing_s_max=COMPUTING_S_MAX, blocked_s_max=BLOCKED_S_MAX):
        """Somebody waits for the node inside this context."""
        wait = Wait(what, computing_s_max, blocked_s_max)
        self._waits.add(wait)
        try:
            yield wait
        finally:
            self._waits.remove(wait)
            if wait.freeze:
                self.freezes.append(wait.freeze)

    def _sample(self):
        cpu, busy = self._read()
        last_s = time.monotonic()
        while not self._is_over.wait(SAMPLE_S):
            (cpu_before, busy_before), (cpu, busy) = (cpu, busy), self._read()
            computed_s = {
                name: s - cpu_before.get((name, pid), 0) for (name, pid), s in cpu.items()
            }
            busy_s = sum(s - busy_before.get(key, 0) for key, s in busy.items())
            # If this thread has overslept, the whole machine may have stood still.
            passed_s, last_s = min(time.monotonic() - last_s, 2 * SAMPLE_S), time.monotonic()
            for wait in self._waits.copy():
                wait.add(computed_s, passed_s - busy_s)

    def _read(self):
        """The CPU time of each process, and the time for which each thread has run or was ready to. In seconds."""
        cpu, busy = {}, {}
        for path in self._run.glob("*.pid"):
            with suppress(OSError, IndexError):  # it has ended, or is just being started
                process = Path("/proc", path.read_text().split()[0])
                ticks = (process / "stat").read_text().rpartition(")")[2].split()[11:13]
                cpu[path.stem, process.name] = sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")
                for thread in (process / "task").iterdir():
                    with suppress(OSError):
                        running, ready, _ = (thread / "schedstat").read_text().split()
                        busy[thread.name] = (int(running) + int(ready)) / 1e9
        with suppress(OSError):  # not every kernel tells
            some = Path("/proc/pressure/io").read_text().splitlines()[0]
            busy["disks"] = int(some.rpartition("=")[2]) / 1e6
        return cpu, busy
