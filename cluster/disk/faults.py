"""Disk health checks: classifies write errors, probes a disk with a write, and checks its free space.

A process checks the free space before it accepts new work. So it stops accepting while everything that it has
accepted still fits, and reads continue. If other programs fill the disk completely, LevelDB fails to write. Its
database must then be reopened, which also needs space.
"""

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
"""A process refuses new work when its disk has less free space than this. What it has accepted still fits, and so do
LevelDB's compactions: the pools of two shards, or the tables that one compaction merges."""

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


def find_read_only_error(folder: Path) -> str | None:
    """Return the system's error message if the file system of `folder` is read-only, else None. This writes
    nothing."""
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
    return None


def probe(folder: Path) -> DiskFault | None:
    """Write and sync a temporary file in `folder`. Returns the disk's fault, if any. This may hang."""
    try:
        with tempfile.TemporaryFile(dir=folder, buffering=0) as file:
            file.write(b"probe")
            os.fsync(file.fileno())
    except OSError as error:
        return disk_fault(folder.name, error.strerror or "")
    return None


def free_bytes(folder: Path) -> int:
    """Return the free space on the disk of `folder`, rounded down to megabytes so that not every write changes it."""
    return shutil.disk_usage(folder).free // _MEGABYTE * _MEGABYTE


def shortage(folder: Path) -> str:
    """Return an error message if the disk of `folder` is too full for new work, else "", as reports to the master
    carry it.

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


def takes_writes(folder: Path) -> bool:
    """Return whether the disk of `folder` has room for new work, and passes a probe. This may hang."""
    return not shortage(folder) and probe(folder) is None


def check_free_space(folder: Path) -> None:
    """Raise DiskFull if the disk of `folder` is too full for new work."""
    reason = shortage(folder)
    if reason:
        raise DiskFull(reason)
