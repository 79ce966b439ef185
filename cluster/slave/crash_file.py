"""The file with the record of a `CrashGuard`. An orderly stop deletes it, unless it has bans.

It isn't synced: it only has to outlive the process, and no transaction causes a power cut.
"""

import asyncio
import contextlib
import logging
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Final

from msgspec import msgpack

from cluster.runtime.driver import clock_ahead_ms, now_ms
from cluster.slave.file_writer import FileWriter, Write
from quarkparsec.errors import MALFORMED
from quarkparsec.replication.txpools.crash_guard import (
    BAN_MS,
    CRASHES_MAX,
    CrashGuard,
    CrashRecord,
)
from quarkparsec.types import Hash32

CRASH_FILE: Final = "txpool.crashes"

RECORD_WAIT_MS: Final = 500
"""How long calls wait for the record to be written. Then they run without it, so that a bad disk can't block them."""

GUARD_TICK_MS: Final = 1_000
"""How often suspicions and bans expire, and a failed write is repeated."""

log = logging.getLogger("txpool")


class CrashFile:
    """Keeps the record of a process's `CrashGuard` up to date on the disk."""

    def __init__(
        self, folder: Path, guard: CrashGuard, is_pooled: Callable[[Hash32], bool]
    ) -> None:
        """Give `guard` the last process's record. `is_pooled` says whether a transaction is in one of the pools."""
        self._path: Final = folder / CRASH_FILE
        self._guard: Final = guard
        self._is_pooled: Final = is_pooled
        self._writer: Final = FileWriter(
            self._path, RECORD_WAIT_MS, "transactions that crash this process can't be detected"
        )
        self._written = 0
        """The version of the last write that has begun."""
        self._ticking: asyncio.Task[None] | None = None
        if count := guard.load(now_ms(), clock_ahead_ms(), self._read()):
            log.warning(
                "this process has crashed %d times in a row, so it drops the saved transactions that may be "
                "the cause, %d in all; they can be sent again in %d minutes",
                CRASHES_MAX,
                count,
                BAN_MS // 60_000,
            )

    def start(self) -> None:
        """Write the record, and keep it up to date from now on. No transaction may have run yet."""
        self._writer.write_now(self._next_write)
        self._guard.recorded = self._written
        self._ticking = asyncio.get_running_loop().create_task(self._keep_ticking())

    async def save(self) -> None:
        """Write the record, with a timeout. Afterwards the present suspects may run, even if the write has failed."""
        version = self._guard.version
        await self._writer.write(self._next_write)
        self._guard.recorded = max(self._guard.recorded, version)

    def close(self) -> None:
        """Record an orderly stop, so that it doesn't count as a crash."""
        if self._ticking is not None:
            self._ticking.cancel()
            self._ticking = None
            self._guard.forget_crashes()
            self._writer.close(self._next_write())

    async def _keep_ticking(self) -> None:
        while True:
            await asyncio.sleep(GUARD_TICK_MS / 1000)
            self._guard.tick(now_ms(), self._is_pooled)
            await self.save()

    def _read(self) -> CrashRecord:
        try:
            record = msgpack.decode(self._path.read_bytes(), type=CrashRecord)
        except (OSError, *MALFORMED):
            return CrashRecord()
        # A process whose disk has turned read-only couldn't reset its count. If the disk still fails, blame it.
        self._writer.write_now(lambda: partial(self._write, record))
        return CrashRecord(bans=record.bans) if self._writer.has_failed else record

    def _next_write(self) -> Write | None:
        if self._written == self._guard.version and not self._writer.has_failed:
            return None
        self._written = self._guard.version
        return partial(self._write, self._guard.record(clock_ahead_ms()))

    def _write(self, record: CrashRecord) -> None:
        if record == CrashRecord():
            self._path.unlink(missing_ok=True)
            return
        draft = self._path.with_name(f"{CRASH_FILE}.0.new")
        try:
            draft.write_bytes(msgpack.encode(record))
            draft.replace(self._path)
        except OSError:
            # A stale record would blame calls for what the disk does. A full disk still lets it be deleted.
            for path in (self._path, draft):
                with contextlib.suppress(OSError):
                    path.unlink()
            raise
