"""Keeps the rows of the key ranges that were scanned last, and brings them up to date with every write.

A scan in LevelDB passes every deleted version of a key until a compaction removes it. A test on a development chain
writes the same blocks again and again, and each revert scans for them and deletes them. Without this cache, those
scans would get slower with every test.
"""

from bisect import bisect_left
from collections import deque
from collections.abc import Callable, Iterator, Mapping
from typing import Final

from quarkparsec.primitives.store import MemoryStore

RANGES_MAX: Final = 16
"""A revert scans five ranges of a database."""

RANGE_BYTES_MAX: Final = 2**18
"""A range is evicted once this many bytes have been read and written in it."""

Row = tuple[bytes, bytes]
Scan = Callable[[bytes, bytes], Iterator[Row]]


class _Range:
    """All rows with start ≤ key < stop."""

    def __init__(self, start: bytes, stop: bytes) -> None:
        self.start: Final = start
        self.stop: Final = stop
        self.rows: Final = MemoryStore()
        self.taken_bytes = 0

    def take(self, own: Mapping[bytes, bytes | None]) -> None:
        """Write rows that lie in this range."""
        self.taken_bytes += sum(map(len, own)) + sum(map(len, filter(None, own.values())))
        self.rows.write(own, sync=False)


class RangeCache:
    """The ranges of one database, for one thread."""

    def __init__(self, scan: Scan) -> None:
        self._scan: Final = scan
        self._ranges: Final = deque[_Range](maxlen=RANGES_MAX)
        self._writes = 0

    def scan(self, start: bytes, stop: bytes) -> Iterator[Row]:
        """Return the current rows with `start` ≤ key < `stop`, from the cache if a cached range covers them."""
        for cached in self._ranges:
            if cached.start <= start and stop <= cached.stop:
                return iter(list(cached.rows.scan(start, stop)))
        return self._scan_and_keep(start, stop)

    def follow(self, batch: Mapping[bytes, bytes | None]) -> None:
        """Apply `batch`, which was just written to the database, to the cached ranges."""
        self._writes += 1
        keys = sorted(batch) if self._ranges else []
        for cached in list(self._ranges):
            if own := keys[bisect_left(keys, cached.start) : bisect_left(keys, cached.stop)]:
                cached.take({key: batch[key] for key in own})
            if cached.taken_bytes > RANGE_BYTES_MAX:
                self._ranges.remove(cached)

    def _scan_and_keep(self, start: bytes, stop: bytes) -> Iterator[Row]:
        """Scan the database, and cache the range if the scan is read to its end and nothing is written meanwhile."""
        writes, size_bytes, rows = self._writes, 0, {}
        for key, value in self._scan(start, stop):
            size_bytes += len(key) + len(value)
            if size_bytes <= RANGE_BYTES_MAX:
                rows[key] = value
            yield key, value
        if size_bytes <= RANGE_BYTES_MAX and writes == self._writes:
            self._ranges.append(found := _Range(start, stop))
            found.take(rows)
