"""Consistent cut: brings copies of shards, made at different moments, to the end of one root block.

It also marks a database as being at a root block, after its state has come from somewhere else.

A copy only goes forward, by executing the blocks that it lacks. Going back would need its history, which is pruned,
and which lacks the storage that garbage collection deletes after a split.
"""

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
    """Replay blocks on `store`, a copy of shard `shard_id`, until it has the block that the head of `chain` names.

    `blocks_after` returns the shard's blocks after an epoch, and is read no further than necessary. No split may lie
    between the copy and the head. Raises Corrupt.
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
    """Mark `store`, which holds a shard's state after root block `epoch`, as being at that block.

    One atomic write has the rows in `marks`, and the recent root hashes that contracts can read. Raises Corrupt if
    `chain` lacks a hash.
    """
    store.write(marks | root_batch(store, epoch, chain.hashes_seen_after(epoch)), sync=sync)


def origin_batch(chain: RootStore, shard_id: ShardId, epoch: Epoch) -> WriteBatch:
    """Return the rows that a shard's database needs if it has got the state of `epoch` without any blocks.

    These are the shard's last header up to `epoch`, and the epoch at which a split created the shard.
    """
    last = chain.require(epoch).summaries[shard_id].shard_header()
    born = chain.birth_of(shard_id)
    return header_batch(last) | {BORN: encode_epoch(born) if born else None}
