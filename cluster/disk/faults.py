"""Tells a disk that refuses writes from other errors of the system, and tries whether a disk takes a write."""

from __future__ import annotations

import errno
import os
import shutil
import tempfile
from contextlib import suppress
from pathlib import Path
from typing import Final

from cluster.disk import bounded
from quarkparsec.errors import DiskFault, DiskFull

_MOUNTS: Final = Path("/proc/self/mountinfo")
_FULL: Final = (errno.ENOSPC, errno.EDQUOT)
_REFUSING: Final = (
    *(errno.EROFS, errno.EIO, errno.EACCES, errno.EPERM, errno.ENODEV, errno.ENXIO),
    *(errno.ESTALE, errno.ENOTCONN, errno.ETIMEDOUT),  # network volumes
)

DISK_RESERVE_BYTES: Final = 128 * 2**20
"""A process refuses new work when its disk has less room than this. What it has accepted still fits, and so do
LevelDB's compactions: the pools of two shards, or the tables that four databases merge at once."""

_MEGABYTE: Final = 2**20


def disk_fault(owner: str, message: str) -> DiskFault | None:
    """Return the error for the disk of `owner`, or None if the system's `message` doesn't blame a disk.

    LevelDB passes on only the text of an error, and not its number.
    """
    for number in (*_FULL, *_REFUSING):
        if (text := os.strerror(number)) in message:
            if number in _FULL:
                return DiskFull(f"the disk of {owner} is full: {text}")
            return DiskFault(f"the disk of {owner} refuses writes: {text}")
    return None


def refusal_of(folder: Path) -> str:
    """Return the system's message if the file system of `folder` is read-only, or "". This writes nothing."""
    with suppress(OSError):
        status = folder.stat()
        device = f" {os.major(status.st_dev)}:{os.minor(status.st_dev)} "
        if os.statvfs(folder).f_flag & os.ST_RDONLY:
            return os.strerror(errno.EROFS)
        # After an error, ext4 shows only among its mount options that it has turned read-only.
        for mount in (
            bounded.read_file(_MOUNTS, bounded.NOTE).decode(errors="replace").splitlines()
        ):
            if device in mount and {"abort", "emergency_ro"} & {*mount.split()[-1].split(",")}:
                return os.strerror(errno.EROFS)
    return ""


def probe(folder: Path) -> DiskFault | None:
    """Write and sync a file without a name in `folder`. Returns the disk's refusal, if any. This may hang."""
    try:
        with tempfile.TemporaryFile(dir=folder, buffering=0) as file:
            file.write(b"probe")
            os.fsync(file.fileno())
    except OSError as error:
        return disk_fault(folder.name, error.strerror or "")
    return None


# Checks whether the disk of a folder has enough free space for new work.
#
# A process checks before it accepts new work. So it stops accepting while there is still room to write everything
# that it has accepted, and reads continue. If other programs fill the disk completely, LevelDB fails to write. Then
# its database has to be reopened, which also needs room.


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
