"""Builds the index of one database, in bulk: it collects new postings in memory, and writes many at once.

It also drops the segments that are outdated: the last ones after a rewind, and the first ones after pruning or in a
shard that was split off. A move or a backup copies the index with all other rows.

A block that an earlier release has executed is *untraced*: its internal calls are unknown. It is indexed without
them, so that all other searches are quick at once. Whoever traces it later passes its callees to `add_callees`.
"""

from __future__ import annotations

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
    dropping_batch,
    is_valid,
    part_key,
    read_bucket,
    read_segments,
    record_batch,
)
from quarkparsec.shard.index.skimming import whole_rows
from quarkparsec.shard.index.steps import Steps
from quarkparsec.state.stored import read_head
from quarkparsec.state.tables import encode_epoch

BATCH_POSTINGS_MIN: Final = 1_024
"""Fewer aren't worth a row in every bucket. A search scans their 512 transactions at most in about 2 ms."""

BATCH_POSTINGS_MAX: Final = 2**16
"""A batch ends with the block that reaches so many, after about 0.1 s of work."""

SEGMENT_POSTINGS_MAX: Final = 2**18
"""With more, a bucket would take too long to read, and more than one term in 64 would find a false candidate."""

PARTS_MAX: Final = 16
"""A segment's parts are merged before it has more. Merging writes it all again, and a lookup reads every part."""

ROWS_IN_STEP: Final = 128
"""The transactions between two points at which indexing can be interrupted: well under a millisecond."""

_pack_posting: Final = Struct(">BI").pack


class _Draft:
    """A segment, with the postings that it will get next."""

    def __init__(self, reader: Reader, stored: Segment) -> None:
        self.stored: Final = stored
        self.blocks: Final = (
            SegmentBlocks.read(reader, stored) if stored.parts else SegmentBlocks(stored.first)
        )
        self._new: Final = bytearray()
        """The new postings, each after its bucket."""
        self.last, self.anchor, self.transactions = stored.last, stored.anchor, stored.transactions
        self.has_untraced = False
        """Whether one of the new blocks is untraced."""

    @property
    def postings(self) -> int:
        """How many new postings there are."""
        return len(self._new) // POSTING_BYTES

    def has_room(self, epoch: int, transactions: int) -> bool:
        """Whether a block can be added."""
        return (
            self.transactions + transactions <= TRANSACTIONS_MAX
            and self.stored.postings + self.postings < SEGMENT_POSTINGS_MAX
            and epoch - self.stored.first < BLOCKS_MAX
        )

    def add_block(self, epoch: int, entries: list[bytes], callees: bytes | None) -> Steps[None]:
        """Add the postings of a block, from its rows."""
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
        """Add the postings of a block's internal calls. `start`: the number of its first transaction."""
        for position, callee in rows.CALLEE.iter_unpack(row):
            term = crc32(callee, ACCOUNT)
            self._new.extend(_pack_posting(term % BUCKETS, term & TERM_BITS | start + position))

    def batch(self, reader: Reader, *, merges: bool) -> Steps[WriteBatch]:
        """The rows that add the postings as a new part, or that merge them with all parts."""
        stored, untraced = self.stored, self.blocks.untraced
        merges |= stored.parts >= PARTS_MAX
        part = 0 if merges else stored.parts
        batch: WriteBatch = {}
        for bucket, new in enumerate(self._buckets()):
            postings = BitMap(new)
            if merges:
                postings |= read_bucket(reader, stored, bucket)
                postings.run_optimize()
                batch |= {part_key(stored, bucket, each): None for each in range(1, stored.parts)}
            if postings:
                batch[part_key(stored, bucket, part)] = postings.serialize()
            yield
        last_untraced = stored.first + untraced.max() if untraced else 0
        counts = self.transactions, stored.postings + self.postings, part + 1
        segment = Segment(stored.first, self.last, self.anchor, *counts, last_untraced)
        return batch | record_batch(stored, segment, self.blocks)

    def _buckets(self) -> list[Iterable[int]]:
        """The new postings of each bucket."""
        with borrowed(Postings, len(self._new)) as kernel:
            kernel.sort(bytes(self._new))
            postings = array("I", bytes(kernel.results.since(0)))
            ends = [kernel.ends[bucket] // postings.itemsize for bucket in range(BUCKETS)]
        if sys.byteorder == "big":
            postings.byteswap()
        return [postings[start:end] for start, end in pairwise((0, *ends))]


class Indexer:
    """The indexing of one open database. Each batch that it returns must be written before it is asked again."""

    def __init__(self, *, is_enabled: bool = True) -> None:
        """An indexer that isn't enabled only drops all segments."""
        self.is_behind = False
        """Whether the last batch has left work to do."""
        self._is_enabled: Final = is_enabled
        self._draft: _Draft | None = None
        self._seen: tuple[object, ...] = ()
        """What the database was like when there was last nothing to write."""

    def next_batch(self, reader: Reader) -> Steps[WriteBatch]:
        """The next rows to write; none if too little is new. `reader` mustn't change meanwhile. Raises Corrupt."""
        head = read_head(reader).epoch
        epochs = own_epochs(reader, 1, head)
        seen = epochs.start, anchor_of(reader, head)
        if seen == self._seen:
            return {}
        draft, self._draft = self._draft, None  # whoever leaves the steps unfinished spoils it
        segments, self.is_behind = list(read_segments(reader)), True
        if (outdated := self._outdated(reader, segments, epochs)) is not None:
            return dropping_batch(outdated) | ({} if self._is_enabled else {TRIED: None})
        if self._is_enabled:
            if draft is None or draft.last < epochs.start or not _is_current(reader, draft):
                draft = _Draft(reader, segments[-1] if segments else _empty(epochs.start))
            with whole_rows():
                if batch := (yield from self._extend(reader, draft, head)):
                    return batch
        self._seen = seen
        return {}

    def add_callees(
        self, reader: Reader, tried: Mapping[int, Callees | None]
    ) -> Steps[WriteBatch]:
        """The rows for the callees of the next untraced blocks (`tracing`). Raises Corrupt.

        A block with None couldn't be traced, and isn't tried again.
        """
        batch: WriteBatch = {TRIED: encode_epoch(max(tried))}
        traced = {epoch: callees for epoch, callees in tried.items() if callees is not None}
        if not traced:
            return batch
        self._draft, self._seen = None, ()
        segment = next(read_segments(reader, min(traced)))
        draft = _Draft(reader, segment)
        for epoch, callees in traced.items():
            batch[rows.epoch_key(rows.CALLEES, epoch)] = row = rows.callees_row(callees)
            draft.add_callees(draft.blocks.start_of(epoch), row)
            draft.blocks.untraced.discard(epoch - segment.first)
        return batch | (yield from draft.batch(reader, merges=not draft.blocks.untraced))

    def _outdated(self, reader: Reader, segments: list[Segment], epochs: range) -> Segment | None:
        if segments and (not self._is_enabled or segments[0].last < epochs.start):
            return segments[0]
        return segments[-1] if segments and not is_valid(reader, segments[-1]) else None

    def _extend(self, reader: Reader, draft: _Draft, head: int) -> Steps[WriteBatch]:
        """Add the blocks after those of a draft. Keeps the draft if there is nothing to write yet."""
        is_full = False
        for epoch, found in scan_blocks(reader, range(draft.last + 1, head + 1)):
            entries = []
            for _, row in found:
                entries.append(row)
                yield
            if not draft.has_room(epoch, len(entries)):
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
    return is_valid(reader, replace(draft.stored, last=draft.last, anchor=draft.anchor))
