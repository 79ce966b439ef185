"""Checks whether the disk of a folder has enough free space for new work.

A process checks before it accepts new work. So it stops accepting while there is still room to write everything that
it has accepted, and reads continue. If other programs fill the disk completely, LevelDB fails to write. Then its
database has to be reopened, which also needs room.
"""

from __future__ import annotations

import shutil
from pathlib import Path
from typing import Final

from quarkparsec.errors import DiskFull

DISK_RESERVE_BYTES: Final = 128 * 2**20
"""A process refuses new work when its disk has less room than this. What it has accepted still fits, and so do
LevelDB's compactions: the pools of two shards, or the tables that four databases merge at once."""

_MEGABYTE: Final = 2**20


def free_bytes(folder: Path) -> int:
    """The free space on the disk of a folder. It is in whole megabytes, so that not every write changes it."""
    return shutil.disk_usage(folder).free // _MEGABYTE * _MEGABYTE


def shortage(folder: Path) -> str:
    """An error message if the disk has too little room for new work, otherwise "".

    Clients see this message, too, so it has no paths.
    """
    try:
        if free_bytes(folder) >= DISK_RESERVE_BYTES:
            return ""
    except FileNotFoundError:  # it may be about to be made
        return shortage(folder.parent)
    except OSError as error:
        return f"the folder of {folder.name} can't be used: {error.strerror}"
    needed = DISK_RESERVE_BYTES // _MEGABYTE
    return f"the disk of {folder.name} is nearly full: new work needs {needed} MB of free space"


def check_room(folder: Path) -> None:
    """Raise DiskFull unless there is room for new work."""
    reason = shortage(folder)
    if reason:
        raise DiskFull(reason)
