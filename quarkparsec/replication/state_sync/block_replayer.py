"""Block replay: keeps the copy of a shard up to date by executing the blocks that the shard has made since.

A copy starts at the place on the root chain where the shard was when it was copied. Each block is executed on the
copy's state. It must give the same header again, and that must fit the root chain. So once the copy's last block is
the one that the root chain names, the copy's whole state is what the cluster agreed on.
"""

from collections.abc import Callable, Iterable, Sequence
from typing import Final, NamedTuple

from quarkparsec.chain.block import ShardBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.header import ZERO_HASH, Header
from quarkparsec.errors import Corrupt, Outdated, invariant
from quarkparsec.limits import HISTORY_WINDOW
from quarkparsec.primitives.store import Store, WriteBatch
from quarkparsec.shard.blocks.genesis import open_shard
from quarkparsec.shard.blocks.replay import replay
from quarkparsec.shard.blocks.rows import FOLLOWED, incarnation_batch, root_batch
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.lanes.opening import open_block_again
from quarkparsec.shard.shard_chain import commit_batch
from quarkparsec.state.stored import read_place
from quarkparsec.types import Epoch, Hash32, ShardId


class RootPlace(NamedTuple):
    """A copy's place on the root chain."""

    epoch: Epoch
    root_hash: Hash32


BEFORE_ALL: Final = RootPlace(Epoch(0), ZERO_HASH)
"""The place of a new shard after a split: it has its parent's last block, but has applied no root block yet."""


class BlockReplayer:
    """Replays a shard's blocks on a copy of it in a store."""

    def __init__(self, genesis: Genesis, shard_id: ShardId, store: Store) -> None:
        """Raises Corrupt unless the store holds a shard that has been on the root chain."""
        self._genesis: Final = genesis
        self._store: Final = store
        self._blocks: Final = BlockStore(store)
        self._state: Final = open_shard(store, genesis, shard_id)
        self._header = self._blocks.head_header(self._state)
        self._root = _last_root(self._blocks)

    @property
    def header(self) -> Header:
        """The header of the copy's last block."""
        return self._header

    @property
    def root(self) -> RootPlace:
        """The last root block that the copy knows."""
        return self._root

    @property
    def named_by(self) -> Epoch:
        """The number of a root block that commits the copy's last block."""
        return self._blocks.born if self._root == BEFORE_ALL else self._root.epoch

    def first_missing(self, epoch: Epoch) -> Epoch:
        """Return the first root block whose hash the copy needs to advance to `epoch`."""
        oldest = epoch - HISTORY_WINDOW
        following = 0 if self._root == BEFORE_ALL else self._root.epoch + 1
        return Epoch(max(following, oldest))

    def follow(self, block: ShardBlock, root_hashes: Sequence[Hash32]) -> None:
        """Execute `block`, the shard's next one, on the copy, and write its results. Raises Corrupt.

        `root_hashes` are the hashes of the root blocks from `first_missing` up to the block's epoch.
        """
        header = block.header
        invariant(header.number > self._header.number, "blocks are followed in order")
        before, last = root_hashes[:-1], root_hashes[-1]
        self._write(root_batch(self._store, Epoch(header.number - 1), before))
        parents = header.parent_hash, header.parent_beacon_block_root
        if parents != (self._header.hash, self._blocks.root_hash(header.number - 1)):
            raise Corrupt(f"block {header.number} doesn't follow the copy's last block")
        opening = open_block_again(
            self._genesis,
            header.parent_hash,
            block,
            self._state.shard_count,
            self._blocks.root_hash,
        )
        built = replay(self._state, block, opening)
        self._write(commit_batch(self._store, header.number, (last,), built))
        self._state.commit(built.state)
        self._header, self._root = header, RootPlace(header.number, last)

    def follow_to(
        self,
        epoch: int,
        blocks: Iterable[ShardBlock],
        hashes: Callable[[int, int], Sequence[Hash32]],
    ) -> None:
        """Execute `blocks` until the copy has the block of `epoch`, or they run out. Raises Corrupt.

        `blocks` is read no further than necessary. `hashes` returns the root blocks' hashes for a range of numbers.
        """
        remaining = iter(blocks)
        while self._header.number < epoch and (block := next(remaining, None)) is not None:
            number = block.header.number
            self.follow(block, hashes(self.first_missing(number), number))

    def check_place(self, shard_count: int) -> None:
        """Raise Outdated unless the copy has `shard_count` shards. Replaying blocks can't take a copy through a
        split.
        """
        if read_place(self._store).shard_count != shard_count:
            raise Outdated("the shard was split meanwhile")

    def reach(self, epoch: Epoch, root_hashes: Sequence[Hash32]) -> None:
        """Advance the copy to root block `epoch`, past root blocks in which this shard made no block.

        `root_hashes` are the hashes of the root blocks that the copy lacks, and end at `epoch`.
        """
        self._write(root_batch(self._store, epoch, root_hashes))
        self._root = RootPlace(epoch, root_hashes[-1])

    def settle(self) -> None:
        """Sync all earlier writes to the disk."""
        self._write(incarnation_batch(self._blocks.incarnation()), sync=True)

    def _write(self, batch: WriteBatch, *, sync: bool = False) -> None:
        # An earlier release would continue at the place in the stream that it has stored.
        self._store.write(batch | {FOLLOWED: None}, sync=sync)


def _last_root(blocks: BlockStore) -> RootPlace:
    last = blocks.last_root()
    if last is None and not blocks.born:
        raise Outdated("its database is new, and has no blocks yet")
    return BEFORE_ALL if last is None else RootPlace(*last)
