"""Brings a shard that was killed to the end of its last epoch, as its next start would.

After a crash, the last block may be sealed but not applied. A running shard applies it once the master confirms that
the root chain holds it; here the root chain itself confirms that. Likewise, a shard may not know yet that the root
chain has split it, and its other half may still be a copy of the whole.
"""

from __future__ import annotations

from collections.abc import Iterator

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.errors import ReportFinding
from quarkparsec.maintenance.audit.replaying import replay_block
from quarkparsec.primitives.store import Store
from quarkparsec.root.store import RootStore
from quarkparsec.shard.blocks.genesis import open_shard
from quarkparsec.shard.blocks.rows import block_batch
from quarkparsec.shard.blocks.splitting import child_batch, parent_batch
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.state.stored import read_place
from quarkparsec.types import Epoch, ShardId


def catch_up(
    genesis: Genesis, chain: RootStore, shard_id: ShardId, store: Store, report: ReportFinding
) -> bool:
    """Apply what the root chain holds of the shard. Returns False if the database lacks some of it.

    Raises Corrupt if a block can't be run.
    """
    head = chain.head()
    whole = read_place(store)
    is_split = head.shard_count == 2 * whole.shard_count
    is_half = is_split and shard_id in [each.shard_id for each in whole.halves()]
    if not _apply_sealed(genesis, chain, whole.shard_id if is_half else shard_id, store):
        return False
    born = Epoch(0) if shard_id < genesis.shard_count else chain.birth_of(shard_id)
    if is_half:
        is_parent = shard_id == whole.shard_id
        batch = parent_batch(whole) if is_parent else child_batch(whole, born)
        store.write(batch, sync=False)
    said = BlockStore(store).born
    if said < born or any(shard_id in block.participants for block in _blocks(chain, born, said)):
        report(f"the shard's blocks begin after {born}, but it shows those after {said}")
    return True


def _blocks(chain: RootStore, born: Epoch, said: Epoch) -> Iterator[RootBlock]:
    """A shard that was away at its split counts from its return, and must have no block of its own before that."""
    return map(chain.require, range(max(born + 1, chain.oldest()), said + 1))


def _apply_sealed(genesis: Genesis, chain: RootStore, shard_id: ShardId, store: Store) -> bool:
    """Apply the block that was sealed last, if the root chain holds it. Returns whether that was enough."""
    state = open_shard(store, genesis, shard_id)
    summary = chain.head().summaries[shard_id]
    number = summary.shard_header().number
    if state.head >= number:
        return True
    record = BlockStore(store).sealed_record()
    if record is None or record.block.hash != summary.block_hash:
        return False
    built = replay_block(genesis, chain, state, record.block)
    store.write({**built.state.batch, **block_batch(built)}, sync=False)
    return True
