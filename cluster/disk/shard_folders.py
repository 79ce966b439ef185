"""The folders of a slave's shards, and of copies that become shards.

    shard-0003               the database of a shard
    shard-0003.copy-7-2      a copy in progress, for move 2 of the master's term 7
    shard-0003.whole-7-2     a complete copy, until it is known whether the move took place
    shard-0003.gone          a database that is being deleted

The name of a folder shows its state, and renaming is atomic. So the next process knows what it finds, whenever the
last one ended.
"""

import re
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from cluster.disk.durable import make_folder, rename
from quarkparsec.replication.moves.arrival import Whole
from quarkparsec.root.topology import Topology
from quarkparsec.types import ShardId
from quarkparsec.wire.moves import MoveId

_SHARD: Final = re.compile(r"shard-([0-9]{4})")
_WHOLE: Final = re.compile(r"shard-([0-9]{4})\.whole-([0-9]+)-([0-9]+)")
_LEFTOVERS: Final = ("shard-*.copy-*", "shard-*.gone")


def shard_folder(shard_id: ShardId) -> str:
    """Return the name of the folder with a shard's database."""
    return f"shard-{shard_id:04}"


class ShardFolders:
    """The folders of one slave."""

    def __init__(self, folder: Path) -> None:
        """Create the slave's folder if it doesn't exist. Delete what an earlier process left unfinished."""
        self.path: Final = folder
        make_folder(folder)
        for pattern in _LEFTOVERS:
            for path in folder.glob(pattern):
                shutil.rmtree(path)

    def shard(self, shard_id: ShardId) -> Path:
        """Return the folder of a shard's database."""
        return self.path / shard_folder(shard_id)

    def inode(self, shard_id: ShardId) -> int | None:
        """Return the inode of a shard's folder, which changes when the folder is replaced. None if there is no
        folder."""
        try:
            return self.shard(shard_id).stat().st_ino
        except FileNotFoundError:
            return None

    def copy(self, shard_id: ShardId, move: MoveId) -> Path:
        """Return the folder of a copy in progress."""
        return self.path / f"{shard_folder(shard_id)}.copy-{move.term}-{move.number}"

    def shards(self) -> Iterator[ShardId]:
        """Yield the shards whose databases are in this slave's folder."""
        for path in self.path.iterdir():
            found = _SHARD.fullmatch(path.name)
            if found is not None:
                yield ShardId(int(found[1]))

    def whole(self) -> Iterator[Whole]:
        """Yield the complete copies that are neither adopted nor discarded yet."""
        for path in self.path.iterdir():
            found = _WHOLE.fullmatch(path.name)
            if found is not None:
                yield Whole(ShardId(int(found[1])), MoveId(int(found[2]), int(found[3])))

    # --- renaming

    def complete(self, shard_id: ShardId, move: MoveId) -> None:
        """Mark a copy as complete. It must be durable, and its database closed."""
        rename(self.copy(shard_id, move), self._whole(shard_id, move))

    def adopt(self, shard_id: ShardId, move: MoveId) -> None:
        """Make a complete copy the shard's database."""
        rename(self._whole(shard_id, move), self.shard(shard_id))

    def replace(self, shard_id: ShardId, move: MoveId) -> None:
        """Make a durable copy the shard's database. A former one takes the copy's name, to be discarded."""
        self.complete(shard_id, move)
        if self.shard(shard_id).exists():
            rename(self.shard(shard_id), self.copy(shard_id, move))
        self.adopt(shard_id, move)

    def discard(self, shard_id: ShardId) -> None:
        """Delete the database of a shard that has moved away. It must be closed."""
        self._delete(self.shard(shard_id))

    def discard_copy(self, shard_id: ShardId, move: MoveId) -> None:
        """Delete a copy that isn't needed."""
        for path in (self.copy(shard_id, move), self._whole(shard_id, move)):
            self._delete(path)

    # --- internals

    def _whole(self, shard_id: ShardId, move: MoveId) -> Path:
        return self.path / f"{shard_folder(shard_id)}.whole-{move.term}-{move.number}"

    def _delete(self, path: Path) -> None:
        if path.exists():
            gone = self.path / f"{path.name.partition('.')[0]}.gone"
            rename(path, gone)
            shutil.rmtree(gone)


def candidates(topology: Topology, shard_id: ShardId, name: str, data_dir: Path) -> Iterator[Path]:
    """Yield the folders that may hold the replica of a shard on the slave `name`, relative to `data_dir`, the most
    likely first.

    After a move, the folder may still be named as a complete copy, if the slave stopped before renaming it. A shard
    that was just split off may have no folder yet; its parent's folder then holds the entries of both.
    """
    slave = Path(name)
    yield slave / shard_folder(shard_id)
    copies = (data_dir / slave).glob(f"{shard_folder(shard_id)}.whole-*")
    yield from (path.relative_to(data_dir) for path in sorted(copies))
    before = topology.shard_count // 2
    if shard_id >= before > 0:
        yield slave / shard_folder(ShardId(shard_id - before))
