"""Disk monitor: whether the disk of this master or slave takes writes. The logic is in
quarkparsec/root/failover/stalls.py.

A hanging disk blocks every thread that touches it, perhaps the event loop, too. So one thread writes the probes, and
another one, which never touches the disk, evaluates them.
"""

import asyncio
import logging
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from cluster.disk.faults import check_free_space, probe, shortage
from cluster.limits import DISK_CHECK_MS
from quarkparsec.errors import DiskFault
from quarkparsec.root.failover.stalls import PROBE_MS, DiskHealthDetector
from quarkparsec.wire.health import DiskState

log = logging.getLogger("disk")


class DiskMonitor:
    """The state of a process's disk. Until `start`, the disk counts as healthy."""

    def __init__(self) -> None:
        self.state = DiskState()
        self._writes_began_ms: Final[dict[object, int]] = {}
        """The start of the unfinished write of each database."""
        self._lock: Final = threading.Lock()

    def start(self, folder: Path, on_fault: Callable[[], None] | None) -> None:
        """Watch the disk of `folder` until the process ends. `on_fault` runs in a new thread when a fault begins. It
        is None for another process's folder, whose faults that process logs and reports."""
        watch = DiskHealthDetector(folder.name, _now_ms())
        _start_thread("disk-probe", lambda: self._keep_probing(folder, watch))
        _start_thread("disk-monitor", lambda: self._keep_evaluating(folder, watch, on_fault))

    @contextmanager
    def timing(self, database: object) -> Iterator[None]:
        """Time a write to `database`, which may hang although the probes don't."""
        self._writes_began_ms[database] = _now_ms()
        try:
            yield
        finally:
            del self._writes_began_ms[database]

    def hindrance(self, folder: Path) -> str:
        """Return why the disk of `folder` can't take new work, or "" if it can."""
        return self.state.fault or shortage(folder)

    def check_usable(self, folder: Path) -> None:
        """Raise DiskFault unless the disk of `folder` can take new work."""
        if fault := self.state.fault:
            raise DiskFault(fault)
        check_free_space(folder)

    async def until_usable(self, folder: Path) -> None:
        """Pause after a failed write, and then wait until the disk of `folder` can take new work."""
        while True:
            await asyncio.sleep(DISK_CHECK_MS / 1000)
            with suppress(DiskFault):
                return self.check_usable(folder)

    def _keep_probing(self, folder: Path, watch: DiskHealthDetector) -> None:
        while True:
            with self._lock:
                watch.begin_probe(began_ms := _now_ms())
            refusal = probe(folder)
            with self._lock:
                watch.end_probe(_now_ms(), str(refusal or ""))
            pause_ms = DISK_CHECK_MS if refusal else began_ms + PROBE_MS - _now_ms()
            time.sleep(max(0, pause_ms) / 1000)

    def _keep_evaluating(
        self, folder: Path, watch: DiskHealthDetector, on_fault: Callable[[], None] | None
    ) -> None:
        """Update `state` regularly, log its changes, and start `on_fault` when a fault begins."""
        while True:
            time.sleep(DISK_CHECK_MS / 1000)
            before = self.state.fault
            oldest_ms = min(self._writes_began_ms.copy().values(), default=None)
            with self._lock:
                self.state = watch.poll(_now_ms(), oldest_ms)
            if on_fault is None:
                continue
            if self.state.fault and not before:
                log.error("%s; check the disk that holds %s", self.state.fault, folder)
                _start_thread("disk-fault", on_fault)
            elif before and not self.state.fault:
                log.info("the disk of %s accepts writes again", folder.name)


def _now_ms() -> int:
    return time.monotonic_ns() // 1_000_000


def _start_thread(name: str, work: Callable[[], None]) -> None:
    threading.Thread(target=work, name=name, daemon=True).start()


disk_monitor: Final = DiskMonitor()
"""The monitor of this process, which has one folder for all its databases."""
