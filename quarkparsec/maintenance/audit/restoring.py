"""Rebuilds a damaged shard database by replay, from what is left of it and from other copies.

The replay starts from an earlier copy of the database, or from the genesis state; on a pruned chain, from the oldest
state in the damaged database. It re-executes every block that the root chain lists for the shard, taking the body
from any source that can still be read. Each block must reproduce its header. A shard that came from a split follows
the history of its accounts: its first blocks are those of the shard that was split.

So nothing in a damaged database is trusted unless the root chain confirms it, and the result is exactly at the root
chain's head. An earlier copy is verified completely: every block, and every trie of its state.
"""

from collections.abc import Callable, Sequence
from typing import Final

from quarkparsec.chain.block import RootBlock, ShardBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.errors import Corrupt, PrunedHistory
from quarkparsec.maintenance.audit.bodies import BodyAudit
from quarkparsec.maintenance.audit.replaying import init_state
from quarkparsec.maintenance.audit.root_chain import fees_allowed
from quarkparsec.maintenance.audit.tables import TableAudit, oldest_readable_state
from quarkparsec.primitives.progress import Track
from quarkparsec.primitives.store import Reader, Store, prefix_stop, write_in_pieces
from quarkparsec.replication.state_sync.block_replayer import BlockReplayer
from quarkparsec.replication.state_sync.consistent_cut import adopt_state, origin_batch
from quarkparsec.root.blocks import undivided
from quarkparsec.root.store import RootStore
from quarkparsec.shard.blocks.genesis import open_shard
from quarkparsec.shard.blocks.rows import body_batch, kept_batch, root_batch
from quarkparsec.shard.blocks.splitting import child_batch, parent_batch
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.state.shard_state import is_created
from quarkparsec.state.stored import read_head, read_place, read_sweep
from quarkparsec.state.tables import FIRST_STATE, JOINED_KEY
from quarkparsec.types import Epoch, Hash32, ShardId

Sources = Callable[[ShardId], Sequence[Reader]]
"""Returns the databases that may still hold blocks of a shard, the best one first."""


