"""Prepares the folder of a LevelDB database for opening: removes what a power cut left unfinished, and finds damage.

LevelDB can't tell these two apart. It refuses a database whose creation was interrupted, or whose log has zeros or
garbage in the part that wasn't synced. And if a damaged length makes a log or the manifest seem to end early, it
opens the database without the later writes, and deletes them.
"""

import os
from pathlib import Path
from typing import Final

from cluster.disk.manifest import CURRENT, TABLE_SUFFIXES, logs_of, read_manifest
from cluster.disk.records import read_records
from cluster.disk.write_log import synced_bytes
from quarkparsec.errors import Corrupt, Damaged

_FIRST_MANIFEST: Final = b"MANIFEST-000001\n"
"""LevelDB names it in CURRENT without syncing it, and replaces it before the first write."""


def recover(folder: Path) -> None:
    """Prepare a folder that no process has open. It may be empty. Raises Damaged, OSError."""
    current = folder / CURRENT
    if not current.exists():
        if _has_rows(folder):  # LevelDB would delete them and start anew
            raise Damaged(
                f"{folder} has lost its file {CURRENT}; restore it from a copy of the folder"
            )
    elif current.read_bytes() == _FIRST_MANIFEST and not _has_rows(folder):
        current.unlink()
    else:
        for log in _live_logs(folder):
            _drop_torn_tail(log)


def _has_rows(folder: Path) -> bool:
    has_tables = any(path.suffix in TABLE_SUFFIXES for path in folder.iterdir())
    return has_tables or any(log.stat().st_size for log in logs_of(folder))


def _live_logs(folder: Path) -> list[Path]:
    """Return the logs with writes that aren't in tables yet. Raises Damaged if the first one is missing."""
    try:
        first = read_manifest(folder).log_number
    except (Corrupt, FileNotFoundError, IsADirectoryError, ValueError) as error:
        raise Damaged(f"the manifest of {folder} can't be read: {error}") from error
    logs = logs_of(folder, first)
    # A database that LevelDB has repaired names no log.
    if first and first not in {int(log.stem) for log in logs}:
        raise Damaged(f"{folder} has lost its log {first}, or the end of its manifest")
    return logs


def _drop_torn_tail(log: Path) -> None:
    """Truncate `log` at its first invalid record. Raises Damaged if that is in the part that was synced."""
    synced = synced_bytes(log)
    if synced is None:
        return
    held = log.read_bytes()
    end = max((end for _, end in read_records(held, synced)), default=0)
    if end < synced:
        raise Damaged(f"{log} is damaged after byte {end}, of {synced} that were synced")
    if end < len(held):
        os.truncate(log, end)
