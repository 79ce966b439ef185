"""A writer that outruns the compactions is slowed down before LevelDB would stop it, and no other writer waits."""

from random import Random

import pytest

from cluster.disk import leveldb, write_throttle
from cluster.disk.leveldb import STORE_BUFFER_BYTES_MAX, LevelDBStore
from cluster.disk.write_throttle import (
    DELAY_S_MAX,
    RECHECK_INTERVAL_S,
    THROTTLED_TABLES_MIN,
    WriteThrottle,
)

MERGED_TABLES, STOPPING_TABLES = 4, 12
"""LevelDB's kL0_CompactionTrigger and kL0_StopWritesTrigger."""
MIB = 2**20


class Levels:
    """LevelDB's level 0. Before it merges those tables, it needs `table_s` for each one of the merge before."""

    def __init__(self, table_s):
        self.table_s, self.written_bytes, self.debt_s, self.slept_s = table_s, 0, 0, 0

    def count_tables(self):
        return self.written_bytes // STORE_BUFFER_BYTES_MAX

    def pass_time(self, seconds):
        self.debt_s = max(0, self.debt_s - seconds)
        if not self.debt_s and (tables := self.count_tables()) >= MERGED_TABLES:
            self.debt_s = tables * self.table_s
            self.written_bytes -= tables * STORE_BUFFER_BYTES_MAX

    def sleep(self, seconds):
        self.slept_s += seconds
        self.pass_time(seconds)


def make_blocks(random, overload):
    """Returns the most tables, and the delays. Compactions take `overload` times as long as the blocks."""
    block_bytes, block_s = random.randrange(2 * MIB, 4 * MIB), random.uniform(0.1, 0.2)
    levels = Levels(overload * block_s * STORE_BUFFER_BYTES_MAX / block_bytes)
    throttle, most, delays_s = WriteThrottle(levels.count_tables, levels.sleep), 0, []
    for _ in range(400):
        levels.slept_s = 0
        throttle.wait()
        throttle.note_write(size_bytes := int(block_bytes * random.uniform(0.8, 1.2)))
        levels.written_bytes += size_bytes
        most = max(most, levels.count_tables())
        delays_s.append(levels.slept_s)
        levels.pass_time(block_s)
    return most, delays_s


def test_a_writer_that_outruns_the_compactions_is_never_stopped():
    for random in map(Random, range(20)):
        most, delays_s = make_blocks(random, random.uniform(1.2, 3))
        assert most < STOPPING_TABLES
        assert max(delays_s) <= DELAY_S_MAX + RECHECK_INTERVAL_S


def test_without_the_throttle_it_would_be(monkeypatch):
    monkeypatch.setattr(write_throttle, "THROTTLED_TABLES_MIN", 1_000)
    assert make_blocks(Random(1), 3)[0] >= STOPPING_TABLES


def test_a_writer_never_waits_while_the_compactions_keep_up():
    for random in map(Random, range(20)):
        assert not any(make_blocks(random, random.uniform(0.1, 0.95))[1])


def test_a_delay_ends_with_the_compaction():
    tables, naps = iter([11, 11, 1]), []
    throttle = WriteThrottle(lambda: next(tables), naps.append)
    throttle.note_write(100 * MIB)
    throttle.wait()
    assert naps == [RECHECK_INTERVAL_S] * 2


def test_only_a_synced_write_waits_for_all_bytes_and_holds_no_lock(tmp_path, monkeypatch):
    naps = []

    def sleep(seconds):
        naps.append(seconds)
        assert store.is_quick({})

    def throttle(count_tables):
        return WriteThrottle(lambda: THROTTLED_TABLES_MIN + count_tables(), sleep)

    monkeypatch.setattr(leveldb, "WriteThrottle", throttle)
    store = LevelDBStore(tmp_path)
    for number in range(4):
        store.write({bytes([number]): bytes(MIB)}, sync=False)
    assert not naps
    store.write({b"sealed": b"block"}, sync=True)
    store.close()
    assert sum(naps) == pytest.approx(4 * MIB / write_throttle.FIRST_BYTES_PER_S, rel=0.01)


def test_the_delay_begins_at_seven_tables_and_ends_at_four_seconds():
    delays_s = [write_throttle.delay_s(16 * MIB, tables) for tables in range(6, 11)]
    assert delays_s == [0, 1, 2, 4, 4]
