"""The format of a block file: consecutive block ranges, as followers get them, and the members' certificates.

    QuarkParsec blocks 1    a line with the version of this format
    contents                `BlockFile` as msgpack

A range has no signature if the chain has no producer, or if the cluster couldn't sign at the time.
"""

import re
from collections.abc import Iterator
from typing import Final

import msgspec

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.signed import SignedBlock, rules_after
from quarkparsec.errors import Incompatible, InvalidInput, malformed_as
from quarkparsec.network.block_range import (
    BlockRange,
    authenticate,
    check_bodies,
    check_unhashed_fields,
    decode_verified_root,
    range_bytes_max,
)

FILE_BYTES: Final = 8 * 2**20
"""A block file ends with the range that brings it to this size, so the writer and a restore need little memory."""

FILE_BLOCKS: Final = 4_096
"""A block file also ends with the range that brings it to this many blocks."""

FORMAT_VERSION: Final = 1

_TITLE: Final = b"QuarkParsec blocks "


class BlockFile(msgspec.Struct, frozen=True):
    """The contents of a block file. Its blocks and certificates haven't been verified."""

    genesis_hash: bytes
    ranges: list[bytes]
    """Packed block ranges."""
    certificates: list[bytes]
    """Encoded certificates of these blocks or of earlier ones, in order."""
    follows: bool
    """Whether the cluster that wrote the file was a follower."""

    def encode(self) -> bytes:
        """Encode the file, unencrypted."""
        return b"%b%d\n%b" % (_TITLE, FORMAT_VERSION, msgspec.msgpack.encode(self))

    @classmethod
    def decode(cls, encoded: bytes, genesis: Genesis) -> BlockFile:
        """Decode a block file, which must belong to the chain of `genesis`. Raises InvalidInput, Incompatible."""
        title = re.match(_TITLE + rb"([0-9]{1,9})\n", encoded)
        if title is None:
            raise InvalidInput("it isn't a block file")
        if int(title[1]) != FORMAT_VERSION:
            raise Incompatible(
                f"a block file has format {int(title[1])}, and this release reads format "
                f"{FORMAT_VERSION}; use the release that wrote it"
            )
        with malformed_as(InvalidInput, "it is malformed"):
            file = msgspec.msgpack.decode(memoryview(encoded)[title.end() :], type=cls)
        if file.genesis_hash != genesis.hash:
            raise InvalidInput("it belongs to another chain")
        return file

    def ranges_after(self, first: int, parent: RootBlock) -> Iterator[BlockRange]:
        """Yield the file's block ranges, without the blocks up to `parent`.

        `first` is the number of the file's first block. Raises InvalidInput.
        """
        skipped = parent.number + 1 - first
        for packed in self.ranges:
            whole = BlockRange.unpack(packed, file_bytes_max(parent.shard_count))
            if skipped < len(whole.roots):
                yield BlockRange(whole.roots[skipped:], whole.bodies[skipped:], whole.signature)
            skipped = max(0, skipped - len(whole.roots))


def file_bytes_max(shard_count: int) -> int:
    """Return the size limit of a block file that starts with `shard_count` shards, allowing for a split in it."""
    return 2 * (FILE_BYTES + range_bytes_max(shard_count))


def blocks_in(genesis: Genesis, parent: RootBlock, block_range: BlockRange) -> list[SignedBlock]:
    """Decode the blocks of `block_range`, and verify their hashes and their link to `parent`. Raises InvalidInput.

    A signature must be the producer's, as for a follower. While the chain has no producer, it is ignored.
    """
    if block_range.signature and rules_after(genesis, parent).producer is not None:
        return authenticate(genesis, None, parent, block_range)
    if len(block_range.bodies) != len(block_range.roots):
        raise InvalidInput("bodies are missing")
    blocks = []
    for encoded, bodies in zip(block_range.roots, block_range.bodies, strict=True):
        block = decode_verified_root(encoded)
        if block.header.parent_hash != parent.hash:
            raise InvalidInput(f"its block {block.number} doesn't follow block {parent.number}")
        check_unhashed_fields(block, parent)
        check_bodies(block, bodies)
        blocks.append(SignedBlock(block, tuple(bodies)))
        parent = block
    return blocks
