"""`quarkparsec restore`: creates a new cluster from a backup.

The data directory is either new, or one that `new-cluster` has written and that has never run. Either way, its
secret is not the old cluster's, so the processes of the two refuse each other. Only the databases of this machine's
processes are written. They depend on nothing but the backup and the configuration, so all hosts agree.

Everything is built in a folder inside the data directory, and moved into place at the end. No cluster starts while
that folder exists, so even a restore that was killed can't be mistaken for a complete chain.
"""

import shutil
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from functools import partial
from pathlib import Path
from typing import Any, Final, NamedTuple

import click
from msgspec.structs import replace

from cluster.access.former_secrets import cluster_mark, former_marks
from cluster.backups.block_note import BlockNoteFile
from cluster.backups.place import check_is_outside_encrypted_places
from cluster.bus.identity import load_identity
from cluster.command_line.command import Command, Option
from cluster.command_line.options import anchor_option, data_dir_option
from cluster.command_line.progress import progress_bars
from cluster.commands.backups.backup_file import BackupReader, open_backup
from cluster.commands.backups.continuous.options import (
    HEADING,
    PathOrBucket,
    check_no_repository_options,
    is_repository,
    key_and_timeline_options,
    pop_target,
    target_options,
)
from cluster.commands.backups.continuous.reading import (
    RepositoryReader,
    describe_repository,
    plan_restore,
)
from cluster.commands.backups.unpacking import genesis_of, unpack
from cluster.configuration.cluster_file import (
    ClusterConfig,
    ReplicaCount,
    load_config,
    load_secrets,
    save_config,
)
from cluster.configuration.genesis_file import save_summary, summary_of
from cluster.disk.data_lock import LOCK_FILE
from cluster.disk.durable import make_folder, rename, sync_folder, sync_tree, write_file
from cluster.disk.leveldb import LevelDBStore
from cluster.disk.workspace import ROOT_FOLDER, interruptible, put
from cluster.gateway.page.faucet_key import FAUCET_FILE
from cluster.local.directory.distribution import distribute
from cluster.local.directory.first_keys import first_keys, give_keys
from cluster.local.directory.hosts import names_here
from cluster.local.directory.layout import DataDirectory
from cluster.local.directory.ports import PortReservations
from cluster.local.directory.rollback import Rollback
from cluster.local.directory.shape import RpcPorts, new_config
from cluster.network.keys import KEY_FILE
from quarkparsec.chain.genesis import Genesis
from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.maintenance.backups.layout import BlockId
from quarkparsec.maintenance.backups.roll_forward import RestoreOverrides
from quarkparsec.primitives.progress import untracked
from quarkparsec.root.signers.role import restored_batch
from quarkparsec.types import Hash32

RPC_PORT: Final = 8545


class ShapeOptions(NamedTuple):
    """The options for a new cluster on this machine; None for those that weren't given."""

    slaves: int | None = None
    replicas: ReplicaCount | None = None
    rpc_port: int | None = None


@click.command(
    cls=Command,
    examples=[
        "restore chain.backup --data-dir restored",
        "restore s3://backups/chain --identity key.txt --to-block 1200",
    ],
    usual="--data-dir --replicas --rpc-port",
)
@click.argument("path", type=PathOrBucket(), metavar="BACKUP")
@data_dir_option
@click.option(
    "--slaves",
    type=click.IntRange(1, 64),
    help="Number of slave processes.",
    show_default="2, or 1 for a single shard",
)
@click.option(
    "--replicas",
    type=click.Choice(["1", "3", "5"]),
    callback=lambda _, __, value: int(value) if value else None,
    help="Number of processes that store each piece of data.",
    show_default="1",
)
@click.option(
    "--rpc-port",
    "--port",
    "rpc_port",
    type=click.IntRange(1, 65_534),
    help="Port of the JSON-RPC server. The ports between the processes follow from it.",
    show_default=str(RPC_PORT),
)
@anchor_option("The backup must contain that block, and its later blocks are executed again.")
@click.option(
    "--force",
    is_flag=True,
    help="On a chain with members, trust the backup's creator for everything that they haven't certified. "
    "From a continuous backup, also accept blocks that the producer hasn't signed.",
)
@click.option(
    "--print-genesis", is_flag=True, help="Restore nothing, but print the backup's genesis file."
)
@target_options
@key_and_timeline_options
@click.option(
    "--before-certified",
    cls=Option,
    heading=HEADING,
    is_flag=True,
    help="Allow a target before a block that the members have certified. Such a cluster can only follow.",
)
@click.option(
    "--list",
    "is_listing",
    cls=Option,
    heading=HEADING,
    is_flag=True,
    help="Restore nothing, but show the timelines and their full backups.",
)
def main(
    path: Path | str,
    data_dir: Path,
    print_genesis: bool,
    anchor: Hash32 | None,
    force: bool,
    **options: Any,
) -> None:
    """Verify a backup, and create a new cluster that continues from it.

    BACKUP is a file, or the folder or the bucket of a continuous backup. A new or empty data directory becomes a
    cluster on this machine. For several hosts, write a data directory with quarkparsec new-cluster, copy it to all of
    them, and run this on each. Existing data is never replaced.
    """
    if anchor and force:
        raise click.UsageError("use either --anchor or --force")
    directory, shape = (
        DataDirectory(data_dir),
        ShapeOptions(*map(options.pop, ShapeOptions._fields)),
    )
    if not is_repository(path):
        check_no_repository_options(click.get_current_context())
    elif options["is_listing"]:
        click.echo("\n".join(describe_repository(str(path))))
        return
    elif not print_genesis:
        _check_is_unused(directory)  # before a long download
        check_is_outside_encrypted_places(data_dir)
    with interruptible(), _open_source(path, data_dir, options, force=force) as (backup, reader):
        if print_genesis:
            _print_genesis(backup)
            return
        with progress_bars() as track:
            genesis = genesis_of(backup, track, checks_summary=bool(anchor))
            has_config = directory.config.exists()
            roll_forward = (
                partial(reader.roll_forward, folder=data_dir, track=track) if reader else None
            )
            fill = partial(
                unpack,
                backup,
                genesis,
                track=track,
                trusts_creator=force,
                anchor=anchor,
                roll_forward=roll_forward,
            )
            notes = restore(
                backup, genesis, directory, shape, fill, reader.given_up if reader else ()
            )
    notes += reader.warnings_of_growth() if reader else []
    click.echo(f"Verified and restored {reader.reached if reader else backup.description}")
    for line in notes:
        click.echo(line)
    _print_next_steps(data_dir, genesis, shape, has_config=has_config)


