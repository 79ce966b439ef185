"""The storage format of the index. A *segment* indexes a run of blocks, and numbers their transactions from 0.

    SEGMENT  last block                   → its record
    BITMAPS  first block                  → its blocks
    BITMAPS  first block, bucket, part    → a roaring bitmap of postings
    TRIED                                 → the last untraced block that the index has tried to trace

A *posting* says that a transaction has a term. The term's lowest byte chooses the bucket. Its upper half and the
transaction's number make the posting, so the transactions of a term are one container of the bitmap, and a lookup
reads one row of each part. Writing costs a row for each bucket, however many terms there are. Each write adds a
*part*, and the parts are merged from time to time.

A segment's record has a checksum of the header of its last block, which commits to all earlier headers. So the
segment is *valid* as long as the database has that header, and code that rewinds blocks needn't know of the index.

A *term* is what a transaction can be looked up by: the CRC-32 of an address or a topic, seeded with its kind. Terms
may collide, also on purpose. That only adds candidates, and costs a search no more than logs with the real topic
would.
"""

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
"""The prefix of all keys of the index."""
SEGMENT: Final = INDEX + b"s"
BITMAPS: Final = INDEX + b"b"
TRIED: Final = INDEX + b"t"

BUCKETS: Final = 256
TERM_BITS: Final = 0xFFFF_0000
"""The bits of a term that are part of its postings."""

TRANSACTIONS_MAX: Final = 2**16
"""The most transactions in a segment: their numbers are the lower half of a posting. No block has that many."""

BLOCKS_MAX: Final = 2**32
"""The most blocks that a segment spans: a bitmap's items have 32 bits. Only development chains skip so many."""

_ANCHORED_BYTES: Final = 1_024
"""The prefix of a header's row that is hashed. It contains the whole header; the legs after that can be large."""

ACCOUNT: Final = 1
"""The seed for an account that sent the transaction, or that the transaction called, created or paid."""

LOG_ADDRESS: Final = 2
"""The seed for a contract that emitted one of the transaction's logs."""

LATER_TOPIC: Final = 3
"""The seed for a log's second topic. The third and the fourth have the next ones."""

EVENT: Final = LATER_TOPIC + TOPICS_MAX - 2
"""The seed for a log's first topic is this plus its number of topics, which tells ERC-721's Transfer from ERC-20's.
"""

Clauses = Sequence[Sequence[int]]
"""A condition in conjunctive normal form: a transaction must have at least one term of each clause."""


class Segment(Struct, frozen=True, array_like=True):
    """The stored metadata of a segment."""

    first: int
    last: int
    """The last indexed block. It always has transactions."""
    anchor: bytes = b""
    """The `anchor_of` that block."""
    transactions: int = 0
    postings: int = 0
    parts: int = 0
    last_untraced: int = 0
    """The last of its untraced blocks; 0 if it has none."""


_decoder: Final = msgpack.Decoder(Segment)


class SegmentBlocks:
    """The non-empty blocks of a segment. `numbers` and `untraced` hold offsets from the segment's first block."""

    def __init__(self, first: int, row: bytes | None = None) -> None:
        """Decode `row`, or start empty if it is None. `first` is the segment's first block. Raises Corrupt."""
        self.first: Final = first
        with malformed_as(Corrupt, "the blocks of the index"):
            encoded = msgpack.decode(row, type=tuple[bytes, bytes, bytes]) if row else None
        numbers, starts, untraced = map(bitmap_in, encoded or (None, None, None))
        self.numbers: Final = numbers
        self.starts: Final = starts
        """The number of each block's first transaction: `starts[i]` belongs to the block `numbers[i]`."""
        self.untraced: Final = untraced
        """The blocks that have run code, and whose callees aren't known."""

    @classmethod
    def read(cls, reader: Reader, segment: Segment) -> SegmentBlocks:
        """Read the stored blocks of `segment`. Raises Corrupt."""
        row = reader.get(rows.epoch_key(BITMAPS, segment.first))
        if row is None:
            raise Corrupt(f"the index lacks its blocks from {segment.first} on")
        return cls(segment.first, row)

    def encode(self) -> bytes:
        bitmaps = self.numbers, self.starts, self.untraced
        for bitmap in bitmaps:
            bitmap.run_optimize()
        return msgpack.encode([bitmap.serialize() for bitmap in bitmaps])

    def start_of(self, epoch: int) -> int:
        """Return the number of the first transaction in or after block `epoch`; TRANSACTIONS_MAX if there is none."""
        earlier = self.numbers.rank(epoch - self.first - 1) if epoch > self.first else 0
        return self.starts[earlier] if earlier < len(self.starts) else TRANSACTIONS_MAX

    def places(
        self, transactions: BitMap, *, is_reversed: bool
    ) -> Iterator[tuple[int, list[int]]]:
        """Group `transactions`, which are numbered within the segment, by block, and yield each block with their
        positions in it."""
        ordered = transactions.to_array()[:: -1 if is_reversed else 1]
        for count, members in groupby(ordered, key=self.starts.rank):
            start = self.starts[count - 1]
            yield (
                self.first + self.numbers[count - 1],
                sorted(number - start for number in members),
            )

    def untraced_in(self, epochs: range) -> BitMap:
        """Return the untraced blocks among `epochs`, as offsets from the segment's first block."""
        start, stop = epochs.start - self.first, epochs.stop - self.first
        return self.untraced & BitMap(range(max(start, 0), min(stop, BLOCKS_MAX)))


