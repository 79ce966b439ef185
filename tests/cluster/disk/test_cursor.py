"""Lookups with an iterator give the answers of LevelDB's own, and cause fewer compactions."""

import os
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import closing
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

import pytest
from benchmarks.cpu_time import wait_for_compactions
from hypothesis import given
from hypothesis import strategies as st

from cluster.disk.binding import plyvel
from cluster.disk.cursor import SEEK_BACKOFF_FACTOR, SEEK_DELAY_US_MAX, SEEK_US, Cursor
from cluster.disk.leveldb import LevelDBStore
from quarkparsec.errors import Damaged
from tests.patience import PATIENCE_S, wait_for
from tests.system.processes.running_cluster import ROOT

pytestmark = pytest.mark.slow

KEYS: Final = [number.to_bytes(2) for number in range(2_000)]
FEW_KEYS: Final = [b"1", b"11", b"12", b"2", b"3"]
"""Keys outside the tables whose rows are shortened, since those can't have any value."""
BATCHES: Final = st.dictionaries(st.sampled_from(FEW_KEYS), st.none() | st.binary(max_size=3))


@pytest.fixture
def store(tmp_path: Path) -> Iterator[LevelDBStore]:
    with closing(LevelDBStore(tmp_path)) as opened:
        yield opened


def _write_table(store: LevelDBStore, rows: dict[bytes, bytes]) -> Path:
    before = set(store.path.glob("*.ldb"))
    store.write(rows, sync=False)
    store.flush()
    (table,) = set(store.path.glob("*.ldb")) - before
    return table


@given(st.lists(st.tuples(BATCHES, st.booleans()), max_size=5))
def test_every_lookup_shows_the_last_write(
    steps: list[tuple[dict[bytes, bytes | None], bool]],
) -> None:
    expected = dict[bytes, bytes | None].fromkeys(FEW_KEYS)
    with TemporaryDirectory() as folder, closing(LevelDBStore(Path(folder))) as store:
        for batch, flushes in steps:
            store.write(batch, sync=False)
            if flushes:
                store.flush()
            expected |= batch
            assert {key: store.get(key) for key in FEW_KEYS} == expected


def test_a_thread_that_reads_meanwhile_leaves_no_old_view_behind(store: LevelDBStore) -> None:
    done = threading.Event()

    def read() -> None:
        while not done.is_set():
            store.get(b"a")

    reader = threading.Thread(target=read)
    reader.start()
    try:
        for value in KEYS:
            store.write({b"a": value}, sync=False)
            assert store.get(b"a") == value
    finally:
        done.set()
        reader.join()


def test_a_snapshot_keeps_its_rows_among_lookups_in_others(store: LevelDBStore) -> None:
    snapshots = {}
    for value in FEW_KEYS:
        store.write({b"a": value, value: value}, sync=False)
        snapshots[value] = store.snapshot()
    store.write({b"a": None}, sync=False)
    for value, snapshot in snapshots.items():
        assert (snapshot.get(b"a"), store.get(b"a")) == (value, None)
        assert [key for key in FEW_KEYS if snapshot.get(key)][-1] == value


def test_a_snapshot_that_was_read_keeps_no_merged_table(store: LevelDBStore) -> None:
    tables = {_write_table(store, dict.fromkeys(KEYS[start::2], b"x")) for start in (0, 1)}
    snapshot = store.snapshot()
    assert snapshot.get(KEYS[0]) == b"x"
    store.compact_from(b"")
    assert not tables & set(store.path.glob("*.ldb"))
    assert snapshot.get(KEYS[1]) == b"x"


def _during_a_write(store):
    def get(key):
        with store._writing():
            return store.get(key)

    return get


