"""Storage encoding of root blocks. A block in execution order (data format 6 and later, a "true" block below) is
compressed, and refers to earlier rows for what it only repeats.

    0xc0 …      the block's own encoding: block 0, and those of data format 5 or earlier
    0 ‖ body    an empty block; in place of its summaries, the number of its *base*, the last block of any shard
    1 ‖ body    any other block
    2 ‖ body    a *landmark*, which pruning keeps

A body is the block's encoding, deflated. So an empty block has the same size at any number of shards. Unless the
block is a landmark, rules with lists are replaced by the number of the block that they begin with.

Landmarks are the blocks that say more than what happened in them: those that create contracts (`directory`), split
the shards, or are the first or the last with some rules. They refer to no other row.
"""

import zlib
from collections.abc import Callable
from functools import lru_cache
from typing import Final

from quarkparsec.chain.block import SWEEP_BEGINS, SWEPT, RootBlock, ShardSummary
from quarkparsec.chain.header import EMPTY_REQUESTS_HASH
from quarkparsec.chain.rules import ChainRules
from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import EMPTY_OMMERS_HASH, EMPTY_TRIE_ROOT
from quarkparsec.errors import InvalidInput
from quarkparsec.limits import FRAME_BYTES_MAX, SHARDS_MAX
from quarkparsec.types import Epoch

EMPTY: Final = b"\0"
_BUSY: Final = b"\1"
_LANDMARK: Final = b"\2"

_SUMMARIES: Final = 6
_RULES: Final = 7
_NUMBER: Final = 8
"""The indexes of the summaries and the rules in a block's RLP list, and of the block number in a header's."""

_HEADER_BYTES_MAX: Final = 1_024
"""The maximum size of an encoded header, including the RLP prefix of the block that it starts."""

_DICTIONARY: Final = b"\xa0".join((b"", EMPTY_OMMERS_HASH, EMPTY_REQUESTS_HASH, EMPTY_TRIE_ROOT))
"""The preset dictionary for deflate: hashes that most headers contain. It is part of the data format."""

_DEFLATE: Final = -15
_FASTEST: Final = 1

ReadRow = Callable[[int], bytes | None]
"""Returns the stored row of the root block with the given number, or None."""


def encode_row(block: RootBlock) -> bytes:
    """Encode `block` for the database: compress it, and replace the fields that only repeat an earlier block by that
    block's number. Blocks from before data format 6 are stored as plain RLP."""
    if block.rules is None:
        return block.encode()
    if outlasts_pruning(block):
        return _pack(_LANDMARK, block.encode())
    body = block.encode()
    if block.rules.has_lists:
        body = _with_reference(body, _RULES, block.rules.since)
    if block.participants or any(summary.sweep != SWEPT for summary in block.summaries):
        return _pack(_BUSY, body)
    return _pack(EMPTY, _with_reference(body, _SUMMARIES, _base(block)))


def decode_row(row: bytes, read: ReadRow) -> RootBlock:
    """Decode the stored `row` of a block, using `read` to fetch the earlier rows that it refers to. Raises
    InvalidInput, also if such a row is missing."""
    if row[:1] not in (EMPTY, _BUSY):
        return RootBlock.decode(unpack(row))
    fields = _fields(row)
    if row[:1] == EMPTY:
        fields[_SUMMARIES] = _carried_over(_referred(fields[_SUMMARIES], read))
    if len(fields) > _RULES and fields[_RULES][0] < 0xC0:
        fields[_RULES] = _rules_in(_referred(fields[_RULES], read))
    return RootBlock.decode(rlp.encode_sequence(fields))


def header_in(row: bytes) -> bytes:
    """Return the encoded header from a block's `row`, without inflating or decoding the rest. Raises InvalidInput."""
    start = unpack(row, _HEADER_BYTES_MAX)
    at = rlp.list_payload_offset(start) if start and start[0] >= 0xC0 else 0
    if not at or start[at : at + 1] != b"\xf9":
        # With its logs bloom, a header is always long enough for a two-byte RLP length.
        raise InvalidInput("a root block must begin with its header")
    return start[at : at + 3 + int.from_bytes(start[at + 1 : at + 3], "big")]


def number_in(header: bytes) -> Epoch:
    """Return the block number from the encoded `header`. Raises InvalidInput."""
    fields = rlp.split_list(header)
    if len(fields) <= _NUMBER:
        raise InvalidInput("a header must have 21 fields")
    return Epoch(rlp.scalar(rlp.decode(fields[_NUMBER]), bits=64))


