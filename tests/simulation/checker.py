"""Checks the promises during a run.

The cluster is compared with reference replicas, which execute the committed blocks in order from genesis:

- A durable root block stays and follows its parent, and each epoch has one.
- The shard blocks of a root block are durable before it is.
- They pass every check of `tests.serializability.audit`: a replay gives the same headers, no money appears or
  vanishes, no ticket is half done, and the order of the fingerprints is a serial one.
- A receipt is shown only if its transaction is in a durable root block, and never disappears.
- A shard at root block e has exactly the state that root block e names.
"""

from collections.abc import Iterable, Mapping
from typing import Final, Protocol

from quarkparsec.chain.block import RootBlock, ShardBlock
from quarkparsec.chain.legs import ExecutionLeg
from quarkparsec.chain.transaction import Transaction
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import Rejected
from quarkparsec.primitives.store import Reader
from quarkparsec.root.store import RootStore
from quarkparsec.shard.blocks.inclusion import Inclusion
from quarkparsec.shard.blocks.rows import TransactionPlace
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.machine import ShardMachine
from quarkparsec.shard.states import InDoubt, Storing
from quarkparsec.types import (
    Epoch,
    Hash32,
    Lane,
    Recipient,
    ShardId,
    home_key,
    shard_of,
)
from tests.serializability.audit import Audit, committed_block
from tests.serializability.step import Place
from tests.serializability.violation import Violation, require


class DurableRows(Protocol):
    """A disk, or what etcd holds."""

    @property
    def safe(self) -> Reader:
        """What would survive a power cut now."""


