"""Bulk indexing of one database: buffers new postings in memory, and writes many at once.

The indexer also drops obsolete segments: the last ones after a rewind, and the first ones after pruning or in a shard
that was split off. A move or a backup copies the index with all other rows.

A block that an earlier release executed is *untraced*: its internal calls are unknown. It is indexed without them, so
that all other searches are fast at once. After tracing it, the caller passes its callees to `add_callees`.
"""

import sys
from array import array
from collections.abc import Iterable, Mapping
from itertools import pairwise
from struct import Struct
from typing import Final
from zlib import crc32

from msgspec import msgpack
from msgspec.structs import replace
from pyroaring import BitMap

from quarkparsec.kernels.running import borrowed
from quarkparsec.primitives.store import Reader, WriteBatch
from quarkparsec.shard.blocks import rows
from quarkparsec.shard.blocks.building import Callees
from quarkparsec.shard.index.candidates import own_epochs, scan_blocks
from quarkparsec.shard.index.postings import POSTING_BYTES, Postings
from quarkparsec.shard.index.segments import (
    ACCOUNT,
    BLOCKS_MAX,
    BUCKETS,
    TERM_BITS,
    TRANSACTIONS_MAX,
    TRIED,
    Segment,
    SegmentBlocks,
    anchor_of,
    deletion_batch,
    is_valid,
    part_key,
    read_bucket,
    read_segments,
    record_batch,
)
from quarkparsec.shard.index.skimming import malformed_rows_as_corrupt
from quarkparsec.shard.index.steps import Steps
from quarkparsec.state.stored import read_head
from quarkparsec.state.tables import encode_epoch

BATCH_POSTINGS_MIN: Final = 1_024
"""The fewest postings that are worth a row in every bucket. A search scans their 512 transactions in about 2 ms."""

BATCH_POSTINGS_MAX: Final = 2**16
"""A batch ends with the block that reaches this many postings, after about 0.1 s of work."""

SEGMENT_POSTINGS_MAX: Final = 2**18
"""The postings of a full segment. With more, a bucket reads slowly, and over 1 term in 64 has a false positive."""

PARTS_MAX: Final = 16
"""The most parts of a segment before they are merged. Merging rewrites it all, but a lookup reads every part."""

ROWS_IN_STEP: Final = 128
"""The transactions that are indexed between two yields: well under a millisecond."""

_pack_posting: Final = Struct(">BI").pack


