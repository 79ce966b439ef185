"""The layout of a shard's blocks in its database, and the rows that a commit writes.

    HEADER  epoch           → rlp([header, legs, fees, transactions, sweep]), and the rules (data format 6 and later)
    ENTRY   epoch, position → rlp([earlier logs in the block, entry, receipt])
    INDEX   transaction     → epoch, position
    BLOOM   epoch           → the header's bloom filter, for blocks that have logs
    CALLEES epoch           → position ‖ recipient for each target of an internal call, for blocks with transactions
    INCLUSION epoch         → the block's place in its root block (inclusion.py), if it has transactions
    ROOT    epoch           → hash of the root block, for the last ROOT_HASHES_KEPT of them
    RULES                   → those of the next block, for the pool until the master has named them
    LISTS   epoch           → rules with allow-lists that begin there; a HEADER row only has that epoch
    SEALED                  → the sealed record
    INCARNATION             → a number that is greater after each start of the shard
    BORN                    → the epoch after which this shard's own blocks begin
    FOLLOWED                → a secondary's place in the stream, which only earlier releases store

Each transaction has its own row, so a receipt can be read without decoding the rest of its block. Epochs and
positions are big-endian, so scans return them in order.

No header commits to CALLEES. The row is missing if a release before 0.7.0 has executed the block, until
`quarkparsec.shard.index` has traced it.

A shard that was split off starts with the rows of its sibling. Those up to BORN are garbage here (`splitting`), and
the sibling serves them. The one exception is the header of the last block, because the shard's own first block
follows it.
"""

import re
import struct
from collections.abc import Iterable, Sequence
from itertools import accumulate
from typing import Final, NamedTuple

from msgspec import Struct

from quarkparsec.chain.block import SWEPT, BlockEntries, BodyEntry, ShardBlock, decode_sweep
from quarkparsec.chain.header import Header
from quarkparsec.chain.legs import NO_LEGS, Crossings, Legs
from quarkparsec.chain.receipt import BlockReceipts, Receipt
from quarkparsec.chain.revisions import STORED_INCLUSIONS
from quarkparsec.chain.rules import ChainRules, decode_rules, encode_rules, mark_for, revision_of
from quarkparsec.chain.serial_order import SerialOrder, serial_order
from quarkparsec.codec import columns, rlp
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import Corrupt, InvalidInput
from quarkparsec.limits import ROOT_HASHES_KEPT
from quarkparsec.primitives.store import Reader, WriteBatch
from quarkparsec.shard.blocks.building import BuiltBlock, Callees
from quarkparsec.shard.blocks.inclusion import inclusion_row
from quarkparsec.shard.blocks.sealed_record import SealedRecord
from quarkparsec.state.stored import read_first_kept
from quarkparsec.state.tables import KEPT_KEY
from quarkparsec.types import Epoch, Hash32, Recipient, ShardKey, Wei
from quarkparsec.versions import FORMAT_ROW, TRUE_BLOCKS_MARK, TRUE_BLOCKS_MARKS

HEADER: Final = b"h"
ENTRY: Final = b"b"
INDEX: Final = b"x"
BLOOM: Final = b"l"
CALLEES: Final = b"k"
INCLUSION: Final = b"j"
ROOT: Final = b"r"
RULES: Final = b"p:rules"
LISTS: Final = b"p:lists"
SEALED: Final = b"p:sealed"
INCARNATION: Final = b"p:incarnation"
BORN: Final = b"p:born"
FOLLOWED: Final = b"p:followed"

EPOCH_BYTES: Final = 8
POSITION_BYTES: Final = 4
ROOT_KEY_BYTES: Final = len(ROOT) + EPOCH_BYTES

CALLEE: Final = struct.Struct(">I20s")
"""An item of a CALLEES row."""

_LONG_LIST: Final = rb"(?:\xf8.|\xf9..|\xfa...)"
_ENTRY_START: Final = re.compile(
    _LONG_LIST + rb"(?:[\0-\x80]|\x81.|\x82..)" + _LONG_LIST + rb"(?:\xb8(.)|\xb9(..))", re.DOTALL
)
_ENTRY_END: Final = re.compile(rb"\x94(.{20})\x84(.{4})\x80", re.DOTALL)
"""In a usual ENTRY row, _ENTRY_START matches the bytes before the signed transaction and captures its size.
_ENTRY_END matches the bytes after it, and captures the sender and the shard key."""


class TransactionPlace(NamedTuple):
    """The place where a transaction was executed."""

    epoch: Epoch
    position: int
    """The position in its shard block, from 0."""