class Checker:
    """Reads the disks and what the machines announce."""

    def __init__(
        self, audit: Audit, root_disk: DurableRows, shards: Mapping[ShardId, DurableRows]
    ) -> None:
        self.audit: Final = audit
        self.acknowledged: Final[dict[Hash32, tuple[ShardId, TransactionPlace]]] = {}
        """Every transaction whose receipt could be read at some time."""
        self.committed: Final[dict[Hash32, Epoch]] = {}
        """Every transaction in a durable root block, even if its shard hasn't applied the block yet."""
        self._live_orders: Final[dict[Hash32, list[Place]]] = {}
        """Block hash → the order in which the shard executed the legs of lane 2."""
        self._root_disk: Final = root_disk
        self._last_stored: list[tuple[Epoch, bytes]] = []
        self._last = audit.roots[-1]
        self._shards: Final = shards

    @property
    def roots(self) -> list[RootBlock]:
        """The durable root blocks that the checker has read."""
        return self.audit.roots

    def follow_roots(self) -> None:
        """Read the root blocks that have become durable."""
        chain = RootStore(self._root_disk.safe)
        stored = list(chain.rows(chain.head_number(), chain.head_number() + 1))
        if not stored or stored != self._last_stored:  # most calls find the same head
            self._last_stored, self._last = stored, chain.head()
        last = self._last
        head = last.number
        known = chain.topology().shard_count
        require(
            known == last.shard_count,
            "it isn't said where the shards are that there are",
        )
        require(head >= self.roots[-1].number, "a durable root block is gone")
        while self.roots[-1].number < head:
            block = chain.block(Epoch(self.roots[-1].number + 1))
            require(block is not None, "the root chain has a gap")
            assert block is not None
            self._take(block)

    def root_announced(self, block: RootBlock) -> None:
        """The master announces a committed epoch."""
        self.follow_roots()
        require(block.number < len(self.roots), "a commit is announced before it is durable")
        require(self.roots[block.number].hash == block.hash, "two root blocks for one epoch")

    def shard_announced(self, shard_id: ShardId, block: ShardBlock) -> None:
        """A shard publishes a block and its receipts."""
        self.follow_roots()
        require(block.number < len(self.roots), "receipts are shown before the commit point")
        committed = self.roots[block.number].summaries[shard_id].block_hash
        require(
            committed == block.hash,
            "receipts are shown of a block that isn't committed",
        )
        for position, entry in enumerate(block.entries):
            place = TransactionPlace(block.number, position)
            known = self.acknowledged.setdefault(keccak(entry.raw), (shard_id, place))
            require(known == (shard_id, place), "a transaction is executed twice")

    def shard_at(self, shard_id: ShardId, machine: ShardMachine) -> None:
        """A shard has applied another root block."""
        self.follow_roots()
        epoch = machine.root_head.epoch
        require(epoch < len(self.roots), "a shard is ahead of the root chain")
        root = self.roots[epoch]
        require(
            root.hash == machine.root_head.root_hash,
            "a shard follows another root chain",
        )
        for each in self.roots[max(1, epoch - 16) : epoch]:
            found = machine.blocks.root_hash(each.number)
            require(found == each.hash, "a shard lacks the hash of a root block")
        summary = root.summaries[shard_id]
        header = machine.blocks.head_header(machine.shard_state)
        require(header.hash == summary.block_hash, "a shard's last block is another")
        state_root = summary.shard_header().state_root
        require(machine.shard_state.root == state_root, "a shard's state is another")
        self._is_half(shard_id, machine, root)

    def _is_half(self, shard_id: ShardId, machine: ShardMachine, root: RootBlock) -> None:
        """The shard count matches the root chain's, and the shard's other half exists."""
        count = root.shard_count
        require(
            machine.shard_state.shard_count == count,
            "a shard is of another number of shards",
        )
        require(
            machine.shard_state.sweep == root.summaries[shard_id].sweep,
            "a sweep is elsewhere",
        )
        other_half = ShardId(shard_id ^ count // 2)
        is_first = count == self.audit.replicas.genesis.shard_count
        require(
            is_first or self._exists(other_half),
            "a shard goes on before its other half stands",
        )
        misplaced = [
            item
            for item in machine.pool
            if shard_of(item.transaction.origin_key, count) != shard_id
        ]
        require(not misplaced, "transactions of the other half stay in a pool")

    def shard_came_back(self, shard_id: ShardId, reader: Reader) -> None:
        """A restarted shard shows every block on its disk, announced or not."""
        self.follow_roots()
        self.receipts_are_there(shard_id, reader)
        store = BlockStore(reader)
        for root in self.roots:
            block = store.block(root.number) if shard_id in root.participants else None
            if block is not None:
                self.shard_announced(shard_id, block)

    def receipts_are_there(self, shard_id: ShardId, reader: Reader) -> None:
        """Every receipt that this shard has acknowledged can still be read."""
        store = BlockStore(reader)
        for transaction_hash, (source, place) in self.acknowledged.items():
            if source != shard_id:
                require(
                    store.place(transaction_hash) is None,
                    "two shards show a transaction",
                )
            else:
                require(
                    store.place(transaction_hash) == place,
                    "an acknowledged receipt is lost",
                )
                require(store.transaction(place), "an acknowledged transaction is lost")
                if stored := store.inclusion(place):
                    due = Inclusion.of(self.roots[place.epoch], shard_id, place.position)
                    require(Inclusion.decode(stored) == due, "a receipt names a wrong place")

    def transactions_are_not_repeated(
        self, machine: ShardMachine | None, transactions: Iterable[Transaction]
    ) -> None:
        """A transaction that was executed on any shard is refused."""
        assert machine is not None
        for transaction in transactions:
            if not machine.shard_state.place.owns(transaction.origin_key):
                continue
            candidate = Candidate(transaction, home_key(transaction.sender))
            account = machine.shard_state.account(transaction.sender)
            try:
                machine.pool.add(candidate, account, 0, Epoch(1))
            except Rejected:
                continue
            raise Violation("a transaction is taken again")

    def shard_sealed(self, now: Storing | InDoubt) -> None:
        """Record the order in which a shard executed the legs of lane 2 in a new block."""
        self._live_orders[now.built.hash] = [
            Place(now.built.block.number, Lane.TICKETS, leg.position, leg.ticket)
            for leg in now.open_round.draft.ticket_legs
            for _ in range(leg.size if isinstance(leg, ExecutionLeg) else 1)
        ]

    def finish(self) -> None:
        """Make the final checks."""
        self.audit.finish()

    def nonce(self, recipient: Recipient) -> int:
        """The committed nonce of an account."""
        replicas = self.audit.replicas
        account = replicas.shards[replicas.home_of(recipient)].own_entry(recipient)
        return account.nonce if account else 0

    def _take(self, root: RootBlock) -> None:
        blocks = {
            shard_id: self._committed_block(root, shard_id) for shard_id in root.participants
        }
        for block in blocks.values():
            self.committed.update((keccak(entry.raw), root.number) for entry in block.entries)
        orders = {
            shard_id: self._live_orders[block.hash]
            for shard_id, block in blocks.items()
            if block.hash in self._live_orders
        }
        self.audit.follow(root, blocks, orders)

    def _exists(self, shard_id: ShardId) -> bool:
        """Whether a new half has its database."""
        return shard_id in self._shards

    def _committed_block(self, root: RootBlock, shard_id: ShardId) -> ShardBlock:
        """A participant's block, which must be durable."""
        return committed_block(self._shards[shard_id].safe, root, shard_id)
