"""Candidate selection: divides a range of blocks into indexed and unindexed parts, and reads their rows."""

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
"""The target number of rows in one window of a backward scan."""

_BLOCK_KEY: Final = slice(len(rows.ENTRY) + rows.EPOCH_BYTES)

BlockRows = tuple[int, Iterable[tuple[int, bytes]]]
"""A block number that a search has reached, and some of its transactions as (position, row).

The rows are read lazily, so a large block takes many steps.
"""


def own_epochs(reader: Reader, first: int, last: int) -> range:
    """Return the epochs `first` to `last`, without those that are pruned or predate the split that made the shard."""
    blocks = BlockStore(reader)
    return range(max(first, blocks.born + 1, blocks.first_kept), last + 1)


def split_by_segments(reader: Reader, epochs: range) -> list[tuple[range, Segment | None]]:
    """Divide `epochs` into consecutive ranges, each with the valid segment that covers it, or None.

    Raises Corrupt.
    """
    later = read_segments(reader, epochs.start) if epochs else ()
    segments = list(takewhile(lambda segment: segment.first < epochs.stop, later))
    while segments and not is_valid(reader, segments[-1]):
        segments.pop()
    found: list[tuple[range, Segment | None]] = []
    start = epochs.start
    for segment in segments:
        own = range(max(start, segment.first), min(segment.last + 1, epochs.stop))
        found += [(range(start, own.start), None), (own, segment)]
        start = own.stop
    return [stretch for stretch in (*found, (range(start, epochs.stop), None)) if stretch[0]]


def within(numbers: BitMap, blocks: SegmentBlocks, epochs: range) -> BitMap:
    """Return the subset of a segment's transaction `numbers` that belongs to the blocks `epochs`."""
    return numbers & BitMap(range(blocks.start_of(epochs.start), blocks.start_of(epochs.stop)))


def read_rows(reader: Reader, epoch: int, positions: list[int]) -> Iterator[tuple[int, bytes]]:
    """Yield (position, row) for the transactions at `positions` of block `epoch`. Raises Corrupt."""
    for position in positions:
        row = reader.get(rows.ENTRY + rows.place_row(Epoch(epoch), position))
        if row is None:
            raise Corrupt(f"block {epoch} lacks its transaction {position}")
        yield position, row


def scan_blocks(reader: Reader, epochs: range) -> Iterator[BlockRows]:
    """Yield the non-empty blocks in `epochs`, oldest first. Consume a block's rows before the next block."""
    return _by_block(_scan(reader, epochs))


def scan_blocks_backwards(reader: Reader, epochs: range) -> Iterator[BlockRows]:
    """Yield the non-empty blocks in `epochs`, newest first. A store only scans forwards, so this reads windows."""
    stop, width = epochs.stop, 1
    while stop > epochs.start:
        window = range(max(epochs.start, stop - width), stop)
        found = list(islice(_scan(reader, window), 2 * WINDOW_ROWS))
        if len(found) < 2 * WINDOW_ROWS:
            yield from reversed(
                [(epoch, list(block_rows)) for epoch, block_rows in _by_block(found)]
            )
        elif width == 1:
            yield from scan_blocks(reader, window)
        else:
            width //= 2
            continue
        stop, width = window.start, 2 * width if len(found) < WINDOW_ROWS else width


def _scan(reader: Reader, epochs: range) -> Iterator[tuple[bytes, bytes]]:
    return reader.scan(
        *(rows.epoch_key(rows.ENTRY, epoch) for epoch in (epochs.start, epochs.stop))
    )


def _by_block(found: Iterable[tuple[bytes, bytes]]) -> Iterator[BlockRows]:
    """Group the (key, row) pairs `found` by block, and number each block's rows from 0."""
    for key, block_rows in groupby(found, key=lambda row: row[0][_BLOCK_KEY]):
        yield rows.epoch_of(key, rows.ENTRY), enumerate(map(itemgetter(1), block_rows))
