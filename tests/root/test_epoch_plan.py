"""The master's decisions before an epoch starts."""

from dataclasses import replace

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.fees import BASE_FEE_MIN, base_fee_after
from quarkparsec.root.epoch_plan import plan_epoch
from quarkparsec.root.genesis import genesis_root_block
from quarkparsec.types import Demand, Epoch, Gas, ShardId, Wei
from quarkparsec.wire.epoch import Round
from tests.root.two_shards import GENESIS, HOME

PARENT = genesis_root_block(GENESIS)
ROUND = Round(Epoch(1), 1, 0)


def test_timestamps_never_decrease() -> None:
    late = replace(PARENT, header=replace(PARENT.header, timestamp=50))
    assert plan_epoch(late, ROUND, (HOME,), {}, 49_999).timestamp == 50
    assert plan_epoch(late, ROUND, (HOME,), {}, 51_999).timestamp == 51


def test_the_seed_depends_on_the_epoch_but_not_on_the_attempt() -> None:
    first = plan_epoch(PARENT, ROUND, (HOME,), {}, 1_000)
    second = plan_epoch(PARENT, Round(Epoch(1), 1, 1), (), {}, 9_000)
    other = replace(PARENT, header=replace(PARENT.header, timestamp=1))
    assert first.seed == second.seed
    assert plan_epoch(other, ROUND, (HOME,), {}, 1_000).seed != first.seed


def test_the_base_fee_follows_the_fullest_shard() -> None:
    half, price = GENESIS.gas_limit // 2, GENESIS.base_fee
    for gas_used, change in ((0, -1), (half, 0), (2 * half, 1)):
        assert base_fee_after(block(gas_used, 0)) == price + change * price // 8
        assert base_fee_after(block(0, gas_used)) == price + change * price // 8


def test_a_shard_that_ran_out_of_time_counts_as_full() -> None:
    short = replace(block(0, 0), demand=Demand.UNMET)
    assert base_fee_after(short) == GENESIS.base_fee + GENESIS.base_fee // 8


def test_waiting_heavy_transactions_keep_the_base_fee_from_falling() -> None:
    waiting = replace(block(0, 0), demand=Demand.PUT_OFF)
    assert base_fee_after(waiting) == GENESIS.base_fee
    full = replace(block(GENESIS.gas_limit, 0), demand=Demand.PUT_OFF)
    assert base_fee_after(full) == GENESIS.base_fee + GENESIS.base_fee // 8


def test_an_idle_chains_base_fee_falls_to_its_minimum() -> None:
    idle = block(0, 0)
    for base_fee, after in (
        (BASE_FEE_MIN + 1, BASE_FEE_MIN),
        (BASE_FEE_MIN, BASE_FEE_MIN),
        (7, 7),
    ):
        at = replace(idle, header=replace(idle.header, base_fee=Wei(base_fee)))
        assert base_fee_after(at) == after


def test_free_gas_stays_free() -> None:
    full = block(GENESIS.gas_limit, GENESIS.gas_limit)
    free = replace(full, header=replace(full.header, base_fee=Wei(0)))
    assert base_fee_after(free) == 0


def block(*gas_used: int) -> RootBlock:
    """A block with this gas usage on each shard."""
    summaries = tuple(
        summary._replace(header=replace(summary.shard_header(), gas_used=Gas(gas)).encode())
        for summary, gas in zip(PARENT.summaries, gas_used, strict=True)
    )
    return replace(PARENT, summaries=summaries, participants=(ShardId(0), ShardId(1)))
