"""Replaces the data of format 2 in a data directory with today's. It can be killed at any moment.

1. The new data is built in `migration/`, and verified. The old data is only read.
2. The new cluster.json replaces the old one. This is the commit point: the old release refuses that file, so it can't
   add blocks that the new data lacks. Before it, the next start begins again; after it, that start resumes.
3. The old data moves to `format-2/`, where the old release can still run it, and the new data takes its place.

Every process and command asks here whether it must migrate. So the code that converts and replays old data is only
imported where it runs.
"""

import fcntl
import os
import shutil
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

import msgspec

from cluster.command_line.progress import progress_bars
from cluster.configuration.cluster_file import CONFIG_FILE, ClusterConfig, load_config, save_config
from cluster.configuration.genesis_file import read_genesis
from cluster.disk import bounded
from cluster.disk.durable import make_folder, rename, sync_folder, sync_tree, write_file
from cluster.disk.own_files import process_paths
from cluster.disk.topology_file import TOPOLOGY_FILE
from quarkparsec.codec.json_text import read_typed_json
from quarkparsec.errors import Incompatible, InvalidInput, Rejected
from quarkparsec.maintenance.migration.files import MASTER, OLD_MASTER, is_old_config
from quarkparsec.versions import MIGRATED_MARK, check_format

GENESIS_FILE: Final = "genesis.json"
ORIGINAL: Final = "format-2"

_DRAFT: Final = "migration"
_VERIFIED: Final = "verified"
"""A file in the draft that says that it is complete. It has the summary for the operator."""

REPORT_FILE: Final = "migration.txt"


def needs_migration(folder: Path, config_name: str = CONFIG_FILE) -> bool:
    """Return whether the data directory `folder` has a chain of format 2, or an unfinished migration."""
    has_old_master = (folder / OLD_MASTER).is_dir() and not _names_old_master(folder / config_name)
    return has_old_master or (folder / _DRAFT / _VERIFIED).exists()


def _names_old_master(config_path: Path) -> bool:
    """Return whether the configuration has a current process with the name of the old master's folder."""
    if not config_path.exists():
        return False
    config = load_config(config_path)
    return any(process.name == OLD_MASTER for process in (*config.masters, *config.slaves))


def check_is_current(folder: Path) -> None:
    """Raise Incompatible if a data directory must be migrated first."""
    if needs_migration(folder):
        raise Incompatible(
            f"{folder} has data format 2, from an older release. "
            f"Start the cluster once, which migrates it"
        )


def migrate(config_path: Path, say: Callable[[str], None]) -> None:
    """Migrate the data beside a cluster.json, if it needs that. Raises QuarkparsecError, OSError.

    The processes of a cluster may all call this at once. One migrates, and the others wait for it.
    """
    folder = config_path.parent
    if not needs_migration(folder, config_path.name):
        _check_has_no_old_slaves(config_path)
        return
    with _migration_lock(folder):
        if not needs_migration(folder, config_path.name):
            return
        verified = folder / _DRAFT / _VERIFIED
        config = load_config(config_path)
        if not verified.exists() or is_old_config(
            bounded.read_file(config_path, bounded.JSON_TEXT)
        ):
            say(f"{folder} has data format 2, from an older release. Migrating it…")
            _prepare(config_path, config)
            save_config(config_path, msgspec.structs.replace(config, genesis=GENESIS_FILE))
        text = bounded.read_file(verified, bounded.NOTE).decode()
        _switch(folder)
        say(text)


def _check_has_no_old_slaves(config_path: Path) -> None:
    """Raise Incompatible if the slaves' old data is here without the master's, which would begin a new chain."""
    folder = config_path.parent
    if is_old_config(bounded.read_file(config_path, bounded.JSON_TEXT)):
        from quarkparsec.maintenance.migration.databases import is_old_topology

        for slave in load_config(config_path).slaves:
            path = folder / slave.name / TOPOLOGY_FILE
            if path.exists() and is_old_topology(bounded.read_file(path, bounded.NOTE)):
                check_format(str(path.parent), MIGRATED_MARK)


