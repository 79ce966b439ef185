"""Opens copies of all databases in a data directory, whether the cluster runs or not.

The root chain is copied first. So the copy of each shard is at the head of that chain, or later. Later does no harm,
because a shard keeps its recent history.

A shard may move to another slave while the databases are copied, or a replica may be replaced. Then the copying
starts again from the root chain, which says where the shard is now.

A replica may be missing: it is on another host, or being copied anew. One replica of each shard is enough.

A development chain may be reverted meanwhile. So its copies are brought to the last block that they all have.
"""

import os
import shutil
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final, NamedTuple

from cluster.bus.identity import load_identity
from cluster.disk.checkpoint import copy_to_inspect, is_database, still
from cluster.disk.leveldb import LevelDBStore
from cluster.disk.shard_folders import candidates, shard_folder
from cluster.local.directory.layout import DataDirectory
from cluster.migration.directory import check_is_current
from quarkparsec.chain.genesis import Genesis
from quarkparsec.development.databases import align
from quarkparsec.errors import Corrupt, InvalidInput, Unavailable
from quarkparsec.maintenance.audit.auditor import Databases
from quarkparsec.primitives.progress import Track, untracked
from quarkparsec.root.blocks import is_swept
from quarkparsec.root.store import RootStore
from quarkparsec.root.topology import Topology
from quarkparsec.state.stored import read_place
from quarkparsec.types import ShardId

FOLDER_PREFIX: Final = "audit-"

COPY_TRIES_MAX: Final = 3
"""A move takes longer than a copy, so two moves can hardly get in the way."""


@contextmanager
def opened(data_dir: Path, track: Track = untracked) -> Iterator[Databases]:
    """Open copies of a cluster's databases, and delete them at the end.

    The copies are in the data directory, where hard links are possible, or in the system's temporary folder if the
    data directory is read-only. Raises InvalidInput, Unavailable, Corrupt.
    """
    check_is_current(data_dir)
    identity = load_identity(data_dir / "cluster.json", track)
    if not DataDirectory(data_dir).chains:
        raise InvalidInput(f"{data_dir} holds no chain yet")
    where = data_dir if os.access(data_dir, os.W_OK) else None
    with TemporaryDirectory(prefix=FOLDER_PREFIX, dir=where) as folder, ExitStack() as exit_stack:
        copies = _copy_all(data_dir, Path(folder), exit_stack)
        if identity.genesis.development:
            _align(identity.genesis, copies)

        def empty_store(shard_id: ShardId) -> LevelDBStore:
            return _open(Path(folder) / "replay" / shard_folder(shard_id), exit_stack)

        yield Databases(
            identity.genesis,
            copies.master,
            copies.shards,
            copies.missing,
            copies.at_rest,
            empty_store,
        )


class _Copies(NamedTuple):
    """The open copies of the root chain and of each shard's replicas, by slave."""

    master: LevelDBStore
    shards: dict[ShardId, dict[str, LevelDBStore]]
    missing: list[tuple[ShardId, str]]
    at_rest: bool
    """Whether no process had any of the databases open while they were copied."""


def _align(genesis: Genesis, copies: _Copies) -> None:
    """Revert a development chain's `copies` to their last common block.

    Raises Unavailable during a split, which can't be undone.
    """
    shards = {
        shard_id: next(iter(replicas.values())) for shard_id, replicas in copies.shards.items()
    }
    head = RootStore(copies.master).head()
    is_split = any(read_place(store).shard_count != head.shard_count for store in shards.values())
    if not copies.at_rest and (is_split or not is_swept(head)):
        raise Unavailable("the shards were being split while they were copied")
    align(genesis, copies.master, shards)


