"""The rows of the index. A *segment* indexes a run of the shard's blocks, and numbers their transactions from 0.

    SEGMENT  last block                   → its record
    BITMAPS  first block                  → its blocks
    BITMAPS  first block, bucket, part    → a roaring bitmap of postings
    TRIED                                 → the last untraced block that the index has tried to trace

A *posting* says that a transaction has a term. The term's lowest byte chooses the bucket. Its upper half and the
transaction's number make the posting, so the transactions of a term are one container of the bitmap, and a lookup
reads one row of each part. Writing costs a row for each bucket, however many terms there are. Each write adds a
*part*, and the parts are merged from time to time.

A record has a checksum of the header of its last block. That header leads to all earlier ones. So the segment is
*valid* as long as the database has that header, and nothing that takes blocks back has to know of the index.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby
from typing import Final
from zlib import crc32

from msgspec import Struct, msgpack
from pyroaring import BitMap

from quarkparsec.chain.log import TOPICS_MAX, LogFilter
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import Corrupt, malformed_as
from quarkparsec.primitives.store import Reader, WriteBatch, prefix_stop
from quarkparsec.shard.blocks import rows
from quarkparsec.shard.index.steps import Steps

INDEX: Final = b"i"
"""What all keys of the index begin with."""
SEGMENT: Final = INDEX + b"s"
BITMAPS: Final = INDEX + b"b"
TRIED: Final = INDEX + b"t"

BUCKETS: Final = 256
TERM_BITS: Final = 0xFFFF_0000
"""The bits of a term that are part of its postings."""

TRANSACTIONS_MAX: Final = 2**16
"""A transaction's number has the lower half of a posting. No block has that many."""

BLOCKS_MAX: Final = 2**32
"""A bitmap's items have 32 bits. Only development chains skip so many blocks."""

_ANCHORED_BYTES: Final = 1_024
"""The beginning of a header's row that has the whole header. The legs after it can be large."""

ACCOUNT: Final = 1
"""The seed for an account that has sent the transaction, or that it has called, created or paid."""

LOG_ADDRESS: Final = 2
"""The seed for a contract that has emitted one of its logs."""

LATER_TOPIC: Final = 3
"""The seed for a log's second topic. The third and the fourth have the next ones."""

EVENT: Final = LATER_TOPIC + TOPICS_MAX - 2
"""Plus the number of a log's topics: the seed for its first. Only that tells ERC-721's transfers from ERC-20's."""

Clauses = Sequence[Sequence[int]]
"""A condition: a transaction must have some term of each clause."""


class Segment(Struct, frozen=True, array_like=True):
    """The record of a segment."""

    first: int
    last: int
    """The last block that it has. It has transactions."""
    anchor: bytes = b""
    """The `anchor_of` that block."""
    transactions: int = 0
    postings: int = 0
    parts: int = 0
    last_untraced: int = 0
    """The last of its untraced blocks; 0 if it has none."""


_decoder: Final = msgpack.Decoder(Segment)


class SegmentBlocks:
    """The blocks of a segment that have transactions. The bitmaps count them from the segment's first."""

    def __init__(self, first: int, row: bytes | None = None) -> None:
        """Raises Corrupt."""
        self.first: Final = first
        with malformed_as(Corrupt, "the blocks of the index"):
            encoded = msgpack.decode(row, type=tuple[bytes, bytes, bytes]) if row else None
        numbers, starts, untraced = map(bitmap_in, encoded or (None, None, None))
        self.numbers: Final = numbers
        self.starts: Final = starts
        """The number of the first transaction of each."""
        self.untraced: Final = untraced
        """The blocks that have run code, and whose callees aren't known."""

    @classmethod
    def read(cls, reader: Reader, segment: Segment) -> SegmentBlocks:
        """The stored ones. Raises Corrupt."""
        row = reader.get(rows.epoch_key(BITMAPS, segment.first))
        if row is None:
            raise Corrupt(f"the index lacks its blocks from {segment.first} on")
        return cls(segment.first, row)

    def encode(self) -> bytes:
        bitmaps = self.numbers, self.starts, self.untraced
        for each in bitmaps:
            each.run_optimize()
        return msgpack.encode([each.serialize() for each in bitmaps])

    def start_of(self, epoch: int) -> int:
        """The number of the first transaction in a block or a later one."""
        earlier = self.numbers.rank(epoch - self.first - 1) if epoch > self.first else 0
        return self.starts[earlier] if earlier < len(self.starts) else TRANSACTIONS_MAX

    def places(self, numbers: BitMap, *, is_reversed: bool) -> Iterator[tuple[int, list[int]]]:
        """The blocks of some transactions, each with their positions in it."""
        ordered = numbers.to_array()[:: -1 if is_reversed else 1]
        for count, some in groupby(ordered, key=self.starts.rank):
            start = self.starts[count - 1]
            yield self.first + self.numbers[count - 1], sorted(each - start for each in some)

    def untraced_in(self, epochs: range) -> BitMap:
        """The untraced blocks among these, counted from the first of the segment."""
        start, stop = epochs.start - self.first, epochs.stop - self.first
        return self.untraced & BitMap(range(max(start, 0), min(stop, BLOCKS_MAX)))


