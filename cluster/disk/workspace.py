"""The folder in which a backup or a restore keeps its databases until they are verified.

A running cluster may use the same disk. So the work ends before that cluster would have to refuse transactions.
"""

import shutil
import signal
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from typing import BinaryIO, Final

from cluster.disk.leveldb import LevelDBStore, MemoryShare
from cluster.disk.open_files import allow_open_files
from cluster.disk.shard_folders import shard_folder
from quarkparsec.errors import DiskFull
from quarkparsec.primitives.store import WriteBatch
from quarkparsec.types import ShardId

BACKUP_RESERVE_BYTES: Final = 256 * 2**20
"""A backup or a restore leaves this much of a disk free: twice what a cluster on that disk needs to accept work."""

ROOT_FOLDER: Final = "root"


@contextmanager
def new_databases(
    folder: Path, shard_count: int
) -> Iterator[tuple[LevelDBStore, dict[ShardId, LevelDBStore]]]:
    """Create empty databases for a root chain and its shards in `folder`, and close them at the end of the
    context."""
    allow_open_files()
    check_backup_reserve(folder)
    with ExitStack() as open_ones:

        def create(name: str) -> LevelDBStore:
            return open_ones.enter_context(
                closing(LevelDBStore(folder / name, MemoryShare(shard_count)))
            )

        shard_ids = map(ShardId, range(shard_count))
        yield (
            create(ROOT_FOLDER),
            {shard_id: create(shard_folder(shard_id)) for shard_id in shard_ids},
        )


def put(store: LevelDBStore, batch: WriteBatch) -> None:
    """Write `batch` to `store` without a sync, after checking the free space. Raises DiskFull."""
    check_backup_reserve(store.path)
    store.write(batch, sync=False)


def space_checked_writer(file: BinaryIO, folder: Path) -> Callable[[bytes], None]:
    """Return a function that writes to `file`, after checking the free space on the disk of `folder`."""

    def write(piece: bytes) -> None:
        check_backup_reserve(folder)
        file.write(piece)

    return write


def has_backup_reserve(folder: Path) -> bool:
    """Return whether the disk of `folder` has at least BACKUP_RESERVE_BYTES free. Raises OSError."""
    return shutil.disk_usage(folder).free >= BACKUP_RESERVE_BYTES


def check_backup_reserve(folder: Path) -> None:
    """Raise DiskFull if the disk of `folder` has less than BACKUP_RESERVE_BYTES free."""
    if not has_backup_reserve(folder):
        raise DiskFull(
            f"the disk of {folder} has less than {BACKUP_RESERVE_BYTES // 2**20} MB left; "
            "free some space or use another disk"
        )


@contextmanager
def interruptible() -> Iterator[None]:
    """Let `kill` act like Ctrl-C, so that unfinished work is deleted."""
    before = signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        yield
    finally:
        signal.signal(signal.SIGTERM, before)
