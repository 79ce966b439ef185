"""The command `quarkparsec backup`.

A backup is written in a folder whose name says that it is unfinished. It gets its own name only after it was read
back and has passed the audit, and it never replaces another file.
"""

import os
import time
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

import click

from cluster.access.former_secrets import cluster_mark
from cluster.backups.place import check_is_outside_encrypted_places
from cluster.bus.identity import Identity, load_identity
from cluster.command_line.command import Command, NotTried, Option
from cluster.command_line.options import anchor_option, data_dir_option
from cluster.command_line.progress import progress_bars
from cluster.commands.backups.backup_file import (
    SUMMARISED_BYTES_MIN,
    Description,
    open_backup,
    pieces_of,
    write_backup,
)
from cluster.commands.backups.continuous.options import (
    HEADING,
    PathOrBucket,
    check_no_repository_options,
    is_repository,
    key_and_timeline_options,
)
from cluster.commands.backups.continuous.verifying import verify_repository
from cluster.commands.backups.fetching import Fetched, fetched
from cluster.commands.backups.salvaging import describe_possible_losses, salvaged
from cluster.commands.backups.unpacking import UNFINISHED_PREFIX, describe, genesis_of, unpack
from cluster.configuration.genesis_file import load_summary
from cluster.disk.durable import FolderSyncUnsupported, rename, write_file
from cluster.disk.last_backup import note_backup
from cluster.disk.workspace import interruptible
from cluster.local.directory.hosts import other_hosts
from cluster.local.directory.layout import DataDirectory
from cluster.runtime.exit_status import explain
from quarkparsec.chain.header import Header
from quarkparsec.codec.quantities import data
from quarkparsec.errors import DiskFull, InvalidInput, Unavailable
from quarkparsec.maintenance.audit.salvaging import Salvaged
from quarkparsec.primitives.progress import Track, untracked
from quarkparsec.root.signers.role import without_urls
from quarkparsec.root.store import RootStore, portable_rows
from quarkparsec.types import Hash32

BACKUP_RETRY_MS: Final = 2_000
"""The pause before a backup is retried: about as long as it takes to replace a leader."""

RETRIES: Final = 10
"""The default of `--retries`."""

SUFFIX: Final = ".qpbackup"


