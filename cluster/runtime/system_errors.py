"""Errors of the operating system, as messages that say what to do."""

from __future__ import annotations

import errno
from pathlib import Path
from typing import Final

from cluster.disk.bounded import UnfitFile

_MESSAGES: Final = {
    errno.ENOSPC: "the disk is full; free some space or use another disk",
    errno.EDQUOT: "your disk quota is used up; free some space or use another disk",
    errno.EACCES: "permission denied; choose another path or change its permissions",
    errno.EPERM: "permission denied; choose another path or change its permissions",
    errno.EROFS: "the file system is read-only; check its disk and mount it for writing, or choose another path",
    errno.ENOTDIR: "part of this path is a file, not a folder; choose another path",
    errno.EEXIST: "this file already exists; choose another name",
    errno.EISDIR: "this is a folder; choose another name",
    errno.ENOENT: "no such file or folder",
    errno.ENAMETOOLONG: "this name is too long",
}


def explain(error: OSError, path: Path | None) -> str:
    """One line. It names `path` if the error does not say which file it is about."""
    if isinstance(error, UnfitFile):
        return str(error)
    named = error.filename or path
    is_folder = error.errno == errno.EEXIST and named is not None and Path(named).is_dir()
    message = _MESSAGES.get(errno.EISDIR if is_folder else error.errno or 0)
    if message is None:
        return error.strerror or str(error)
    return message if named is None else f"{named}: {message}"
