"""Scans through the cache give the rows of the database, and a repeated one doesn't reach it."""

import random
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

from cluster.disk.leveldb import LevelDBStore
from cluster.disk.range_cache import RANGE_BYTES_MAX, RANGES_MAX, RangeCache, Row
from quarkparsec.primitives.store import MemoryStore, WriteBatch


class Cached:
    """A store with a cache. It counts the scans that reach the store."""

    def __init__(self) -> None:
        self.store, self.cache, self.scans = MemoryStore(), RangeCache(self._scan), 0

    def write(self, batch: WriteBatch) -> None:
        self.store.write(batch, sync=False)
        self.cache.follow(batch)

    def keys_between(self, start: bytes, stop: bytes) -> list[bytes]:
        return [key for key, _ in self.cache.scan(start, stop)]

    def _scan(self, start: bytes, stop: bytes) -> Iterator[Row]:
        self.scans += 1
        return iter(list(self.store.scan(start, stop)))


def test_a_database_with_the_cache_answers_like_one_in_memory(tmp_path: Path) -> None:
    dice, plain = random.Random(1), MemoryStore()
    keys = [b"%02d" % each for each in range(40)]
    with closing(LevelDBStore(tmp_path)) as store:
        store.expect_small_writes()
        for number in range(500):
            batch = {key: dice.choice((None, b"%d" % number)) for key in dice.sample(keys, 3)}
            for each in (store, plain):
                each.write(batch, sync=False)
            start, stop = dice.choices(keys, k=2)
            assert list(store.scan(start, stop)) == list(plain.scan(start, stop))


def test_a_scan_within_an_earlier_one_sees_later_writes_without_the_database() -> None:
    one = Cached()
    one.write({b"b": b"1", b"c": b"1"})
    assert one.keys_between(b"a", b"x") == [b"b", b"c"]
    one.write({b"c": None, b"d": b"1", b"x": b"1"})
    assert (one.keys_between(b"c", b"x"), one.scans) == ([b"d"], 1)
    assert (one.keys_between(b"c", b"y"), one.scans) == ([b"d", b"x"], 2)


def test_a_scan_is_not_kept_if_it_ends_early_or_something_is_written_meanwhile() -> None:
    one = Cached()
    one.write({b"b": b"1", b"c": b"1"})
    next(one.cache.scan(b"a", b"x"))
    for key, _ in one.cache.scan(b"a", b"x"):
        one.write({key: None})
    assert (one.keys_between(b"a", b"x"), one.scans) == ([], 3)


def test_large_ranges_and_old_ones_are_forgotten() -> None:
    one = Cached()
    one.keys_between(b"a", b"c")
    one.write({b"b": bytes(RANGE_BYTES_MAX)})
    assert [one.keys_between(b"a", b"c") for _ in range(2)] == [[b"b"]] * 2
    assert one.scans == 3
    for number in (*range(RANGES_MAX + 1), 0):
        one.keys_between(b"%02d" % number, b"%02d+" % number)
    assert one.scans == 3 + RANGES_MAX + 2
