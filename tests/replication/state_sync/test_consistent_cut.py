"""Copies from different moments are brought to one root block."""

import pytest

from quarkparsec.chain.block import ShardBlock
from quarkparsec.errors import Corrupt
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.replication.state_sync.consistent_cut import advance, detach
from quarkparsec.root.store import RootStore, head_batch
from quarkparsec.shard.blocks.rows import FOLLOWED, ROOT, epoch_key
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.types import Epoch, ShardId
from tests.maintenance.audit.chain_databases import (
    ChainDatabases,
    blocks_of,
    early_shards,
    put,
    sample_databases,
)

pytestmark = pytest.mark.slow


def bring(databases: ChainDatabases, shard_id: ShardId, copy: MemoryStore) -> None:
    def after(epoch: Epoch) -> list[ShardBlock]:
        return [
            each for each in blocks_of(databases.shards[shard_id]) if each.header.number > epoch
        ]

    advance(databases.genesis, RootStore(databases.master), shard_id, copy, after)


def test_early_copies_stop_at_the_head_although_the_shards_have_gone_on() -> None:
    databases, copies = sample_databases(), early_shards()
    databases.master.write(head_batch(Epoch(databases.head - 1)), sync=False)
    for shard_id, copy in copies.items():
        bring(databases, shard_id, copy)
    databases.shards = early_shards()
    assert databases.findings() != []
    databases.shards = copies
    assert databases.findings() == []


def test_a_copy_that_is_ahead_is_refused() -> None:
    databases, shard_id = sample_databases(), sample_databases().busy
    databases.master.write(head_batch(Epoch(databases.head - 1)), sync=False)
    with pytest.raises(Corrupt, match="isn't the one on the root chain"):
        bring(databases, shard_id, databases.shards[shard_id])


def test_a_detached_copy_knows_the_root_chain_and_nothing_of_its_replica() -> None:
    databases = sample_databases()
    chain, blocks = RootStore(databases.master), BlockStore(databases.shard)
    for key in (FOLLOWED, epoch_key(ROOT, databases.head), epoch_key(ROOT, databases.head + 1)):
        put(databases.shard, key, bytes(32))
    detach(databases.shard, chain, databases.head)
    assert blocks.last_root() == (databases.head, chain.head().hash)
    assert (blocks.sealed_record(), databases.shard.get(FOLLOWED)) == (None, None)
