"""The parts of a range of blocks that the index has, and the rows of the transactions in the others."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import groupby, islice, takewhile
from operator import itemgetter
from typing import Final

from pyroaring import BitMap

from quarkparsec.errors import Corrupt
from quarkparsec.primitives.store import Reader
from quarkparsec.shard.blocks import rows
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.index.segments import Segment, SegmentBlocks, is_valid, read_segments
from quarkparsec.types import Epoch

WINDOW_ROWS: Final = 64
"""A scan from the newest block back reads about so many rows at once."""

_BLOCK_KEY: Final = slice(len(rows.ENTRY) + rows.EPOCH_BYTES)

BlockRows = tuple[int, Iterable[tuple[int, bytes]]]
"""A block up to which a search has come, and the rows of some of its transactions, each with its position. They are
read as they are asked for, so a large block takes many steps."""


def own_epochs(reader: Reader, first: int, last: int) -> range:
    """The epochs first … last, without those that are pruned, or that the shard has only inherited in a split."""
    blocks = BlockStore(reader)
    return range(max(first, blocks.born + 1, blocks.first_kept), last + 1)


def stretches(reader: Reader, epochs: range) -> list[tuple[range, Segment | None]]:
    """Divide a range into stretches, each with the segment that has it, or None. Raises Corrupt."""
    later = read_segments(reader, epochs.start) if epochs else ()
    segments = list(takewhile(lambda each: each.first < epochs.stop, later))
    while segments and not is_valid(reader, segments[-1]):
        segments.pop()
    found: list[tuple[range, Segment | None]] = []
    start = epochs.start
    for segment in segments:
        own = range(max(start, segment.first), min(segment.last + 1, epochs.stop))
        found += [(range(start, own.start), None), (own, segment)]
        start = own.stop
    return [each for each in (*found, (range(start, epochs.stop), None)) if each[0]]


def within(numbers: BitMap, blocks: SegmentBlocks, epochs: range) -> BitMap:
    """The transactions of a segment that are among these, and in these blocks."""
    return numbers & BitMap(range(blocks.start_of(epochs.start), blocks.start_of(epochs.stop)))


def read_rows(reader: Reader, epoch: int, positions: list[int]) -> Iterator[tuple[int, bytes]]:
    """The rows of some transactions of a block, each with its position. Raises Corrupt."""
    for position in positions:
        row = reader.get(rows.ENTRY + rows.place_row(Epoch(epoch), position))
        if row is None:
            raise Corrupt(f"block {epoch} lacks its transaction {position}")
        yield position, row


def scan_blocks(reader: Reader, epochs: range) -> Iterator[BlockRows]:
    """The blocks with transactions, in order. A block's rows must be read before the next block."""
    return _by_block(_scan(reader, epochs))


def scan_blocks_backwards(reader: Reader, epochs: range) -> Iterator[BlockRows]:
    """The blocks with transactions, the newest first. A store only scans forwards, so this reads windows."""
    stop, width = epochs.stop, 1
    while stop > epochs.start:
        window = range(max(epochs.start, stop - width), stop)
        found = list(islice(_scan(reader, window), 2 * WINDOW_ROWS))
        if len(found) < 2 * WINDOW_ROWS:
            yield from reversed([(epoch, list(some)) for epoch, some in _by_block(found)])
        elif width == 1:
            yield from scan_blocks(reader, window)
        else:
            width //= 2
            continue
        stop, width = window.start, 2 * width if len(found) < WINDOW_ROWS else width


def _scan(reader: Reader, epochs: range) -> Iterator[tuple[bytes, bytes]]:
    return reader.scan(*(rows.epoch_key(rows.ENTRY, each) for each in (epochs.start, epochs.stop)))


def _by_block(found: Iterable[tuple[bytes, bytes]]) -> Iterator[BlockRows]:
    for key, some in groupby(found, key=lambda row: row[0][_BLOCK_KEY]):
        yield rows.epoch_of(key, rows.ENTRY), enumerate(map(itemgetter(1), some))