def anchor_of(reader: Reader, epoch: int) -> bytes:
    """What tells a block from any other of its number; empty if the database has none."""
    row = reader.get(rows.epoch_key(rows.HEADER, epoch))
    return keccak(row[:_ANCHORED_BYTES])[:8] if row else b""


def is_valid(reader: Reader, segment: Segment) -> bool:
    """Whether the database has the blocks that a segment has indexed. Then all earlier segments are valid, too."""
    return anchor_of(reader, segment.last) == segment.anchor


def read_segments(reader: Reader, first: int = 0) -> Iterator[Segment]:
    """The segments that reach a block or later ones, in order. Raises Corrupt."""
    with malformed_as(Corrupt, "a segment of the index"):
        for _, row in reader.scan(rows.epoch_key(SEGMENT, first), prefix_stop(SEGMENT)):
            yield _decoder.decode(row)


def look_up(reader: Reader, segment: Segment, clauses: Clauses) -> Steps[BitMap]:
    """The numbers of the transactions that may meet a condition. Raises Corrupt."""
    found = BitMap(range(segment.transactions))
    for clause in clauses:
        starts, having = defaultdict[int, list[int]](list), BitMap()
        for term in clause:
            starts[term % BUCKETS].append(term & TERM_BITS)
        for bucket, some in starts.items():
            postings = read_bucket(reader, segment, bucket)
            for start in some:
                own = postings & BitMap(range(start, start + TRANSACTIONS_MAX))
                having |= own.shift(-start)
            yield
        found &= having
        if not found:
            break
    return found


def read_bucket(reader: Reader, segment: Segment, bucket: int) -> BitMap:
    """The postings of a bucket in all parts. Raises Corrupt."""
    found = bitmap_in(reader.get(part_key(segment, bucket, 0)) if segment.parts else None)
    for part in range(1, segment.parts):
        found |= bitmap_in(reader.get(part_key(segment, bucket, part)))
    return found


def part_key(segment: Segment, bucket: int, part: int) -> bytes:
    return rows.epoch_key(BITMAPS, segment.first) + bytes((bucket, part))


def record_batch(before: Segment, after: Segment, blocks: SegmentBlocks) -> WriteBatch:
    """Store a segment that has changed."""
    batch: WriteBatch = {rows.epoch_key(SEGMENT, before.last): None} if before.parts else {}
    return batch | {
        rows.epoch_key(SEGMENT, after.last): msgpack.encode(after),
        rows.epoch_key(BITMAPS, after.first): blocks.encode(),
    }


def dropping_batch(segment: Segment) -> WriteBatch:
    """Delete a segment."""
    parts = range(segment.parts)
    keys = [part_key(segment, bucket, part) for bucket in range(BUCKETS) for part in parts]
    own = rows.epoch_key(SEGMENT, segment.last), rows.epoch_key(BITMAPS, segment.first)
    return dict.fromkeys((*keys, *own))


def bitmap_in(row: bytes | None) -> BitMap:
    """The bitmap in a row; an empty one if there is no row. Raises Corrupt."""
    try:
        return BitMap() if row is None else BitMap.deserialize(row)
    except (ValueError, IndexError) as error:  # the latter for an empty row
        raise Corrupt(f"a bitmap of the index is malformed: {error}") from error


# The terms of the index: what a transaction can be looked up by.
#
# A term is the CRC-32 of an address or a topic, which begins with a seed for its kind. Terms may collide, also on
# purpose. That only makes candidates, and costs a search no more than logs with the true topic would.


def account_clauses(accounts: Iterable[Iterable[bytes]]) -> Clauses:
    """The condition that a transaction involves some account of each group."""
    return [[crc32(each, ACCOUNT) for each in group] for group in accounts]


def log_clauses(wanted: LogFilter) -> Clauses:
    """The condition for a transaction that may have a matching log."""
    return [
        [crc32(each, seed) for each in values for seed in seeds]
        for seeds, values in rarest_first(wanted)
    ]


def rarest_first(wanted: LogFilter) -> list[tuple[Sequence[int], frozenset[bytes]]]:
    """The parts of a filter with their seeds. A lookup ends at the first that nothing has, so events are last."""
    event, *later = wanted.topics or (None,)
    parts: list[tuple[Sequence[int], frozenset[bytes] | None]] = [
        *reversed([([seed], values) for seed, values in enumerate(later, LATER_TOPIC)]),
        ([LOG_ADDRESS], wanted.recipients),
        (range(EVENT + len(wanted.topics), EVENT + TOPICS_MAX + 1), event),
    ]
    return [(seeds, values) for seeds, values in parts if values]
