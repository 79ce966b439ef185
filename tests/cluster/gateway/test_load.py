"""A shard's load covers the same time at 50 blocks a second and at one a minute."""

from types import SimpleNamespace

import pytest

from cluster.gateway.load import LOAD_S, SAMPLED_BLOCKS_MAX, recent_transactions
from tests.cluster.steady_loop import run_steadily

DAY_S = 86_400


class Chain:
    """A day of blocks with one transaction each: in shard 0 until LOAD_S ago, then in 1, and lately in 2."""

    first_kept = 0

    def __init__(self, per_minute):
        self.per_minute, self.read = per_minute, 0

    def block(self, number):
        time_s = number * 60 // self.per_minute
        shard_id = (time_s >= DAY_S - LOAD_S) + (time_s > DAY_S - 60)
        return SimpleNamespace(
            number=number,
            header=SimpleNamespace(timestamp=time_s),
            shard_count=3,
            participants=[shard_id],
            summaries={shard_id: SimpleNamespace(transaction_count=1)},
        )

    async def root_blocks(self, epochs):
        self.read += len(epochs)
        return [self.block(each) for each in epochs]


@pytest.mark.parametrize(("per_minute", "load"), [(1, [0, 10, 1]), (3_000, [0, 27_050, 2_951])])
def test_the_load_is_that_of_the_last_ten_minutes(per_minute, load):
    chain = Chain(per_minute)
    found = run_steadily(recent_transactions(chain, chain.block(DAY_S // 60 * per_minute)))
    assert found == pytest.approx(load, rel=0.01)
    assert chain.read < SAMPLED_BLOCKS_MAX + 30


def test_a_new_chain_has_no_load():
    chain = Chain(1)
    assert run_steadily(recent_transactions(chain, chain.block(0))) == [0, 0, 0]


def test_transactions_from_before_a_split_count_half_for_each_half():
    chain = Chain(2)
    head = chain.block(DAY_S // 30)
    before = run_steadily(recent_transactions(chain, head))
    head.shard_count = 6
    assert before == [0, 19, 2]
    assert run_steadily(recent_transactions(chain, head)) == [0, 10, 1, 0, 10, 1]