@contextmanager
def _migration_lock(folder: Path) -> Iterator[None]:
    """Hold an exclusive lock on `folder`, so that only one process migrates it."""
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield
    finally:
        os.close(descriptor)


def _prepare(config_path: Path, config: ClusterConfig) -> None:
    """Build the draft, and copy the small files that the old release needs into the original."""
    from cluster.migration.building import build, details, summary

    folder = config_path.parent
    draft, original = folder / _DRAFT, folder / ORIGINAL
    _check_nothing_in_the_way(folder, config)
    _discard(draft)
    text = read_genesis(folder / config.genesis)
    try:
        make_folder(draft)
        with progress_bars() as track:
            result = build(folder, draft, text, track)
        write_file(draft / GENESIS_FILE, result.genesis)
        write_file(draft / REPORT_FILE, details(result).encode())
        sync_tree(draft)
        make_folder(original)
        write_file(
            original / CONFIG_FILE,
            _with_plain_names(bounded.read_file(config_path, bounded.JSON_TEXT)),
        )
        write_file(original / GENESIS_FILE, text)
        for name, path in (("secret", config.secret), ("jwt.hex", config.token)):
            write_file(
                original / name, bounded.read_file(folder / path, bounded.SECRET), private=True
            )
        write_file(draft / _VERIFIED, summary(result, original, folder / REPORT_FILE).encode())
    except InvalidInput as error:
        raise InvalidInput(f"{folder} can't be migrated: {error}") from error
    finally:
        if not (draft / _VERIFIED).exists():  # it may have filled the disk
            shutil.rmtree(draft, ignore_errors=True)


def _with_plain_names(config: bytes) -> bytes:
    """Return the old cluster.json `config` with its paths pointing at the copies beside it."""
    names = {"genesis": GENESIS_FILE, "secret": "secret", "token": "jwt.hex"}
    fields = read_typed_json(config, dict[str, object])
    if names.items() <= fields.items():
        return config
    return msgspec.json.format(msgspec.json.encode(fields | names))


def _check_nothing_in_the_way(folder: Path, config: ClusterConfig) -> None:
    """Raise a QuarkparsecError if the migration would put something where other data is."""
    for path in (folder / config.masters[0].name, folder / ORIGINAL / OLD_MASTER):
        if path.exists():
            raise Rejected(
                f"{folder / OLD_MASTER} can't be migrated while {path} exists; move the latter away"
            )
    in_the_way = folder / GENESIS_FILE
    if in_the_way.exists() and not in_the_way.samefile(folder / config.genesis):
        raise InvalidInput(f"{in_the_way} isn't this chain's genesis file; move it away")


def _discard(draft: Path) -> None:
    """Delete what an interrupted migration has left. Raises InvalidInput if somebody else has made the folder."""
    from cluster.migration.building import SCRATCH

    if draft.exists():
        for path in draft.iterdir():
            is_known = path.name.startswith(
                (SCRATCH, MASTER, GENESIS_FILE, REPORT_FILE, _VERIFIED)
            )
            if not is_known and path not in process_paths(path):
                raise InvalidInput(
                    f"the migration needs {draft}, which holds {path.name}; move it away"
                )
        (draft / _VERIFIED).unlink(missing_ok=True)
        sync_folder(draft)
        shutil.rmtree(draft)


def _switch(folder: Path) -> None:
    """Move the old folders out and the new ones in. What has moved already stays."""
    draft, original = folder / _DRAFT, folder / ORIGINAL
    for new in sorted(draft.iterdir()):
        target = folder / new.name
        if new.is_dir() and target.exists():
            rename(target, original / new.name)
        if new.name != _VERIFIED:
            rename(new, target)
    if (folder / OLD_MASTER).exists():
        rename(folder / OLD_MASTER, original / OLD_MASTER)
    _discard(draft)
