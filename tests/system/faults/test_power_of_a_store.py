"""After a power cut on a real file system, a database holds what the simulator's disk may hold, and nothing else."""

import os
import random
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Final

import pytest

from cluster.disk.binding import plyvel
from cluster.disk.durable import make_folder, sync_file, write_file
from cluster.disk.leveldb import LevelDBStore, MemoryShare
from cluster.disk.manifest import logs_of
from quarkparsec.primitives.store import MemoryStore, Reader
from tests.simulation.disk import Disk
from tests.system.faults.disk_image import DiskImage, mounted_image

SHARERS: Final = 64
"""Databases that share the memory: so many that the write buffer has its smallest size."""
WRITES_MAX: Final = 200


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[DiskImage]:
    with mounted_image(tmp_path, 256 * 2**20) as image:
        yield image


def rows(reader: Reader) -> dict[bytes, bytes]:
    return dict(reader.scan(b"", b"\xff"))


def rows_after_cut(disk: DiskImage) -> dict[bytes, bytes]:
    disk.restore_power()
    with closing(LevelDBStore(disk.path / "db")) as store:
        return rows(store)


@pytest.mark.parametrize("seed", range(6))
def test_a_cut_at_a_new_log_leaves_a_prefix_with_all_synced_writes(
    disk: DiskImage, seed: int
) -> None:
    chance, model = random.Random(seed), Disk(MemoryStore())
    with closing(LevelDBStore(disk.path / "db", MemoryShare(SHARERS))) as store:
        first = logs_of(store.path)[-1]
        for number in range(WRITES_MAX):
            batch = {b"%d" % number: chance.randbytes(100_000), b"last": b"%d" % number}
            sync = number % 3 == seed
            store.write(batch, sync=sync)
            model.write(batch, sync=sync)
            if (newest := logs_of(store.path)[-1]) != first:
                break
        sync_file(newest)  # the kernel may write the new log first
        disk.cut_power()
    assert newest != first
    is_allowed = rows_after_cut(disk) in map(rows, model.outcomes())
    assert is_allowed


def test_opening_makes_the_writes_of_a_killed_process_durable(disk: DiskImage) -> None:
    with closing(plyvel.DB(str(disk.path / "db"), create_if_missing=True)) as killed:
        killed.put(b"a", b"1")
    with closing(LevelDBStore(disk.path / "db")):
        disk.cut_power()
    assert rows_after_cut(disk) == {b"a": b"1"}


def test_closing_makes_all_writes_durable(disk: DiskImage) -> None:
    with closing(LevelDBStore(disk.path / "db")) as store:
        store.write({b"a": b"1"}, sync=False)
    disk.cut_power()
    assert rows_after_cut(disk) == {b"a": b"1"}


@pytest.mark.parametrize("fill", [b"\x00", b"\x01"], ids=["zeros", "garbage"])
@pytest.mark.parametrize("torn_bytes", [512, 40_000])
def test_a_torn_tail_loses_only_unsynced_writes(
    disk: DiskImage, fill: bytes, torn_bytes: int
) -> None:
    with closing(LevelDBStore(disk.path / "db")) as store:
        store.write({b"a": b"1"}, sync=True)
        (log,) = logs_of(store.path)
        synced_bytes = log.stat().st_size
        for key in (b"b", b"c"):
            store.write({key: b"x" * 50_000}, sync=False)
        with log.open("r+b", buffering=0) as file:
            file.seek(synced_bytes + 100)
            file.write(fill * torn_bytes)
            os.fsync(file.fileno())
        disk.cut_power()
    assert rows_after_cut(disk) == {b"a": b"1"}


def test_a_written_file_survives_with_its_folders(disk: DiskImage) -> None:
    make_folder(disk.path / "a/b")
    for contents in (b"old", b"new"):
        write_file(disk.path / "a/b/file", contents)
        disk.cut_power()
        disk.restore_power()
        assert (disk.path / "a/b/file").read_bytes() == contents
