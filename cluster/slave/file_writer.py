"""Write-behind for a file that a process can do without: the disk may be full, read-only or hanging.

One write is under way at a time, in a thread, and the next one is only prepared afterwards. So nothing piles up
behind a disk that hangs.
"""

import asyncio
import logging
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor, wait
from pathlib import Path
from typing import Final

Write = Callable[[], None]
"""Changes the file. Raises OSError."""

log = logging.getLogger("txpool")


class FileWriter:
    """The thread that writes one file."""

    def __init__(self, path: Path, timeout_ms: int, consequence: str) -> None:
        """`timeout_ms`: how long callers wait for a write. `consequence`: the end of the warning about a failed
        write.
        """
        self._path: Final = path
        self._timeout_s: Final = timeout_ms / 1000
        self._consequence: Final = consequence
        self._thread: Final = ThreadPoolExecutor(1, path.name)
        self._lock: Final = asyncio.Lock()
        self._last_write: Future[None] | None = None
        self.has_failed = False
        """Whether the last write that has ended has failed."""

    @property
    def is_writing(self) -> bool:
        """Whether a write is under way."""
        return self._last_write is not None and not self._last_write.done()

    @property
    def works(self) -> bool:
        """False if the last write has failed, or has timed out and is still running."""
        return not self.has_failed and (self._lock.locked() or not self.is_writing)

    async def write(self, prepare: Callable[[], Write | None]) -> bool:
        """Carry out the write that `prepare` returns, if any. Returns whether the file is up to date in time."""
        async with self._lock:
            if self.is_writing:
                return False
            if (write := prepare()) is not None:
                self._last_write = self._thread.submit(self._attempt, write)
                ended = asyncio.wrap_future(self._last_write)
                await asyncio.wait((ended,), timeout=self._timeout_s)
                if not self._last_write.done():
                    return False
                self._last_write.result()
            return not self.has_failed

    def write_now(self, prepare: Callable[[], Write | None]) -> None:
        """Run the write that `prepare` returns in the caller's thread, without a timeout."""
        if self._last_write is not None:
            wait((self._last_write,))
        if (write := prepare()) is not None:
            self._attempt(write)

    def close(self, last: Write | None) -> None:
        """Queue a `last` write, and stop the thread. After the timeout, the write continues in the background."""
        if last is not None:
            self._last_write = self._thread.submit(self._attempt, last)
            wait((self._last_write,), self._timeout_s)
        self._thread.shutdown(wait=not self.is_writing)

    def _attempt(self, write: Write) -> None:
        try:
            write()
        except OSError as error:
            is_first_failure, self.has_failed = not self.has_failed, True
            if is_first_failure:
                log.warning(
                    "cannot write %s: %s; check the disk, or %s",
                    self._path,
                    error.strerror,
                    self._consequence,
                )
        else:
            self.has_failed = False
