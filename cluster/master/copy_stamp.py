"""Copy detection: notices that the database of a member's master was restored from a file backup.

The database names an empty file beside its tables, the *stamp*, and what no copy of that file keeps: its inode and
its birth time. Where the system has no birth time, the time of the inode's last change has to do.

A restore over the same folder leaves alone the files that are still there. So while the member signs, the stamp is
replaced now and then by one with another name, and a restore has to create its own anew.
"""

import asyncio
import contextlib
import ctypes
import logging
import os
import secrets
import struct
from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from cluster.disk.durable import delete_file, write_file
from quarkparsec.errors import Corrupt, DiskFault, malformed_as
from quarkparsec.primitives.store import Reader, Store
from quarkparsec.root.store import ATTESTED_ROW, STAMP_ROW, RootStore

RENEW_MS: Final = 10_000
"""How often a stamp is replaced at most. That takes four syncs."""

_POLL_S: Final = 1.0
_PREFIX: Final = "stamp-"

# Python's `stat` has no birth time on Linux. See statx(2).
_statx: Final = getattr(ctypes.CDLL(None), "statx", None)
_AT_FDCWD, _STATX_BTIME = -100, 0x800
_MASK_AND_BIRTH: Final = struct.Struct("=I76xqI164x")

log = logging.getLogger("members")


class _Inode(NamedTuple):
    number: int
    born_ns: int
    """The birth time; 0 if the system doesn't provide it."""
    changed_ns: int

    def is_same(self, other: _Inode) -> bool:
        if self.born_ns and other.born_ns:
            return (self.number, self.born_ns) == (other.number, other.born_ns)
        # Such a file system may number its inodes anew with each mount.
        return self.changed_ns == other.changed_ns


class _Stamp(NamedTuple):
    name: str
    inode: _Inode
    copied_term: int | None


def copied_term(reader: Reader) -> int | None:
    """Return the term in which the master's files were last found to be a copy, or None. Raises Corrupt."""
    stamp = _read(reader)
    return None if stamp is None else stamp.copied_term


class CopyStamp:
    """The stamp of one master's database. There is none until a member's key has been added."""

    def __init__(self, folder: Path, database: Store) -> None:
        """Note in the database whether it is a copy, before the next term begins. Raises Corrupt, DiskFault."""
        self._folder: Final = folder
        self._database: Final = database
        self._attested: bytes | None = None
        """What the members had signed when the stamp was last replaced."""
        if (stamp := _read(database)) is None:
            return
        with contextlib.suppress(OSError):
            if stamp.inode.is_same(_inode_of(folder / stamp.name)):
                return
        self._write(stamp._replace(copied_term=RootStore(database).term()))

    async def run(self) -> None:
        """Renew the stamp regularly until the task is cancelled, and once more then."""
        try:
            while True:
                if not self._is_due:
                    await asyncio.sleep(_POLL_S)
                    continue
                renewal = asyncio.create_task(asyncio.to_thread(self.renew))
                try:
                    await asyncio.shield(renewal)
                finally:
                    await renewal  # the database must outlast the thread
                await asyncio.sleep(RENEW_MS / 1000)
        finally:
            self.renew()

    def renew(self) -> None:
        """Replace the stamp, if a key has signed since the last time. A crash leaves the old one or the new one."""
        if not self._is_due:
            return
        attested = self._database.get(ATTESTED_ROW)
        path = self._folder / f"{_PREFIX}{secrets.token_hex(8)}"
        try:
            write_file(path, b"")
            self._write(_Stamp(path.name, _inode_of(path), copied_term(self._database)))
            for former in set(self._folder.glob(f"{_PREFIX}*")) - {path}:
                delete_file(former)
        except (OSError, DiskFault) as error:
            log.warning("%s can't be written: %s; check the disk", path, error)
        else:
            self._attested = attested

    @property
    def _is_due(self) -> bool:
        return self._database.get(ATTESTED_ROW) != self._attested

    def _write(self, stamp: _Stamp) -> None:
        self._database.write({STAMP_ROW: msgspec.msgpack.encode(stamp)}, sync=True)


def _read(reader: Reader) -> _Stamp | None:
    row = reader.get(STAMP_ROW)
    with malformed_as(Corrupt, "the stamp of the database"):
        return None if row is None else msgspec.msgpack.decode(row, type=_Stamp)


def _inode_of(path: Path) -> _Inode:
    status, found = path.stat(), ctypes.create_string_buffer(_MASK_AND_BIRTH.size)
    born_ns = int(getattr(status, "st_birthtime", 0) * 10**9)
    if _statx is not None and not _statx(_AT_FDCWD, os.fsencode(path), 0, _STATX_BTIME, found):
        mask, seconds, nanoseconds = _MASK_AND_BIRTH.unpack(found.raw)
        born_ns = seconds * 10**9 + nanoseconds if mask & _STATX_BTIME else 0
    return _Inode(status.st_ino, born_ns, status.st_ctime_ns)
