"""The store of a running node: LevelDB, opened so that it can't hide corruption.

With LevelDB's defaults, one flipped bit can look like a missing key. Paranoid checks at open, and checksums on every
read, turn that into an error, which is raised as `Damaged`. The process then stops using the database until it is
repaired. A full disk isn't corruption. But after a write has failed because of it, LevelDB refuses all writes until
the database is reopened.

A database in another release's format isn't opened, so no process or tool can take it for a damaged one.

The memory that a database may take is set when it is opened, from the number of shards in the process at that time.
If there are more shards later, it keeps its memory until the next start.

Tables aren't compressed. Most bytes are hashes, and trying to compress them took most of the time of a compaction.

Compactions run in a thread of LevelDB, at a lower priority than the threads that work on blocks. After a split, every
database compacts for seconds, because the halves share tables, and otherwise root blocks would wait for that. LevelDB
has one such thread per process, and starts it when it is first needed. On Linux, a thread inherits the priority of
the thread that started it. On other systems, only processes have priorities, so there the compactions keep the normal
one. Linux divides the cores among sessions first (autogroups), and then among the threads of each session. So the
launcher keeps all processes of a cluster in one session.
"""

from __future__ import annotations

import errno
import os
import sys
import threading
from collections.abc import Callable, Iterator, Mapping
from functools import cache, partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

import plyvel

from cluster.disk.cursor import Cursor
from cluster.disk.manifest import CURRENT
from cluster.limits import STORE_BUFFER_BYTES_MAX, STORE_BUFFER_BYTES_MIN, STORE_CACHE_BYTES
from quarkparsec.cache import share_of_room
from quarkparsec.errors import Damaged, DiskFull, Incompatible, Unavailable
from quarkparsec.versions import FORMAT_ROW, check_format

BLOOM_FILTER_BITS: Final = 10

NICENESS: Final = 10
"""While all cores are busy, compactions get a tenth of one. If that isn't enough, writers have to wait for them,
which frees the cores."""

_NO_SPACE: Final = os.strerror(errno.ENOSPC)
"""LevelDB's message when the disk is full. Nothing else distinguishes this error."""

_AFTER_EVERY_KEY: Final = b"\xff" * 64


class LevelDBReader:
    """Reads from a database or from one of its snapshots."""

    def __init__(self, source: Any, look_up: Callable[[bytes], bytes | None]) -> None:
        self._source = source
        self._look_up: Final = look_up

    def get(self, key: bytes) -> bytes | None:
        try:
            return self._look_up(key)
        except plyvel.Error as error:
            raise Damaged(f"LevelDB cannot read: {_message(error)}") from error

    def scan(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        try:
            with self._source.iterator(start=start, stop=stop, verify_checksums=True) as entries:
                yield from entries
        except plyvel.Error as error:
            raise Damaged(f"LevelDB cannot read: {_message(error)}") from error


class LevelDBStore(LevelDBReader):
    """One LevelDB database. Only one process can open it at a time."""

    def __init__(self, path: Path, sharers: int = 1) -> None:
        """`sharers` is the number of databases that share this process's memory. Raises Incompatible."""
        self.path: Final = path
        path.mkdir(parents=True, exist_ok=True)
        start_compactor()
        database = _open(path, sharers)
        self._cursor: Final = Cursor(database)
        super().__init__(database, self._cursor.get)
        try:
            if (mark := self.get(FORMAT_ROW)) is not None:
                check_format(f"the database {path.name}", mark)
        except Damaged:
            pass  # an audit or a repair still reads the other rows
        except Incompatible:
            self.close()
            raise

    def write(self, batch: Mapping[bytes, bytes | None], *, sync: bool) -> None:
        try:
            with (
                self._cursor.put_away(),
                self._source.write_batch(transaction=True, sync=sync) as writer,
            ):
                for key, value in batch.items():
                    if value is None:
                        writer.delete(key)
                    else:
                        writer.put(key, value)
        except plyvel.Error as error:
            _check_disk_is_full(self.path, error)
            raise Damaged(f"LevelDB cannot write: {_message(error)}") from error

    def size_bytes(self) -> int:
        """The approximate size of the database on disk, perhaps without the latest writes."""
        return int(self._source.approximate_size(b"", b"\xff"))

    def flush(self) -> None:
        """Write everything that is only in the log to a table. Other writes can continue meanwhile.

        This compacts an empty range after every key, because LevelDB flushes its memory before any compaction.
        """
        self._source.compact_range(start=_AFTER_EVERY_KEY, stop=_AFTER_EVERY_KEY)

    def snapshot(self) -> LevelDBReader:
        snapshot = self._source.snapshot()
        return LevelDBReader(snapshot, partial(snapshot.get, verify_checksums=True))

    def close(self) -> None:
        with self._cursor.put_away():
            self._source.close()


def _open(path: Path, sharers: int) -> Any:
    buffer = max(share_of_room(STORE_BUFFER_BYTES_MAX, sharers), STORE_BUFFER_BYTES_MIN)
    _check_has_current(path)
    try:
        return plyvel.DB(
            str(path),
            create_if_missing=True,
            paranoid_checks=True,
            bloom_filter_bits=BLOOM_FILTER_BITS,
            lru_cache_size=share_of_room(STORE_CACHE_BYTES, sharers),
            write_buffer_size=buffer,
            compression=None,
        )
    except plyvel.IOError as error:
        _check_disk_is_full(path, error)
        raise Unavailable(
            f"{path} is in use by another process, or can't be opened: {_message(error)}"
        ) from error
    except plyvel.Error as error:
        raise Damaged(f"LevelDB can't open {path}: {_message(error)}") from error


def _check_has_current(path: Path) -> None:
    """Raise Damaged if the folder has data but no CURRENT file: LevelDB would delete the data and start anew."""
    if not (path / CURRENT).exists() and any(path.glob("[0-9]*.*")):
        raise Damaged(f"{path} has lost its file {CURRENT}; restore it from a copy of the folder")


def _check_disk_is_full(path: Path, error: plyvel.Error) -> None:
    """Raise DiskFull if that is the reason for LevelDB's error."""
    if _NO_SPACE in _message(error):
        raise DiskFull(f"the disk of {path.name} is full") from error


def _message(error: plyvel.Error) -> str:
    """LevelDB's message, which plyvel returns as bytes."""
    return " ".join(one.decode() if isinstance(one, bytes) else str(one) for one in error.args)


@cache
def start_compactor() -> None:
    """Start LevelDB's thread, once per process. This must happen before the first write to any database."""
    if sys.platform == "linux":
        starter = threading.Thread(target=_start_at_low_priority, name="compactor")
        starter.start()
        starter.join()


def _start_at_low_priority() -> None:
    os.setpriority(os.PRIO_PROCESS, threading.get_native_id(), NICENESS)
    with TemporaryDirectory(prefix="quarkparsec-") as folder:
        database = plyvel.DB(str(Path(folder)), create_if_missing=True)
        database.compact_range()
        database.close()
