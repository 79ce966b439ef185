"""The row of a block's runs gives each transaction the place that the order of the root block does."""

import struct
from dataclasses import replace
from random import Random

import pytest

from quarkparsec.chain.block_order import BlockOrder
from quarkparsec.errors import Corrupt
from quarkparsec.shard.blocks import rows
from quarkparsec.shard.blocks.inclusion import Inclusion, inclusion_at, inclusion_row
from quarkparsec.wire import epoch as wire
from quarkparsec.wire.amounts import to_amount
from tests.shard.blocks.three_blocks import driven_over_three_blocks
from tests.shard.calls.traced_chain import RULES
from tests.shard.cluster_of_one import ALICE, TERM, joined, summary_of

ROOT_HASH = bytes(range(32))


@pytest.mark.parametrize("seed", range(5))
def test_each_position_gets_the_shift_of_its_run(seed):
    random, outlines = Random(seed), dict.fromkeys(range(3), b"")
    for position in range(1 + 10 * seed):
        sizes = random.randint(1, 4), random.randrange(9), random.randrange(2**40)
        shard_id = random.randrange(3) if position else 1
        outlines[shard_id] += struct.pack(">BIQIIQ", 2, position, 0, *sizes)
    header = replace(driven_over_three_blocks().machine.blocks.header(1), base_fee=2**255 + seed)
    order = BlockOrder(outlines)
    row = inclusion_row(ROOT_HASH, header, BlockOrder(outlines, only=1).runs)
    for position in range(order.runs_of(1)[-1].positions.stop):
        due = Inclusion(ROOT_HASH, header.timestamp, header.base_fee, order.shift(1, position))
        assert Inclusion.decode(inclusion_at(row, position)) == due


@pytest.mark.parametrize("size", [0, 72, 91, 93])
def test_a_row_of_another_size_is_corrupt(size):
    with pytest.raises(Corrupt, match=f"has {size} bytes"):
        inclusion_at(bytes(size), 0)


def test_the_row_is_deleted_with_its_block():
    deleted = rows.deletion_batch([(rows.epoch_key(rows.HEADER, 7), b"")])
    assert deleted[rows.epoch_key(rows.INCLUSION, 7)] is None


@pytest.mark.parametrize("rejoins", [False, True])
def test_a_block_that_was_sealed_before_a_rejoin_gets_no_row(rejoins):
    """Another replica may have sealed the same block meanwhile, beside other blocks of the other shards."""
    driven = joined()
    driven.admit(ALICE, 0)
    done = driven.open(rules=RULES.encode())[-1]
    (sealed,) = driven.give(wire.Seal(0, done.round, to_amount(0), {0: done.outline}))
    if rejoins:
        driven.give(wire.Invite(0, TERM, driven.said[0].join_attempt))
        driven.welcome(1, summary_of(sealed).block_hash)
    else:
        driven.commit(summary_of(sealed).block_hash)
    assert driven.machine.shard_state.head == 1
    assert (driven.machine.blocks.inclusions(1) is None) == rejoins
