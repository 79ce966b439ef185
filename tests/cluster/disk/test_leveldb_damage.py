"""Damage never looks like the end of a table, a log or a manifest. An interrupted creation isn't damage."""

from contextlib import closing, suppress
from pathlib import Path
from typing import Final

import pytest

from cluster.disk.binding import plyvel
from cluster.disk.leveldb import LevelDBStore
from cluster.disk.manifest import CURRENT, logs_of, read_manifest
from cluster.disk.records import read_records
from cluster.disk.write_log import WriteLog, synced_bytes
from quarkparsec.errors import Damaged, DiskFull
from quarkparsec.primitives.store import Reader

ROWS: Final = {b"%04d" % number: b"%04d" % number * 25 for number in range(400)}


def flip(path: Path, place: int, bit: int = 1) -> None:
    held = bytearray(path.read_bytes())
    held[place] ^= bit
    path.write_bytes(held)


def is_scan_refused(reader: Reader) -> bool:
    """Whether a scan raises an error. Every read that doesn't must be right."""
    for key in list(ROWS)[::-19]:
        with suppress(Damaged):
            assert reader.get(key) == ROWS[key]
    try:
        found = dict(reader.scan(b"", b"\xff"))
    except Damaged:
        return True
    is_right = found == ROWS
    assert is_right, f"{len(found)} of {len(ROWS)} rows"
    return False


@pytest.mark.slow
def test_a_flipped_bit_in_any_block_gives_an_error_or_the_right_rows(tmp_path: Path) -> None:
    with closing(LevelDBStore(tmp_path)) as store:
        store.write(ROWS, sync=False)
        store.flush()
    (table,) = tmp_path.glob("*.ldb")
    size, refused = table.stat().st_size, 0
    # Several places in each block of rows, and more in the filter, the index and the footer.
    places = [*range(0, size - 1_000, 1_500), *range(size - 1_000, size, 23)]
    for place in places:
        flip(table, place)
        with closing(LevelDBStore(tmp_path)) as store:
            refused += is_scan_refused(store) + is_scan_refused(store.snapshot())
        flip(table, place)
    assert refused > len(places) / 2


def test_a_damaged_length_is_not_the_end_of_a_log(tmp_path: Path) -> None:
    with closing(LevelDBStore(tmp_path)) as store:
        store.write({b"a": b"1"}, sync=True)
    (log,) = logs_of(tmp_path)
    if synced_bytes(log) is None:
        pytest.skip("this file system has no extended attributes")
    flip(log, 5, 0x40)
    with pytest.raises(Damaged, match="that were synced"):
        LevelDBStore(tmp_path)


def test_a_damaged_length_is_not_the_end_of_a_manifest(tmp_path: Path) -> None:
    with closing(LevelDBStore(tmp_path)) as store:
        last_edit = len(read_manifest(tmp_path).encoded)
        store.write(ROWS, sync=True)
        store.flush()
    flip(tmp_path / read_manifest(tmp_path).name, last_edit + 5, 0x40)
    with pytest.raises(Damaged, match="the end of its manifest"):
        LevelDBStore(tmp_path)


def test_the_checksums_of_leveldb_are_accepted(tmp_path: Path) -> None:
    with closing(plyvel.DB(str(tmp_path), create_if_missing=True)) as database:
        for size in (1, 100_000, 7):
            database.put(b"a", b"x" * size)
    held = logs_of(tmp_path)[0].read_bytes()
    ends = [end for _, end in read_records(held, 0)]
    assert (len(ends), ends[-1]) == (3, len(held))


@pytest.mark.parametrize("name", ["000001.dbtmp", CURRENT])
def test_a_database_whose_creation_was_cut_short_is_created_again(
    tmp_path: Path, name: str
) -> None:
    (tmp_path / "MANIFEST-000001").touch()
    (tmp_path / name).write_text("MANIFEST-000001\n")
    with closing(LevelDBStore(tmp_path)) as store:
        assert list(store.scan(b"", b"\xff")) == []


def test_no_write_follows_one_that_failed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(*_: object, **__: object) -> None:
        raise plyvel.IOError(b"IO error: 000003.log: No space left on device")

    with closing(LevelDBStore(tmp_path)) as store:
        monkeypatch.setattr(WriteLog, "append", refuse)
        with pytest.raises(DiskFull):
            store.write({b"a": b"1"}, sync=False)
        monkeypatch.undo()
        with pytest.raises(DiskFull):
            store.write({b"b": b"2"}, sync=True)
        assert store.get(b"b") is None
