"""The key-value store of a shard or the root chain: ordered keys, snapshots and atomic write batches.

A write batch maps keys to values, or to None for deletion. It is applied wholly or not at all. Keys are compared as
bytes. A running node uses `cluster.disk.leveldb`; the simulator and tests use `MemoryStore`, which needs no disk.

A power cut leaves a prefix of the write batches: all up to the last synced one, and perhaps some of the next ones.
"""

from bisect import bisect_left, bisect_right, insort
from collections.abc import Iterable, Iterator, Mapping
from heapq import merge
from itertools import islice
from typing import Final, Protocol

ROWS_AT_ONCE: Final = 10_000
"""Rows in one write of a long copy: a few megabytes."""

WriteBatch = dict[bytes, bytes | None]
"""Writes that become visible together. None deletes a key."""


class Reader(Protocol):
    """A consistent view of a store's contents."""

    def get(self, key: bytes) -> bytes | None:
        """Return the value of `key`, or None."""

    def scan(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        """Yield the entries with start ≤ key < stop, in ascending order of keys."""


class Source(Reader, Protocol):
    """The read-only interface of a store."""

    def snapshot(self) -> Reader:
        """Return a view that isn't affected by later writes."""

    def size_bytes(self) -> int:
        """Return the approximate size of the store."""


class Store(Source, Protocol):
    """A store that can be read and written."""

    def write(self, batch: Mapping[bytes, bytes | None], *, sync: bool) -> None:
        """Apply `batch` atomically. With `sync`, return only when it and all earlier ones are durable."""


class MemoryStore:
    """A store in memory."""

    def __init__(self, entries: Mapping[bytes, bytes] | None = None) -> None:
        self._values: dict[bytes, bytes] = dict(entries or {})
        self._keys: list[bytes] = sorted(self._values)

    def get(self, key: bytes) -> bytes | None:
        return self._values.get(key)

    def scan(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        index = bisect_left(self._keys, start)
        while index < len(self._keys) and (key := self._keys[index]) < stop:
            yield key, self._values[key]
            # a write may have moved the key meanwhile
            has_moved = index >= len(self._keys) or self._keys[index] is not key
            index = bisect_right(self._keys, key) if has_moved else index + 1

    def write(self, batch: Mapping[bytes, bytes | None], *, sync: bool) -> None:
        # Inserting a genesis state key by key would take quadratic time.
        if not self._values or len(batch) > ROWS_AT_ONCE:
            merged = {**self._values, **batch}
            self._values = {key: value for key, value in merged.items() if value is not None}
            self._keys = sorted(self._values)
            return
        for key, value in batch.items():
            if value is None:
                self._delete(key)
            else:
                self._put(key, value)

    def size_bytes(self) -> int:
        return sum(len(key) + len(value) for key, value in self._values.items())

    def snapshot(self) -> MemoryStore:
        return MemoryStore(self._values)

    def _put(self, key: bytes, value: bytes) -> None:
        if key not in self._values:
            insort(self._keys, key)
        self._values[key] = value

    def _delete(self, key: bytes) -> None:
        if self._values.pop(key, None) is not None:
            del self._keys[bisect_left(self._keys, key)]


class Overlay:
    """A `Reader` of what a store will hold once a write batch is applied."""

    def __init__(self, reader: Reader, batch: Mapping[bytes, bytes | None]) -> None:
        self._reader: Final = reader
        self._batch: Final = batch

    def get(self, key: bytes) -> bytes | None:
        return self._batch[key] if key in self._batch else self._reader.get(key)

    def scan(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        rows = self._batch.items()
        new = sorted(
            (key, value) for key, value in rows if value is not None and start <= key < stop
        )
        return merge(
            new, (row for row in self._reader.scan(start, stop) if row[0] not in self._batch)
        )


def write_in_pieces(store: Store, rows: Iterable[tuple[bytes, bytes | None]]) -> None:
    """Write `rows` to `store` in batches of ROWS_AT_ONCE, to bound memory. That is neither atomic nor durable."""
    rest = iter(rows)
    while batch := dict(islice(rest, ROWS_AT_ONCE)):
        store.write(batch, sync=False)


def prefix_stop(prefix: bytes) -> bytes:
    """Return the smallest key above all keys that start with `prefix`, which must have a byte other than 0xff."""
    trimmed = prefix.rstrip(b"\xff")
    return trimmed[:-1] + bytes((trimmed[-1] + 1,))