class Restoration:
    """The restoration of one shard in `store`: an earlier copy of its database, or an empty store."""

    def __init__(
        self,
        genesis: Genesis,
        chain: RootStore,
        shard_id: ShardId,
        store: Store,
        sources: Sources,
    ) -> None:
        self._genesis: Final = genesis
        self._chain: Final = chain
        self._shard_id: Final = shard_id
        self._store: Final = store
        self._sources: Final = sources

    def run(self, track: Track) -> Epoch:
        """Bring the store to the root chain's head, and return its epoch. Raises Corrupt if that is impossible."""
        replayer, head = self._prepare_start(track), self._chain.head()
        numbers = self._chain.outside_gaps(range(replayer.root.epoch + 1, head.number + 1))
        for number in track("running blocks", numbers):
            root = self._chain.require(number)
            here = self._ancestor_id(self._chain.require(number - 1))
            if here in root.participants:
                replayer.follow_to(number, [self._find_block(root, here)], self._chain.hashes)
            if self._divide_if_split(root):
                replayer = self._replayer()
        if replayer.header.hash != head.summaries[self._shard_id].block_hash:
            raise Corrupt("the restored shard doesn't match the root chain's head")
        kept = kept_batch(self._store, self._chain.first_kept())
        adopt_state(self._store, self._chain, head.number, kept, sync=True)
        return head.number

    # --- the starting state

    def _prepare_start(self, track: Track) -> BlockReplayer:
        """Fill an empty store with a starting state, or verify the copy in it. Return a replayer at that state."""
        if is_created(self._store):
            return self._verify_copy(track)
        if self._genesis.first_block or self._chain.first_kept():
            self._salvage_first_state()
            return self._verify_copy(track)
        first = ShardId(self._shard_id % self._genesis.shard_count)
        open_shard(self._store, self._genesis, first)
        root_hash = self._chain.require(0).hash
        self._store.write(root_batch(self._store, Epoch(0), (root_hash,)), sync=False)
        return self._replayer()

    def _salvage_first_state(self) -> None:
        """Copy from a damaged database what no replay can rebuild: the first state, and the blocks up to it.

        That is the oldest kept state of a pruned chain, or else the state after a migration. Raises Corrupt.
        """
        chain, store, kept = self._chain, self._store, self._chain.first_kept()
        ancestor_id = (
            self._shard_id if kept else self._ancestor_id(chain.require(self._genesis.first_block))
        )
        source = next(iter(self._sources(ancestor_id)), None)
        if source is None:
            raise Corrupt(f"nothing is left of shard {ancestor_id}; use a backup")
        epoch = (
            oldest_readable_state(chain, {ancestor_id: source})
            if kept
            else self._genesis.first_block
        )
        try:
            init_state(self._genesis, chain, ancestor_id, source, store, epoch)
        except Corrupt as error:
            raise Corrupt(f"{error}; use a backup") from error
        write_in_pieces(store, source.scan(FIRST_STATE, prefix_stop(FIRST_STATE)))
        marks = origin_batch(chain, ancestor_id, epoch) | {JOINED_KEY: source.get(JOINED_KEY)}
        adopt_state(store, chain, epoch, marks, sync=False)
        born, blocks = chain.birth_of(ancestor_id), BlockStore(source)
        for number in range(max(kept, born + 1 if born else 0), epoch + 1):
            if (block := blocks.block(Epoch(number))) is not None:
                store.write(body_batch(block, blocks.receipts(block.number)), sync=False)

    def _verify_copy(self, track: Track) -> BlockReplayer:
        """Verify the blocks and the state in the store against the root chain, and return a replayer at its head.

        Raises Corrupt.
        """
        replayer = self._replayer()
        root, place = self._chain.require(replayer.root.epoch), read_place(self._store)
        if place.shard_id != self._shard_id % place.shard_count:
            raise Corrupt(f"the copy is of shard {place.shard_id}")
        named = root.hash, root.summaries[place.shard_id].block_hash
        if named != (replayer.root.root_hash, replayer.header.hash):
            raise Corrupt("the copy's last block isn't on the root chain")
        blocks = BlockStore(self._store)
        numbers = range(max(blocks.born + 1, self._chain.first_kept()), root.number + 1)
        for number in track("checking blocks", self._chain.outside_gaps(numbers)):
            self._check_block(blocks, place.shard_id, number)
        audit = TableAudit(
            self._store, place, read_head(self._store).epoch, read_sweep(self._store), _reject_copy
        )
        audit.check(replayer.header.state_root)
        return self._replayer() if self._divide_if_split(root) else replayer

    def _check_block(self, blocks: BlockStore, shard_id: ShardId, number: int) -> None:
        root, parent = self._chain.require(number), self._chain.require(number - 1)
        if shard_id in root.participants:
            fees = fees_allowed(root, parent, shard_id)
            BodyAudit(
                self._genesis, blocks, undivided(root, parent)[shard_id], _reject_copy
            ).check(fees, root.rules)

    # --- along the root chain

    def _replayer(self) -> BlockReplayer:
        return BlockReplayer(self._genesis, read_place(self._store).shard_id, self._store)

    def _ancestor_id(self, root: RootBlock) -> ShardId:
        """Return the shard that held this shard's accounts after `root`, before any later splits."""
        return ShardId(self._shard_id % root.shard_count)

    def _find_block(self, root: RootBlock, shard_id: ShardId) -> ShardBlock:
        """Return the block of `shard_id` that `root` commits, from the first source that has it. Raises Corrupt."""
        block_hash = root.summaries[shard_id].block_hash
        for source in self._sources(shard_id):
            block = _read_matching_block(BlockStore(source), root.number, block_hash)
            if block is not None:
                return block
        raise Corrupt(
            f"block {root.number} of shard {shard_id} can't be read any more; "
            "use a backup that holds it, or restore the whole cluster from an older one"
        )

    def _divide_if_split(self, root: RootBlock) -> bool:
        """Apply the split in `root`, if the store hasn't yet, keeping this shard's half. Return whether it did."""
        whole = read_place(self._store)
        if whole.shard_count == root.shard_count:
            return False
        is_parent = self._ancestor_id(root) == whole.shard_id
        batch = parent_batch(whole) if is_parent else child_batch(whole, root.number)
        self._store.write(batch, sync=False)
        return True


def _read_matching_block(
    source: BlockStore, epoch: Epoch, block_hash: Hash32
) -> ShardBlock | None:
    """Return the applied or sealed block `epoch` of `source`; None if it is unreadable or hasn't `block_hash`."""
    try:
        block = source.block(epoch)
        if block is None:
            record = source.sealed_record()
            block = None if record is None else record.block
    except Corrupt, PrunedHistory:
        return None
    return block if block is not None and block.hash == block_hash else None


def _reject_copy(reason: str) -> None:
    raise Corrupt(f"the copy can't be trusted: {reason}")
