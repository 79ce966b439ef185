"""The file of a transaction journal (quarkparsec/shard/txpool/journal.py).

No start depends on this file: if it can't be read or written, the process warns and goes on.
"""

from __future__ import annotations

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
"""The rest after a write has failed. The next one is the whole file, which a full disk needn't get every second."""

JOURNAL_WAIT_MS: Final = 4_000
"""How long a request or a stop waits for a write. Either has ten seconds, and another write may come first."""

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
        self._writer: Final = FileWriter(
            self._path, JOURNAL_WAIT_MS, "a restart loses waiting transactions"
        )
        self._saving: asyncio.Task[None] | None = None

    @property
    def works(self) -> bool:
        """False while the disk refuses the writes, or hangs."""
        return self._writer.works

    def load(self) -> list[Stranded]:
        """What the last process has left."""
        with contextlib.suppress(OSError):  # a read-only disk still has the journal
            for draft in self._path.parent.glob(f"{JOURNAL_FILE}.*.new"):
                draft.unlink()
        try:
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
        return found.stranded

    def start(self) -> None:
        """Keep the file up to date from now on. What was loaded must be waiting again."""
        self.save_now()
        self._saving = asyncio.get_running_loop().create_task(self._keep_saving())

    async def save(self, due_ms: float = math.inf) -> bool:
        """Save what has arrived until `due_ms`. Returns whether that has worked in time."""
        return await self._writer.write(partial(self._next_write, due_ms))

    def save_now(self) -> None:
        """Save what waits, and block the event loop meanwhile. A running slave must not call this."""
        self._writer.write_now(self._next_write)

    def close(self) -> None:
        """Save everything for the last time. A file that wasn't started stays as it is."""
        last = None
        if self._saving is not None:
            self._saving.cancel()
            self._saving, last = None, self._next_write()
        self._writer.close(last)

    async def _keep_saving(self) -> None:
        while True:
            rest_ms = JOURNAL_RETRY_MS if self._writer.has_failed else JOURNAL_MS
            await asyncio.sleep(rest_ms / 1000)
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
