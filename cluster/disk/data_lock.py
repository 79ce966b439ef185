"""File locks that show which processes use a data directory.

The launcher and the master share a lock on the file `lock`, and each slave locks a file of its own. The system
releases a lock when its process ends, however it ends.

A launcher that starts needs `lock` for itself, so it cannot start beside a running cluster. Slaves of `quarkparsec
run-slave` may outlive their launcher: the next start leaves them alone, and they rejoin. To delete the contents of
the directory, a process needs all locks for itself.
"""

import contextlib
import fcntl
import os
import time
from collections.abc import Iterable
from pathlib import Path
from types import TracebackType
from typing import Final, Self

import psutil

from quarkparsec.errors import Rejected

LOCK_RELEASE_MS: Final = 3_000
"""A killed process may take this long to release its data directory, because it has a lot of memory."""

LOCK_FILE: Final = "lock"
SLAVE_LOCK_PREFIX: Final = "lock-"
_POLL_S: Final = 0.05


def slave_lock(slave: str) -> str:
    """Return the name of the lock file of `slave`."""
    return f"{SLAVE_LOCK_PREFIX}{slave}"


def running_slaves(folder: Path, slaves: Iterable[str]) -> set[str]:
    """Return those of `slaves` that hold their lock in `folder`. Waits a moment for ones that were just killed."""
    deadline = time.monotonic() + LOCK_RELEASE_MS / 1000
    running = {slave for slave in slaves if is_held(folder / slave_lock(slave))}
    while running and time.monotonic() < deadline:
        time.sleep(_POLL_S)
        running = {slave for slave in running if is_held(folder / slave_lock(slave))}
    return running


def is_in_use(folder: Path) -> bool:
    """Return whether a launcher or a master runs in the data directory `folder`."""
    return is_held(folder / LOCK_FILE)


def is_held(path: Path) -> bool:
    """Return whether any process holds a lock on `path`."""
    if not path.is_file():
        return False
    with path.open("rb") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return True
    return False


class DataLock:
    """The lock that one process holds on a data directory, or on the part of one slave, as a context."""

    def __init__(self, folder: Path, name: str = LOCK_FILE) -> None:
        """The folder must exist. Raises OSError if it cannot be written to."""
        self._folder: Final = folder
        self._name: Final = name
        self._descriptor: Final = os.open(folder / name, os.O_RDWR | os.O_CREAT, 0o600)

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        os.close(self._descriptor)

    def take_exclusive(self) -> None:
        """Take the lock exclusively. Raises Rejected while another process holds it."""
        self._take(fcntl.LOCK_EX)

    def share(self) -> None:
        """Take the lock in shared mode. Raises Rejected while another process holds it exclusively."""
        self._take(fcntl.LOCK_SH)

    def _take(self, kind: int) -> None:
        """Take the lock in the mode `kind`, retrying for a moment, because a killed process may still hold it."""
        deadline = time.monotonic() + LOCK_RELEASE_MS / 1000
        while True:
            with contextlib.suppress(BlockingIOError):
                fcntl.flock(self._descriptor, kind | fcntl.LOCK_NB)
                return
            if time.monotonic() > deadline:
                raise Rejected(self._refusal())
            time.sleep(_POLL_S)

    def _refusal(self) -> str:
        holders = self._holders()
        if not holders:
            return f"{self._folder} is in use by another process; stop that process first"
        return (
            f"{self._folder} is in use by a running cluster (process {holders[0]}); "
            f"stop it first with Ctrl-C or `kill {holders[0]}`"
        )

    def _holders(self) -> list[int]:
        """Return the ids of the visible processes that have the lock file open, the oldest first."""
        ours = os.fstat(self._descriptor)
        found = []
        for process in psutil.process_iter():
            with contextlib.suppress(psutil.Error, OSError):  # it has ended, or is another user's
                if any(
                    Path(file.path).name == self._name
                    and os.path.samestat(os.stat(file.path), ours)
                    and (process.pid, file.fd) != (os.getpid(), self._descriptor)
                    for file in process.open_files()
                ):
                    found.append((process.create_time(), process.pid))
        return [pid for _, pid in sorted(found)]
