"""The backup file format, which is written and read as a stream.

    QuarkParsec backup 1    a line with the version of this format
    {"chain_id": …}         a line that describes the backup, so that `head -2` shows it
    sections                the genesis file, the rows of the root chain, and the rows of each shard
    checksum                SHA-256 of everything before it

In version 2, the summary of the genesis file (cluster/configuration/genesis_file.py) follows that file as a further
section. Only large genesis files have one, so that nobody has to hold all their accounts in memory.

A section is a series of pieces, and ends with the length 0. A piece is its length in four bytes, then data compressed
by zlib. The file names no paths, so it can't choose where anything is written. It has no files of LevelDB either,
whose parser isn't made for hostile input.

The checksum is compared before anything but the version is used. It detects accidental damage. Anybody can compute
it, so the reader still limits every size, and the contents must still pass the audit.
"""

import hashlib
import io
import os
import re
import zlib
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from itertools import chain
from pathlib import Path
from typing import Annotated, BinaryIO, Final

import msgspec

from cluster.configuration.genesis_file import Summary
from cluster.disk.durable import FolderSyncUnsupported, write_file
from cluster.disk.workspace import check_backup_reserve
from cluster.limits import COPIED_ROWS_BYTES
from quarkparsec.codec.json_text import GENESIS_LIMITS, read_typed_json
from quarkparsec.errors import MALFORMED, Corrupt, Incompatible, InvalidInput
from quarkparsec.limits import FRAME_BYTES_MAX, SHARDS_MAX
from quarkparsec.versions import check_format
from quarkparsec.wire.copies import Row, pack_rows, unpack_rows

BACKUP_LINE_BYTES_MAX: Final = 1_024
"""The longest header line of a backup. The description takes 200 bytes."""

BACKUP_GENESIS_BYTES_MAX: Final = 512 * 2**20
"""The largest genesis file in any backup, which an audit reads whole. It is enough for five million accounts."""

GENESIS_INFLATION_MAX: Final = 32
"""A genesis file above that limit may be this many times the backup's size. Real files compress far less."""

SUMMARISED_BYTES_MIN: Final = 2**20
"""The smallest genesis file that gets a summary. A smaller one is quick to parse."""

FORMAT_VERSION: Final = 1
SUMMARY_VERSION: Final = 2

_TITLE: Final = b"QuarkParsec backup "
_LENGTH_BYTES: Final = 4
_CHECKSUM_BYTES: Final = 32
_FASTEST: Final = 1
"""The compression level. Hashes and signatures don't shrink at any level."""


class Description(msgspec.Struct, frozen=True):
    """The metadata in the second line of a backup file."""

    chain_id: int
    block: Annotated[int, msgspec.Meta(ge=0, lt=2**62)]
    block_hash: str
    shards: Annotated[int, msgspec.Meta(ge=1, le=SHARDS_MAX)]
    cluster: str
    """The mark of the cluster that it was taken from."""
    data_format: int
    """The data format of the backup's rows (quarkparsec/versions.py)."""

    def __str__(self) -> str:
        return f"chain {self.chain_id} up to block {self.block} ({self.block_hash})"


def write_backup(
    path: Path,
    description: Description,
    genesis: Iterable[bytes],
    databases: Iterable[Iterable[Row]],
    summary: Summary | None = None,
) -> None:
    """Write a new backup file at `path` durably, readable only by its owner. Raises OSError, DiskFull."""
    parts = _with_checksum(_parts(description, genesis, databases, summary), path.parent)
    with suppress(FolderSyncUnsupported):  # backups often go to a network share
        write_file(path, parts, private=True, replace=False)


def _with_checksum(parts: Iterable[bytes], folder: Path) -> Iterator[bytes]:
    """Yield `parts`, then their SHA-256. Raises DiskFull if `folder` runs low on space."""
    checksum = hashlib.sha256()
    for part in parts:
        check_backup_reserve(folder)
        checksum.update(part)
        yield part
    yield checksum.digest()


def _parts(
    description: Description,
    genesis: Iterable[bytes],
    databases: Iterable[Iterable[Row]],
    summary: Summary | None,
) -> Iterator[bytes]:
    """Yield the bytes of a backup file up to its checksum: the two header lines, and the compressed sections."""
    version = FORMAT_VERSION if summary is None else SUMMARY_VERSION
    yield b"%b%d\n%b\n" % (_TITLE, version, msgspec.json.encode(description))
    texts = (
        [genesis]
        if summary is None
        else [genesis, pieces_of(io.BytesIO(msgspec.json.encode(summary)))]
    )
    for section in chain(texts, map(_packed, databases)):
        for piece in section:
            compressed = zlib.compress(piece, _FASTEST)
            yield len(compressed).to_bytes(_LENGTH_BYTES, "big") + compressed
        yield bytes(_LENGTH_BYTES)


def pieces_of(file: BinaryIO) -> Iterator[bytes]:
    """Return the rest of `file` in pieces of `COPIED_ROWS_BYTES`."""
    return iter(partial(file.read, COPIED_ROWS_BYTES), b"")


def _packed(rows: Iterable[Row]) -> Iterator[bytes]:
    """Encode `rows` in pieces of about `COPIED_ROWS_BYTES`."""
    piece: list[Row] = []
    size_bytes = 0
    for key, value in rows:
        piece.append((key, value))
        size_bytes += len(key) + len(value)
        if size_bytes >= COPIED_ROWS_BYTES:
            yield pack_rows(piece)
            piece, size_bytes = [], 0
    yield pack_rows(piece)