class StoredTransaction(Struct, frozen=True, gc=False):
    """A transaction of a committed block."""

    entry: BodyEntry
    encoded_receipt: bytes
    """The receipt as Receipt.encode_stored writes it. It may have 80,000 logs, and few callers need to decode it."""
    logs_before: int
    """The number of logs of earlier transactions in the block."""

    def receipt(self) -> Receipt:
        """Read the receipt. Raises Corrupt."""
        try:
            return Receipt.decode_stored(self.encoded_receipt)
        except InvalidInput as error:
            raise Corrupt(f"receipt in a transaction row: {error}") from error

    def without_logs(self) -> StoredTransaction:
        """Return a copy whose receipt has no logs, without decoding them."""
        *fields, _ = rlp.split_list(self.encoded_receipt)
        receipt = rlp.encode_sequence([*fields, rlp.encode_sequence(())])
        return StoredTransaction(self.entry, receipt, self.logs_before)


class StoredHeader(NamedTuple):
    """A committed block without its transactions."""

    header: Header
    legs: Legs
    fees: Wei
    transaction_count: int
    sweep: bytes = SWEPT
    rules: ChainRules | None = None

    @property
    def serial_order(self) -> SerialOrder:
        """The order of its transactions."""
        return serial_order(self.header.number, self.transaction_count, self.legs)


# --- keys


def epoch_key(table: bytes, epoch: int) -> bytes:
    """Return the key of an epoch's row, or the start of its rows."""
    return table + epoch.to_bytes(EPOCH_BYTES, "big")


def entry_key(place: TransactionPlace) -> bytes:
    """Return the key of a transaction's row."""
    return ENTRY + place_row(*place)


def epoch_of(key: bytes, table: bytes) -> Epoch:
    """Return the epoch in a key of `table`."""
    return Epoch(int.from_bytes(key[len(table) : len(table) + EPOCH_BYTES], "big"))


# --- rows


def header_row(stored: StoredHeader) -> bytes:
    return rlp.wrap_list(
        stored.header.encode()
        + stored.legs.encode()
        + rlp.encode_scalar(stored.fees)
        + rlp.encode_scalar(stored.transaction_count)
        + rlp.encode_bytes(stored.sweep)
        + (
            rlp.encode_scalar(stored.rules.since)
            if stored.rules and stored.rules.has_lists
            else encode_rules(stored.rules)
        )
    )


def _read_rules(item: rlp.Item, reader: Reader | None) -> ChainRules:
    """Decode the rules field of a HEADER row: the rules themselves, or the epoch of a LISTS row in `reader` that has
    them.
    """
    if isinstance(item, list):
        return ChainRules.from_item(item)
    row = None if reader is None else reader.get(epoch_key(LISTS, rlp.scalar(item, bits=64)))
    rules = decode_rules(row or b"")
    if rules is None:
        raise InvalidInput("the block's rules are missing from the database")
    return rules


def decode_header_row(row: bytes, reader: Reader | None = None) -> StoredHeader:
    """Decode the row of a block's header. `reader` has the allow-lists. Raises Corrupt."""
    try:
        fields = rlp.decode_list(row)
        rules = _read_rules(fields.pop(), reader) if len(fields) == 6 else None
        header, legs, fees, count, sweep = fields
        return StoredHeader(
            Header.from_item(header),
            Legs.from_item(legs),
            Wei(rlp.scalar(fees)),
            rlp.scalar(count, bits=32),
            decode_sweep(sweep),
            rules,
        )
    except (InvalidInput, ValueError) as error:
        raise Corrupt(f"header row: {error}") from error


def header_in(row: bytes) -> Header:
    """Decode only the header from a HEADER `row`. The legs of a busy block would take far longer. Raises Corrupt."""
    try:
        header, *_ = rlp.split_list(row)
        return Header.decode(header)
    except (InvalidInput, ValueError) as error:
        raise Corrupt(f"header row: {error}") from error


def transaction_count_in(row: bytes) -> int:
    """Decode only the number of transactions from a HEADER `row`. Raises Corrupt."""
    try:
        _, _, _, count, *_ = rlp.split_list(row)
        return rlp.scalar(rlp.decode(count), bits=32)
    except (InvalidInput, ValueError) as error:
        raise Corrupt(f"header row: {error}") from error


def crossings_in(row: bytes) -> Crossings:
    """Summarize a block's cross-shard traffic from its HEADER `row`, without fully decoding the legs.
    Raises Corrupt.
    """
    try:
        _, legs, *_ = rlp.split_list(row)
        return Crossings.skim(legs)
    except (InvalidInput, ValueError) as error:
        raise Corrupt(f"header row: {error}") from error


