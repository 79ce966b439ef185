"""Reads files and pipes up to a limit. A wrong path may name a backup, or a device without an end.

A file that is past its limit raises OSError, so callers report that like any other reason why a file can't be read.
"""

import errno
import io
import json
import os
import stat
from pathlib import Path
from typing import IO, Final, NamedTuple

from quarkparsec.codec.json_text import GENESIS_LIMITS, USUAL_LIMITS

_MIB: Final = 2**20
_GZIP_MAGIC: Final = b"\x1f\x8b"


class FileKind(NamedTuple):
    """A kind of file: its name in error messages, and its maximum size."""

    name: str
    bytes_max: int
    is_json: bool = False


SECRET: Final = FileKind("a key or a password", _MIB)
"""A keystore has 500 bytes."""
TOKEN: Final = FileKind("a token or a signature", _MIB)
"""Servers take no token of more than some KB."""
LUA_SOURCE: Final = FileKind("a contract in Lua", _MIB)
"""The source becomes the contract's code, which has a far lower limit."""
PROPOSAL: Final = FileKind("a proposal", 4 * _MIB)
"""A proposal in which all lists of accounts are full has about 200 KB."""
ADDRESS_LIST: Final = FileKind("a list of addresses", 4 * _MIB)
"""A full list leaves 4 KB for the comment on each address."""
PEM: Final = FileKind("certificates or their key", 4 * _MIB)
"""All authorities that a system trusts take about 200 KB."""
NOTE: Final = FileKind("a note of the node", 16 * _MIB)
"""The small files of a data directory, such as markers, etcd's settings and the topology."""
WITHDRAWALS: Final = FileKind("a list of withdrawn tokens", 64 * _MIB)
"""Enough for about a million tokens."""
JSON_TEXT: Final = FileKind("JSON", USUAL_LIMITS.bytes_max, is_json=True)
GENESIS_TEXT: Final = FileKind("a genesis file", GENESIS_LIMITS.bytes_max, is_json=True)


class UnfitFile(OSError):
    """A file is too large for its kind, or clearly of another kind."""

    def __init__(self, name: Path | str, reason: str) -> None:
        super().__init__(errno.EINVAL, reason, str(name))

    def __str__(self) -> str:
        return f"cannot read {self.filename}: {self.strerror}"


def read_file(path: Path, kind: FileKind) -> bytes:
    """Read a whole file or pipe. Raises OSError."""
    with path.open("rb") as file:
        check_size(path, os.fstat(file.fileno()).st_size, kind)
        return read_stream(file, path, kind)


def read_stream(stream: IO[bytes], name: Path | str, kind: FileKind) -> bytes:
    """Read a stream of unknown size to its end. Errors call the stream `name`. Raises OSError."""
    try:
        with io.BytesIO() as contents:
            while piece := stream.read(_MIB):
                # JSON's limits may exceed the memory, so don't go on with what can't be JSON.
                if (
                    kind.is_json
                    and not contents.tell()
                    and len(piece) == _MIB
                    and _is_binary(piece)
                ):
                    raise UnfitFile(name, f"it holds binary data, not {kind.name}")
                check_size(name, contents.tell() + len(piece), kind)
                contents.write(piece)
            return contents.getvalue()
    except MemoryError:
        raise UnfitFile(name, "it is too large for the available memory") from None


def checked_path(path: Path | str, kind: FileKind) -> str:
    """Return a path for a library that reads the file itself, if the file is within its limit. Raises OSError."""
    status = Path(path).stat()
    if not (stat.S_ISREG(status.st_mode) or stat.S_ISFIFO(status.st_mode)):
        raise UnfitFile(path, "it is neither a regular file nor a pipe")
    check_size(path, status.st_size, kind)
    return str(path)


def check_size(name: Path | str, size_bytes: int, kind: FileKind) -> None:
    """Raise UnfitFile if `size_bytes` exceeds the limit for this `kind` of file. The error calls the file `name`."""
    if size_bytes > kind.bytes_max:
        raise UnfitFile(
            name, f"it is too large for {kind.name}, with more than {kind.bytes_max:,} bytes"
        )


def _is_binary(beginning: bytes) -> bool:
    text = beginning.decode(json.detect_encoding(beginning), errors="replace")
    return "\0" in text and not beginning.startswith(_GZIP_MAGIC)
