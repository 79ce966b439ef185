"""Exit statuses of every command and process of this project, and messages for errors of the operating system.

    0    done
    1    no: it was refused, it failed, or something is wrong; the last line of the output says what
    2    it could not be tried: wrong usage, a cluster or a disk that cannot be used
    3    this slave was removed from the cluster; there is no reason to start it again
    4    the data has another release's format; starting this release again won't help

A process of a cluster prints its reason to standard output, where it writes nothing else. The launcher reads it from
a pipe, so it arrives even if the disk is full.
"""

import errno
import signal
from pathlib import Path
from typing import Final, NamedTuple

from cluster.disk.bounded import UnfitFile
from quarkparsec.errors import Rejected

FAILED: Final = 1
NOT_TRIED: Final = 2
REMOVED: Final = 3
INCOMPATIBLE: Final = 4

_CRASHES: Final = frozenset(
    (signal.SIGABRT, signal.SIGBUS, signal.SIGFPE, signal.SIGILL, signal.SIGSEGV, signal.SIGSYS)
)
"""Signals that a process causes itself."""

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


class Removed(Rejected):
    """This process no longer belongs to the cluster."""


class ProcessExit(NamedTuple):
    """How a process ended."""

    status: int
    """The exit status as subprocess reports it: a signal is negative."""
    reason: str
    """The reason that the process wrote to standard output; "" if none."""
    error: str = ""
    """The uncaught exception from its log, shown if there is no reason."""

    @property
    def is_own_fault(self) -> bool:
        """Whether the process failed by itself. Otherwise somebody stopped or killed it."""
        return self.status > 0 or -self.status in _CRASHES

    def describe(self) -> str:
        """Describe the exit, as a phrase that follows the process's name."""
        if self.reason:
            return f"exited: {self.reason}"
        if self.status == 0:
            return "was stopped"
        if self.status > 0:
            return f"exited with status {self.status}" + (f": {self.error}" if self.error else "")
        if self.is_own_fault:
            return f"crashed with signal {-self.status}"
        if self.status == -signal.SIGKILL:
            return "was killed (if you did not kill it, the machine probably ran out of memory)"
        return f"was stopped by signal {-self.status}"


def explain(error: OSError, path: Path | None) -> str:
    """Return one line that says what `error` means and what to do. It names `path` if the error names no file."""
    if isinstance(error, UnfitFile):
        return str(error)
    named = error.filename or path
    is_folder = error.errno == errno.EEXIST and named is not None and Path(named).is_dir()
    message = _MESSAGES.get(errno.EISDIR if is_folder else error.errno or 0)
    if message is None:
        return error.strerror or str(error)
    return message if named is None else f"{named}: {message}"
