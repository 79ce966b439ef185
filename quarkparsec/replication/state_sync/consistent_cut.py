"""Consistent cut: brings copies of shards, made at different moments, to the end of one root block.

It also marks a database as being at a root block, after its state has come from somewhere else.

A copy only goes forward, by executing the blocks that it lacks. Going back would need its history, which is pruned,
and which lacks the storage that garbage collection deletes after a split.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

from quarkparsec.chain.block import ShardBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.errors import Corrupt
from quarkparsec.primitives.store import Store, WriteBatch, prefix_stop
from quarkparsec.replication.state_sync.block_replayer import BlockReplayer
from quarkparsec.root.store import RootStore
from quarkparsec.shard.blocks import rows
from quarkparsec.shard.blocks.rows import BORN, header_batch, root_batch
from quarkparsec.state.tables import encode_epoch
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
    """Remove from a copy at root block `epoch` all rows that were specific to the replica that it was taken from.

    That replica may have sealed a later block, and its place in a leader's stream means nothing elsewhere. The hashes
    that contracts see are taken from `chain`. Raises Corrupt.
    """
    batch: WriteBatch = dict.fromkeys((rows.SEALED, rows.FOLLOWED, rows.INCARNATION))
    batch |= {key: None for key, _ in store.scan(rows.ROOT, prefix_stop(rows.ROOT))}
    adopt_state(store, chain, epoch, batch, sync=False)


def adopt_state(
    store: Store, chain: RootStore, epoch: Epoch, marks: WriteBatch, *, sync: bool
) -> None:
    """Put a store at root block `epoch`: write `marks` and the root hashes that contracts can see, all at once.

    The store must hold the shard's state after that block. Raises Corrupt if the chain lacks a hash.
    """
    store.write(marks | root_batch(store, epoch, chain.hashes_seen_after(epoch)), sync=sync)


def origin_batch(chain: RootStore, shard_id: ShardId, epoch: Epoch) -> WriteBatch:
    """Return the `marks` for a state that came without blocks: the shard's last header up to `epoch`, and its first
    epoch.
    """
    last = chain.require(epoch).summaries[shard_id].shard_header()
    born = chain.birth_of(shard_id)
    return header_batch(last) | {BORN: encode_epoch(born) if born else None}