class _Destination(PathOrBucket):
    """The target of a backup. A trailing slash, which a Path would drop, requires an existing folder."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        path = super().convert(value, param, ctx)
        if isinstance(path, Path) and os.fspath(value).endswith("/") and not path.is_dir():
            self.fail(f"there is no folder {path}; create it first", param, ctx)
        return path


@click.command(
    cls=Command,
    examples=["backup chain.backup", "backup --verify chain.backup"],
    usual="--data-dir --verify",
)
@click.argument("path", type=_Destination())
@data_dir_option
@click.option(
    "--verify",
    "verify_only",
    is_flag=True,
    help="Make no backup, but verify the one at PATH, which may be a continuous one. This needs no cluster.",
)
@anchor_option("With --verify, the backup must contain that block.")
@click.option(
    "--retries",
    type=click.IntRange(0),
    default=RETRIES,
    help="How often to retry if a process is unreachable, or shards split or move.",
)
@click.option(
    "--salvage",
    is_flag=True,
    help="After the permanent loss of most hosts: save what this host has, and report what may be missing.",
)
@key_and_timeline_options
@click.option(
    "--latest",
    cls=Option,
    heading=HEADING,
    is_flag=True,
    help="Verify only the restore of the last block, and not the earlier full backups and timelines.",
)
def main(
    path: Path | str,
    data_dir: Path,
    verify_only: bool,
    anchor: Hash32 | None,
    salvage: bool,
    **options: Any,
) -> None:
    """Back up a running or stopped cluster, and verify the backup.

    PATH is a new file, or a folder, where the file is named after the chain, the time and the block. The backup has
    everything up to one block, and no secrets. The chain doesn't pause. If the cluster has several hosts, run this on
    any one of them.
    """
    if anchor and not verify_only:
        raise click.UsageError("--anchor requires --verify")
    if salvage and verify_only:
        raise click.UsageError("use either --salvage or --verify")
    if verify_only and is_repository(path):
        keys, timeline = options["key_files"], options["timeline"]
        verify_repository(str(path), anchor, keys, timeline, is_latest_only=options["latest"])
        return
    if isinstance(path, str):
        raise click.UsageError(
            "PATH can't be a URL; for a bucket, start the cluster with --backup-to"
        )
    check_no_repository_options(click.get_current_context())
    retries = options["retries"]
    try:
        with interruptible(), progress_bars() as track:
            if verify_only:
                with TemporaryDirectory(prefix=UNFINISHED_PREFIX) as folder:
                    description = _verify(path, Path(folder), track, is_own=False, anchor=anchor)
            else:
                path, description = back_up(data_dir, path, retries, track, salvage=salvage)
    except OSError as error:  # otherwise the data directory would be blamed
        raise NotTried(explain(error, path)) from error
    click.echo(f"{path} is a verified backup of {description}")


def back_up(
    data_dir: Path, path: Path, retries: int, track: Track, *, salvage: bool = False
) -> tuple[Path, Description]:
    """Write a verified backup as the file `path`, or into the folder `path`, and return its file and description.

    Raises QuarkparsecError, OSError.
    """
    directory = DataDirectory(data_dir)
    directory.check_is_there()
    identity = load_identity(directory.config)
    folder = _folder_of(path, directory)
    with TemporaryDirectory(prefix=UNFINISHED_PREFIX, dir=folder) as unfinished:
        draft = Path(unfinished) / "draft"
        if salvage:
            with salvaged(identity, draft.parent) as (root, found):
                _write(identity, Fetched(root, found.shards), draft, track)
        else:
            _write_with_retries(identity, draft, retries, track)
        description = _verify(draft, draft.parent, track, is_own=True)
        if path == folder:
            now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
            path = folder / f"chain-{description.chain_id}-{now}-block-{description.block}{SUFFIX}"
        _check_is_new(path)
        if salvage:
            _save_later_transactions(found, path)
        with suppress(FolderSyncUnsupported):
            rename(draft, path, replace=False)
    note_backup(directory.path)
    return path, description


def write_verified_backup(identity: Identity, draft: Path) -> Header:
    """Write a backup as the file `draft`, verify it in the same folder, and return the header of its last block.

    Raises QuarkparsecError, OSError.
    """
    header = _write_with_retries(identity, draft, RETRIES, untracked)
    _verify(draft, draft.parent, untracked, is_own=True)
    return header


def _save_later_transactions(found: Salvaged, backup: Path) -> None:
    """Save the transactions of later blocks beside the salvaged `backup`, and print what the backup may lack."""
    leftovers = backup.with_name(f"{backup.name}.later.txt")
    if found.later:
        write_file(leftovers, (f"{data(raw)}\n".encode() for raw in found.later))
    for line in describe_possible_losses(found, leftovers):
        click.echo(line)


def _folder_of(path: Path, directory: DataDirectory) -> Path:
    """Return the folder in which the backup for `path` is written. Raises InvalidInput if `path` is unsuitable."""
    if path.resolve().is_relative_to(directory.path.resolve()):
        raise InvalidInput(
            f"{path} is in the data directory, and would be lost with it; choose another place"
        )
    check_is_outside_encrypted_places(path)
    if path.is_dir():
        return path
    _check_is_new(path)
    if not path.parent.is_dir():  # a disk that isn't mounted, perhaps
        raise InvalidInput(f"there is no folder {path.parent}; create it first")
    return path.parent


def _check_is_new(path: Path) -> None:
    if os.path.lexists(path):
        raise InvalidInput(f"{path} already exists; choose another name")


def _write_with_retries(identity: Identity, draft: Path, retries: int, track: Track) -> Header:
    """Fetch the databases and write them to `draft`, with up to `retries` retries.

    Returns the last block's header.
    """
    left = retries
    while True:
        try:
            with fetched(identity, draft.parent, track) as copies:
                return _write(identity, copies, draft, track)
        except DiskFull:
            raise
        except Unavailable as error:
            if not left and identity.config.replicas > 1 and other_hosts(identity.config):
                advice = "If a majority of the hosts is lost for good, --salvage saves what this one has"
                raise Unavailable(f"{error}. {advice}") from error
            if not left:
                raise
            click.echo(f"Retrying, because {error}", err=True)
            time.sleep(BACKUP_RETRY_MS / 1000)
            left -= 1


def _write(identity: Identity, copies: Fetched, draft: Path, track: Track) -> Header:
    """Write `copies` and the genesis file to the backup file `draft`, and return the last block's header."""
    path = identity.folder / identity.config.genesis
    root, shards = copies
    with path.open("rb") as genesis:
        head = RootStore(root).head()
        description = describe(identity.genesis, head, cluster_mark(identity.secret))
        of_root = ((key, without_urls(key, row)) for key, row in portable_rows(root))
        rows = [of_root, *(store.scan(b"", b"\xff") for store in shards.values())]
        databases = (rows[number] for number in track("writing", range(len(rows))))
        has_summary = head.is_true and path.stat().st_size >= SUMMARISED_BYTES_MIN
        summary = load_summary(path) if has_summary else None
        write_backup(draft, description, pieces_of(genesis), databases, summary)
    return head.header


def _verify(
    path: Path, folder: Path, track: Track, *, is_own: bool, anchor: Hash32 | None = None
) -> Description:
    """Unpack the backup `path` into `folder`, audit it, and return its description.

    `is_own` skips the re-execution of blocks, for a backup that this command has just made.
    """
    with open_backup(path) as backup:
        genesis = genesis_of(backup, track, checks_summary=bool(anchor))
        for line in unpack(backup, genesis, folder, track, trusts_creator=is_own, anchor=anchor):
            click.echo(line, err=True)
        return backup.description