def anchor_of(reader: Reader, epoch: int) -> bytes:
    """Return a checksum that identifies the stored block `epoch` across rewinds; b"" if there is no such block."""
    row = reader.get(rows.epoch_key(rows.HEADER, epoch))
    return keccak(row[:_ANCHORED_BYTES])[:8] if row else b""


def is_valid(reader: Reader, segment: Segment) -> bool:
    """Return whether the database still has the blocks that `segment` indexed. If so, all earlier ones are valid."""
    return anchor_of(reader, segment.last) == segment.anchor


def read_segments(reader: Reader, first: int = 0) -> Iterator[Segment]:
    """Yield the segments that end at or after block `first`, in order. Raises Corrupt."""
    with malformed_as(Corrupt, "a segment of the index"):
        for _, row in reader.scan(rows.epoch_key(SEGMENT, first), prefix_stop(SEGMENT)):
            yield _decoder.decode(row)


def look_up(reader: Reader, segment: Segment, clauses: Clauses) -> Steps[BitMap]:
    """Return the numbers of the transactions in `segment` that may satisfy `clauses`. Raises Corrupt."""
    found = BitMap(range(segment.transactions))
    for clause in clauses:
        starts, having = defaultdict[int, list[int]](list), BitMap()
        for term in clause:
            starts[term % BUCKETS].append(term & TERM_BITS)
        for bucket, members in starts.items():
            postings = read_bucket(reader, segment, bucket)
            for start in members:
                own = postings & BitMap(range(start, start + TRANSACTIONS_MAX))
                having |= own.shift(-start)
            yield
        found &= having
        if not found:
            break
    return found


def read_bucket(reader: Reader, segment: Segment, bucket: int) -> BitMap:
    """Return the union of the postings of `bucket` in all parts of `segment`. Raises Corrupt."""
    found = bitmap_in(reader.get(part_key(segment, bucket, 0)) if segment.parts else None)
    for part in range(1, segment.parts):
        found |= bitmap_in(reader.get(part_key(segment, bucket, part)))
    return found


def part_key(segment: Segment, bucket: int, part: int) -> bytes:
    return rows.epoch_key(BITMAPS, segment.first) + bytes((bucket, part))


def record_batch(before: Segment, after: Segment, blocks: SegmentBlocks) -> WriteBatch:
    """Build the batch that replaces the segment record `before` by `after`, and stores its `blocks`."""
    batch: WriteBatch = {rows.epoch_key(SEGMENT, before.last): None} if before.parts else {}
    return batch | {
        rows.epoch_key(SEGMENT, after.last): msgpack.encode(after),
        rows.epoch_key(BITMAPS, after.first): blocks.encode(),
    }


def deletion_batch(segment: Segment) -> WriteBatch:
    """Build the batch that deletes all rows of `segment`."""
    parts = range(segment.parts)
    keys = [part_key(segment, bucket, part) for bucket in range(BUCKETS) for part in parts]
    own = rows.epoch_key(SEGMENT, segment.last), rows.epoch_key(BITMAPS, segment.first)
    return dict.fromkeys((*keys, *own))


def bitmap_in(row: bytes | None) -> BitMap:
    """Decode the bitmap in `row`; an empty bitmap if `row` is None. Raises Corrupt."""
    try:
        return BitMap() if row is None else BitMap.deserialize(row)
    except (ValueError, IndexError) as error:  # the latter for an empty row
        raise Corrupt(f"a bitmap of the index is malformed: {error}") from error


def account_clauses(accounts: Iterable[Iterable[bytes]]) -> Clauses:
    """Build the condition that a transaction involves at least one account of each group in `accounts`."""
    return [[crc32(account, ACCOUNT) for account in group] for group in accounts]


def log_clauses(wanted: LogFilter) -> Clauses:
    """Build the condition that a transaction meets if it has a log that matches `wanted`."""
    return [
        [crc32(value, seed) for value in values for seed in seeds]
        for seeds, values in rarest_first(wanted)
    ]


def rarest_first(wanted: LogFilter) -> list[tuple[Sequence[int], frozenset[bytes]]]:
    """Return the constraints of `wanted` as (seeds, values), the most selective first.

    A lookup stops at the first clause that leaves no candidate, so the event's signature comes last.
    """
    event, *later = wanted.topics or (None,)
    parts: list[tuple[Sequence[int], frozenset[bytes] | None]] = [
        *reversed([([seed], values) for seed, values in enumerate(later, LATER_TOPIC)]),
        ([LOG_ADDRESS], wanted.recipients),
        (range(EVENT + len(wanted.topics), EVENT + TOPICS_MAX + 1), event),
    ]
    return [(seeds, values) for seeds, values in parts if values]
