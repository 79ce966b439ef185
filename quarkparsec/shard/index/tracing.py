"""Backfill of internal calls: selects untraced blocks, builds the trace query for each, and decodes the response."""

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
"""The most blocks whose callees are written as one part of their segment: about a second of tracing."""

CLIENT: Final = "index"
"""The client name under which the index's traces share the fair queue with the calls of real clients."""


def first_to_trace(reader: Reader) -> int:
    """Return the first block that hasn't been tried yet, and whose parent state is still kept."""
    tried = decode_epoch(reader.get(TRIED) or b"")
    return own_epochs(reader, max(tried, read_oldest(reader)) + 1, 0).start


def untraced_blocks(reader: Reader) -> list[int]:
    """Return the next blocks to trace, which all belong to one segment. Raises Corrupt."""
    first = first_to_trace(reader)
    for segment in read_segments(reader, first):
        if segment.last_untraced >= first and is_valid(reader, segment):
            found = SegmentBlocks.read(reader, segment).untraced_in(range(first, segment.last + 1))
            return [segment.first + offset for offset in islice(found, TRACED_AT_ONCE)]
    return []


def query_for(reader: Reader, epoch: int, shard_count: int) -> TraceTransactions:
    """Build the query that traces the callees of block `epoch`, which was made with `shard_count` shards."""
    place = read_place(reader)
    # The tracer reports neither the block's hash nor indexes, so the hash only has to be unique.
    block = PastBlock(epoch, anchor_of(reader, epoch), shard_count, 0)
    options = TraceOptions("otsCallees")
    return TraceTransactions(place.shard_id, place.shard_count, block, None, options, CLIENT)


def callees_in(answer: Traces) -> Callees:
    """Decode the callees of each transaction from the `answer` to a `query_for`."""
    return {
        position: [Recipient(bytes.fromhex(callee[2:])) for callee in read_json(trace.json)]
        for position, trace in enumerate(answer.traces)
    }
