"""Finds the internal calls of untraced blocks: which blocks to trace, the query for one, and its answer."""

from __future__ import annotations

from itertools import islice
from typing import Final

from quarkparsec.codec.json_text import read_json
from quarkparsec.primitives.store import Reader
from quarkparsec.shard.blocks.building import Callees
from quarkparsec.shard.index.candidates import own_epochs
from quarkparsec.shard.index.segments import (
    TRIED,
    SegmentBlocks,
    anchor_of,
    is_valid,
    read_segments,
)
from quarkparsec.state.stored import read_oldest, read_place
from quarkparsec.state.tables import decode_epoch
from quarkparsec.types import Recipient
from quarkparsec.wire.traces import PastBlock, TraceOptions, Traces, TraceTransactions

TRACED_AT_ONCE: Final = 64
"""The callees of so many blocks make one part of their segment: about a second of tracing."""

CLIENT: Final = "index"
"""The index takes turns with the clients' calls, as one more client."""


def first_to_trace(reader: Reader) -> int:
    """The first block that hasn't been tried, and before which the state is still kept."""
    tried = decode_epoch(reader.get(TRIED) or b"")
    return own_epochs(reader, max(tried, read_oldest(reader)) + 1, 0).start


def untraced_blocks(reader: Reader) -> list[int]:
    """The next blocks to trace, all of one segment. Raises Corrupt."""
    first = first_to_trace(reader)
    for segment in read_segments(reader, first):
        if segment.last_untraced >= first and is_valid(reader, segment):
            found = SegmentBlocks.read(reader, segment).untraced_in(range(first, segment.last + 1))
            return [segment.first + each for each in islice(found, TRACED_AT_ONCE)]
    return []


def query_for(reader: Reader, epoch: int, shard_count: int) -> TraceTransactions:
    """The query for the callees of a block whose epoch had so many shards."""
    place = read_place(reader)
    # The tracer shows neither the block's hash nor indexes. The hash only has to tell the block from others.
    block = PastBlock(epoch, anchor_of(reader, epoch), shard_count, 0)
    options = TraceOptions("otsCallees")
    return TraceTransactions(place.shard_id, place.shard_count, block, None, options, CLIENT)


def callees_in(answer: Traces) -> Callees:
    """Read the answer to such a query."""
    return {
        position: [Recipient(bytes.fromhex(each[2:])) for each in read_json(trace.json)]
        for position, trace in enumerate(answer.traces)
    }
