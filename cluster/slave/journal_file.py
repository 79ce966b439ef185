"""The file of a transaction journal (quarkparsec/shard/txpool/journal.py).

No start depends on this file: if it can't be read or written, the process warns and continues.
"""

import asyncio
import contextlib
import logging
import math
from collections.abc import Callable, Iterable
from functools import partial
from pathlib import Path
from typing import Final

from cluster.disk.durable import append_file, delete_file, write_file
from cluster.runtime.driver import clock_ahead_ms, now_ms
from cluster.slave.file_writer import FileWriter, Write
from quarkparsec.chain.genesis import Genesis
from quarkparsec.shard.txpool.journal import Journal, JournalWrite, Waiting
from quarkparsec.shard.txpool.stranded import Stranded

JOURNAL_FILE: Final = "txpool.journal"

JOURNAL_MS: Final = 1_000
"""How often the journal is brought up to date, and how long a transaction waits before it is saved. So a crash loses
at most twice this time, and most transactions are never written."""

JOURNAL_RETRY_MS: Final = 10_000
"""The pause after a failed write. The next write is the whole file, which a full disk needn't get every second."""

JOURNAL_WAIT_MS: Final = 4_000
"""How long a request or a shutdown waits for a write. Both have ten seconds, and another write may come first."""

log = logging.getLogger("txpool")


class JournalFile:
    """The saved transactions of one process."""

    def __init__(
        self, folder: Path, genesis: Genesis, waiting: Callable[[], Iterable[Waiting]]
    ) -> None:
        """`waiting` returns the transactions that should be in the file."""
        self._path: Final = folder / JOURNAL_FILE
        self._is_signed: Final = not genesis.development
        self._journal: Final = Journal(genesis)
        self._waiting: Final = waiting
        self._writer: Final = FileWriter(
            self._path, JOURNAL_WAIT_MS, "a restart loses waiting transactions"
        )
        self._saving: asyncio.Task[None] | None = None

    @property
    def works(self) -> bool:
        """False while the disk refuses the writes, or hangs."""
        return self._writer.works

    def load(self) -> list[Stranded]:
        """Return the transactions that the previous process has saved. Read errors and damage are only logged."""
        with contextlib.suppress(OSError):  # a read-only disk still has the journal
            for draft in self._path.parent.glob(f"{JOURNAL_FILE}.*.new"):
                draft.unlink()
        try:
            file = self._path.read_bytes()
        except FileNotFoundError:
            return []
        except OSError as error:
            log.warning(
                "cannot read %s: %s; send the pending transactions again",
                self._path,
                error.strerror,
            )
            return []
        found = self._journal.read(file, clock_ahead_ms(), is_signed=self._is_signed)
        if found.is_damaged:
            log.warning(
                "%s is damaged or incomplete, and only %d transactions were recovered; send the missing ones again",
                self._path,
                len(found.stranded),
            )
        log.info("loaded %d pending transactions from the journal", len(found.stranded))
        return found.stranded

    def start(self) -> None:
        """Keep the file up to date from now on. `waiting` must already include the loaded transactions."""
        self.save_now()
        self._saving = asyncio.get_running_loop().create_task(self._keep_saving())

    async def save(self, due_ms: float = math.inf) -> bool:
        """Save the transactions that arrived until `due_ms`. Returns whether the write succeeded in time."""
        return await self._writer.write(partial(self._next_write, due_ms))

    def save_now(self) -> None:
        """Save all transactions, blocking the event loop meanwhile. A running slave must not call this."""
        self._writer.write_now(self._next_write)

    def close(self) -> None:
        """Save all transactions for the last time. Without an earlier `start`, the file stays as it is."""
        last = None
        if self._saving is not None:
            self._saving.cancel()
            self._saving, last = None, self._next_write()
        self._writer.close(last)

    async def _keep_saving(self) -> None:
        while True:
            pause_ms = JOURNAL_RETRY_MS if self._writer.has_failed else JOURNAL_MS
            await asyncio.sleep(pause_ms / 1000)
            await self.save(now_ms() - JOURNAL_MS)

    def _next_write(self, due_ms: float = math.inf) -> Write | None:
        if self._writer.is_writing or self._writer.has_failed:  # a write under way may fail, too
            self._journal.write_failed()
        write = self._journal.update(self._waiting(), due_ms, clock_ahead_ms())
        return None if write is None else partial(self._write, write)

    def _write(self, write: JournalWrite) -> None:
        if write.pieces is None:
            delete_file(self._path)
        elif write.is_whole:
            write_file(self._path, write.pieces)
        else:
            append_file(self._path, write.pieces)
