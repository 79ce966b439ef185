"""The command `quarkparsec repair`: builds a new database for a shard that has stopped.

It works on the data directory while the cluster runs. It reads copies of the root chain and of the other shards;
nothing uses the folder of the stopped shard. The new database gets the name of that folder only once it is complete
and verified. The slave then opens it by itself.
"""

import os
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from functools import partial
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

import click

from cluster.bus.identity import load_identity
from cluster.command_line.command import Command
from cluster.command_line.options import UserPath, data_dir_option
from cluster.command_line.progress import progress_bars
from cluster.commands.backups.unpacking import unpack_shard
from cluster.disk.binding import plyvel
from cluster.disk.checkpoint import copy_to_inspect, is_database, still
from cluster.disk.durable import rename
from cluster.disk.leveldb import LevelDBStore
from cluster.disk.shard_folders import shard_folder
from cluster.disk.workspace import interruptible
from cluster.local.directory.layout import DataDirectory
from cluster.local.directory.rollback import Rollback
from cluster.runtime.engine import start_engine
from quarkparsec.errors import Corrupt, InvalidInput
from quarkparsec.maintenance.audit.restoring import Restoration
from quarkparsec.primitives.progress import Track
from quarkparsec.root.store import RootStore
from quarkparsec.root.topology import Topology
from quarkparsec.types import Epoch, ShardId


@click.command(cls=Command, examples=["repair --shard 2 --backup chain.backup"])
@click.option(
    "--shard", type=click.IntRange(0), required=True, help="Number of the shard to repair."
)
@click.option(
    "--backup",
    type=UserPath(),
    help="Backup of the cluster to start from.",
    show_default="start from genesis",
)
@data_dir_option
def main(shard: int, backup: Path | None, data_dir: Path) -> None:
    """Rebuild the damaged or lost database of a shard.

    Starts from a backup, from genesis or from the oldest state of a pruned chain, and executes every block since
    then, reading the blocks from the damaged database. Each block must match the root chain; otherwise nothing is
    changed. The cluster can keep running: the slave opens the repaired shard by itself. The damaged folder is
    renamed, not deleted.
    """
    epoch, aside = repair(data_dir, ShardId(shard), backup)
    click.echo(f"Repaired shard {shard} up to root block {epoch}")
    first_block = load_identity(data_dir / "cluster.json").genesis.first_block
    if aside is not None and first_block and backup is None:
        click.echo(
            f"Its states before block {first_block}, the chain's migration, can't be rebuilt; a repair "
            f"with --backup keeps them. The damaged database, now in {aside}, may still have them"
        )
    elif aside is not None:
        click.echo(f"The damaged database is now in {aside}; you can delete it")


def repair(data_dir: Path, shard_id: ShardId, backup: Path | None) -> tuple[Epoch, Path | None]:
    """Rebuild the database of `shard_id`, from `backup` if one is given.

    Returns the number of its last root block, and the new path of the damaged database if there was one.

    Raises InvalidInput, Unavailable, Corrupt.
    """
    DataDirectory(data_dir).check_is_there()
    with (
        interruptible(),
        TemporaryDirectory(prefix="repair-", dir=data_dir) as folder,
        ExitStack() as exit_stack,
    ):
        track = exit_stack.enter_context(progress_bars())
        shard_repair = _ShardRepair(data_dir, Path(folder), exit_stack, track)
        damaged = shard_repair.folder(shard_id)
        with _locked(damaged):
            rebuilt = Path(folder) / "made"
            epoch = shard_repair.restore(shard_id, rebuilt, backup)
            return epoch, _replace(damaged, rebuilt)


class _ShardRepair:
    """One repair, with copies of all databases that it reads."""

    def __init__(self, data_dir: Path, folder: Path, exit_stack: ExitStack, track: Track) -> None:
        self._genesis: Final = load_identity(data_dir / "cluster.json", track).genesis
        self._track: Final = track
        self._data_dir: Final = data_dir
        self._folder: Final = folder
        self._exit_stack: Final = exit_stack
        self._chain: Final = max(self._chains(), key=lambda chain: chain.head().number)
        self._topology: Final[Topology] = self._chain.topology()
        self._sources: Final[dict[ShardId, list[LevelDBStore]]] = {}
        self._damaged: ShardId | None = None
        """The shard under repair, whose database this process has locked."""

    def _chains(self) -> Iterator[RootStore]:
        """Yield a copy of the root chain of each master on this machine."""
        for path in DataDirectory(self._data_dir).chains:
            copy_to_inspect(path, self._folder / path.name, is_locked=False)
            yield RootStore(self._open(self._folder / path.name))

    def folder(self, shard_id: ShardId) -> Path:
        """Return the folder of the database of `shard_id` at its leader. Raises InvalidInput."""
        if shard_id >= self._topology.shard_count:
            raise InvalidInput(
                f"there is no shard {shard_id}; the last one is {self._topology.shard_count - 1}"
            )
        slave = self._data_dir / self._topology.holder(shard_id)
        if not slave.is_dir():
            raise InvalidInput(f"{slave} does not exist; run this on the machine of that slave")
        return slave / shard_folder(shard_id)

    def restore(self, shard_id: ShardId, rebuilt: Path, backup: Path | None) -> Epoch:
        """Create the database of `shard_id` at `rebuilt`, up to the root chain's head. Raises Corrupt, Rejected."""
        self._damaged = shard_id
        with suppress(Corrupt):
            self._blocks_of(shard_id)  # refuses another release's database, which isn't damaged
        if backup is not None:
            unpack_shard(backup, shard_id, self._chain, rebuilt, self._track)
        with closing(LevelDBStore(rebuilt)) as store:
            start_engine()
            restoration = Restoration(self._genesis, self._chain, shard_id, store, self._blocks_of)
            return restoration.run(self._track)

    def _blocks_of(self, shard_id: ShardId) -> Sequence[LevelDBStore]:
        """Return the readable part of the database of `shard_id`: one store, or none if it is missing. Cached."""
        if shard_id not in self._sources:
            self._sources[shard_id] = list(self._open_readable_copy(shard_id))
        return self._sources[shard_id]

    def _open_readable_copy(self, shard_id: ShardId) -> Iterator[LevelDBStore]:
        """Yield a copy of the database of `shard_id` after LevelDB's own repair, if the database exists."""
        original = self.folder(shard_id)
        if is_database(original):
            copy = self._folder / shard_folder(shard_id)
            copy_to_inspect(original, copy, is_locked=shard_id == self._damaged)
            plyvel.repair_db(str(copy), paranoid_checks=True)  # drops what cannot be read
            yield self._open(copy)

    def _open(self, path: Path) -> LevelDBStore:
        return self._exit_stack.enter_context(closing(LevelDBStore(path)))


@contextmanager
def _locked(database: Path) -> Iterator[None]:
    """Lock the damaged `database` against other processes. Raises InvalidInput if one has it open."""
    if not is_database(database):
        yield
        return
    with still(database) as is_locked:
        if not is_locked:
            raise InvalidInput(
                f"{database} is in use, so the shard is working and needs no repair"
            )
        yield


def _replace(damaged: Path, rebuilt: Path) -> Path | None:
    """Rename `rebuilt` to `damaged`, after moving that aside. Returns the old folder's new path, if it existed."""
    aside = None
    with Rollback() as rollback:
        if damaged.exists():
            paths = (damaged.with_name(f"{damaged.name}.damaged-{number}") for number in count(1))
            aside = next(path for path in paths if not os.path.lexists(path))
            rename(damaged, aside)
            rollback.on_failure(partial(rename, aside, damaged))
        rename(rebuilt, damaged)
    return aside
