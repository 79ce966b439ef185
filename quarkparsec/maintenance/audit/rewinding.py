"""Rewinds the databases of a stopped cluster to an earlier block, like geth's `debug_setHead`.

A cluster with orphaned blocks can then follow the new producer. Its knowledge of tenures is kept, even if the proof
was in the dropped blocks. The shards are written first and the root chain last, so repeating an interrupted rewind
completes it.

A key must never sign two histories. So the current producer can't rewind, and a replaced producer needs a new key. No
cluster rewinds past a certified block.
"""

from collections.abc import Iterator, Mapping
from typing import Final, NamedTuple

from msgspec.structs import replace

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.rules import rules_in_force
from quarkparsec.chain.signed import BlockSignature, SignedBlock, is_appointed, rules_after
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Corrupt, PrunedHistory, Rejected
from quarkparsec.maintenance.audit.catching_up import catch_up
from quarkparsec.primitives.store import Store, WriteBatch, prefix_stop
from quarkparsec.root import store as root_rows
from quarkparsec.root.blocks import is_swept
from quarkparsec.root.directory import Directory
from quarkparsec.root.members.certificates import Certificates
from quarkparsec.root.signers.role import NetworkSettings, StoredRole
from quarkparsec.root.signers.tenures import Tenures
from quarkparsec.root.store import RootStore
from quarkparsec.shard.blocks import rows
from quarkparsec.shard.blocks.genesis import open_shard
from quarkparsec.shard.blocks.rewinding import rewind_shard
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.types import Epoch, ShardId


class Dropped(NamedTuple):
    """A transaction in a block that the rewind drops."""

    block: Epoch
    raw: bytes