@pytest.mark.parametrize(
    ("lookup", "merges"),
    [
        (lambda store: store.get, False),
        (lambda store: store.snapshot().get, False),
        (_during_a_write, False),
        (lambda store: store._source.get, True),
    ],
    ids=["the store", "a snapshot", "during a write", "LevelDB's own"],
)
def test_only_the_lookups_of_leveldb_make_it_merge_tables(
    store: LevelDBStore,
    lookup: Callable[[LevelDBStore], Any],
    merges: bool,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("cluster.disk.cursor.thread_time", lambda: 0)  # no seek is slow
    tables = {_write_table(store, dict.fromkeys(KEYS[start::2], b"x")) for start in (0, 1)}
    assert set(map(lookup(store), KEYS)) == {b"x"}
    if merges:  # a compaction that gets no core looks like one that is over
        # Look for the new table. The old ones stay if a lookup is reading them when the compaction ends.
        wait_for(lambda: set(store.path.glob("*.ldb")) - tables, "no tables are merged")
    else:
        wait_for_compactions()
        assert set(store.path.glob("*.ldb")) == tables


def test_damage_never_uncovers_an_older_value_and_spares_other_keys(tmp_path: Path) -> None:
    with closing(LevelDBStore(tmp_path)) as store:
        _write_table(store, dict.fromkeys(KEYS, b"old" * 30))
        table = _write_table(store, dict.fromkeys(KEYS, b"new" * 30))
    damaged = bytearray(table.read_bytes())
    damaged[len(damaged) // 2] ^= 1
    table.write_bytes(damaged)
    lost = 0
    with closing(LevelDBStore(tmp_path)) as store:
        for key in KEYS:
            try:
                assert store.get(key) == b"new" * 30
            except Damaged:
                lost += 1
    assert 0 < lost < 50  # one block of the table


class _Counted:
    """A database that counts LevelDB's own lookups."""

    def __init__(self, database: Any) -> None:
        self.raw_iterator = database.raw_iterator
        self._get = database.get
        self.lookups = 0

    def get(self, key: bytes, **options: bool) -> Any:
        self.lookups += 1
        return self._get(key, **options)


@pytest.mark.parametrize("key", [b"there", b"missing"])
@pytest.mark.parametrize(
    ("seek_us", "clock_us", "rests"),
    [(SEEK_US - 1, SEEK_US - 1, False), (2 * SEEK_US, 2 * SEEK_US, True), (10, 5_000, False)],
    ids=["quick", "slow", "interrupted"],
)
def test_the_iterator_rests_for_a_while_if_its_seeks_are_slow(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    key: bytes,
    seek_us: int,
    clock_us: int,
    rests: bool,
) -> None:
    monkeypatch.setattr("cluster.disk.cursor.thread_time", count(0, seek_us / 1e6).__next__)
    monkeypatch.setattr("cluster.disk.cursor.perf_counter", count(0, clock_us / 1e6).__next__)
    monkeypatch.setattr("cluster.disk.cursor.monotonic", lambda: 0)
    with closing(plyvel.DB(str(tmp_path), create_if_missing=True)) as database:
        database.put(b"there", b"1")
        counted = _Counted(database)
        cursor = Cursor(counted)
        assert {cursor.get(key) for _ in range(1_000)} == {database.get(key)}
        lookups = counted.lookups
        assert lookups > 900 if rests else lookups == 0
        later_s = 2 * SEEK_DELAY_US_MAX * SEEK_BACKOFF_FACTOR / 1e6
        monkeypatch.setattr("cluster.disk.cursor.monotonic", lambda: later_s)
        assert (cursor.get(key), counted.lookups) == (database.get(key), lookups)


FORGET: Final = """
import gc, sys
from cluster.disk.binding import plyvel
from cluster.disk.cursor import Cursor
gc.disable()
database = plyvel.DB(sys.argv[1], create_if_missing=True)
database.put(b"key", b"value")
database.compact_range()
cursor = Cursor(database)
cursor.itself = cursor
gc.collect(0)  # a full collection then takes the younger iterator apart first
cursor.get(b"key")
del cursor, database
gc.collect()
"""


@pytest.mark.processes
def test_a_database_that_nobody_has_closed_is_collected_without_a_crash(tmp_path: Path) -> None:
    scribbling = os.environ | {"MALLOC_PERTURB_": "165"}  # glibc then overwrites what is freed
    command = [sys.executable, "-c", FORGET, str(tmp_path)]
    assert subprocess.run(command, cwd=ROOT, env=scribbling, timeout=PATIENCE_S).returncode == 0
