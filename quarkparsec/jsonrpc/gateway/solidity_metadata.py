"""Finds the sources that a contract's code names.

solc ends the code with the IPFS hash of its *metadata*, a JSON file with the Keccak-256 hash of every source. So
nobody can attach other sources to a contract than its author did. That doesn't prove that the code was compiled from
them: an author can end any code with any hash.
"""

import re
from collections.abc import Sequence
from hashlib import sha256
from typing import Final

import msgspec

from quarkparsec.codec.json_text import read_typed_json
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import MALFORMED, Rejected

SOURCE_BYTES_MAX: Final = 2**20
"""All sources of a contract: 40 times the largest code."""

_CHUNK_BYTES: Final = 2**18
"""IPFS hashes a longer file as a tree."""

_IPFS_ENTRY: Final = re.compile(rb"[\xa1-\xa3]\x64ipfs\x58\x22\x12\x20(.{32})", re.DOTALL)
"""The start of solc's metadata in CBOR: a map whose first key is "ipfs", with a SHA-256 multihash."""


class _SourceEntry(msgspec.Struct):
    keccak256: str
    content: str = ""


class _CompilerEntry(msgspec.Struct):
    version: str


class _Metadata(msgspec.Struct):
    compiler: _CompilerEntry
    sources: dict[str, _SourceEntry]


class NamedSources(msgspec.Struct, frozen=True):
    """The compiler's version, the text of each file by its path, and the text of the metadata, which has the ABI."""

    compiler: str
    files: dict[str, str]
    metadata: str


def metadata_hash(code: bytes) -> bytes | None:
    """Return the IPFS hash of the metadata at the end of `code`, or None. The last two bytes are the length of that
    trailer.
    """
    found = _IPFS_ENTRY.match(code[-2 - int.from_bytes(code[-2:]) : -2])
    return found[1] if found else None


def find_sources(wanted: bytes, texts: Sequence[str]) -> NamedSources:
    """Pick from `texts` the metadata with the hash `wanted`, and all its sources. Raises Rejected."""
    text, metadata = _find_metadata(wanted, texts)
    offered = [*texts, *(entry.content for entry in metadata.sources.values())]
    # as forge compiles them
    offered += [source.replace("\r\n", "\n") for source in offered if "\r\n" in source]
    by_hash = {data(keccak(source.encode())): source for source in offered}
    files, size_bytes = {}, 0
    for path, entry in metadata.sources.items():
        if entry.keccak256 not in by_hash:
            raise Rejected(f"{path} is missing, or has changed since it was compiled")
        files[path] = by_hash[entry.keccak256]
        size_bytes += len(msgspec.json.encode(files[path]))
        if size_bytes > SOURCE_BYTES_MAX:
            raise Rejected(f"the contract's source files are larger than {SOURCE_BYTES_MAX} bytes")
    return NamedSources(metadata.compiler.version, files, text)


def ipfs_hash(file: bytes) -> bytes:
    """Return the IPFS hash of a `file` of one chunk: a UnixFS record in a DAG node, both in protobuf."""
    size = _varint(len(file))
    record = b"\x08\x02\x12" + size + file + b"\x18" + size
    return sha256(b"\x0a" + _varint(len(record)) + record).digest()


def _find_metadata(wanted: bytes, texts: Sequence[str]) -> tuple[str, _Metadata]:
    for text in texts:
        file = text.strip().encode()
        if len(file) <= _CHUNK_BYTES and ipfs_hash(file) == wanted:
            try:
                return text.strip(), read_typed_json(file, _Metadata)
            except MALFORMED as error:
                raise Rejected("the code names a file that isn't solc's metadata") from error
    raise Rejected(
        "none of these files has the metadata that the code names, or it is over 256 KB"
    )


def _varint(number: int) -> bytes:
    rest, low = divmod(number, 0x80)
    return bytes((low | 0x80,)) + _varint(rest) if rest else bytes((low,))
