"""Marks a shard's database as being at a root block, after its state has come from somewhere else."""

from __future__ import annotations

from quarkparsec.interfaces.store import Store, WriteBatch
from quarkparsec.root.store import RootStore
from quarkparsec.shard.blocks.rows import BORN, header_batch, root_batch
from quarkparsec.state.tables import encode_epoch
from quarkparsec.types import Epoch, ShardId


def adopt_state(
    store: Store, chain: RootStore, epoch: Epoch, marks: WriteBatch, *, sync: bool
) -> None:
    """Put a store at root block `epoch`: write `marks` and the root hashes that contracts can see, all at once.

    The store must hold the shard's state after that block. Raises Corrupt if the chain lacks a hash.
    """
    store.write(marks | root_batch(store, epoch, chain.hashes_seen_after(epoch)), sync=sync)


def origin_batch(chain: RootStore, shard_id: ShardId, epoch: Epoch) -> WriteBatch:
    """The marks for a state that came without blocks: the shard's last header up to `epoch`, and its birth."""
    last = chain.require(epoch).summaries[shard_id].shard_header()
    born = chain.birth_of(shard_id)
    return header_batch(last) | {BORN: encode_epoch(born) if born else None}
