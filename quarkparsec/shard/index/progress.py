"""Reports how much of a database's history is indexed."""

from itertools import islice
from typing import NamedTuple

from quarkparsec.primitives.store import Reader
from quarkparsec.shard.blocks import rows
from quarkparsec.shard.index import indexer
from quarkparsec.shard.index.candidates import own_epochs, split_by_segments
from quarkparsec.shard.index.segments import SegmentBlocks
from quarkparsec.shard.index.tracing import first_to_trace
from quarkparsec.state.stored import read_head


class IndexProgress(NamedTuple):
    """The progress of the history index in one shard."""

    percent: int
    """The share of the shard's block numbers that are indexed. It is 100 once the rest is quick to scan."""
    untraced: int
    """The number of blocks from earlier releases that still have to be traced, and whose state is kept."""


def read_progress(reader: Reader) -> IndexProgress:
    """Compute the progress of the index in `reader`. Raises Corrupt."""
    epochs = own_epochs(reader, 1, read_head(reader).epoch)
    segments = [segment for _, segment in split_by_segments(reader, epochs) if segment is not None]
    traceable = range(first_to_trace(reader), epochs.stop)
    untraced = sum(
        len(SegmentBlocks.read(reader, segment).untraced_in(traceable))
        for segment in segments
        if segment.last_untraced in traceable
    )
    start = segments[-1].last + 1 if segments else epochs.start
    rest = reader.scan(rows.epoch_key(rows.ENTRY, start), rows.epoch_key(rows.ENTRY, epochs.stop))
    is_behind = any(islice(rest, indexer.BATCH_POSTINGS_MIN, None))
    return IndexProgress(
        100 * (start - epochs.start) // len(epochs) if is_behind else 100, untraced
    )
