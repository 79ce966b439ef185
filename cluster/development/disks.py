"""Where a development chain keeps its databases: in the folders of a cluster, or in memory."""

from collections.abc import Sequence
from pathlib import Path
from typing import Final

from cluster.disk.checkpoint import DRAFT_SUFFIX, copy_database, open_database
from cluster.disk.durable import rename
from cluster.disk.leveldb import LevelDBStore, MemoryShare
from cluster.disk.monitor import disk_monitor
from cluster.disk.shard_folders import ShardFolders, candidates, shard_folder
from cluster.disk.topology_file import TOPOLOGY_FILE, save_topology
from quarkparsec.errors import Corrupt
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.root.store import RootStore
from quarkparsec.root.topology import Topology
from quarkparsec.types import ShardId

REVERTS_PER_FLUSH: Final = 200
"""Each revert deletes the same keys again, and a scan passes all their versions that LevelDB still has in memory."""


class MemoryDisks:
    """`Disks` in memory, which are lost when the process ends."""

    def __init__(self) -> None:
        self.root: Final = MemoryStore()
        self._shards: list[MemoryStore] = []

    def shards(self, topology: Topology) -> Sequence[MemoryStore]:
        if not self._shards:
            self._shards = [MemoryStore() for _ in range(topology.shard_count)]
        elif len(self._shards) < topology.shard_count:
            self._shards += [store.snapshot() for store in self._shards]
        return list(self._shards)

    def check_free_space(self) -> None:
        """Do nothing, because there is no disk that could be full."""

    def on_rollback(self) -> None:
        """Do nothing, because deleted rows leave no tombstones in memory."""

    def close(self) -> None:
        """Do nothing, because nothing is open."""


class FolderDisks:
    """`Disks` in a data directory."""

    def __init__(self, data_dir: Path, master: str) -> None:
        """Open a data directory. Raises Unavailable, Corrupt."""
        self._data_dir: Final = data_dir
        self.root: Final = LevelDBStore(data_dir / master)
        self.root.expect_small_writes()
        self._reverts = 0
        self._open: Final[dict[ShardId, LevelDBStore]] = {}

    def shards(self, topology: Topology) -> Sequence[LevelDBStore]:
        """Open and return the shards' databases where `topology` places them, moving or splitting folders as needed.
        Raises Unavailable, Corrupt."""
        for path in {self._data_dir / slave.name for slave in topology.slaves}:
            ShardFolders(path)
        for shard_id in map(ShardId, range(topology.shard_count)):
            path = self._data_dir / topology.holder(shard_id) / shard_folder(shard_id)
            if shard_id in self._open and self._open[shard_id].path != path:
                self._open.pop(shard_id).close()
            if not path.exists():
                self._complete_move_or_split(topology, shard_id, path)
            if shard_id not in self._open:
                self._open[shard_id] = open_database(
                    path, shard_id, MemoryShare(topology.shard_count)
                )
                self._open[shard_id].expect_small_writes()
        for path in self._data_dir.iterdir():
            if topology.slave(path.name) or (path / TOPOLOGY_FILE).exists():
                save_topology(path / TOPOLOGY_FILE, topology)
        self._discard_leftovers(topology)
        return [store for _, store in sorted(self._open.items())]

    def check_free_space(self) -> None:
        """Raise DiskFault if the disk is nearly full, or refuses writes."""
        disk_monitor.check_usable(self.root.path)

    def on_rollback(self) -> None:
        """Count a revert, and flush the databases now and then, so that reverts don't get slower. Raises DiskFull,
        Damaged."""
        self._reverts += 1
        if self._reverts % REVERTS_PER_FLUSH == 0:
            for store in (*self._open.values(), self.root):
                store.flush()

    def close(self) -> None:
        for store in (*self._open.values(), self.root):
            store.close()

    def _complete_move_or_split(self, topology: Topology, shard_id: ShardId, path: Path) -> None:
        """Complete the move or the split that puts a shard's database at `path`. Raises Corrupt."""
        name, folder = path.name, path.parent
        for moved in (*folder.glob(f"{name}.whole-*"), *self._data_dir.glob(f"*/{name}")):
            rename(moved, path)
            return
        chain = RootStore(self.root)
        head = chain.head()
        if head.number and chain.require(head.number - 1).shard_count <= shard_id:
            *_, whole = candidates(topology, shard_id, folder.name, self._data_dir)
            draft = path.with_name(name + DRAFT_SUFFIX)
            copy_database(self._data_dir / whole, draft)
            rename(draft, path)
        elif head.number:
            raise Corrupt(
                f"{path} is missing; repair it from a backup, or begin anew with --clean"
            )

    def _discard_leftovers(self, topology: Topology) -> None:
        """Delete shards that have moved to another slave. Slaves of older releases may have stopped before doing
        so."""
        for slave in topology.slaves:
            folders = ShardFolders(self._data_dir / slave.name)
            for shard_id in set(folders.shards()) - set(topology.held_by(slave.name)):
                folders.discard(shard_id)