class Rewind:
    """A rewind to one block. Nothing is deleted before `write`."""

    def __init__(
        self,
        genesis: Genesis,
        root: Store,
        shards: Mapping[ShardId, Store],
        settings: NetworkSettings,
        number: int | None,
    ) -> None:
        """`number`: the last block to keep; by default the last that is known to be canonical.

        Raises Rejected, Corrupt.
        """
        self._genesis, self._root, self._shards, self._settings = genesis, root, shards, settings
        self._chain: Final = RootStore(root)
        self._directory: Final = Directory(root, genesis)
        self._tenures: Final = Tenures(genesis, root)
        self._certificates: Final = Certificates(genesis, root)
        self._role: Final = StoredRole.read(root)
        self.head: Final = self._chain.head()
        self._check_cannot_equivocate()
        self.block: Final = self._checked_target(self._last_common() if number is None else number)

    @property
    def needs_new_key(self) -> bool:
        """Whether this cluster's producer key may have signed a dropped block, and so must be replaced."""
        later = self._directory.successions(self.block.number)
        blocks = self.block, *map(self._chain.require, later)
        signers = {rules_after(self._genesis, block).producer for block in blocks}
        return not signers.isdisjoint(list(self._settings.keys)[-1:])

    @property
    def first_kept_orphan(self) -> int:
        """The first block that the rewind keeps although it is known to be orphaned; 0 if there is none."""
        return self._tenures.lost_from(self.block)

    def complete_commits(self) -> None:
        """Apply the last blocks that shards have only sealed, as their next start would. Raises Corrupt."""
        for block in self._directory.missing(self._chain):
            self._root.write(self._directory.take(block), sync=False)
        for shard_id, store in self._shards.items():
            if not catch_up(self._genesis, self._chain, shard_id, store, lambda _: None):
                raise Corrupt(f"shard {shard_id} lacks blocks of the root chain; repair it first")

    def dropped(self) -> Iterator[Dropped]:
        """Yield the transactions of the dropped blocks, in block order."""
        for number in map(Epoch, range(self.block.number + 1, self.head.number + 1)):
            for shard_id in self._chain.require(number).participants:
                for entry in BlockStore(self._shards[shard_id]).entries(number) or ():
                    yield Dropped(number, entry.raw)

    def check_has_states(self) -> None:
        """Raise Rejected unless every shard still keeps the state of the target block."""
        for shard_id in self._shards:
            self._shard_batch(shard_id)

    def write(self) -> None:
        """Rewind all databases to the target block, durably."""
        for shard_id, store in self._shards.items():
            store.write(self._shard_batch(shard_id), sync=True)
        self._root.write(self._root_batch(), sync=True)

    # --- the target block

    def _check_cannot_equivocate(self) -> None:
        """Raise Rejected for a development chain, or if this cluster is still the producer, as far as it knows."""
        if self._genesis.development:
            raise Rejected("a development chain is rewound with evm_snapshot and evm_revert")
        producer = self._tenures.highest.producer
        if producer is None or self._tenures.ahead or self._certificates.missed:
            return
        if producer in self._settings.keys or not self._role.is_follower(self._settings):
            raise Rejected(
                f"this cluster produces the chain as {data(producer)}, as far as it knows, so its key would sign "
                "two histories. If another producer has been appointed, start it once with --follow and that URL"
            )

    def _contradicts_certificate(self) -> bool:
        """Return whether the members have certified a block that differs from this chain's block of that number."""
        missed = self._certificates.missed
        return missed is not None and self._chain.hash_of(missed.number) not in (
            None,
            missed.statement.block_hash,
        )

    def _last_common(self) -> int:
        """Return the last block that this chain is known to share with the canonical chain. Raises Rejected."""
        certificates = self._certificates
        has_only_certificates = certificates.has_members and not self._tenures.lost_from(self.head)
        if has_only_certificates or self._contradicts_certificate():
            return certificates.certified  # every valid history contains it
        if not self._tenures.lost_from(self.head):
            raise Rejected(
                "no block of this cluster is known to be orphaned; to drop blocks anyway, "
                "name the last block to keep"
            )
        for block, _, _ in reversed(self._tenures.ahead):
            if self._chain.hash_of(block.number - 1) == block.header.parent_hash:
                return block.number - 1
        raise Rejected(
            "this cluster doesn't know from which of its blocks the new producer continued; "
            "name the last block to keep"
        )

    def _checked_target(self, number: int) -> RootBlock:
        """Return root block `number`. Raises Rejected unless the cluster may be rewound to it."""
        head, oldest = self.head, max(self._chain.oldest(), self._genesis.first_block)
        if number >= head.number:
            raise Rejected(f"the last block is {head.number}, so none comes after block {number}")
        if number < (certified := self._certificates.certified):
            raise Rejected(
                f"the members have certified the blocks up to {certified}, and no rewind drops one of those"
            )
        if number < oldest:
            raise Rejected(f"block {number} is no longer kept; the oldest is {oldest}")
        block = self._chain.require(number)
        if block.shard_count != head.shard_count or not is_swept(block):
            raise Rejected(
                f"the shards have been split or swept since block {number}, which can't be undone; "
                "resync in another --data-dir with --sync snap"
            )
        return block

    # --- the writes

    def _shard_batch(self, shard_id: ShardId) -> WriteBatch:
        try:
            return shard_batch(self._genesis, self._shards[shard_id], shard_id, self.block)
        except PrunedHistory as error:
            raise Rejected(
                f"shard {shard_id}: {error}; resync in another --data-dir with --sync snap"
            ) from error

    def _root_batch(self) -> WriteBatch:
        """Build the batch that deletes the dropped root blocks.

        Their changes of the producer stay on record, so that the cluster still knows who produces now.
        """
        chain, last = self._chain, self.block.number
        batch = root_rows.head_batch(last) | root_rows.forget_signatures_batch(self._root, last)
        for block in map(chain.require, range(last + 1, self.head.number + 1)):
            batch |= root_rows.forget_batch(block) | self._directory.forget(block, last)
        tenures = Tenures(self._genesis, self._root, last)
        tenures.replace_ahead([*self._later_successions(), *self._tenures.ahead])
        # The cluster may import its dropped blocks again, and a handover among them must not make it the producer.
        return batch | tenures.batch() | replace(self._role, since_s=0).batch()

    def _later_successions(self) -> Iterator[SignedBlock]:
        """Yield the dropped blocks that change the producer, the owner or the members, with signatures where
        possible.

        Blocks that a later appointment of another producer has voided are left out.
        """
        appointed = [root.number for root, _, _ in self._tenures.ahead if is_appointed(root)]
        for block in map(self._chain.require, self._directory.successions(self.block.number)):
            if appointed and block.number >= min(appointed):
                return
            producer = rules_in_force(block.rules, self._genesis.rules).producer
            key = self._settings.keys.get(producer) if producer else None
            signature = self._chain.signature(block.number)
            if signature is None and isinstance(key, bytes):  # a remote signer isn't called
                signature = BlockSignature.make(self._genesis, block, key)
            yield SignedBlock(block, (), signature)


def shard_batch(genesis: Genesis, store: Store, shard_id: ShardId, block: RootBlock) -> WriteBatch:
    """Build the batch that rewinds `shard_id` to the root `block`. Raises PrunedHistory, Corrupt."""
    state = open_shard(store, genesis, shard_id)
    batch = rewind_shard(store, state, block.summaries[shard_id], block.number)
    for table in (rows.ROOT, rows.LISTS):
        later = store.scan(rows.epoch_key(table, block.number + 1), prefix_stop(table))
        batch |= {key: None for key, _ in later}
    return batch | {rows.SEALED: None} | rows.rules_batch(block.next_rules)
