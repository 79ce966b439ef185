"""Copies from different moments are brought to one root block."""

from __future__ import annotations

import pytest

from quarkparsec.chain.block import ShardBlock
from quarkparsec.errors import Corrupt
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.replication.state_sync.consistent_cut import advance, detach
from quarkparsec.root.store import RootStore, head_batch
from quarkparsec.shard.blocks.rows import FOLLOWED, ROOT, epoch_key
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.types import Epoch, ShardId
from tests.maintenance.audit.books import Books, blocks_of, books, early_shards, put

pytestmark = pytest.mark.slow


def bring(made: Books, shard_id: ShardId, copy: MemoryStore) -> None:
    def after(epoch: Epoch) -> list[ShardBlock]:
        return [each for each in blocks_of(made.shards[shard_id]) if each.header.number > epoch]

    advance(made.genesis, RootStore(made.master), shard_id, copy, after)


def test_early_copies_stop_at_the_head_although_the_shards_have_gone_on() -> None:
    made, copies = books(), early_shards()
    made.master.write(head_batch(Epoch(made.head - 1)), sync=False)
    for shard_id, copy in copies.items():
        bring(made, shard_id, copy)
    made.shards = early_shards()
    assert made.findings() != []
    made.shards = copies
    assert made.findings() == []


def test_a_copy_that_is_ahead_is_refused() -> None:
    made, shard_id = books(), books().busy
    made.master.write(head_batch(Epoch(made.head - 1)), sync=False)
    with pytest.raises(Corrupt, match="isn't the one on the root chain"):
        bring(made, shard_id, made.shards[shard_id])


def test_a_detached_copy_knows_the_root_chain_and_nothing_of_its_replica() -> None:
    made = books()
    chain, blocks = RootStore(made.master), BlockStore(made.shard)
    for key in (FOLLOWED, epoch_key(ROOT, made.head), epoch_key(ROOT, made.head + 1)):
        put(made.shard, key, bytes(32))
    detach(made.shard, chain, made.head)
    assert blocks.last_root() == (made.head, chain.head().hash)
    assert (blocks.sealed_record(), made.shard.get(FOLLOWED)) == (None, None)