def _print_next_steps(
    data_dir: Path, genesis: Genesis, shape: ShapeOptions, *, has_config: bool
) -> None:
    """Print what the restored cluster lacks, and how to start it. `has_config`: `new-cluster` had configured it."""
    for note in _missing_settings(DataDirectory(data_dir), genesis):
        click.echo(f"Note: {note}")
    if has_config:
        click.echo("Once all hosts have restored this block, start them as a new cluster")
        return
    flags = " --dev" if genesis.development else ""
    if shape.rpc_port:
        flags += f" --rpc-port {shape.rpc_port} --admin-port {shape.rpc_port + 1}"
    click.echo(f"Start it with: quarkparsec run --data-dir {data_dir}{flags}")


def _print_genesis(backup: BackupReader) -> None:
    # A restore would use the summary instead of the file, so check that they agree.
    if backup.summary:
        genesis_of(backup, untracked, checks_summary=True)
    for piece in backup.genesis_pieces():
        click.echo(piece, nl=False)


@contextmanager
def _open_source(
    source: Path | str, data_dir: Path, options: dict[str, Any], *, force: bool
) -> Iterator[tuple[BackupReader, RepositoryReader | None]]:
    """Open `source`, and yield a reader of its backup file.

    For a repository, that is the full backup, and a `RepositoryReader` for the later blocks comes with it.
    """
    if not is_repository(source):
        with open_backup(Path(source)) as backup:
            yield backup, None
        return
    allowed = RestoreOverrides(force, options["before_certified"])
    reader = plan_restore(str(source), pop_target(options), options["key_files"], allowed)
    # The copy goes to the disk that is to have the chain, which is the one known to be large.
    scratch = next(
        folder for folder in (data_dir, *data_dir.absolute().parents) if folder.is_dir()
    )
    with reader.full_backup(scratch, may_fall_back=True) as backup:
        yield backup, reader


def restore(
    backup: BackupReader,
    genesis: Genesis,
    directory: DataDirectory,
    shape: ShapeOptions,
    fill: Callable[[Path], list[str]],
    given_up: Sequence[BlockId] = (),
) -> list[str]:
    """Create the cluster in `directory` from the databases that `fill` writes into a folder.

    The cluster may go on in a continuous backup that ends with one of the blocks `given_up`, even if it lacks that.
    Returns `fill`'s notes. Raises QuarkparsecError, OSError.
    """
    _check_is_unused(directory)
    has_config = directory.config.exists()
    if has_config:
        config = _host_config(backup, genesis, directory, shape)
    else:
        config = _local_config(replace(genesis, shard_count=backup.description.shards), shape)
    if genesis.development and config.replicas > 1:
        raise InvalidInput("a development chain has one replica")
    with _staging_directory(directory) as draft:
        unpacked = draft.path / "unpacked"
        make_folder(unpacked)
        notes = fill(unpacked)
        with closing(LevelDBStore(unpacked / ROOT_FOLDER)) as root:
            put(root, restored_batch(genesis, root, follows=bool(config.follow)))
        distribute(unpacked, draft.path, genesis, config)
        shutil.rmtree(unpacked)
        if given_up:
            BlockNoteFile(draft.path).give_up(given_up)
        if not has_config:
            write_file(draft.genesis, backup.genesis_pieces())
            save_summary(draft.genesis, backup.summary or summary_of(backup.genesis, genesis))
            draft.create_secrets()
            give_keys(draft.path, first_keys(genesis))
            save_config(draft.config, config)
    return notes


