"""LevelDB as a store. It never hides corruption."""

import sys
from contextlib import closing
from pathlib import Path

import psutil
import pytest

from cluster.disk.binding import plyvel
from cluster.disk.leveldb import (
    QUICK_ROWS_MAX,
    STORE_BUFFER_BYTES_MIN,
    LevelDBStore,
    MemoryShare,
)
from quarkparsec.errors import Corrupt, DiskFull, Unavailable
from quarkparsec.operator_limits import Limits
from quarkparsec.primitives.cache import CACHES_BYTES


def test_a_batch_survives_reopening(tmp_path: Path) -> None:
    store = LevelDBStore(tmp_path)
    store.write({b"a": b"1", b"b": b"2"}, sync=True)
    store.write({b"a": None}, sync=False)
    store.close()
    reopened = LevelDBStore(tmp_path)
    assert (reopened.get(b"a"), reopened.get(b"b")) == (None, b"2")


def test_only_a_small_batch_is_quick_and_only_while_the_write_buffer_has_room(
    tmp_path: Path,
) -> None:
    store, small = LevelDBStore(tmp_path, MemoryShare(10**6)), {b"a": b"1"}
    assert store.is_quick(small)
    assert not store.is_quick({b"%d" % each: b"1" for each in range(QUICK_ROWS_MAX + 1)})
    store.write({b"large": bytes(STORE_BUFFER_BYTES_MIN + 1)}, sync=False)
    assert not store.is_quick(small)
    store.write(small, sync=False)  # it begins a new buffer
    assert store.is_quick(small)


@pytest.mark.parametrize(
    ("databases", "cache_bytes", "buffer_mib"),
    [
        (1, CACHES_BYTES, 32),
        (2, CACHES_BYTES, 32),
        (4, CACHES_BYTES, 16),
        (8, CACHES_BYTES, 8),
        (64, CACHES_BYTES, 4),
        (1, CACHES_BYTES // 4, 8),
    ],
)
def test_the_databases_of_a_process_share_its_write_buffers(databases, cache_bytes, buffer_mib):
    assert MemoryShare(databases, Limits(cache_bytes=cache_bytes)).buffer_bytes == buffer_mib << 20


def test_a_scan_is_ordered_and_excludes_its_stop(tmp_path: Path) -> None:
    store = LevelDBStore(tmp_path)
    store.write({b"c": b"3", b"a": b"1", b"b": b"2"}, sync=False)
    assert list(store.scan(b"a", b"c")) == [(b"a", b"1"), (b"b", b"2")]


def test_a_snapshot_does_not_see_later_writes(tmp_path: Path) -> None:
    store = LevelDBStore(tmp_path)
    store.write({b"a": b"old"}, sync=False)
    snapshot = store.snapshot()
    store.write({b"a": b"new", b"b": b"1"}, sync=False)
    assert snapshot.get(b"a") == b"old"
    assert list(snapshot.scan(b"", b"z")) == [(b"a", b"old")]


def test_a_database_in_use_is_unavailable(tmp_path: Path) -> None:
    store = LevelDBStore(tmp_path)
    with pytest.raises(Unavailable):
        LevelDBStore(tmp_path)
    store.close()


def test_a_flipped_bit_in_the_log_is_corrupt_not_a_missing_key(tmp_path: Path) -> None:
    store = LevelDBStore(tmp_path)
    for index in range(100):
        store.write({b"key-%d" % index: b"value" * 20}, sync=True)
    store.close()
    log = next(tmp_path.glob("*.log"))
    damaged = bytearray(log.read_bytes())
    damaged[len(damaged) // 2] ^= 1
    log.write_bytes(bytes(damaged))
    with pytest.raises(Corrupt):
        LevelDBStore(tmp_path)


@pytest.mark.parametrize("sharers", [1, 4, 64])
def test_reads_return_what_was_written_even_with_little_memory(
    tmp_path: Path, sharers: int
) -> None:
    store = LevelDBStore(tmp_path, MemoryShare(sharers))
    rows = {number.to_bytes(4, "big"): bytes(10_000) for number in range(1_000)}
    store.write(rows, sync=False)
    store.flush()
    assert dict(store.scan(b"", b"\xff")) == rows
    store.close()


def test_a_database_that_shares_its_memory_keeps_few_tables_open(tmp_path: Path) -> None:
    keys = [bytes([number]) for number in range(150)]
    with closing(plyvel.DB(str(tmp_path), create_if_missing=True)) as database:
        for key in keys:
            database.put(key, b"1")
            database.compact_range(start=key, stop=key)
    with closing(LevelDBStore(tmp_path, MemoryShare(64))) as store:
        assert {store.get(key) for key in keys} == {b"1"}
        process = psutil.Process()
        paths = {each.path for each in (*process.memory_maps(), *process.open_files())}
    tables = {str(each) for each in tmp_path.glob("*.ldb")}
    assert len(tables) >= len(keys) > 2 * len(tables & paths)


def test_a_full_disk_is_not_corruption(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    words = b"IO error: /data/000003.log: No space left on device"

    class Full:
        def append(self, *_: object, **__: object) -> None:
            raise plyvel.IOError(words)

    def refuse(*_: object, **__: object) -> None:
        raise plyvel.IOError(words)

    store = LevelDBStore(tmp_path)
    monkeypatch.setattr(store, "_log", Full())
    with pytest.raises(DiskFull):
        store.write({b"a": b"1"}, sync=True)
    store.close()
    monkeypatch.setattr(plyvel, "DB", refuse)
    with pytest.raises(DiskFull):
        LevelDBStore(tmp_path)


def test_a_database_without_its_current_file_is_corrupt_and_keeps_its_data(tmp_path: Path) -> None:
    store = LevelDBStore(tmp_path)
    store.write({b"a": b"1"}, sync=True)
    store.flush()
    store.close()
    current = (tmp_path / "CURRENT").read_bytes()
    (tmp_path / "CURRENT").unlink()
    with pytest.raises(Corrupt, match="has lost its file CURRENT"):
        LevelDBStore(tmp_path)
    (tmp_path / "CURRENT").write_bytes(current)
    assert LevelDBStore(tmp_path).get(b"a") == b"1"


@pytest.mark.skipif(sys.platform != "linux", reason="reads /proc")
@pytest.mark.parametrize(("databases", "kept"), [(2, 100), (88, 64)])
def test_many_databases_close_tables_but_small_caches_do_not(tmp_path, databases, kept):
    with closing(
        LevelDBStore(tmp_path, MemoryShare(databases, Limits(cache_bytes=64_000_000)))
    ) as store:
        for number in range(100):
            store.write({bytes([0, number]): b"1"}, sync=False)
            store.flush()
        maps = Path("/proc/self/maps").read_text().splitlines()
        assert 0.9 * kept <= sum(str(tmp_path) in each for each in maps) <= kept