class _Draft:
    """A stored segment, with the buffered postings that will be added to it."""

    def __init__(self, reader: Reader, stored: Segment) -> None:
        self.stored: Final = stored
        self.blocks: Final = (
            SegmentBlocks.read(reader, stored) if stored.parts else SegmentBlocks(stored.first)
        )
        self._new: Final = bytearray()
        """The buffered postings, each as one byte for its bucket and four for the posting."""
        self.last, self.anchor, self.transactions = stored.last, stored.anchor, stored.transactions
        self.has_untraced = False
        """Whether one of the new blocks is untraced."""

    @property
    def postings(self) -> int:
        """The number of buffered postings."""
        return len(self._new) // POSTING_BYTES

    def has_capacity(self, epoch: int, transactions: int) -> bool:
        """Return whether the segment can take block `epoch`, which has the given number of `transactions`."""
        return (
            self.transactions + transactions <= TRANSACTIONS_MAX
            and self.stored.postings + self.postings < SEGMENT_POSTINGS_MAX
            and epoch - self.stored.first < BLOCKS_MAX
        )

    def add_block(self, epoch: int, entries: list[bytes], callees: bytes | None) -> Steps[None]:
        """Buffer the postings of block `epoch` from its rows `entries`. `callees` is None if that row is missing."""
        start, has_run_code = self.transactions, False
        for first in range(0, len(entries), ROWS_IN_STEP):
            packed = msgpack.encode(entries[first : first + ROWS_IN_STEP])
            with borrowed(Postings, len(packed)) as kernel:
                has_run_code |= kernel.collect(packed, start + first, callees is None)
                self._new.extend(kernel.results.since(0))
            yield
        offset = epoch - self.stored.first
        self.blocks.numbers.add(offset)
        self.blocks.starts.add(start)
        self.last, self.transactions = epoch, start + len(entries)
        if callees is not None:
            self.add_callees(start, callees)
        elif has_run_code:
            self.blocks.untraced.add(offset)
            self.has_untraced = True

    def add_callees(self, start: int, row: bytes) -> None:
        """Buffer the postings of a block's callees `row`. `start` is the number of the block's first transaction."""
        for position, callee in rows.CALLEE.iter_unpack(row):
            term = crc32(callee, ACCOUNT)
            self._new.extend(_pack_posting(term % BUCKETS, term & TERM_BITS | start + position))

    def batch(self, reader: Reader, *, merges: bool) -> Steps[WriteBatch]:
        """Build the batch that stores the buffered postings: as a new part, or merged with all parts into one."""
        stored, untraced = self.stored, self.blocks.untraced
        merges |= stored.parts >= PARTS_MAX
        part = 0 if merges else stored.parts
        batch: WriteBatch = {}
        for bucket, new in enumerate(self._buckets()):
            postings = BitMap(new)
            if merges:
                postings |= read_bucket(reader, stored, bucket)
                postings.run_optimize()
                batch |= {part_key(stored, bucket, old): None for old in range(1, stored.parts)}
            if postings:
                batch[part_key(stored, bucket, part)] = postings.serialize()
            yield
        last_untraced = stored.first + untraced.max() if untraced else 0
        counts = self.transactions, stored.postings + self.postings, part + 1
        segment = Segment(stored.first, self.last, self.anchor, *counts, last_untraced)
        return batch | record_batch(stored, segment, self.blocks)

    def _buckets(self) -> list[Iterable[int]]:
        """Return the buffered postings, grouped by bucket."""
        with borrowed(Postings, len(self._new)) as kernel:
            kernel.sort(bytes(self._new))
            postings = array("I", bytes(kernel.results.since(0)))
            ends = [kernel.ends[bucket] // postings.itemsize for bucket in range(BUCKETS)]
        if sys.byteorder == "big":
            postings.byteswap()
        return [postings[start:end] for start, end in pairwise((0, *ends))]


class Indexer:
    """Indexes one open database. Each batch that it returns must be written before the next call."""

    def __init__(self, *, is_enabled: bool = True) -> None:
        """A disabled indexer only deletes the existing segments."""
        self.is_behind = False
        """Whether more work was left after the last batch."""
        self._is_enabled: Final = is_enabled
        self._draft: _Draft | None = None
        """The postings that are buffered because they were too few to write. None while steps are running."""
        self._idle_at: tuple[object, ...] = ()
        """The first kept epoch and the head's anchor when there was last nothing to write."""

    def next_batch(self, reader: Reader) -> Steps[WriteBatch]:
        """Build the next batch to write, which is empty if too little is new.

        `reader` must be a snapshot, or otherwise not change meanwhile. Raises Corrupt.
        """
        head = read_head(reader).epoch
        epochs = own_epochs(reader, 1, head)
        position_now = epochs.start, anchor_of(reader, head)
        if position_now == self._idle_at:
            return {}
        draft, self._draft = self._draft, None  # it is inconsistent if the steps are abandoned
        segments, self.is_behind = list(read_segments(reader)), True
        if (obsolete := self._find_obsolete(reader, segments, epochs)) is not None:
            return deletion_batch(obsolete) | ({} if self._is_enabled else {TRIED: None})
        if self._is_enabled:
            if draft is None or draft.last < epochs.start or not _is_current(reader, draft):
                draft = _Draft(reader, segments[-1] if segments else _empty(epochs.start))
            with malformed_rows_as_corrupt():
                if batch := (yield from self._extend(reader, draft, head)):
                    return batch
        self._idle_at = position_now
        return {}

    def add_callees(
        self, reader: Reader, tried: Mapping[int, Callees | None]
    ) -> Steps[WriteBatch]:
        """Build the batch that adds the callees of the untraced blocks in `tried` (see `tracing`). Raises Corrupt.

        A block that maps to None couldn't be traced, and isn't tried again.
        """
        batch: WriteBatch = {TRIED: encode_epoch(max(tried))}
        traced = {epoch: callees for epoch, callees in tried.items() if callees is not None}
        if not traced:
            return batch
        self._draft, self._idle_at = None, ()
        segment = next(read_segments(reader, min(traced)))
        draft = _Draft(reader, segment)
        for epoch, callees in traced.items():
            batch[rows.epoch_key(rows.CALLEES, epoch)] = row = rows.callees_row(callees)
            draft.add_callees(draft.blocks.start_of(epoch), row)
            draft.blocks.untraced.discard(epoch - segment.first)
        return batch | (yield from draft.batch(reader, merges=not draft.blocks.untraced))

    def _find_obsolete(
        self, reader: Reader, segments: list[Segment], epochs: range
    ) -> Segment | None:
        """Return a segment to delete: any if indexing is disabled, one before `epochs`, or one that was rewound."""
        if segments and (not self._is_enabled or segments[0].last < epochs.start):
            return segments[0]
        return segments[-1] if segments and not is_valid(reader, segments[-1]) else None

    def _extend(self, reader: Reader, draft: _Draft, head: int) -> Steps[WriteBatch]:
        """Add the next blocks up to `head` to `draft`, and return its batch. If that is too small, keep the draft."""
        is_full = False
        for epoch, found in scan_blocks(reader, range(draft.last + 1, head + 1)):
            entries = []
            for _, row in found:
                entries.append(row)
                yield
            if not draft.has_capacity(epoch, len(entries)):
                if is_full := bool(draft.postings or draft.stored.parts > 1):
                    break
                first = draft.last + 1
                draft = _Draft(reader, _empty(first if epoch - first < BLOCKS_MAX else epoch))
            callees = reader.get(rows.epoch_key(rows.CALLEES, epoch))
            yield from draft.add_block(epoch, entries, callees)
            if draft.postings >= BATCH_POSTINGS_MAX:
                break
        draft.anchor = anchor_of(reader, draft.last)
        self.is_behind = is_full or draft.postings >= BATCH_POSTINGS_MAX
        if is_full or draft.has_untraced or draft.postings >= BATCH_POSTINGS_MIN:
            return (yield from draft.batch(reader, merges=is_full))
        self._draft = draft
        return {}


def _empty(first: int) -> Segment:
    return Segment(first, first - 1)


def _is_current(reader: Reader, draft: _Draft) -> bool:
    """Return whether the database still has the blocks that `draft` has indexed."""
    return is_valid(reader, replace(draft.stored, last=draft.last, anchor=draft.anchor))