# --- the configuration


def _local_config(genesis: Genesis, shape: ShapeOptions) -> ClusterConfig:
    """Build the configuration of a new cluster on this machine."""
    replicas, port = shape.replicas or 1, shape.rpc_port or RPC_PORT
    with PortReservations() as ports:
        return new_config(genesis, replicas, shape.slaves, RpcPorts(port, port + 1), ports)


def _missing_settings(directory: DataDirectory, genesis: Genesis) -> Iterator[str]:
    """Yield a note for each setting or key that the old cluster may have had, but that no backup contains."""
    config = load_config(directory.config)
    if genesis.producer is not None and not config.follow:
        has_key = (directory.path / KEY_FILE).exists()
        copying = "" if has_key else f"have copied that key into {directory.path}, and "
        yield (
            f"a backup has neither {KEY_FILE} nor --follow. A producer signs nothing until you {copying}"
            "have run `quarkparsec handover --resume`; if it has followers, "
            "catch up from them first (docs/how-to/handover.md#after-a-restore)"
        )
    if config.retention is None:
        yield "a backup doesn't have --keep-blocks, so nothing is pruned until you set it again"
    if not config.backup and not genesis.development:
        yield (
            "a backup doesn't have --backup-to, so there is no continuous backup until you set that, "
            "and none is encrypted without --backup-recipients"
        )
    if not config.limits:
        yield "a backup doesn't have limits such as --cache.size, so they are the defaults until you set them again"
    if not (directory.path / FAUCET_FILE).exists():
        yield f"a backup doesn't have a faucet's key; if there was one, copy {FAUCET_FILE} into {directory.path}"
    if not config.authentication:
        yield "a backup has neither users nor TLS, so JSON-RPC requires no token until you set that again"
    if genesis.producer is not None:
        yield "a backup doesn't have a member's key; if there was one, catch up, and run `quarkparsec add-key member`"


def _host_config(
    backup: BackupReader, genesis: Genesis, directory: DataDirectory, shape: ShapeOptions
) -> ClusterConfig:
    """Return the configuration that `new-cluster` has written in `directory`, if it suits `backup`.

    Raises InvalidInput, Rejected.
    """
    identity = load_identity(directory.config)
    if shape != ShapeOptions():
        raise InvalidInput(
            f"{directory.config} says which processes there are; "
            "leave out --slaves, --replicas and --rpc-port"
        )
    if identity.genesis.hash != genesis.hash:
        raise Rejected(
            f"{directory.path} is for another chain; --print-genesis shows the backup's genesis file"
        )
    held = load_secrets(identity.folder / identity.config.secret)
    if backup.description.cluster in (*map(cluster_mark, held), *former_marks(identity.folder)):
        raise Rejected(
            f"{directory.path} has the old cluster's secret, so old processes could join the "
            "restored ones; use a new data directory (on several hosts, from quarkparsec new-cluster)"
        )
    if not names_here(identity.config):
        raise InvalidInput(f"no address in {directory.config} belongs to this machine")
    return identity.config


# --- the data directory


def _check_is_unused(directory: DataDirectory) -> None:
    """Raise Rejected unless `directory` is empty, or has a configuration and no databases."""
    found = {path.name for path in directory.path.glob("*")}
    found -= {LOCK_FILE, directory.unfinished_restore.name, "lost+found"}
    if directory.config.exists():
        config = load_config(directory.config)
        found &= {process.name for process in (*config.masters, *config.slaves)}
    if found:
        raise Rejected(
            f"{directory.path} already holds {min(found)}, and a restore replaces nothing; "
            "choose another --data-dir, or move this one away"
        )


@contextmanager
def _staging_directory(directory: DataDirectory) -> Iterator[DataDirectory]:
    """Yield an empty staging folder, whose contents move into `directory` if the context ends without an error."""
    draft = directory.unfinished_restore
    with ExitStack() as locks, Rollback() as rollback:
        directory.lock_exclusively(locks, rollback)
        _check_is_unused(directory)  # another restore may have been faster
        shutil.rmtree(draft, ignore_errors=True)
        rollback.created(draft)
        make_folder(draft)
        yield DataDirectory(draft)
        sync_tree(draft)
        rollback.commit()
        for path in list(draft.iterdir()):
            rename(path, directory.path / path.name)
        draft.rmdir()
        sync_folder(directory.path)
