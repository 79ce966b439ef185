"""A copy replays the shard's blocks and reaches the same state. Blocks that don't follow are refused."""

from dataclasses import replace
from functools import partial

import pytest

from quarkparsec.chain.block import ShardBlock
from quarkparsec.errors import Corrupt
from quarkparsec.primitives.store import MemoryStore, prefix_stop
from quarkparsec.replication.state_sync.block_replayer import BlockReplayer
from quarkparsec.shard.blocks.splitting import half_batch
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.state.tables import ACCOUNT, HEAD_KEY
from quarkparsec.types import Epoch, Hash32, ShardId
from tests.shard.cluster_of_one import ALICE, GENESIS, DrivenShard, summary_of
from tests.simulation.disk import Disk

BLOCKS = 3


def make_blocks(driven: DrivenShard, first: int) -> list[ShardBlock]:
    """Make some epochs with one transaction each."""
    blocks = []
    for epoch in range(first, first + BLOCKS):
        driven.admit(ALICE, driven.machine.shard_state.account(ALICE.recipient).nonce)  # type: ignore[union-attr]
        driven.open(epoch)
        (sealed,) = driven.seal(epoch)
        driven.commit(summary_of(sealed).block_hash, epoch)
        block = driven.machine.blocks.block(Epoch(epoch))
        assert block is not None
        blocks.append(block)
    return blocks


def root_hashes(driven: DrivenShard, first: int, last: int) -> list[Hash32]:
    hashes = [driven.machine.blocks.root_hash(epoch) for epoch in range(first, last + 1)]
    return [each for each in hashes if each is not None]


@pytest.fixture
def shard() -> DrivenShard:
    """A shard with some blocks."""
    driven = DrivenShard()
    driven.welcome()
    make_blocks(driven, 1)
    return driven


def test_a_copy_that_has_replayed_all_blocks_equals_the_shard(shard: DrivenShard) -> None:
    copy = shard.store.snapshot()
    replayer = BlockReplayer(GENESIS, ShardId(0), copy)
    for block in make_blocks(shard, BLOCKS + 1):
        first, last = replayer.first_missing(block.header.number), block.header.number
        replayer.follow(block, root_hashes(shard, first, last))
    replayer.settle()
    assert replayer.root.epoch == 2 * BLOCKS
    assert copy.get(HEAD_KEY) == shard.store.get(HEAD_KEY)
    rows = ACCOUNT, prefix_stop(ACCOUNT)
    assert list(copy.scan(*rows)) == list(shard.store.scan(*rows))
    assert replayer.header.hash == shard.machine.blocks.head_header(shard.machine.shard_state).hash


def test_a_settled_copy_survives_a_power_cut(shard: DrivenShard) -> None:
    disk = Disk(shard.store.snapshot())
    replayer = BlockReplayer(GENESIS, ShardId(0), disk)
    blocks = make_blocks(shard, BLOCKS + 1)
    replayer.follow_to(blocks[-1].number, blocks, partial(root_hashes, shard))
    replayer.settle()
    disk.lose_unsynced()
    reopened = BlockReplayer(GENESIS, ShardId(0), disk)
    assert (reopened.header.hash, reopened.root) == (blocks[-1].hash, replayer.root)


def test_a_copy_follows_to_a_block_and_reads_no_later_one(shard: DrivenShard) -> None:
    replayer = BlockReplayer(GENESIS, ShardId(0), shard.store.snapshot())
    _, second, third, *_ = blocks = make_blocks(shard, BLOCKS + 1)
    remaining = iter(blocks)
    replayer.follow_to(second.number, remaining, partial(root_hashes, shard))
    assert (replayer.header.hash, next(remaining)) == (second.hash, third)


def test_a_copy_also_knows_root_blocks_without_a_block_of_the_shard(shard: DrivenShard) -> None:
    copy = shard.store.snapshot()
    replayer = BlockReplayer(GENESIS, ShardId(0), copy)
    shard.commit(replayer.header.hash, BLOCKS + 1)
    block, *_ = make_blocks(shard, BLOCKS + 2)
    assert replayer.first_missing(block.header.number) == BLOCKS + 1
    replayer.follow(block, root_hashes(shard, BLOCKS + 1, BLOCKS + 2))
    known = [BlockStore(copy).root_hash(epoch) for epoch in range(BLOCKS + 3)]
    assert known == [shard.machine.blocks.root_hash(epoch) for epoch in range(BLOCKS + 3)]


def test_a_block_in_the_wrong_order_is_refused(shard: DrivenShard) -> None:
    copy = shard.store.snapshot()
    replayer = BlockReplayer(GENESIS, ShardId(0), copy)
    *_, last = make_blocks(shard, BLOCKS + 1)
    hashes = root_hashes(shard, replayer.first_missing(last.header.number), last.header.number)
    with pytest.raises(Corrupt, match="doesn't follow the copy's last block"):
        replayer.follow(last, hashes)


def test_a_block_that_is_not_in_the_root_chain_is_refused(shard: DrivenShard) -> None:
    copy = shard.store.snapshot()
    replayer = BlockReplayer(GENESIS, ShardId(0), copy)
    block, *_ = make_blocks(shard, BLOCKS + 1)
    elsewhere = replace(block.header, parent_beacon_block_root=Hash32(bytes(32)))
    with pytest.raises(Corrupt, match="doesn't follow the copy's last block"):
        replayer.follow(
            replace(block, header=elsewhere), root_hashes(shard, BLOCKS + 1, BLOCKS + 1)
        )


def test_a_copy_does_not_follow_a_shard_that_was_split_meanwhile(shard: DrivenShard) -> None:
    """Not even if there is no block since, which would show it."""
    replayer = BlockReplayer(GENESIS, ShardId(0), shard.store.snapshot())
    replayer.check_place(GENESIS.shard_count)
    with pytest.raises(Corrupt, match="was split"):
        replayer.check_place(2 * GENESIS.shard_count)


def test_a_database_that_never_followed_the_root_chain_is_refused() -> None:
    with pytest.raises(Corrupt, match="has no blocks yet"):
        BlockReplayer(GENESIS, ShardId(0), MemoryStore())


def test_a_new_half_is_followed_from_its_first_block(shard: DrivenShard) -> None:
    half = shard.store.snapshot()
    half.write(half_batch(half, Epoch(3)), sync=True)
    replayer = BlockReplayer(GENESIS, ShardId(1), half)
    assert replayer.named_by == 3
    assert replayer.first_missing(Epoch(5)) == 0
