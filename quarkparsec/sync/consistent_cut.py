"""Consistent cut: brings copies of shards, made at different moments, to the end of one root block.

A copy only goes forward, by executing the blocks that it lacks. Going back would need its history, which is pruned,
and which lacks the storage that a sweep deletes.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

from quarkparsec.chain.block import ShardBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.errors import Corrupt
from quarkparsec.interfaces.store import Store, WriteBatch, prefix_stop
from quarkparsec.root.store import RootStore
from quarkparsec.shard.blocks import rows
from quarkparsec.sync.adoption import adopt_state
from quarkparsec.sync.block_replayer import BlockReplayer
from quarkparsec.types import Epoch, ShardId


def advance(
    genesis: Genesis,
    chain: RootStore,
    shard_id: ShardId,
    store: Store,
    blocks_after: Callable[[Epoch], Iterable[ShardBlock]],
) -> None:
    """Bring a shard's copy to the head of `chain`. No split may lie between them. Raises Corrupt.

    `blocks_after` has the shard's blocks after an epoch. It is read no further than necessary.
    """
    replayer = BlockReplayer(genesis, shard_id, store)
    last = chain.head().summaries[shard_id].shard_header()
    replayer.follow_to(last.number, blocks_after(replayer.header.number), chain.hashes)
    if replayer.header.hash != last.hash:
        raise Corrupt(f"the last block of shard {shard_id} isn't the one on the root chain")


def detach(store: Store, chain: RootStore, epoch: Epoch) -> None:
    """Make a copy that has its blocks up to root block `epoch` forget the replica that it was taken from.

    That replica may have sealed a later block, and its place in a leader's stream means nothing elsewhere. The hashes
    that contracts see are taken from `chain`. Raises Corrupt.
    """
    batch: WriteBatch = dict.fromkeys((rows.SEALED, rows.FOLLOWED, rows.INCARNATION))
    batch |= {key: None for key, _ in store.scan(rows.ROOT, prefix_stop(rows.ROOT))}
    adopt_state(store, chain, epoch, batch, sync=False)
