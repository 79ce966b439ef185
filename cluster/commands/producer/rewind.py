"""`quarkparsec rewind`: takes a stopped cluster back. The logic is in quarkparsec/maintenance/audit/rewinding.py."""

from contextlib import ExitStack, closing
from itertools import count
from pathlib import Path

import click

from cluster.backups.block_note import BlockNoteFile
from cluster.bus.identity import Identity, load_identity
from cluster.command_line.command import Command, confirm
from cluster.command_line.options import data_dir_option
from cluster.disk import bounded
from cluster.disk.checkpoint import is_database
from cluster.disk.data_lock import DataLock, slave_lock
from cluster.disk.durable import sync_folder, write_file
from cluster.disk.leveldb import LevelDBStore
from cluster.disk.shard_folders import shard_folder
from cluster.local.directory.layout import DataDirectory
from cluster.local.directory.rollback import Rollback
from cluster.network.keys import KEY_FILE, add_key, read_keys
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import Rejected
from quarkparsec.maintenance.audit.rewinding import Rewind
from quarkparsec.maintenance.backups.layout import BlockId
from quarkparsec.maintenance.backups.ownership import NOTED_BLOCKS_MAX
from quarkparsec.root.signers.role import NetworkSettings
from quarkparsec.root.store import RootStore
from quarkparsec.types import ShardId


@click.command(cls=Command, examples=["rewind 1200 --data-dir follower --dry-run"])
@click.argument("block", type=click.IntRange(0, 2**61), required=False)
@click.option("--dry-run", is_flag=True, help="Only show which receipts would be removed.")
@click.option("--yes", "-y", is_flag=True, help="Don't ask, even in a terminal.")
@data_dir_option
def main(block: int | None, dry_run: bool, yes: bool, data_dir: Path) -> None:
    """Take a stopped cluster back to an earlier block.

    BLOCK is the last one to keep; by default the one from which an appointed producer has continued, or else the
    last certified one. The command shows the receipts that are removed, and saves their transactions in the data
    directory. The chain's current producer can't be rewound, because its key would sign two histories.
    """
    directory = DataDirectory(data_dir)
    marker = directory.unfinished_rewind
    if not (is_interrupted := marker.exists()):
        directory.check_is_there()
    identity = load_identity(directory.config)
    with ExitStack() as exit_stack:
        root, shards = _open(directory, identity, exit_stack)
        if is_interrupted:
            block = int(bounded.read_file(marker, bounded.NOTE).decode())
            click.echo(f"An interrupted rewind to block {block:,} has to be completed.")
        if not is_interrupted or RootStore(root).head_number() != block:
            keys = read_keys(directory.path / KEY_FILE)
            settings = NetworkSettings(identity.config.follow or (), keys)
            rewind = Rewind(identity.genesis, root, shards, settings, block)
            block = rewind.block.number
            if not is_interrupted:
                _print_effects(rewind)
            if not (dry_run or is_interrupted):
                _prepare(rewind, RootStore(root), directory, yes=yes)
            if not dry_run:
                rewind.write()
        if dry_run:
            click.echo("Nothing was changed.")
            return
        marker.unlink()
        sync_folder(directory.path)
    click.echo(f"Block {block:,} is the last one now.")


def _open(
    directory: DataDirectory, identity: Identity, exit_stack: ExitStack
) -> tuple[LevelDBStore, dict[ShardId, LevelDBStore]]:
    """Lock the data directory against all processes, and open the root chain and all shards. Raises Rejected."""
    config = identity.config
    exit_stack.enter_context(directory.lock()).take_exclusive()
    for slave in config.slaves:
        exit_stack.enter_context(DataLock(directory.path, slave_lock(slave.name))).take_exclusive()

    def database(path: Path) -> LevelDBStore:
        if config.replicas > 1 or len(config.masters) > 1 or not is_database(path):
            raise Rejected(
                "a rewind needs a cluster without replicas whose databases are all in its data directory; "
                "restore a backup of this cluster on one machine, and rewind that"
            )
        return exit_stack.enter_context(closing(LevelDBStore(path)))

    root = database(directory.path / config.masters[0].name)
    topology = RootStore(root).topology()
    return root, {
        shard_id: database(directory.path / topology.holder(shard_id) / shard_folder(shard_id))
        for shard_id in map(ShardId, range(topology.shard_count))
    }


def _print_effects(rewind: Rewind) -> None:
    """Check that `rewind` is possible, and print the transactions and blocks that it removes."""
    rewind.complete_commits()
    rewind.check_has_states()
    receipts = 0
    for number, raw in rewind.dropped():
        click.echo(f"block {number}  {data(keccak(raw))}")
        receipts += 1
    first, last = rewind.block.number + 1, rewind.head.number
    blocks = f"Block {last:,}" if first == last else f"Blocks {first:,} to {last:,}"
    click.echo(
        f"{blocks} will be removed, with {receipts:,} receipt{'' if receipts == 1 else 's'}."
    )
    if first_orphaned := rewind.first_kept_orphan:
        click.echo(
            f"Warning: that keeps orphaned blocks, from {first_orphaned:,} on; leave out BLOCK to drop them, too."
        )
    if rewind.needs_new_key:
        click.echo("This cluster's producer key has signed removed blocks, so it needs a new key.")
    if rewind.block.rules and rewind.block.rules.members:
        click.echo(
            "A member's key that has signed a removed block will refuse to sign another history."
        )


def _prepare(rewind: Rewind, chain: RootStore, directory: DataDirectory, *, yes: bool) -> None:
    """Ask for confirmation, then durably write the removed transactions, any new key, and the rewind's marker."""
    confirm(yes=yes)
    lines = []
    with Rollback() as rollback:
        if any(rewind.dropped()):
            paths = (directory.path / f"rewound-{number}.txt" for number in count(1))
            path = next(candidate for candidate in paths if not candidate.exists())
            rollback.watch(path)
            write_file(path, (f"{data(dropped.raw)}\n".encode() for dropped in rewind.dropped()))
            lines.append(f"Their transactions are in {path}, one in each line, to be sent again.")
        if rewind.needs_new_key:
            rollback.watch(directory.path / KEY_FILE)
            address = add_key(directory.path / KEY_FILE)
            lines.append(f"From now on, this cluster would produce as {data(address)}.")
        _give_up_blocks(rewind, chain, BlockNoteFile(directory.path), rollback)
        rollback.watch(directory.unfinished_rewind)
        write_file(directory.unfinished_rewind, b"%d\n" % rewind.block.number)
    for line in lines:
        click.echo(line)


def _give_up_blocks(
    rewind: Rewind, chain: RootStore, note: BlockNoteFile, rollback: Rollback
) -> None:
    """Record in `note` that a continuous backup may go on without the blocks that `rewind` removes from `chain`."""
    removed = range(rewind.block.number + 1, rewind.head.number + 1)[-NOTED_BLOCKS_MAX:]
    rollback.watch(note.path)
    note.give_up(BlockId.of(chain.require(number)) for number in removed)