def body_in(row: bytes, entry_rows: Iterable[bytes]) -> bytes:
    """Return `ShardBlock.body` from the rows of a block, without decoding them. Raises Corrupt."""
    try:
        _, legs, fees, count, sweep, *_ = rlp.split_list(row)
        entries = [rlp.split_list(raw_entry)[1] for raw_entry in entry_rows]
    except (InvalidInput, ValueError, IndexError) as error:
        raise Corrupt(f"the rows of a block: {error}") from error
    if rlp.encode_scalar(len(entries)) != count:
        raise Corrupt("some transactions of a block are missing")
    return rlp.encode_sequence(entries) + legs + fees + sweep


def decode_entry_row(row: bytes) -> StoredTransaction:
    """Decode the row of a transaction and its receipt. Raises Corrupt."""
    try:
        logs_before, entry, receipt = rlp.decode_list(row)
        if not isinstance(receipt, bytes):
            raise InvalidInput("a receipt is a byte string")
        return StoredTransaction(
            BodyEntry.from_item(entry), receipt, rlp.scalar(logs_before, bits=32)
        )
    except (InvalidInput, ValueError) as error:
        raise Corrupt(f"transaction row: {error}") from error


def entry_in(row: bytes) -> BodyEntry:
    """Read the signed transaction, its sender and its shard key from an ENTRY `row`, by offsets and without decoding
    the receipt. Raises Corrupt.
    """
    found = _ENTRY_START.match(row)
    size = int.from_bytes(found[1] or found[2]) if found else 0
    rest = found and _ENTRY_END.match(row, found.end() + size)
    if not (found and rest):
        return decode_entry_row(row).entry
    raw = row[found.end() : found.end() + size]
    return BodyEntry(raw, Recipient(rest[1]), ShardKey(int.from_bytes(rest[2])))


def callees_row(callees: Callees) -> bytes:
    return b"".join(
        [CALLEE.pack(position, callee) for position, some in callees.items() for callee in some]
    )


def place_row(epoch: Epoch, position: int) -> bytes:
    return epoch.to_bytes(EPOCH_BYTES, "big") + position.to_bytes(POSITION_BYTES, "big")


def decode_place_row(row: bytes) -> TransactionPlace:
    return TransactionPlace(epoch_of(row, b""), int.from_bytes(row[EPOCH_BYTES:], "big"))


# --- write batches


def header_batch(header: Header) -> WriteBatch:
    """Return the row of a block without a body: block 0, or a pruned block."""
    return {epoch_key(HEADER, header.number): header_row(StoredHeader(header, NO_LEGS, Wei(0), 0))}


def block_batch(built: BuiltBlock) -> WriteBatch:
    """Return the rows of a committed block, without its state."""
    return body_batch(built.block, built.receipts, built.callees)


def body_batch(
    block: ShardBlock, receipts: Sequence[Receipt], callees: Callees | None = None
) -> WriteBatch:
    """Return the rows of `block` and its `receipts`. `callees` has the targets of its internal calls; None if
    unknown.
    """
    header, entries = block.header, BlockEntries.of(block.entries)
    epoch = Epoch(header.number)
    stored = StoredHeader(header, block.legs, block.fees, len(entries), block.sweep, block.rules)
    batch: WriteBatch = {epoch_key(HEADER, epoch): header_row(stored), **mark_for(block.rules)}
    if block.rules is not None and block.rules.has_lists:
        batch[epoch_key(LISTS, block.rules.since)] = block.rules.encode()
    if not entries:
        return batch
    receipts, prefix = BlockReceipts.of(receipts), epoch_key(b"", epoch)
    *logs_before, logs = accumulate(receipts.log_counts, initial=0)
    stored_receipts = columns.strings(receipts.encode_stored())
    rows = columns.lists(columns.scalars(logs_before), entries.encoded, stored_receipts)
    places = [prefix + position.to_bytes(POSITION_BYTES) for position in range(len(rows))]
    batch.update(zip(map(ENTRY.__add__, places), rows, strict=True))
    batch.update(zip(map(INDEX.__add__, entries.hashes), places, strict=True))
    if logs:
        batch[epoch_key(BLOOM, epoch)] = header.logs_bloom
    if callees is not None:
        batch[CALLEES + prefix] = callees_row(callees)
    return batch


def inclusion_batch(built: BuiltBlock, head: Epoch, hashes: Sequence[Hash32]) -> WriteBatch:
    """Return the INCLUSION row of `built`, if it gets one. `hashes` are those of the root blocks up to `head`."""
    block = built.block
    if not built.runs or revision_of(block.rules) < STORED_INCLUSIONS:
        return {}
    root_hash = hashes[block.number - head - 1]
    return {epoch_key(INCLUSION, block.number): inclusion_row(root_hash, block.header, built.runs)}


