"""Crash recovery: brings a shard that was killed to the end of its last epoch, as its next start would.

After a crash, the last block may be sealed but not applied. A running shard applies it once the master confirms that
it is committed; here the root chain is read directly. Likewise, a shard may not have applied its last split yet, and
its other half may still be a copy of the whole shard.
"""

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
    """Apply to `store`, the database of `shard_id`, the committed block and the split that a crash left unapplied.

    Returns False if it still lacks blocks of `chain`. Reports if it records a wrong epoch for the split that created
    the shard. Raises Corrupt if a block can't be run.
    """
    head = chain.head()
    whole = read_place(store)
    is_split = head.shard_count == 2 * whole.shard_count
    is_half = is_split and shard_id in [half.shard_id for half in whole.halves()]
    if not _apply_sealed(genesis, chain, whole.shard_id if is_half else shard_id, store):
        return False
    born = Epoch(0) if shard_id < genesis.shard_count else chain.birth_of(shard_id)
    if is_half:
        is_parent = shard_id == whole.shard_id
        batch = parent_batch(whole) if is_parent else child_batch(whole, born)
        store.write(batch, sync=False)
    recorded = BlockStore(store).born
    if recorded < born or any(
        shard_id in block.participants for block in _blocks(chain, born, recorded)
    ):
        report(f"the shard's blocks begin after {born}, but its database says after {recorded}")
    return True


def _blocks(chain: RootStore, born: Epoch, recorded: Epoch) -> Iterator[RootBlock]:
    """Yield the kept root blocks after `born`, the split that created a shard, up to the epoch `recorded` for that.

    The two differ if the shard was unreachable at its split: its database then records the epoch of its reconnection,
    and the shard must have no block before that.
    """
    return map(chain.require, range(max(born + 1, chain.oldest()), recorded + 1))


def _apply_sealed(genesis: Genesis, chain: RootStore, shard_id: ShardId, store: Store) -> bool:
    """Apply the last sealed block, if it is committed. Return whether the shard has then reached the root chain."""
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
