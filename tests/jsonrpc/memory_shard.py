"""What queries find in the dicts of a cluster without a network."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, NamedTuple

from quarkparsec.chain.block import BodyEntry, ShardBlock
from quarkparsec.chain.transaction import Transaction, decode_transaction
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import PrunedHistory
from quarkparsec.shard.blocks.rows import StoredTransaction, TransactionPlace
from quarkparsec.shard.index.progress import IndexProgress
from quarkparsec.shard.queries.blocks import BlockId
from quarkparsec.state.account import Account
from quarkparsec.state.place import Place
from quarkparsec.state.proof import Proof
from quarkparsec.types import (
    Epoch,
    Fingerprint,
    Hash32,
    Nonce,
    Recipient,
    ShardId,
    ShardKey,
    Slot,
    Wei,
    home_key,
    shard_of,
)
from tests.jsonrpc.headers import SHARD_COUNT, TOP_NODE
from tests.shard.blocks.entry_rows import entry_row
from tests.state.words import new_account

if TYPE_CHECKING:
    from tests.jsonrpc.cluster import MemoryCluster


class MemoryShard:
    """What a MemoryCluster's dicts have for a query; as `shard.queries.shard.Shard`."""

    def __init__(self, cluster: MemoryCluster, shard_id: ShardId | None) -> None:
        self._cluster = cluster
        self._shard_id = shard_id

    def view(self, epoch: Epoch | None = None) -> _State:
        return _State(self._cluster)

    def blocks(self) -> _Blocks:
        assert self._shard_id is not None
        return _Blocks(self._cluster, self._shard_id)

    def shows_code_to_all(self, _: Recipient) -> bool:
        return self._cluster.any_key

    def state_page(self, epoch, shard_count, start):
        return [(start, b"\2")], b""

    def oldest_state(self) -> int:
        return self._cluster.oldest_state

    def index_progress(self):
        return IndexProgress(100 - 10 * self._shard_id, self._shard_id)

    def pending_nonce(self, sender: Recipient) -> Nonce:
        account = self._cluster.accounts.get(sender)
        waiting = [entry for entry in self._cluster.waiting.values() if entry.sender == sender]
        return Nonce((account.nonce if account else 0) + len(waiting))

    def pool(self) -> _Pool:
        return _Pool(self._cluster, self._shard_id)

    def prove(self, recipient: Recipient, slots: Sequence[Slot], epoch: Epoch | None) -> Proof:
        if epoch is not None and epoch < self._cluster.oldest_state:
            raise PrunedHistory(f"the state of block {epoch} is no longer kept")
        words = [(self._cluster.slots.get((recipient, slot), 0), [b"\xc0"]) for slot in slots]
        return Proof(self._cluster.accounts.get(recipient), [TOP_NODE], words)


class _Pool:
    """As `shard.txpool.pool.Pool`. Transactions after a gap in the nonces are queued."""

    def __init__(self, cluster: MemoryCluster, shard_id: ShardId | None) -> None:
        self._cluster = cluster
        waiting = (decode_transaction(entry.raw) for entry in cluster.waiting.values())
        self._waiting = [
            Waiting(each)
            for each in waiting
            if shard_of(home_key(each.sender), SHARD_COUNT) == shard_id
        ]

    def __len__(self) -> int:
        return len(self._waiting)

    def __iter__(self) -> Iterator[Waiting]:
        return iter(self._waiting)

    def count_queued(self) -> int:
        return sum(map(self.is_queued, self))

    def is_queued(self, item: Waiting) -> bool:
        nonces = {each.transaction.nonce for each in self._waiting}
        account = self._cluster.accounts.get(item.transaction.sender)
        first = account.nonce if account else 0
        return not nonces.issuperset(range(first, item.transaction.nonce))


class Waiting(NamedTuple):
    """As `shard.txpool.pooled.Pooled`."""

    transaction: Transaction


class _State:
    """As `state.view.StateView`."""

    place = Place(ShardId(0), SHARD_COUNT)

    def __init__(self, cluster: MemoryCluster) -> None:
        self._cluster = cluster

    def holder(self, recipient: Recipient, _: ShardKey | None) -> Recipient:
        return recipient

    def account(self, recipient: Recipient, _: ShardKey | None = None) -> Account | None:
        account, code = self._cluster.accounts.get(recipient), self._cluster.codes.get(recipient)
        if code is None:
            return account
        contract = account or new_account(home_key(recipient), Wei(0))
        return contract._replace(code_hash=keccak(code), storage_root=Hash32(bytes(32)))

    def code(self, code_hash: Hash32) -> bytes:
        return next(code for code in self._cluster.codes.values() if keccak(code) == code_hash)

    def storage(self, recipient: Recipient, slot: Slot) -> int:
        return self._cluster.slots.get((recipient, slot), 0)


class _Blocks:
    """As `shard.blocks.store.BlockStore`."""

    def __init__(self, cluster: MemoryCluster, shard_id: ShardId) -> None:
        self._cluster = cluster
        self._shard_id = shard_id

    def block(self, epoch: Epoch) -> ShardBlock:
        return self._cluster.blocks[BlockId(self._shard_id, epoch)]

    def entries(self, epoch: Epoch) -> list[BodyEntry]:
        return list(self.block(epoch).entries)

    def transactions(self, epoch: Epoch, first: int = 0) -> list[StoredTransaction]:
        return [
            StoredTransaction(one.entry, one.receipt.encode_stored(), one.first_log_index)
            for one in self._cluster.mined.values()
            if one.block == (self._shard_id, epoch)
        ][first:]

    def body_bytes(self, epoch: Epoch) -> int:
        return sum(len(entry_row(each)) for each in self.transactions(epoch))

    def place_of(self, fingerprint: Fingerprint) -> TransactionPlace | None:
        order = self.block(fingerprint.epoch).serial_order
        for position, _ in enumerate(self.transactions(fingerprint.epoch)):
            if order.position(position).fingerprint == fingerprint:
                return TransactionPlace(fingerprint.epoch, position)
        return None

    def transaction(self, place: TransactionPlace) -> StoredTransaction:
        return self.transactions(place.epoch)[place.position]
