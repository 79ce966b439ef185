"""A bounded cache of recently used values.

It has two generations, young and old. A hit in the old generation moves the entry to the young one. When the young
generation is full, it becomes the old one, and the previous old one is dropped. So an entry survives at least half as
many insertions as the cache's capacity. Eviction costs nothing, and a hit costs one lookup; with strict
least-recently-used order, every hit would change a dict twice.

Evictions depend only on the order of use, so replays agree. Even so, no decision may depend on the contents of a
cache.
"""

from collections.abc import Iterable, Mapping, Sequence
from itertools import repeat
from typing import Final

FULL_CACHE_SHARDS: Final = 4
"""Up to this many shards in one process get caches and buffers of full size. More shards share the same memory."""

CACHES_BYTES: Final = 1_400_000_000
"""The approximate memory of all caches and buffers of FULL_CACHE_SHARDS shards."""

SHARED_ENTRIES_MIN: Final = 512
"""The least capacity of a small cache, however many shards share the memory, so that a transaction finds its own
entries."""


class Cache[K, V]:
    """A map with a capacity of `entries_max` values, but at least two. None can't be a value."""

    __slots__ = ("_generation_max", "_old", "_young")

    def __init__(self, entries_max: int) -> None:
        self._young: dict[K, V] = {}
        self._old: dict[K, V] = {}
        self.limit(entries_max)

    def __len__(self) -> int:
        return len(self._young) + len(self._old)

    def limit(self, entries_max: int) -> None:
        """Set the capacity to `entries_max`. Surplus values are evicted as new ones are added."""
        self._generation_max = max(entries_max // 2, 1)

    def share(self, entries_max: int, sharers: int) -> None:
        """Set the capacity to one shard's share among `sharers`, where a shard on its own may keep `entries_max`."""
        self.limit(max(memory_share(entries_max, sharers), SHARED_ENTRIES_MIN))

    def age(self) -> None:
        """Start a new generation: drop the values that haven't been used since the previous one started."""
        self._old, self._young = self._young, {}

    def get(self, key: K) -> V | None:
        """Return the value of `key` and mark it as recently used, or return None."""
        found = self._young.get(key)
        if found is None and (found := self._old.pop(key, None)) is not None:
            self.put(key, found)
        return found

    def put(self, key: K, value: V) -> None:
        """Store `value` under `key`, and mark it as recently used."""
        young = self._young
        young[key] = value
        if len(young) >= self._generation_max:
            self.age()

    def get_all(self, keys: Iterable[K]) -> dict[K, V]:
        """Return the cached values of `keys`, by key, and mark them as recently used."""
        young, old = self._young, self._old
        found, renewed = {}, {}
        for key in keys:
            if (value := young.get(key)) is not None:
                found[key] = value
            elif old and (value := old.pop(key, None)) is not None:
                found[key] = renewed[key] = value
        self.put_all(renewed)
        return found

    def put_all(self, values: Mapping[K, V]) -> None:
        """Store all `values`, and mark them as recently used."""
        if len(self._young) + len(values) < self._generation_max:
            self._young.update(values)
        else:
            for key, value in values.items():
                self.put(key, value)

    def pop_all(self, keys: Sequence[K]) -> list[V | None]:
        """Remove the values of `keys`, and return them in that order; None for a key that has none."""
        found = list(map(self._young.pop, keys, repeat(None)))
        if not self._old:
            return found
        older = map(self._old.pop, keys, repeat(None))
        return [old if young is None else young for young, old in zip(found, older, strict=True)]

    def copy(self) -> Cache[K, V]:
        """Return an independent cache with the same capacity and values."""
        other: Cache[K, V] = Cache(2 * self._generation_max)
        other._young, other._old = self._young.copy(), self._old.copy()
        return other

    def pop(self, key: K) -> V | None:
        """Remove the value of `key` and return it, or return None."""
        young = self._young.pop(key, None)
        old = self._old.pop(key, None)
        return old if young is None else young


class ExpiringCache[K, V](Cache[K, V]):
    """A cache that also drops a value after one or two periods in which it isn't used."""

    __slots__ = ("_period",)

    def __init__(self, entries_max: int) -> None:
        super().__init__(entries_max)
        self._period = 0

    def expire(self, period: int) -> None:
        """Drop the unused values if `period`, the number of the current period, has changed since the last call."""
        if period != self._period:
            self._period = period
            self.age()


def memory_share(size: int, sharers: int) -> int:
    """Return one shard's share of memory in a process with `sharers` shards, if a shard on its own may use `size`."""
    return size * FULL_CACHE_SHARDS // max(sharers, FULL_CACHE_SHARDS)
