"""Read access to a shard's blocks, from its store or from a snapshot in another thread.

It returns only committed blocks, and only the shard's own; its sibling serves those from before the split. A pruned
block raises PrunedHistory, and its transactions are unknown. Rows that don't decode raise Corrupt, because we wrote
them ourselves.
"""

from bisect import bisect_left
from collections.abc import Iterator
from typing import Final

from quarkparsec.chain.block import BodyEntry, ShardBlock
from quarkparsec.chain.header import Header
from quarkparsec.chain.legs import Crossings
from quarkparsec.chain.receipt import Receipt
from quarkparsec.chain.rules import ChainRules, decode_rules
from quarkparsec.errors import Corrupt, PrunedHistory
from quarkparsec.primitives.store import Reader, prefix_stop
from quarkparsec.shard.blocks import rows
from quarkparsec.shard.blocks.inclusion import inclusion_at
from quarkparsec.shard.blocks.rows import StoredHeader, StoredTransaction, TransactionPlace
from quarkparsec.shard.blocks.sealed_record import SealedRecord
from quarkparsec.state.shard_state import ShardState
from quarkparsec.state.stored import StateHead, read_first_kept, read_head
from quarkparsec.types import Epoch, Fingerprint, Hash32


class BlockStore:
    """The blocks of one shard."""

    def __init__(self, reader: Reader) -> None:
        self._reader: Final = reader
        self.born: Final = Epoch(int.from_bytes(reader.get(rows.BORN) or b"", "big"))
        """The epoch after which this shard's own blocks begin: 0, or the epoch of the split that created it."""

    @property
    def first_kept(self) -> Epoch:
        """The first block that isn't pruned; 0 if none is."""
        return read_first_kept(self._reader)

    def head_header(self, state: ShardState) -> Header:
        """Return the header of the last block. Raises Corrupt unless it belongs to `state`."""
        return self.last_header(StateHead(state.head, state.root))

    def last_header(self, head: StateHead) -> Header:
        """Return the header of the block at the state's `head`. Raises Corrupt if it is missing, or has another state
        root.

        For the new half of a split that has made no block yet, that is the last block of the shard that was split.
        """
        row = self._reader.get(rows.epoch_key(rows.HEADER, head.epoch))
        header = None if row is None else rows.header_in(row)
        if header is None or header.state_root != head.root:
            raise Corrupt("the last block is missing, or has another state root")
        return header

    def state_after(self, epoch: Epoch) -> StateHead:
        """Return the state root after an epoch, in which the shard may have made no block. Raises PrunedHistory."""
        head = read_head(self._reader)
        if head.epoch <= epoch:
            return head
        stop = rows.epoch_key(rows.HEADER, epoch + 1)

        def has_none_from(first: int) -> bool:
            return not any(self._reader.scan(rows.epoch_key(rows.HEADER, first), stop))

        # A store only scans forwards, so bisection finds the last block.
        last = bisect_left(range(1, epoch + 1), True, key=has_none_from)
        row = self._reader.get(rows.epoch_key(rows.HEADER, last))
        if row is None:
            raise PrunedHistory(f"the shard has been split off since block {epoch}")
        return StateHead(epoch, rows.decode_header_row(row, self._reader).header.state_root)

    def header(self, epoch: Epoch) -> Header | None:
        """Return the header of a block; None if the shard has none for this epoch."""
        stored = self._stored_header(epoch)
        return stored.header if stored else None

    def block(self, epoch: Epoch) -> ShardBlock | None:
        """Return a whole block. Raises Corrupt if some of its transactions are missing."""
        stored, entries = self._stored_header(epoch), self.entries(epoch)
        if stored is None or entries is None:
            return None
        return ShardBlock(
            stored.header, tuple(entries), stored.legs, stored.fees, stored.sweep, stored.rules
        )

    def entries(self, epoch: Epoch) -> list[BodyEntry] | None:
        """Return the entries of a block's body. Raises Corrupt if some are missing."""
        row = self._header_row(epoch)
        if row is None:
            return None
        entries = list(map(rows.entry_in, self._entry_rows(epoch, 0)))
        if len(entries) != (count := rows.transaction_count_in(row)):
            raise Corrupt(f"the transaction count of block {epoch} is {len(entries)}, not {count}")
        return entries

    def body(self, epoch: Epoch) -> bytes | None:
        """Return the encoded body of block `epoch`, or None if there is none. That is much faster than decoding the
        block.
        """
        row = self._header_row(epoch)
        start, stop = rows.epoch_key(rows.ENTRY, epoch), rows.epoch_key(rows.ENTRY, epoch + 1)
        if row is None:
            return None
        return rows.body_in(row, (raw_entry for _, raw_entry in self._reader.scan(start, stop)))

    def crossings(self, epoch: Epoch) -> Crossings | None:
        """Return a summary of the cross-shard traffic of block `epoch`; None if the shard has no such block."""
        row = self._header_row(epoch)
        return None if row is None else rows.crossings_in(row)

    def transactions(self, epoch: Epoch, first: int = 0) -> Iterator[StoredTransaction]:
        """Yield the transactions of block `epoch` in order, from position `first` on."""
        return map(rows.decode_entry_row, self._entry_rows(epoch, first))

    def body_bytes(self, epoch: Epoch) -> int:
        """Return the stored size of a block's transactions and receipts."""
        return sum(map(len, self._entry_rows(epoch, 0)))

    def receipts(self, epoch: Epoch) -> tuple[Receipt, ...]:
        """Return the receipts of a block, in order."""
        return tuple(transaction.receipt() for transaction in self.transactions(epoch))

    def place(self, transaction_hash: Hash32) -> TransactionPlace | None:
        """Return the place where a transaction was executed; None if it wasn't."""
        row = self._reader.get(rows.INDEX + transaction_hash)
        place = None if row is None else rows.decode_place_row(row)
        is_kept = place is not None and place.epoch >= self.first_kept
        return place if place is not None and is_kept and self._is_own_block(place.epoch) else None

    def fingerprint(self, place: TransactionPlace) -> Fingerprint:
        """Return the fingerprint (epoch, lane, number) of the transaction at `place`. Raises Corrupt if its block is
        missing.
        """
        stored = self._stored_header(place.epoch)
        if stored is None:
            raise Corrupt(f"block {place.epoch} has transactions but no header")
        return stored.serial_order.position(place.position).fingerprint

    def place_of(self, fingerprint: Fingerprint) -> TransactionPlace | None:
        """Return the place of the transaction with this fingerprint; None if this shard has none."""
        stored = self._stored_header(fingerprint.epoch)
        position = stored.serial_order.place(fingerprint) if stored else None
        return None if position is None else TransactionPlace(fingerprint.epoch, position)

    def transaction(self, place: TransactionPlace) -> StoredTransaction | None:
        """Return the transaction at `place`, with its receipt."""
        row = self._reader.get(rows.entry_key(place)) if self._is_own_block(place.epoch) else None
        return None if row is None else rows.decode_entry_row(row)

    def inclusion(self, place: TransactionPlace) -> bytes:
        """Return the encoded `Inclusion` of the transaction at `place`; b"" if only its root block has that."""
        row = self.inclusions(place.epoch)
        return b"" if row is None else inclusion_at(row, place.position)

    def inclusions(self, epoch: Epoch) -> bytes | None:
        """Return the stored `inclusion_row` of block `epoch`, if it has one."""
        return self._reader.get(rows.epoch_key(rows.INCLUSION, epoch))

    def root_hash(self, epoch: int) -> Hash32 | None:
        """Return the hash of a root block, if it is still kept."""
        root_hash = self._reader.get(rows.epoch_key(rows.ROOT, epoch)) if epoch >= 0 else None
        return None if root_hash is None else Hash32(root_hash)

    def last_root(self) -> tuple[Epoch, Hash32] | None:
        """Return the last root block that has been applied here, and its hash."""
        # A store only scans forwards, so a galloping search finds the last of the thousands of rows.
        last, step = self._first_root(0), 1
        while last is not None and step:
            later = self._first_root(last[0] + step)
            last, step = (last, step // 2) if later is None else (later, 2 * step)
        return last

    def epochs_after(self, epoch: Epoch) -> Iterator[Epoch]:
        """Yield the epochs after `epoch` for which the shard has blocks of its own, in ascending order."""
        start = rows.epoch_key(rows.HEADER, max(epoch, self.born) + 1)
        for key, _ in self._reader.scan(start, prefix_stop(rows.HEADER)):
            yield rows.epoch_of(key, rows.HEADER)

    def sealed_record(self) -> SealedRecord | None:
        """Return the last sealed block, committed or not."""
        encoded = self._reader.get(rows.SEALED)
        return None if encoded is None else SealedRecord.decode(encoded)

    def next_rules(self) -> ChainRules | None:
        """Return the last rules that the master has named for a next block."""
        return decode_rules(self._reader.get(rows.RULES) or b"")

    def incarnation(self) -> int:
        """Return the number of the shard's last start; 0 before the first."""
        return int.from_bytes(self._reader.get(rows.INCARNATION) or b"", "big")

    def _entry_rows(self, epoch: Epoch, first: int) -> Iterator[bytes]:
        if self._is_own_block(epoch):
            start = rows.entry_key(TransactionPlace(epoch, first))
            for _, row in self._reader.scan(start, rows.epoch_key(rows.ENTRY, epoch + 1)):
                yield row

    def _first_root(self, epoch: int) -> tuple[Epoch, Hash32] | None:
        """Return the number and the hash of the first root block from `epoch` on whose hash is stored."""
        start = rows.epoch_key(rows.ROOT, epoch)
        for key, root_hash in self._reader.scan(start, prefix_stop(rows.ROOT)):
            return rows.epoch_of(key, rows.ROOT), Hash32(root_hash)
        return None

    def _stored_header(self, epoch: Epoch) -> StoredHeader | None:
        row = self._header_row(epoch)
        return None if row is None else rows.decode_header_row(row, self._reader)

    def _header_row(self, epoch: Epoch) -> bytes | None:
        return (
            self._reader.get(rows.epoch_key(rows.HEADER, epoch))
            if self._is_own_block(epoch)
            else None
        )

    def _is_own_block(self, epoch: Epoch) -> bool:
        """Return whether the block of `epoch` is this shard's own, not inherited in a split. Raises PrunedHistory."""
        if 0 < epoch < self.first_kept:
            raise PrunedHistory(f"block {epoch} is no longer kept")
        return epoch > self.born or self.born == 0
