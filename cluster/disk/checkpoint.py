"""Copies a shard's database for its new half, while nothing writes to it.

LevelDB never changes a finished table. So the copy shares the tables as hard links, or has its own copies where links
aren't possible. The manifest, and the logs of writes that aren't in tables yet, are copied. Only the manifest says
which files belong to the database. In particular, a table that a compaction is still writing doesn't: the copy
numbers its own tables in the same way, and would write into a shared one.

A compaction may replace tables during the copy. Compactions end soon, so then the copy starts over.

The copy is made in a draft folder, which is renamed when it is complete and durable. So the copy exists completely or
not at all. A draft that was left over is deleted. The old shard, and with it the whole cluster, pauses until the copy
is made, so the copy isn't opened then. Instead, a file in its folder says which root block created the new half. The
first start reads that file and stores in the database which shard it belongs to.
"""

from __future__ import annotations

import shutil
from pathlib import Path
from typing import Final

from cluster.disk.durable import copy_file, make_folder, rename, sync_file, sync_folder, write_file
from cluster.disk.leveldb import LevelDBStore
from cluster.disk.manifest import CURRENT, TABLE_SUFFIXES, logs_of, read_manifest
from cluster.limits import COPY_TRIES_MAX
from quarkparsec.errors import Corrupt, Unavailable
from quarkparsec.shard.blocks.splitting import half_batch
from quarkparsec.state.stored import read_place
from quarkparsec.types import Epoch, ShardId

DRAFT_SUFFIX: Final = ".draft"
BORN: Final = "born"
"""The file with the number of the root block that created a new half, for its first start."""


def divide_database(database: Path, half: Path, born: Epoch) -> None:
    """Copy a database durably to `half`, for the shard that root block `born` split off.

    The database may be open, but nothing may write to it meanwhile. If `half` exists, it stays unchanged. Raises
    Unavailable, Corrupt.
    """
    if half.exists():
        sync_folder(half.parent)  # whoever renamed it may have been killed before that
        return
    draft = half.with_name(half.name + DRAFT_SUFFIX)
    copy_database(database, draft)
    write_file(draft / BORN, str(born).encode())
    rename(draft, half)


def open_database(path: Path, shard_id: ShardId, sharers: int = 1) -> LevelDBStore:
    """Open a shard's database. On the first start after a split, store in it which shard it belongs to.

    That becomes durable with the next write of the first start, so the file stays until the second start. Raises
    Unavailable, Corrupt.
    """
    store = LevelDBStore(path, sharers)
    born = path / BORN
    if born.exists():
        if read_place(store).shard_id == shard_id:
            born.unlink()
        else:
            store.write(half_batch(store, Epoch(int(born.read_text()))), sync=False)
    return store


def copy_database(database: Path, copy: Path) -> None:
    """Copy a database durably, while nothing writes to it. Raises Unavailable, Corrupt."""
    for _ in range(COPY_TRIES_MAX):
        shutil.rmtree(copy, ignore_errors=True)
        make_folder(copy)
        if _try_copy(database, copy):
            return
    raise Unavailable(f"{database} changes faster than it can be copied, try again later")


def _try_copy(database: Path, copy: Path) -> bool:
    """Copy the files that belong to the database now. Returns False if some of them disappeared meanwhile."""
    manifest = read_manifest(database)
    # If a power cut took the last edit from the original, it would write new tables into shared ones.
    sync_file(database / manifest.name)
    try:
        for number, size in manifest.tables.items():
            _share_table(_table(database, number), copy, size)
        for log in logs_of(database, manifest.log_number):
            copy_file(log, copy / log.name)
    except FileNotFoundError:
        return False
    write_file(copy / manifest.name, manifest.encoded)
    write_file(copy / CURRENT, f"{manifest.name}\n".encode())
    return read_manifest(database).log_number == manifest.log_number


def _table(database: Path, number: int) -> Path:
    for suffix in TABLE_SUFFIXES:
        path = database / f"{number:06}{suffix}"
        if path.exists():
            return path
    raise FileNotFoundError(number)


def _share_table(table: Path, folder: Path, size: int) -> None:
    if table.stat().st_size != size:
        raise Corrupt(f"{table} doesn't have the size that its database's manifest gives")
    copy_file(table, folder / table.name, share=True)
