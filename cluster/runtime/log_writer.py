"""Writes the log in a thread, so that a log's disk that hangs or is full doesn't stop the process.

A caller usually waits for its line, so that a crash loses none. Once a line is late, callers stop waiting, and lines
are kept in a bounded queue until the disk recovers.
"""

import logging
import os
import queue
import threading
import time
from typing import Final

from quarkparsec.limits import STALL_MS
from quarkparsec.root.failover.stalls import hanging_disk

LINE_WAIT_MS: Final = 250
"""How long a caller waits for a line. That is too short for a lease to end, or a peer to give up."""

RETRY_MS: Final = 500
"""How often a log that has refused a line is tried again."""

QUEUED_LINES_MAX: Final = 10_000
"""Lines that wait for a hanging disk. Later ones are dropped, and counted."""


class LogWriter(logging.Handler):
    """Writes records to a file descriptor."""

    def __init__(self, descriptor: int) -> None:
        super().__init__()
        self._descriptor: Final = descriptor
        self._lines: queue.Queue[tuple[bytes, threading.Event]] = queue.Queue()
        self._last_done = threading.Event()
        """Set when the writer is done with the latest line."""
        self._pid = 0
        """The process in which the thread runs. A forked process needs its own."""
        self._write_began_s: float | None = None
        self._error = ""
        self._dropped = 0
        self._is_torn = False
        """Whether a full disk has taken only the beginning of the last line."""

    @property
    def fault(self) -> str:
        """Why the log isn't being written; "" if it is."""
        began_s = self._write_began_s
        hangs = began_s is not None and time.monotonic() - began_s >= STALL_MS / 1000
        return hanging_disk("the log") if hangs else self._error

    def emit(self, record: logging.LogRecord) -> None:
        if self._pid != os.getpid():
            self._start()
        try:
            line = self._encode(record)
        except TypeError, ValueError:  # the arguments don't fit the message
            self.handleError(record)
            return
        is_prompt, done = self._last_done.is_set(), threading.Event()
        try:
            self._lines.put_nowait((line, done))
        except queue.Full:
            self._dropped += 1
            return
        self._last_done = done
        if is_prompt:
            self.flush()

    def flush(self) -> None:
        if self._pid == os.getpid():
            self._last_done.wait(LINE_WAIT_MS / 1000)

    def _start(self) -> None:
        self._pid, self._lines = os.getpid(), queue.Queue(QUEUED_LINES_MAX)
        self._last_done = threading.Event()
        self._last_done.set()
        threading.Thread(target=self._keep_writing, name="log", daemon=True).start()

    def _keep_writing(self) -> None:
        while True:
            try:
                line, done = self._lines.get(timeout=RETRY_MS / 1000 if self._error else None)
            except queue.Empty:
                self._try_writing(b"")  # or a quiet process would report its old error for ever
            else:
                self._try_writing(line)
                done.set()

    def _try_writing(self, line: bytes) -> None:
        self._write_began_s = time.monotonic()
        try:
            self._write(line)
            self._note_dropped()
            self._error = ""
        except OSError as error:
            self._error = error.strerror or str(error)
            self._dropped += bool(line)
        self._write_began_s = None

    def _note_dropped(self) -> None:
        """Log how many lines were dropped, once the queue is empty."""
        if (count := self._dropped) and self._lines.empty():
            message = f"lines that couldn't be written to this log: {count}; check its disk"
            record = logging.makeLogRecord({"levelname": "WARNING", "msg": message})
            self._write(self._encode(record))
            self._dropped -= count

    def _encode(self, record: logging.LogRecord) -> bytes:
        return f"{self.format(record)}\n".encode()

    def _write(self, line: bytes) -> None:
        # Python's own stream has a lock, which a hanging write would hold for ever.
        rest = b"\n" + line if line and self._is_torn else line
        while rest:
            rest = rest[os.write(self._descriptor, rest) :]
            self._is_torn = bool(rest)


log_writer: Final = LogWriter(2)
"""Writes to this process's standard error."""