def _copy_all(data_dir: Path, folder: Path, exit_stack: ExitStack) -> _Copies:
    """Copy all databases into `folder`.

    Starts again, up to `COPY_TRIES_MAX` attempts, if one disappears meanwhile.
    """
    for attempt in range(1, COPY_TRIES_MAX + 1):
        copying = _CopyAttempt(data_dir, folder / str(attempt), exit_stack)
        try:
            with copying.locks:
                return copying.run()
        except InvalidInput, FileNotFoundError, shutil.Error:
            if attempt == COPY_TRIES_MAX:
                raise
    raise AssertionError("the last attempt returns or raises")


class _CopyAttempt:
    """One attempt to copy all databases of a data directory."""

    def __init__(self, data_dir: Path, folder: Path, exit_stack: ExitStack) -> None:
        self.locks: Final = ExitStack()
        """The locks of databases that no process has open."""
        self._data_dir: Final = data_dir
        self._folder: Final = folder
        self._exit_stack: Final = exit_stack
        self._is_locked: Final[dict[Path, bool]] = {}
        """For each database so far, whether this attempt holds its lock."""

    def run(self) -> _Copies:
        """Copy all databases. Raises InvalidInput if one is missing."""
        names = [Path(path.name) for path in DataDirectory(self._data_dir).chains]
        masters = [self._copy(name, name) for name in names]
        # Standby masters may be a few blocks behind.
        master = max(masters, key=lambda store: RootStore(store).head().number)
        chain = RootStore(master)
        topology = chain.topology()
        if topology.shard_count != chain.head().shard_count:
            raise Corrupt(
                "the head of the root chain and its topology disagree on the number of shards"
            )
        shards = {
            shard_id: self._copy_replicas(topology, shard_id)
            for shard_id in map(ShardId, range(topology.shard_count))
        }
        missing = [
            (shard_id, slave)
            for shard_id, here in shards.items()
            for slave in topology.groups[shard_id].replicas
            if slave not in here
        ]
        return _Copies(master, shards, missing, all(self._is_locked.values()))

    def _copy_replicas(self, topology: Topology, shard_id: ShardId) -> dict[str, LevelDBStore]:
        """Copy the local replicas of `shard_id`, and return them by slave, the leader's first.

        Raises InvalidInput if there is none.
        """
        group = topology.groups[shard_id]
        slaves = sorted(group.replicas, key=lambda slave: slave != group.leader)
        found = {slave: self._copy_replica(topology, shard_id, slave) for slave in slaves}
        here = {slave: store for slave, store in found.items() if store is not None}
        if not here:
            path = self._data_dir / group.leader / shard_folder(shard_id)
            raise InvalidInput(f"{path} is not a database")
        return here

    def _copy_replica(
        self, topology: Topology, shard_id: ShardId, slave: str
    ) -> LevelDBStore | None:
        """Copy the replica of `shard_id` at `slave`, or its parent's database if that isn't divided yet; else return
        None.
        """
        paths = candidates(topology, shard_id, slave, self._data_dir)
        here = [path for path in paths if is_database(self._data_dir / path)]
        if not here:
            return None
        name = shard_folder(shard_id)
        store = self._copy(here[0], Path(slave) / name)
        is_own = here[0].name.startswith(name)
        return store if is_own or _is_undivided(store, topology) else None

    def _copy(self, path: Path, name: Path) -> LevelDBStore:
        """Copy the database at `path` in the data directory to `name` in this attempt's folder, and open the copy."""
        if path not in self._is_locked:
            self._is_locked[path] = self.locks.enter_context(still(self._data_dir / path))
        copy_to_inspect(
            self._data_dir / path, self._folder / name, is_locked=self._is_locked[path]
        )
        return _open(self._folder / name, self._exit_stack)


def _is_undivided(parent: LevelDBStore, topology: Topology) -> bool:
    """Return whether the database `parent` still holds the half that was split off."""
    try:
        return read_place(parent).shard_count < topology.shard_count
    except Corrupt, InvalidInput:
        return False  # the audit of the parent itself reports the damage


def _open(path: Path, exit_stack: ExitStack) -> LevelDBStore:
    return exit_stack.enter_context(closing(LevelDBStore(path)))
