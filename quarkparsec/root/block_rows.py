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

from __future__ import annotations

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
"""The positions of two fields in a block, and of one in a header."""

_HEADER_BYTES_MAX: Final = 1_024
"""A header, with the prefix of the block's list."""

_DICTIONARY: Final = b"\xa0".join((b"", EMPTY_OMMERS_HASH, EMPTY_REQUESTS_HASH, EMPTY_TRIE_ROOT))
"""What all headers have in common. It is part of the data format."""

_DEFLATE: Final = -15
_FASTEST: Final = 1

ReadRow = Callable[[int], bytes | None]
"""The row of a block."""


def encode_row(block: RootBlock) -> bytes:
    """Return the row of a block."""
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
    """Return the block in a row. Raises InvalidInput, also if a row that it refers to is missing."""
    if row[:1] not in (EMPTY, _BUSY):
        return RootBlock.decode(unpack(row))
    fields = _fields(row)
    if row[:1] == EMPTY:
        fields[_SUMMARIES] = _carried_over(_referred(fields[_SUMMARIES], read))
    if len(fields) > _RULES and fields[_RULES][0] < 0xC0:
        fields[_RULES] = _rules_in(_referred(fields[_RULES], read))
    return RootBlock.decode(rlp.encode_sequence(fields))


def header_in(row: bytes) -> bytes:
    """Return the encoded header in a row, which is much faster to get than the block. Raises InvalidInput."""
    start = unpack(row, _HEADER_BYTES_MAX)
    at = rlp.list_payload_offset(start) if start and start[0] >= 0xC0 else 0
    if not at or start[at : at + 1] != b"\xf9":
        # with its bloom, a header always has such a length
        raise InvalidInput("a root block must begin with its header")
    return start[at : at + 3 + int.from_bytes(start[at + 1 : at + 3], "big")]


def number_in(header: bytes) -> Epoch:
    """Return the number in an encoded header. Raises InvalidInput."""
    fields = rlp.split_list(header)
    if len(fields) <= _NUMBER:
        raise InvalidInput("a header must have 21 fields")
    return Epoch(rlp.scalar(rlp.decode(fields[_NUMBER]), bits=64))


def base_of(row: bytes) -> Epoch | None:
    """Return the block whose summaries one without participants repeats, or None for any other. Raises
    InvalidInput.

    A landmark needs no base itself, but the empty blocks after it do.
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
    """Return the rules in a row that refers to no other, such as the first one with them. Raises InvalidInput."""
    fields = [] if row[:1] in (EMPTY, _BUSY) else _fields(row)
    return ChainRules.from_item(rlp.decode(fields[_RULES])) if len(fields) > _RULES else None


def is_landmark(row: bytes) -> bool:
    """Return whether a row outlasts pruning. Raises InvalidInput."""
    if row[:1] in (EMPTY, _BUSY, _LANDMARK):
        return row[:1] == _LANDMARK
    return outlasts_pruning(RootBlock.decode(row))


def unpack(row: bytes, bytes_max: int = FRAME_BYTES_MAX) -> bytes:
    """Return the body of a row, or its beginning. Raises InvalidInput."""
    if row[:1] not in (EMPTY, _BUSY, _LANDMARK):
        return row
    try:
        return zlib.decompressobj(_DEFLATE, _DICTIONARY).decompress(row[1:], bytes_max)
    except zlib.error as error:
        raise InvalidInput(f"a root block can't be inflated: {error}") from error


_shard_number_in: Final = lru_cache(maxsize=2 * SHARDS_MAX)(number_in)
"""Cached, because every block repeats the headers of the shards that are idle."""


def _base(block: RootBlock) -> Epoch:
    return max(_shard_number_in(summary.header) for summary in block.summaries)


def _with_reference(body: bytes, position: int, number: Epoch) -> bytes:
    """Return the body with the number of another block in place of a field."""
    fields = rlp.split_list(body)
    fields[position] = rlp.encode_scalar(number)
    return rlp.encode_sequence(fields)


def _pack(kind: bytes, body: bytes) -> bytes:
    deflater = zlib.compressobj(_FASTEST, wbits=_DEFLATE, zdict=_DICTIONARY)
    return kind + deflater.compress(body) + deflater.flush()


def outlasts_pruning(block: RootBlock) -> bool:
    """Return whether a block is a landmark."""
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
    number = rlp.scalar(rlp.decode(field), bits=64)
    row = read(number)
    if row is None:
        raise InvalidInput(f"it refers to root block {number}, which is missing")
    return row


@lru_cache(maxsize=4)
def _carried_over(base: bytes) -> bytes:
    """Return the summaries of the empty blocks after a base. Cached, because there are many."""
    items = rlp.decode_list(_fields(base)[_SUMMARIES])
    return rlp.encode_sequence(
        [ShardSummary.from_item(item).carried_over().encode() for item in items]
    )


@lru_cache(maxsize=4)
def _rules_in(landmark: bytes) -> bytes:
    return b"".join(_fields(landmark)[_RULES : _RULES + 1])