@contextmanager
def open_backup(path: Path) -> Iterator[BackupReader]:
    """Open the backup `path`, and verify its checksum. Raises Corrupt, Incompatible, InvalidInput, OSError."""
    if path.exists() and not path.is_file():
        raise InvalidInput(f"{path} is not a file; name the file of one backup")
    with path.open("rb") as file:
        yield BackupReader(file)


class BackupReader:
    """Reads the databases of a backup in their order. All methods raise Corrupt."""

    def __init__(self, file: BinaryIO, name: str = "") -> None:
        """Verify the checksum of `file`, and read its header. `name` replaces the file's name in errors."""
        self._file: Final = file
        self._name: Final = name or file.name
        self._end: Final = os.fstat(file.fileno()).st_size - _CHECKSUM_BYTES
        plausible = min(GENESIS_INFLATION_MAX * self._end, GENESIS_LIMITS.bytes_max)
        self._genesis_bytes_max: Final = max(BACKUP_GENESIS_BYTES_MAX, plausible)
        version = self._read_version()
        self._verify_checksum()
        self.description: Final = self._read_description()
        check_format(self._name, b"%d" % self.description.data_format)
        self._genesis_at: Final = file.tell()
        self.skip_databases(1)
        self.summary: Final = self._read_summary() if version == SUMMARY_VERSION else None
        """The summary of the genesis file, if that is a large one."""

    def genesis_pieces(self) -> Iterator[bytes]:
        """Yield the text of the genesis file in pieces. Nothing else may be read until the iteration has ended."""
        position, size_bytes = self._file.tell(), 0
        self._file.seek(self._genesis_at)
        for piece in self._section():
            size_bytes += len(piece)
            if size_bytes > self._genesis_bytes_max:
                raise self._corruption_error("its genesis file is too large")
            yield piece
        self._file.seek(position)

    @property
    def genesis(self) -> bytes:
        """The whole genesis file, in one piece."""
        return b"".join(self.genesis_pieces())

    def next_database(self) -> Iterator[list[Row]]:
        """Yield the rows of the next database, one piece at a time."""
        for piece in self._section():
            try:
                yield unpack_rows(piece)
            except InvalidInput as error:
                raise self._corruption_error("some rows are malformed") from error

    def skip_databases(self, count: int) -> None:
        """Skip the next `count` sections without decompressing them."""
        for _ in range(count):
            while length := self._read_length():
                self._file.seek(length, os.SEEK_CUR)

    def check_at_end(self) -> None:
        """Raise Corrupt unless only the checksum is left to read."""
        if self._file.tell() != self._end:
            raise self._corruption_error("something follows the last shard")

    def _read_version(self) -> int:
        line = self._file.readline(BACKUP_LINE_BYTES_MAX)
        found = re.fullmatch(_TITLE + rb"([0-9]{1,9})\n", line)
        if line.startswith(b"age-encryption.org/"):
            raise Corrupt(f"{self._name} is encrypted; first decrypt it with `age --decrypt`")
        if found is None:
            raise Corrupt(f"{self._name} is not a QuarkParsec backup")
        if int(found[1]) not in (FORMAT_VERSION, SUMMARY_VERSION):
            raise Incompatible(
                f"{self._name} has format {int(found[1])}, and this release reads formats "
                f"{FORMAT_VERSION} and {SUMMARY_VERSION}; use the release that made the backup"
            )
        return int(found[1])

    def _verify_checksum(self) -> None:
        position, checksum = self._file.tell(), hashlib.sha256()
        self._file.seek(0)
        for start in range(0, self._end, COPIED_ROWS_BYTES):
            checksum.update(self._file.read(min(COPIED_ROWS_BYTES, self._end - start)))
        if self._file.read(_CHECKSUM_BYTES) != checksum.digest():
            raise self._corruption_error("its checksum is wrong, so it was cut short or changed")
        self._file.seek(position)

    def _read_description(self) -> Description:
        line = self._file.readline(BACKUP_LINE_BYTES_MAX)
        try:
            return read_typed_json(line, Description)
        except MALFORMED as error:
            raise self._corruption_error("its description is malformed") from error

    def _read_summary(self) -> Summary:
        text, checksum = bytearray(), hashlib.sha256()
        for piece in self._section():
            text += piece
            if len(text) > self._genesis_bytes_max:
                raise self._corruption_error("the summary of its genesis file is too large")
        for piece in self.genesis_pieces():
            checksum.update(piece)
        try:
            summary = read_typed_json(bytes(text), Summary, GENESIS_LIMITS)
        except MALFORMED as error:
            raise self._corruption_error("the summary of its genesis file is malformed") from error
        if summary.sha256 != checksum.digest():
            raise self._corruption_error("the summary is of another genesis file")
        return summary

    def _section(self) -> Iterator[bytes]:
        """Yield the decompressed pieces of the next section."""
        while length := self._read_length():
            inflater = zlib.decompressobj()
            try:
                piece = inflater.decompress(self._file.read(length), FRAME_BYTES_MAX)
            except zlib.error as error:
                raise self._corruption_error("a piece is malformed") from error
            if not inflater.eof:
                raise self._corruption_error("a piece is too large, or incomplete")
            yield piece

    def _read_length(self) -> int:
        length = int.from_bytes(self._file.read(_LENGTH_BYTES), "big")
        if length > min(FRAME_BYTES_MAX, self._end - self._file.tell()):
            raise self._corruption_error("a piece is too large, or missing")
        return length

    def _corruption_error(self, reason: str) -> Corrupt:
        """Build the error for a file that is damaged for this `reason`."""
        return Corrupt(f"{self._name} is damaged: {reason}")
