"""The database of a shard's new half: a checkpoint of the old one, made while nothing writes to that.

The copy is made in a draft folder, which is renamed when it is complete and durable. So the copy exists completely or
not at all. A draft that was left over is deleted. The old shard, and with it the whole cluster, pauses until the copy
is made, so the copy isn't opened then. Instead, a file in its folder says which root block created the new half. The
first start reads that file and stores in the database which shard it belongs to.
"""

from __future__ import annotations

from pathlib import Path
from typing import Final

from cluster.disk import bounded
from cluster.disk.checkpoint import copy_database
from cluster.disk.durable import rename, sync_folder, write_file
from cluster.disk.leveldb import ALONE, LevelDBStore, Sharers
from quarkparsec.shard.blocks.splitting import half_batch
from quarkparsec.state.stored import read_place
from quarkparsec.types import Epoch, ShardId

DRAFT_SUFFIX: Final = ".draft"
BORN: Final = "born"
"""The file with the number of the root block that created a new half, for its first start."""


def split_database(database: Path, half: Path, born: Epoch) -> None:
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


def open_database(path: Path, shard_id: ShardId, sharers: Sharers = ALONE) -> LevelDBStore:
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