def deletion_batch(found: Iterable[tuple[bytes, bytes]]) -> WriteBatch:
    """Return the deletions of the (key, row) pairs `found`, and of the rows that depend on them: a transaction's
    INDEX row, and a header's CALLEES and INCLUSION rows.
    """
    batch: WriteBatch = {}
    for key, row in found:
        batch[key] = None
        if key.startswith(ENTRY):
            batch[INDEX + keccak(decode_entry_row(row).entry.raw)] = None
        elif key.startswith(HEADER):
            batch |= {table + key[len(HEADER) :]: None for table in (CALLEES, INCLUSION)}
    return batch


def root_batch(reader: Reader, head: Epoch, hashes: Sequence[Hash32]) -> WriteBatch:
    """Return the writes that store `hashes`, those of the root blocks up to `head`, and delete hashes that are too
    old.

    If the stored hashes don't connect to the new ones, all earlier hashes are deleted. So the stored range has no
    gaps.
    """
    first = head - len(hashes) + 1
    oldest, start = max(0, head - ROOT_HASHES_KEPT), 0
    if hashes and not _leads_to(reader, first, hashes[0]):
        oldest = first
    elif oldest and reader.get(epoch_key(ROOT, head - 1)):
        # Start the scan late, because LevelDB is slow to skip deleted rows. The commit of the previous block has
        # deleted all old hashes but one.
        start = oldest - 1
    old = reader.scan(epoch_key(ROOT, start), epoch_key(ROOT, oldest))
    batch: WriteBatch = {key: None for key, _ in old}
    for index, root_hash in enumerate(hashes):
        batch[epoch_key(ROOT, first + index)] = root_hash
    return batch


def next_roots_batch(head: Epoch, hashes: Sequence[Hash32]) -> WriteBatch:
    """Return the same writes as `root_batch` without reading. `hashes` must directly follow the last stored
    hashes.
    """
    batch: WriteBatch = {}
    for number, root_hash in enumerate(hashes, head - len(hashes) + 1):
        batch[epoch_key(ROOT, number)] = root_hash
        if number > ROOT_HASHES_KEPT:
            batch[epoch_key(ROOT, number - ROOT_HASHES_KEPT - 1)] = None
    return batch


def _leads_to(reader: Reader, epoch: int, root_hash: Hash32) -> bool:
    """Return whether `root_hash`, of block `epoch`, continues the stored hashes without a gap or a conflict.

    On a development chain, the stored hashes may belong to reverted blocks.
    """
    if epoch and reader.get(epoch_key(ROOT, epoch - 1)) is None:
        return False
    return reader.get(epoch_key(ROOT, epoch)) in (None, root_hash)


def born_batch(reader: Reader, epoch: Epoch) -> WriteBatch:
    """Return the write that lowers BORN below `epoch`, for which the shard commits a block; empty if it has no BORN.

    BORN is the epoch after which the own blocks of a split-off shard begin. A replica may have made its half of the
    shard long after the others, and have recorded a later epoch. Then it would hide this block, and delete it as
    garbage of the split.
    """
    born = reader.get(BORN)
    return {} if born is None else {BORN: min(born, (epoch - 1).to_bytes(EPOCH_BYTES, "big"))}


def sealed_batch(record: SealedRecord) -> WriteBatch:
    """Return the writes that store the sealed `record` in place of the previous one."""
    return {SEALED: record.encode(), **mark_for(record.block.rules)}


def rules_batch(rules: ChainRules | None) -> WriteBatch:
    """Return the writes that store the `rules` of the next block."""
    return {RULES: encode_rules(rules) or None, **mark_for(rules)}


def kept_batch(reader: Reader, first_kept: int) -> WriteBatch:
    """Return the writes that allow pruning before `first_kept`. They mark the data format, because older releases
    would report the pruned blocks as lost.
    """
    if not first_kept or first_kept <= read_first_kept(reader):
        return {}
    batch: WriteBatch = {KEPT_KEY: first_kept.to_bytes(EPOCH_BYTES, "big")}
    is_marked = reader.get(FORMAT_ROW) in TRUE_BLOCKS_MARKS
    return batch if is_marked else batch | {FORMAT_ROW: TRUE_BLOCKS_MARK}


def incarnation_batch(incarnation: int) -> WriteBatch:
    """Return the write that stores `incarnation`, the number of the shard's present start."""
    return {INCARNATION: incarnation.to_bytes(EPOCH_BYTES, "big")}
