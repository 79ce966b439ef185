"""Rebuilds a lost shard database from what is left of it and from other copies.

It starts with an earlier copy of the database, or with the genesis state; on a pruned chain, with the oldest
state in the damaged database. From there, it runs every block that the
root chain names for the shard, from any body that can still be read. Each must reproduce its header. A shard that
came from a split takes the same way as its accounts: its first blocks are those of the shard that was split.

So nothing in a damaged database is believed unless the root chain confirms it, and the result is exactly at the root
chain's head. An earlier copy must prove everything that it shows: each block, and its state by every trie.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final

from quarkparsec.chain.block import RootBlock, ShardBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.errors import Corrupt, PrunedHistory
from quarkparsec.maintenance.audit.bodies import BodyAudit
from quarkparsec.maintenance.audit.replaying import begin_state
from quarkparsec.maintenance.audit.root_chain import fees_allowed
from quarkparsec.maintenance.audit.tables import TableAudit, oldest_shown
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
"""The databases in which blocks of a shard may still be found, the best one first."""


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
        replayer, head = self._begin(track), self._chain.head()
        numbers = self._chain.outside_gaps(range(replayer.root.epoch + 1, head.number + 1))
        for number in track("running blocks", numbers):
            root = self._chain.require(number)
            here = self._whole_id(self._chain.require(number - 1))
            if here in root.participants:
                replayer.follow_to(number, [self._find_block(root, here)], self._chain.hashes)
            if self._divide_if_split(root):
                replayer = self._replayer()
        if replayer.header.hash != head.summaries[self._shard_id].block_hash:
            raise Corrupt("the restored shard isn't the one that the root chain names")
        kept = kept_batch(self._store, self._chain.first_kept())
        adopt_state(self._store, self._chain, head.number, kept, sync=True)
        return head.number

    # --- the beginning

    def _begin(self, track: Track) -> BlockReplayer:
        if is_created(self._store):
            return self._believe_copy(track)
        if self._genesis.first_block or self._chain.first_kept():
            self._salvage_beginning()
            return self._believe_copy(track)
        first = ShardId(self._shard_id % self._genesis.shard_count)
        open_shard(self._store, self._genesis, first)
        root_hash = self._chain.require(0).hash
        self._store.write(root_batch(self._store, Epoch(0), (root_hash,)), sync=False)
        return self._replayer()

    def _salvage_beginning(self) -> None:
        """Take from a damaged database what can't be made again: the first state, and the blocks up to it."""
        chain, store, kept = self._chain, self._store, self._chain.first_kept()
        whole_id = (
            self._shard_id if kept else self._whole_id(chain.require(self._genesis.first_block))
        )
        source = next(iter(self._sources(whole_id)), None)
        if source is None:
            raise Corrupt(f"nothing is left of shard {whole_id}; use a backup")
        epoch = oldest_shown(chain, {whole_id: source}) if kept else self._genesis.first_block
        try:
            begin_state(self._genesis, chain, whole_id, source, store, epoch)
        except Corrupt as error:
            raise Corrupt(f"{error}; use a backup") from error
        write_in_pieces(store, source.scan(FIRST_STATE, prefix_stop(FIRST_STATE)))
        marks = origin_batch(chain, whole_id, epoch) | {JOINED_KEY: source.get(JOINED_KEY)}
        adopt_state(store, chain, epoch, marks, sync=False)
        born, blocks = chain.birth_of(whole_id), BlockStore(source)
        for number in range(max(kept, born + 1 if born else 0), epoch + 1):
            if (block := blocks.block(Epoch(number))) is not None:
                store.write(body_batch(block, blocks.receipts(block.number)), sync=False)

    def _believe_copy(self, track: Track) -> BlockReplayer:
        """Check an earlier copy of the database, as of its last root block. Raises Corrupt."""
        replayer = self._replayer()
        root, place = self._chain.require(replayer.root.epoch), read_place(self._store)
        if place.shard_id != self._shard_id % place.shard_count:
            raise Corrupt(f"the copy is of shard {place.shard_id}")
        named = root.hash, root.summaries[place.shard_id].block_hash
        if named != (replayer.root.root_hash, replayer.header.hash):
            raise Corrupt("the copy's last block isn't one that the root chain names")
        blocks = BlockStore(self._store)
        numbers = range(max(blocks.born + 1, self._chain.first_kept()), root.number + 1)
        for number in track("checking blocks", self._chain.outside_gaps(numbers)):
            self._check_block(blocks, place.shard_id, number)
        audit = TableAudit(
            self._store, place, read_head(self._store).epoch, read_sweep(self._store), _refuse
        )
        audit.check(replayer.header.state_root)
        return self._replayer() if self._divide_if_split(root) else replayer

    def _check_block(self, blocks: BlockStore, shard_id: ShardId, number: int) -> None:
        root, parent = self._chain.require(number), self._chain.require(number - 1)
        if shard_id in root.participants:
            fees = fees_allowed(root, parent, shard_id)
            BodyAudit(self._genesis, blocks, undivided(root, parent)[shard_id], _refuse).check(
                fees, root.rules
            )

    # --- along the root chain

    def _replayer(self) -> BlockReplayer:
        return BlockReplayer(self._genesis, read_place(self._store).shard_id, self._store)

    def _whole_id(self, root: RootBlock) -> ShardId:
        """The shard that holds the data of this shard after `root`, before later splits."""
        return ShardId(self._shard_id % root.shard_count)

    def _find_block(self, root: RootBlock, shard_id: ShardId) -> ShardBlock:
        block_hash = root.summaries[shard_id].block_hash
        for source in self._sources(shard_id):
            block = _read(BlockStore(source), root.number, block_hash)
            if block is not None:
                return block
        raise Corrupt(
            f"block {root.number} of shard {shard_id} can't be read any more; "
            "use a backup that holds it, or restore the whole cluster from an older one"
        )

    def _divide_if_split(self, root: RootBlock) -> bool:
        """Become one half if `root` split the shard and the store doesn't know it yet."""
        whole = read_place(self._store)
        if whole.shard_count == root.shard_count:
            return False
        is_parent = self._whole_id(root) == whole.shard_id
        batch = parent_batch(whole) if is_parent else child_batch(whole, root.number)
        self._store.write(batch, sync=False)
        return True


def _read(source: BlockStore, epoch: Epoch, block_hash: Hash32) -> ShardBlock | None:
    """A block, applied or only sealed; None if the source doesn't hold it completely, or holds another one."""
    try:
        block = source.block(epoch)
        if block is None:
            record = source.sealed_record()
            block = None if record is None else record.block
    except (Corrupt, PrunedHistory):
        return None
    return block if block is not None and block.hash == block_hash else None


def _refuse(reason: str) -> None:
    raise Corrupt(f"the copy can't be trusted: {reason}")
