"""Queries about a shard's blocks, their receipts, and the size of its database."""

from collections.abc import Sequence
from typing import NamedTuple

from quarkparsec.chain.block import BodyEntry, ShardBlock
from quarkparsec.chain.receipt import Receipt
from quarkparsec.codec import rlp
from quarkparsec.errors import Unavailable
from quarkparsec.shard.blocks.inclusion import Inclusion
from quarkparsec.shard.blocks.recent import unpack
from quarkparsec.shard.blocks.rows import TransactionPlace
from quarkparsec.shard.index.progress import IndexProgress
from quarkparsec.shard.queries.query import ShardQuery
from quarkparsec.shard.queries.shard import Shard
from quarkparsec.shard.transaction_status import to_found
from quarkparsec.types import Epoch, Fingerprint, ShardId
from quarkparsec.wire.queries import FoundTransaction


class BlockId(NamedTuple):
    """The identity of a shard block. The shard must have taken part in that epoch."""

    shard_id: ShardId
    epoch: Epoch


class MinedTransaction(NamedTuple):
    """A committed transaction and its position in its shard block."""

    block: BlockId
    transaction_index: int
    first_log_index: int
    """The number of logs in the shard block before this transaction."""
    entry: BodyEntry
    receipt: Receipt
    inclusion: Inclusion | None = None
    """None if only the root block tells."""

    @classmethod
    def of(cls, found: FoundTransaction) -> MinedTransaction:
        """Decode a transaction that a shard has found in its blocks."""
        if found.packed:
            entry, receipt = unpack(found.packed)
        else:
            entry, receipt = entry_of(found), Receipt.decode_stored(found.receipt)
        block = BlockId(ShardId(found.shard_id), Epoch(found.epoch))
        inclusion = Inclusion.decode(found.inclusion) if found.inclusion else None
        return cls(block, found.index, found.first_log_index, entry, receipt, inclusion)


def entry_of(found: FoundTransaction) -> BodyEntry:
    """Decode a transaction that a shard has found, without its receipt."""
    return (
        unpack(found.packed)[0] if found.packed else BodyEntry.from_item(rlp.decode(found.entry))
    )


class BlockQuery[Sent, Result](ShardQuery[Sent, Result], frozen=True):
    """A query about the block that a shard made in an epoch."""

    epoch: Epoch

    @property
    def since(self) -> Epoch:
        return self.epoch


class ReadBlock(BlockQuery[bytes, ShardBlock], frozen=True):
    """Read the whole block."""

    def handle(self, shard: Shard) -> bytes:
        block = shard.blocks().block(self.epoch)
        if block is None:
            raise Unavailable(f"shard {self.shard_id} has no block {self.epoch}")
        return block.encode()

    def read(self, sent: bytes) -> ShardBlock:
        return ShardBlock.decode(sent)


class ReadEntries(BlockQuery[list[BodyEntry], Sequence[BodyEntry]], frozen=True):
    """Read only the block's transactions. Its legs can take much longer to decode."""

    def handle(self, shard: Shard) -> list[BodyEntry]:
        entries = shard.blocks().entries(self.epoch)
        if entries is None:
            raise Unavailable(f"shard {self.shard_id} has no block {self.epoch}")
        return entries

    def read(self, sent: list[BodyEntry]) -> Sequence[BodyEntry]:
        return sent


class ReadReceipts(BlockQuery[list[bytes], Sequence[Receipt]], frozen=True):
    """Read the block's receipts, in the order of its transactions."""

    def handle(self, shard: Shard) -> list[bytes]:
        return [stored.encoded_receipt for stored in shard.blocks().transactions(self.epoch)]

    def read(self, sent: list[bytes]) -> Sequence[Receipt]:
        return [Receipt.decode_stored(encoded) for encoded in sent]


class ReadBodySize(BlockQuery[int, int], frozen=True):
    """Read the stored size of the block's transactions and receipts."""

    def handle(self, shard: Shard) -> int:
        return shard.blocks().body_bytes(self.epoch)

    def read(self, sent: int) -> int:
        return sent


class ReadPage(
    BlockQuery[list[tuple[BodyEntry, bytes]], Sequence[tuple[BodyEntry, bytes]]], frozen=True
):
    """Read a page of the block's transactions from position `first`, each with its stored receipt or with b""."""

    first: int
    size_bytes: int
    """The page ends with the transaction that reaches this stored size."""
    has_receipts: bool

    def handle(self, shard: Shard) -> list[tuple[BodyEntry, bytes]]:
        page, size_bytes = [], 0
        for stored in shard.blocks().transactions(self.epoch, self.first):
            page.append((stored.entry, stored.encoded_receipt if self.has_receipts else b""))
            size_bytes += len(stored.entry.raw) + len(stored.encoded_receipt)
            if size_bytes >= self.size_bytes:
                break
        return page

    def read(self, sent: list[tuple[BodyEntry, bytes]]) -> Sequence[tuple[BodyEntry, bytes]]:
        return sent


class ReadTransaction(ShardQuery[FoundTransaction | None, MinedTransaction | None], frozen=True):
    """Read the shard's transaction with `fingerprint`; None if there is none."""

    fingerprint: Fingerprint

    @property
    def since(self) -> Epoch:
        return self.fingerprint.epoch

    def handle(self, shard: Shard) -> FoundTransaction | None:
        blocks = shard.blocks()
        place = blocks.place_of(self.fingerprint)
        found = blocks.transaction(place) if place is not None else None
        if place is None or found is None:
            return None
        return to_found(self.shard_id, place, found)

    def read(self, sent: FoundTransaction | None) -> MinedTransaction | None:
        return None if sent is None else MinedTransaction.of(sent)


class ReadWithoutLogs(BlockQuery[list[FoundTransaction], Sequence[MinedTransaction]], frozen=True):
    """Read the block's transactions at `positions`. Their receipts omit the logs, which may be very many."""

    positions: list[int]

    def handle(self, shard: Shard) -> list[FoundTransaction]:
        blocks, found = shard.blocks(), []
        for place in (TransactionPlace(self.epoch, position) for position in self.positions):
            if (stored := blocks.transaction(place)) is None:
                raise Unavailable(f"block {self.epoch} has no transaction {place.position}")
            found.append(to_found(self.shard_id, place, stored.without_logs()))
        return found

    def read(self, sent: list[FoundTransaction]) -> Sequence[MinedTransaction]:
        return list(map(MinedTransaction.of, sent))


class ReadIndexProgress(ShardQuery[IndexProgress, IndexProgress], frozen=True):
    """Read the progress of a shard's history index."""

    def is_heavy(self, shard: Shard) -> bool:
        return True

    def handle(self, shard: Shard) -> IndexProgress:
        return shard.index_progress()

    def read(self, sent: IndexProgress) -> IndexProgress:
        return sent


class ReadSize(ShardQuery[int, int], frozen=True):
    """Read the approximate size of a shard's database on disk."""

    def handle(self, shard: Shard) -> int:
        return shard.size_bytes()

    def read(self, sent: int) -> int:
        return sent


class ReadOldestState(ShardQuery[int, Epoch], frozen=True):
    """Read the oldest epoch whose state a shard still has."""

    def handle(self, shard: Shard) -> int:
        return shard.oldest_state()

    def read(self, sent: int) -> Epoch:
        return Epoch(sent)
