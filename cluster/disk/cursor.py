"""Looks keys up in LevelDB with an iterator, so that reads cause far fewer compactions.

LevelDB's own lookup counts how often it has to ask more than one table. After about a hundred such reads, it merges
that table into the next level, and no option turns this off. So a few reads a second are enough to rewrite the whole
database for each new table. With ten million accounts, these merges cost more than executing the transactions. An
iterator is only charged about one such read for each MiB that it passes. So small rows hardly ever cause a merge,
but a few thousand reads of a large contract's code can.

LevelDB's own lookup is still used where an iterator would be worse:

- The iterator has met damage. That may be in a table that doesn't have the key.
- Seeks have been slow. They pass all deleted rows up to the next key, and they read a block of every level, with all
  large rows in it. Anybody can make such rows.
"""

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from time import monotonic, perf_counter, thread_time
from typing import Any, Final

from cluster.disk.binding import plyvel

SEEK_US: Final = 40
"""The budget for an average seek. A seek usually takes 10 µs; LevelDB's own lookup, with its compactions, up to
50."""

SEEK_DELAY_US_MAX: Final = 2_000
"""How far seeks may exceed their budget in total. Cold tables alone don't explain more."""

SEEK_BACKOFF_FACTOR: Final = 20
"""After slow seeks, seeking is suspended for this multiple of their delay. So the delays take at most 5 % of the
time."""


class Cursor:
    """The lookups in one open database, and in its snapshots."""

    def __init__(self, database: Any) -> None:
        self._database: Final = database
        self._iterator: Any = None
        """The cached iterator over `_source`. Each write drops it, because an old iterator keeps compacted tables on
        the disk."""
        self._source: Any = None
        self._lock: Final = threading.Lock()
        self._delay_us = 0.0
        """A leaky bucket of the time by which seeks have exceeded SEEK_US. Invariant: 0 ≤ `_delay_us` ≤
        SEEK_DELAY_US_MAX."""
        self._suspended_until_s = 0.0
        """Until this time, LevelDB's own lookup is used instead of seeks."""

    def __del__(self) -> None:
        # Left to itself, the garbage collector may free an open database before its iterator, which then crashes.
        self._drop()

    def get(self, key: bytes, snapshot: Any = None) -> bytes | None:
        """Return the value of `key` in `snapshot`, or else in the database; None if it is missing. Raises plyvel's
        errors."""
        source = self._database if snapshot is None else snapshot
        if monotonic() >= self._suspended_until_s:
            try:
                return self._look_up(source, key)
            except plyvel.Error:
                pass
        value: bytes | None = source.get(key, verify_checksums=True)
        return value

    @property
    def is_free(self) -> bool:
        """Whether no other thread is using the cached iterator, or writing to the database."""
        return not self._lock.locked()

    def retire(self) -> None:
        """Stop seeking for good, and use LevelDB's own lookup."""
        self._suspended_until_s = float("inf")

    @contextmanager
    def without_iterator(self) -> Iterator[None]:
        """Close the cached iterator, and hold its lock while the database is written or closed."""
        with self._lock:
            self._drop()
            yield

    def _look_up(self, source: Any, key: bytes) -> bytes | None:
        if not self._lock.acquire(blocking=False):  # a reader never waits for another thread
            with source.raw_iterator(verify_checksums=True) as iterator:
                return self._seek(iterator, key)
        try:
            if source is not self._source:
                self._drop()
                self._iterator, self._source = source.raw_iterator(verify_checksums=True), source
            return self._seek(self._iterator, key)
        except plyvel.Error:
            self._drop()
            raise
        finally:
            self._lock.release()

    def _seek(self, iterator: Any, key: bytes) -> bytes | None:
        began_s = perf_counter()
        iterator.seek(key)
        took_us = (perf_counter() - began_s) * 1e6
        if took_us > SEEK_US:
            # The clock also counts the time of other threads. The thread's own time doesn't, but takes two system
            # calls, which cost half a seek. So only a seek that seems slow is repeated with it.
            began_s = thread_time()
            iterator.seek(key)
            self._charge(2 * (thread_time() - began_s) * 1e6)
        elif self._delay_us:
            self._charge(took_us)
        return iterator.value() if iterator.valid() and iterator.key() == key else None

    def _charge(self, took_us: float) -> None:
        """Account for a seek of `took_us`, and suspend seeking if the total delay is too high."""
        self._delay_us = max(0.0, self._delay_us + took_us - SEEK_US)
        if self._delay_us > SEEK_DELAY_US_MAX:
            self._suspended_until_s = monotonic() + self._delay_us * SEEK_BACKOFF_FACTOR / 1e6
            self._delay_us = 0.0

    def _drop(self) -> None:
        if self._iterator is not None:
            self._iterator.close()
            self._iterator = self._source = None
