"""The file of a transaction journal (quarkparsec/shard/txpool/journal.py), and the thread that writes it.

No start depends on this file: if it can't be read or written, the process warns and goes on.
"""

from __future__ import annotations

import asyncio
import logging
import math
from collections.abc import Callable, Iterable
from concurrent.futures import Future, ThreadPoolExecutor, wait
from pathlib import Path
from typing import Final

from cluster.disk.durable import append_file, delete_file, write_file
from cluster.runtime.driver import clock_ahead_ms, now_ms
from quarkparsec.chain.genesis import Genesis
from quarkparsec.shard.candidate import Kind, kind_of
from quarkparsec.shard.txpool.journal import Journal, JournalWrite, Waiting
from quarkparsec.shard.txpool.stranded import Stranded
from quarkparsec.types import Hash32

JOURNAL_FILE: Final = "txpool.journal"

JOURNAL_MS: Final = 1_000
"""How often the journal is brought up to date, and how long a transaction waits before it is saved. So a crash loses
at most twice this time, and most transactions are never written."""

JOURNAL_RETRY_MS: Final = 10_000
"""The rest after a write has failed. The next one is the whole file, which a full disk needn't get every second."""

CRASHES_MAX: Final = 5
"""After so many crashes in a row, saved transactions that run code are dropped. One of them may be the cause."""

STEADY_MS: Final = 60_000
"""A process that has run for this long ends a row of crashes."""

log = logging.getLogger("txpool")


class JournalFile:
    """The saved transactions of one process."""

    def __init__(
        self, folder: Path, genesis: Genesis, waiting: Callable[[], Iterable[Waiting]]
    ) -> None:
        """`waiting` gives what should be in the file."""
        self._path: Final = folder / JOURNAL_FILE
        self._is_signed: Final = not genesis.development
        self._journal: Final = Journal(genesis)
        self._waiting: Final = waiting
        self._thread: Final = ThreadPoolExecutor(1, "journal")
        self._lock: Final = asyncio.Lock()
        self._began_ms: Final = now_ms()
        self._crashes = 0
        """The crashes in a row before this process."""
        self.suspects: set[Hash32] = set()
        """What `load` has dropped because of crashes."""
        self._has_failed = False
        self._last_write: Future[None] | None = None
        self._saving: asyncio.Task[None] | None = None

    def load(self) -> list[Stranded]:
        """What the last process has left."""
        try:
            for draft in self._path.parent.glob(f"{JOURNAL_FILE}.*.new"):
                draft.unlink()
            file = self._path.read_bytes()
        except FileNotFoundError:
            return []
        except OSError as error:
            log.warning(
                "cannot read %s: %s; send the transactions again that were waiting",
                self._path,
                error.strerror,
            )
            return []
        found = self._journal.read(file, clock_ahead_ms(), is_signed=self._is_signed)
        if found.is_damaged:
            log.warning(
                "%s is damaged or incomplete, and %d waiting transactions are left of it; send missing ones again",
                self._path,
                len(found.stranded),
            )
        log.info("%d transactions were waiting when the last process ended", len(found.stranded))
        if found.crashes < CRASHES_MAX:
            self._crashes = found.crashes
            return found.stranded
        log.warning(
            "this process has crashed %d times in a row, so it drops the saved transactions that run code, "
            "in case one is the cause; send them again",
            found.crashes,
        )
        self.suspects = {
            each.hash
            for each in found.stranded
            if kind_of(each.candidate.transaction) is not Kind.PAYMENT
        }
        return [each for each in found.stranded if each.hash not in self.suspects]

    def start(self) -> None:
        """Keep the file up to date from now on. What was loaded must be waiting again, and none of it have run."""
        self._flush(math.inf, self._crashes_if_killed())
        self._saving = asyncio.get_running_loop().create_task(self._keep_saving())

    async def save(self, due_ms: float = math.inf) -> bool:
        """Save what has arrived until `due_ms`. Returns whether that has worked."""
        async with self._lock:
            write = self._update(due_ms, self._crashes_if_killed())
            if write is not None:
                self._last_write = self._thread.submit(self._write, write)
                await asyncio.shield(asyncio.wrap_future(self._last_write))
            return not self._has_failed

    def save_now(self) -> None:
        """Save what waits, and let the event loop wait for that."""
        self._flush(math.inf, self._crashes_if_killed())

    def close(self) -> None:
        """Save everything for the last time. A file that wasn't started stays as it is."""
        if self._saving is not None:
            self._saving.cancel()
            self._saving = None
            self._flush(math.inf, crashes=0)
        self._thread.shutdown()

    async def _keep_saving(self) -> None:
        while True:
            await asyncio.sleep((JOURNAL_RETRY_MS if self._has_failed else JOURNAL_MS) / 1000)
            await self.save(now_ms() - JOURNAL_MS)

    def _crashes_if_killed(self) -> int:
        return self._crashes + 1 if now_ms() - self._began_ms < STEADY_MS else 0

    def _flush(self, due_ms: float, crashes: int) -> None:
        if self._last_write is not None and not self._last_write.done():
            wait((self._last_write,))  # it may fail
        if (write := self._update(due_ms, crashes)) is not None:
            self._write(write)

    def _update(self, due_ms: float, crashes: int) -> JournalWrite | None:
        if self._has_failed:
            self._journal.write_failed()
        return self._journal.update(self._waiting(), due_ms, clock_ahead_ms(), crashes)

    def _write(self, write: JournalWrite) -> None:
        if self._has_failed and not write.is_whole:  # it was queued behind the one that failed
            return
        try:
            if write.pieces is None:
                delete_file(self._path)
            elif write.is_whole:
                write_file(self._path, write.pieces)
            else:
                append_file(self._path, write.pieces)
        except OSError as error:
            if not self._has_failed:
                log.warning(
                    "cannot write %s: %s; check the disk, or a restart loses waiting transactions",
                    self._path,
                    error.strerror,
                )
            self._has_failed = True
        else:
            self._has_failed = False
