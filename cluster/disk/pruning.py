"""Carries out the pruning of one database in the background, and returns the freed space to the disk.

Under load, LevelDB's own compactions do the latter. They only follow writes, so an idle database is compacted here,
in pieces, once much of it has been deleted. Writes have to wait for such a piece (`LevelDBStore.compact_from`).
"""

import asyncio
import time
from collections.abc import Awaitable, Callable
from typing import Final, Protocol

from cluster.disk.leveldb import LevelDBStore
from cluster.disk.threads import run_in_thread
from cluster.limits import DISK_CHECK_MS
from quarkparsec.primitives.duty_cycle import rest_s
from quarkparsec.primitives.store import WriteBatch

PAUSE_FACTOR: Final = 2
"""After each step, the pruner pauses for this multiple of the step's time, because blocks need the same
interpreter."""

IDLE_MS: Final = 3_000
"""A database without a new block of transactions for this long is idle."""

_FREED_BYTES_MIN: Final = 2**18
"""Less isn't worth a compaction, and neither is less than a quarter of the database."""

InThread = Callable[[Callable[[], bool]], Awaitable[bool]]


class Pruner(Protocol):
    """Decides what to delete."""

    def next_batch(self) -> WriteBatch:
        """Return the next rows to delete; empty if there are none at present."""

    def freed_bytes(self, batch: WriteBatch) -> int:
        """Estimate the disk space of the rows that `batch` deletes."""

    def last_work(self) -> int:
        """Return a number that changes with each block that has transactions."""


class Pruning:
    """The pruning of one open database."""

    def __init__(self, store: LevelDBStore, pruner: Pruner) -> None:
        self._store: Final = store
        self._pruner: Final = pruner
        self._freed_bytes = 0
        self._compacted_to: bytes | None = None
        """The key at which the compaction continues; None if none is in progress."""
        self._work = -1, time.monotonic()
        """The last value of `Pruner.last_work`, and when it was first seen."""

    async def run_step_and_pause(self, in_thread: InThread) -> bool:
        """Run one step through `in_thread`, then pause. Returns whether there was any work. Raises Corrupt,
        DiskFault."""
        began_s = time.monotonic()
        has_worked = await in_thread(self._step)
        await asyncio.sleep(rest_s(time.monotonic() - began_s, PAUSE_FACTOR) if has_worked else 0)
        return has_worked

    async def run(self) -> None:
        """Prune until the task is cancelled. It ends only once its thread is done with the database."""
        while True:
            if not await self.run_step_and_pause(run_in_thread):
                await asyncio.sleep(DISK_CHECK_MS / 1000)

    def _step(self) -> bool:
        """Delete one batch, or else compact one piece if enough is freed and the database is idle. Returns whether it
        did either."""
        if batch := self._pruner.next_batch():
            self._store.write(batch, sync=False)
            self._freed_bytes += self._pruner.freed_bytes(batch)
            return True
        if self._freed_bytes >= max(_FREED_BYTES_MIN, self._store.size_bytes() // 4):
            self._freed_bytes, self._compacted_to = 0, self._compacted_to or b""
        if self._compacted_to is None or not self._is_idle():
            return False
        self._compacted_to = self._store.compact_from(self._compacted_to)
        return True

    def _is_idle(self) -> bool:
        work, now_s = self._pruner.last_work(), time.monotonic()
        if work != self._work[0]:
            self._work = work, now_s
        return now_s - self._work[1] >= IDLE_MS / 1000
