"""A manifest lists the files of a database, even if its last records are incomplete."""

import random
from collections.abc import Iterator
from pathlib import Path

import pytest
from benchmarks.cpu_time import wait_for_compactions

from cluster.disk.leveldb import LevelDBStore, MemoryShare
from cluster.disk.manifest import CURRENT, Manifest, read_manifest
from quarkparsec.errors import Corrupt
from tests.patience import wait_for


def fill(store: LevelDBStore, megabytes: int) -> None:
    """Write this many megabytes of random rows, which don't compress."""
    chance = random.Random(megabytes)
    for _ in range(megabytes):
        store.write(
            {chance.randbytes(8): chance.randbytes(10_000) for _ in range(100)}, sync=False
        )


@pytest.fixture
def database(tmp_path: Path) -> Iterator[Path]:
    """An open database with tables on several levels, and a log."""
    store = LevelDBStore(tmp_path / "db", MemoryShare(4))
    fill(store, 70)
    yield store.path
    store.close()


def compact(database: Path) -> None:
    """Open and close a database, so that LevelDB writes its log to a table."""

    def is_settled() -> bool:
        """A compaction that closing interrupts leaves a table behind. Opening deletes it."""
        store = LevelDBStore(database)
        wait_for_compactions()
        store.close()
        return len(list(database.glob("*.ldb"))) == len(read_manifest(database).tables)

    wait_for(is_settled, "the compactions didn't end")


@pytest.mark.slow
def test_the_manifest_of_a_closed_database_lists_all_its_files(tmp_path: Path) -> None:
    store = LevelDBStore(tmp_path)
    fill(store, 40)
    store.close()
    compact(tmp_path)
    tables = {int(path.stem): path.stat().st_size for path in tmp_path.glob("*.ldb")}
    manifest = read_manifest(tmp_path)
    assert manifest.tables == tables
    assert [int(path.stem) for path in tmp_path.glob("*.log")] == [manifest.log_number]


@pytest.mark.slow
def test_all_tables_in_the_manifest_of_an_open_database_exist(database: Path) -> None:
    def look() -> tuple[Manifest, dict[int, int]] | None:
        """A manifest and the sizes of its tables; None if a compaction has changed it meanwhile."""
        manifest = read_manifest(database)
        try:
            return manifest, {
                number: (database / f"{number:06}.ldb").stat().st_size
                for number in manifest.tables
            }
        except FileNotFoundError:
            if read_manifest(database) == manifest:
                raise
            return None

    manifest, sizes = wait_for(look, "the compactions didn't end")
    assert sizes == manifest.tables
    assert len(manifest.tables) > 1


@pytest.mark.slow
def test_a_truncated_manifest_reads_as_an_earlier_one(database: Path, tmp_path: Path) -> None:
    whole = read_manifest(database)
    (tmp_path / CURRENT).write_text(whole.name)
    seen: list[Manifest] = []
    for end in range(len(whole.encoded) + 1):
        (tmp_path / whole.name).write_bytes(whole.encoded[:end])
        seen.append(read_manifest(tmp_path))
    assert seen[0].tables == {}
    assert seen[-1] == whole
    assert all(each.encoded == whole.encoded[: len(each.encoded)] for each in seen)
    assert [len(each.encoded) for each in seen] == sorted(len(each.encoded) for each in seen)


def test_a_manifest_may_be_longer_than_one_block(tmp_path: Path) -> None:
    store = LevelDBStore(tmp_path)
    for number in range(8):  # a manifest contains the first and last key of each table
        store.write({bytes((number,)) * 10_000: b"x"}, sync=False)
        store.flush()
    manifest = read_manifest(tmp_path)
    assert len(manifest.encoded) > 2 * 32_768
    assert all((tmp_path / f"{number:06}.ldb").exists() for number in manifest.tables)
    store.close()


@pytest.mark.slow
def test_a_malformed_manifest_is_corrupt(database: Path, tmp_path: Path) -> None:
    name = read_manifest(database).name
    (tmp_path / CURRENT).write_text(name)
    for record in (b"\x63\x01", b"\x02\x80"):
        fragment = bytes(4) + len(record).to_bytes(2, "little") + b"\x01" + record
        (tmp_path / name).write_bytes(fragment)
        with pytest.raises(Corrupt):
            read_manifest(tmp_path)
