"""Tells a disk that refuses writes from other errors of the system, and tries whether a disk takes a write."""

from __future__ import annotations

import errno
import os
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
