"""Tells a disk that refuses writes from other errors of the system, and tries whether a disk takes a write."""

from __future__ import annotations

import errno
import os
import tempfile
from pathlib import Path
from typing import Final

from quarkparsec.errors import DiskFault, DiskFull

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


def probe(folder: Path) -> DiskFault | None:
    """Write and sync a file without a name in `folder`. Returns the disk's refusal, if any. This may hang."""
    try:
        with tempfile.TemporaryFile(dir=folder, buffering=0) as file:
            file.write(b"probe")
            os.fsync(file.fileno())
    except OSError as error:
        return disk_fault(folder.name, error.strerror or "")
    return None
