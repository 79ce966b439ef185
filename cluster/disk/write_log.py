"""Makes LevelDB's logs keep the promise of `quarkparsec.primitives.store`: a power cut leaves a prefix of the writes.

LevelDB appends each batch to a log. When its write buffer is full, it begins a new log, and doesn't sync the old one.
A power cut could then keep later writes and lose earlier ones. Syncing the old log afterwards is too late, because
the kernel may write the new one first. So an empty batch goes before every batch. If the buffer is full, the empty
one begins the new log, and the old log is synced before the real batch is written. An empty batch takes no room in
the buffer, so the real one never begins a log.

An extended attribute of each log says how many of its bytes were synced. That tells a torn tail from damage when the
database is opened again. The attribute itself isn't synced, so after a power cut it may be smaller than it could be.
Copies of a log have none, and neither do logs on a file system without such attributes.
"""

import contextlib
import os
import sys
import weakref
from pathlib import Path
from typing import Any, Final

from cluster.disk.durable import sync_folder
from cluster.disk.manifest import logs_of

_SYNCED_BYTES: Final = "user.quarkparsec.synced"


class WriteLog:
    """The newest log of an open database, for one thread at a time. Raises OSError, and plyvel's errors."""

    def __init__(self, database: Any, folder: Path) -> None:
        """Attach to a `database` that has just been opened, and make everything in it durable."""
        self._database: Final = database
        self._folder: Final = folder
        self.size_bytes = 0
        """The size of the log after the last write batch."""
        self._begin()

    def append(self, batch: Any, *, sync: bool) -> None:
        """Write a batch of plyvel. `sync` says whether it was made with that option."""
        size_bytes = self._size_bytes()
        self._database.write_batch().write()
        if self._size_bytes() == size_bytes:  # the empty batch went to a new log
            self.sync()
            self.close()
            self._begin()
        batch.write()
        self.size_bytes = self._size_bytes()
        if sync:
            self._note_synced(self.size_bytes)

    def sync(self) -> None:
        """Make all writes so far durable."""
        os.fsync(self._descriptor)
        self._note_synced(self._size_bytes())

    def close(self) -> None:
        """Close the log without syncing it."""
        self._close()

    def _begin(self) -> None:
        """Open the newest log, and make its name and its attribute durable.

        LevelDB doesn't sync the folder after it has created a log, or has named a new manifest in CURRENT.
        """
        self._descriptor = os.open(logs_of(self._folder)[-1], os.O_RDONLY)
        self._close = weakref.finalize(self, os.close, self._descriptor)
        self._note_synced(0)
        os.fsync(self._descriptor)
        sync_folder(self._folder)

    def _size_bytes(self) -> int:
        return os.lseek(self._descriptor, 0, os.SEEK_END)  # cheaper than fstat

    def _note_synced(self, size_bytes: int) -> None:
        if sys.platform == "linux":
            with contextlib.suppress(OSError):  # a smaller number, or none, is still true
                os.setxattr(self._descriptor, _SYNCED_BYTES, size_bytes.to_bytes(8))


def synced_bytes(log: Path) -> int | None:
    """Return a lower bound on the synced bytes of `log`, or None if it has no such attribute."""
    if sys.platform == "linux":
        with contextlib.suppress(OSError):
            return int.from_bytes(os.getxattr(log, _SYNCED_BYTES))
    return None
