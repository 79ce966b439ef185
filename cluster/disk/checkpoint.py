"""Checkpoints: copies of LevelDB databases, also of open ones, with what a crash at that moment would have left.

LevelDB never changes a finished table. So the copy shares the tables as hard links, or has its own copies where links
aren't possible. The manifest, and the logs of writes that aren't in tables yet, are copied. Only the manifest says
which files belong to the database. In particular, a table that a compaction is still writing doesn't: the copy
numbers its own tables in the same way, and would write into a shared one.

A compaction may replace tables or logs during the copy. Then the copy starts over.
"""

import fcntl
import shutil
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from cluster.disk import bounded
from cluster.disk.durable import copy_file, make_folder, rename, sync_file, sync_folder, write_file
from cluster.disk.leveldb import ALONE, LevelDBStore, MemoryShare
from cluster.disk.manifest import CURRENT, TABLE_SUFFIXES, Manifest, logs_of, read_manifest
from cluster.limits import COPY_TRIES_MAX
from quarkparsec.errors import Corrupt, InvalidInput, Unavailable
from quarkparsec.shard.blocks.splitting import half_batch
from quarkparsec.state.stored import read_place
from quarkparsec.types import Epoch, ShardId

LOCK: Final = "LOCK"

DRAFT_SUFFIX: Final = ".draft"
BORN: Final = "born"
"""The file with the number of the root block that created a new half, for its first start."""


def is_database(path: Path) -> bool:
    """Return whether `path` is a LevelDB folder. One that was just split off has no lock file until it is first
    opened."""
    return (path / LOCK).exists() or (path / CURRENT).exists()


@contextmanager
def still(database: Path) -> Iterator[bool]:
    """Try to lock `database`, so that no process can open it. Yields False if a process already has it open."""
    if not is_database(database):
        raise InvalidInput(f"{database} is not a database")
    if not (database / LOCK).exists():
        yield True
        return
    with (database / LOCK).open("r+b") as lock:
        try:
            fcntl.lockf(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError:
            yield False
        else:
            yield True


def copy_to_inspect(database: Path, copy: Path, *, is_locked: bool) -> None:
    """Copy a database that may be damaged or in use. Raises InvalidInput, Unavailable.

    LevelDB doesn't open a database twice, and writes to it when it does. So audits and repairs open copies. If the
    caller has locked it, or its manifest doesn't fit its files, it is copied file by file, with all its damage.
    """
    if not is_database(database):
        raise InvalidInput(f"{database} is not a database")
    if not (is_locked and (database / LOCK).exists()):
        with suppress(Corrupt):
            return copy_database(database, copy)
        shutil.rmtree(copy)
    # Closing the lock file would release this process's lock.
    shutil.copytree(
        database, copy, ignore=shutil.ignore_patterns(LOCK), copy_function=shutil.copyfile
    )
    return None


def copy_database(database: Path, copy: Path) -> None:
    """Make a durable checkpoint. Raises Unavailable, Corrupt."""
    for _ in range(COPY_TRIES_MAX):
        shutil.rmtree(copy, ignore_errors=True)
        make_folder(copy)
        before = _manifest_if_there(database)
        try:
            if before is not None and _try_copy(database, copy, before):
                return
        except FileNotFoundError:
            pass  # a compaction has replaced it, unless the manifest is still the same
        if _manifest_if_there(database) == before:
            raise Corrupt(f"{database} lacks its manifest, or a file that the manifest lists")
    raise Unavailable(f"{database} changes faster than it can be copied, try again later")


def _manifest_if_there(database: Path) -> Manifest | None:
    try:
        return read_manifest(database)
    except FileNotFoundError, UnicodeDecodeError:
        return None


def _try_copy(database: Path, copy: Path, manifest: Manifest) -> bool:
    """Copy the files that `manifest` lists. Returns False if a log was flushed to a table meanwhile, and may be
    deleted."""
    logs = logs_of(database, manifest.log_number)
    if read_manifest(database).log_number != manifest.log_number:
        return False
    # If a power cut took the last edit from the original, it would write new tables into shared ones.
    sync_file(database / manifest.name)
    for number, size in manifest.tables.items():
        _share_table(_table(database, number), copy, size)
    for log in logs:
        copy_file(log, copy / log.name)
    write_file(copy / manifest.name, manifest.encoded)
    write_file(copy / CURRENT, f"{manifest.name}\n".encode())
    return True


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


def split_database(database: Path, half: Path, born: Epoch) -> None:
    """Copy a database durably to `half`, for the shard that root block `born` split off.

    The database may be open, but nothing may write to it meanwhile. If `half` exists, it stays unchanged. Raises
    Unavailable, Corrupt.

    The copy is made in a draft folder, and renamed when it is durable, so it exists completely or not at all. The
    whole cluster pauses meanwhile, so the copy isn't opened. Instead, the file BORN in its folder names the root
    block, and `open_database` completes the split.
    """
    if half.exists():
        sync_folder(half.parent)  # whoever renamed it may have been killed before that
        return
    draft = half.with_name(half.name + DRAFT_SUFFIX)
    copy_database(database, draft)
    write_file(draft / BORN, str(born).encode())
    rename(draft, half)


def open_database(path: Path, shard_id: ShardId, sharers: MemoryShare = ALONE) -> LevelDBStore:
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
            store.write(
                half_batch(store, Epoch(int(bounded.read_file(born, bounded.NOTE).decode()))),
                sync=False,
            )
    return store
