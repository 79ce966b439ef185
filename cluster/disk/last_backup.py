"""When the last backup was made from a data directory. Only warnings depend on it, so errors are ignored."""

import contextlib
import time
from pathlib import Path
from typing import Final

from cluster.disk import bounded
from cluster.disk.durable import write_file

LAST_BACKUP_FILE: Final = "last-backup.txt"


def note_backup(data_dir: Path) -> None:
    """Record that a backup of `data_dir` has just been made and verified."""
    with contextlib.suppress(OSError):
        write_file(data_dir / LAST_BACKUP_FILE, b"%d\n" % time.time())


def last_backup_s(data_dir: Path) -> int:
    """Return the Unix time of the last backup of `data_dir`, or 0 if there was none."""
    try:
        noted_s = int(bounded.read_file(data_dir / LAST_BACKUP_FILE, bounded.NOTE))
    except OSError, ValueError:
        return 0
    return noted_s if 0 < noted_s <= time.time() else 0