def base_of(row: bytes) -> Epoch | None:
    """Return the number of the base of the empty block in `row`: the last block in which any shard took part, whose
    summaries the empty block repeats. Return None for any other block. Raises InvalidInput.

    An empty landmark is stored in full, but its base is returned too, because the empty blocks after it need that.
    """
    if row[:1] == _LANDMARK:
        block = RootBlock.decode(unpack(row))
        return None if block.participants else _base(block)
    return (
        Epoch(rlp.scalar(rlp.decode(_fields(row)[_SUMMARIES]), bits=64))
        if row[:1] == EMPTY
        else None
    )


def own_rules(row: bytes) -> ChainRules | None:
    """Return the chain rules from a `row` that is stored in full, as is the first block with new rules. Return None
    for any other row, or if the block has no rules. Raises InvalidInput."""
    fields = [] if row[:1] in (EMPTY, _BUSY) else _fields(row)
    return ChainRules.from_item(rlp.decode(fields[_RULES])) if len(fields) > _RULES else None


def is_landmark(row: bytes) -> bool:
    """Return whether `row` holds a landmark, a block that pruning keeps. Raises InvalidInput."""
    if row[:1] in (EMPTY, _BUSY, _LANDMARK):
        return row[:1] == _LANDMARK
    return outlasts_pruning(RootBlock.decode(row))


def unpack(row: bytes, bytes_max: int = FRAME_BYTES_MAX) -> bytes:
    """Inflate `row`, and return at most `bytes_max` bytes of it. An uncompressed row is returned whole. Raises
    InvalidInput."""
    if row[:1] not in (EMPTY, _BUSY, _LANDMARK):
        return row
    try:
        return zlib.decompressobj(_DEFLATE, _DICTIONARY).decompress(row[1:], bytes_max)
    except zlib.error as error:
        raise InvalidInput(f"a root block can't be inflated: {error}") from error


_shard_number_in: Final = lru_cache(maxsize=2 * SHARDS_MAX)(number_in)
"""Cached, because every block repeats the headers of the shards that are idle."""


def _base(block: RootBlock) -> Epoch:
    """Return the number of the last block in which any shard took part, as of `block`."""
    return max(_shard_number_in(summary.header) for summary in block.summaries)


def _with_reference(body: bytes, position: int, number: Epoch) -> bytes:
    """Return the encoded block `body` with its field at `position` replaced by the block number `number`."""
    fields = rlp.split_list(body)
    fields[position] = rlp.encode_scalar(number)
    return rlp.encode_sequence(fields)


def _pack(kind: bytes, body: bytes) -> bytes:
    deflater = zlib.compressobj(_FASTEST, wbits=_DEFLATE, zdict=_DICTIONARY)
    return kind + deflater.compress(body) + deflater.flush()


def outlasts_pruning(block: RootBlock) -> bool:
    """Return whether `block` is a landmark, which pruning keeps: block 0, or a block that creates contracts, splits
    the shards, or is the first or last under a set of rules."""
    rules = block.rules
    if block.begins_rules or block.next_rules != rules:
        return True
    return not block.number or any(
        summary.created or summary.sweep == SWEEP_BEGINS for summary in block.summaries
    )


def _fields(row: bytes) -> list[bytes]:
    fields = rlp.split_list(unpack(row))
    if len(fields) <= _SUMMARIES:
        raise InvalidInput("a root block has too few fields")
    return fields


def _referred(field: bytes, read: ReadRow) -> bytes:
    """Return the row of the block whose number is encoded in `field`. Raises InvalidInput if that row is missing."""
    number = rlp.scalar(rlp.decode(field), bits=64)
    row = read(number)
    if row is None:
        raise InvalidInput(f"it refers to root block {number}, which is missing")
    return row


@lru_cache(maxsize=4)
def _carried_over(base: bytes) -> bytes:
    """Return the encoded summaries of an empty block, derived from the row `base` of the last block with
    participants. Cached, because many empty blocks share a base."""
    items = rlp.decode_list(_fields(base)[_SUMMARIES])
    return rlp.encode_sequence(
        [ShardSummary.from_item(item).carried_over().encode() for item in items]
    )


@lru_cache(maxsize=4)
def _rules_in(landmark: bytes) -> bytes:
    return b"".join(_fields(landmark)[_RULES : _RULES + 1])
