"""The tables and logs that belong to a LevelDB database at one moment, according to its manifest.

A database's folder also holds old files that no longer belong to it, and new ones that don't belong to it yet, such
as a table that a compaction is writing. Only the manifest distinguishes them. It is a log of edits. Each edit lists
the tables that were added and deleted, and the first log with writes that aren't in tables yet. For the format, see
LevelDB's db/version_edit.cc.

Checksums aren't verified here, because LevelDB does that when it opens the database.
"""

from pathlib import Path
from typing import Final, NamedTuple

from cluster.disk.records import read_records
from quarkparsec.errors import Corrupt

CURRENT: Final = "CURRENT"
"""The file that names the manifest."""

TABLE_SUFFIXES: Final = (".ldb", ".sst")
"""Old releases of LevelDB used the second one."""

_COMPARATOR, _LOG_NUMBER, _NEXT_FILE, _LAST_SEQUENCE = 1, 2, 3, 4
_COMPACT_POINTER, _DELETED_FILE, _NEW_FILE, _PREVIOUS_LOG = 5, 6, 7, 9


class Manifest(NamedTuple):
    """The complete records of a manifest."""

    name: str
    encoded: bytes
    tables: dict[int, int]
    """Number → size in bytes, of each table that belongs to the database."""
    log_number: int
    """Everything in logs with smaller numbers is also in tables."""


def read_manifest(database: Path) -> Manifest:
    """Read the manifest of a database, which may be open. Raises Corrupt."""
    name = (database / CURRENT).read_text().strip()
    encoded = (database / name).read_bytes()
    tables: dict[int, int] = {}
    log_number = end = 0
    for record, end in read_records(encoded, len(encoded)):  # noqa: B007 - the last `end` is used below
        edit = _Edit(record)
        for number in edit.deleted:
            tables.pop(number, None)
        tables |= edit.added
        log_number = edit.log_number or log_number
    return Manifest(name, encoded[:end], tables, log_number)


def logs_of(database: Path, first: int = 0) -> list[Path]:
    """Return the log files of `database` from number `first` on, the oldest first."""
    numbered = sorted(
        (int(log.stem), log) for log in database.glob("*.log") if log.stem.isdecimal()
    )
    return [log for number, log in numbered if number >= first]


class _Edit:
    """One record of a manifest."""

    def __init__(self, record: bytes) -> None:
        self.added: Final[dict[int, int]] = {}
        self.deleted: Final[set[int]] = set()
        self.log_number = 0
        self._record: Final = record
        self._at = 0
        while self._at < len(record):
            self._read_field(self._number())

    def _read_field(self, tag: int) -> None:
        if tag == _NEW_FILE:
            _level, number, size = self._number(), self._number(), self._number()
            self._skip_bytes()
            self._skip_bytes()
            self.added[number] = size
        elif tag == _DELETED_FILE:
            _level, number = self._number(), self._number()
            self.deleted.add(number)
        elif tag == _LOG_NUMBER:
            self.log_number = self._number()
        elif tag == _COMPACT_POINTER:
            self._number()
            self._skip_bytes()
        elif tag == _COMPARATOR:
            self._skip_bytes()
        elif tag in (_NEXT_FILE, _LAST_SEQUENCE, _PREVIOUS_LOG):
            self._number()
        else:
            raise Corrupt(f"a manifest has the unknown field {tag}")

    def _number(self) -> int:
        """Read a varint: seven bits per byte, the lowest first."""
        number = shift = 0
        while True:
            if self._at >= len(self._record):
                raise Corrupt("a manifest ends within a number")
            byte = self._record[self._at]
            self._at += 1
            number |= (byte & 0x7F) << shift
            shift += 7
            if byte < 0x80:
                return number

    def _skip_bytes(self) -> None:
        length = self._number()
        self._at += length
