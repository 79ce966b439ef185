"""Fee suggestions."""

import dataclasses
from dataclasses import replace

from quarkparsec.chain.load import FULL, LoadRecord
from quarkparsec.chain.rules import ChainRules
from quarkparsec.jsonrpc.fees import (
    SUGGESTION_S,
    TIP_MAX,
    TIP_MIN,
    fee_history_view,
    has_hidden_congestion,
    suggested_tip,
)
from quarkparsec.types import Demand
from tests.jsonrpc.accounts import sign
from tests.jsonrpc.headers import GWEI, SHARD_GAS_LIMIT
from tests.jsonrpc.stub import Did, StubNode


def crowded(tip: int) -> StubNode:
    """A cluster whose last block is full and paid `tip` per gas."""
    stub = StubNode()
    raw = sign(maxPriorityFeePerGas=tip, maxFeePerGas=tip + 50 * GWEI)
    stub.seal({shard: [Did(raw, SHARD_GAS_LIMIT)] for shard in range(4)})
    return stub


def test_without_blocks_the_suggestion_is_the_least() -> None:
    assert suggested_tip([]) == TIP_MIN


def test_blocks_that_have_room_do_not_count() -> None:
    stub = StubNode()
    stub.seal({0: [Did(sign(maxPriorityFeePerGas=5 * GWEI, maxFeePerGas=50 * GWEI))]})
    assert suggested_tip(stub.roots) == TIP_MIN


def test_the_suggestion_is_between_its_bounds() -> None:
    assert suggested_tip(crowded(0).roots) == TIP_MIN
    assert suggested_tip(crowded(TIP_MAX * 2).roots) == TIP_MAX
    assert suggested_tip(crowded(7 * GWEI).roots) == 7 * GWEI + 1


def test_a_collected_base_fee_is_no_part_of_the_suggestion() -> None:
    block = crowded(7 * GWEI).roots[-1]
    base_fees = SHARD_GAS_LIMIT * block.header.base_fee
    summaries = tuple(
        summary._replace(tips=summary.tips + base_fees) for summary in block.summaries
    )
    rules = ChainRules(1, "osaka", SHARD_GAS_LIMIT, 21_000, bytes(20), collect_base_fee=True)
    assert base_fees
    assert (
        suggested_tip([dataclasses.replace(block, summaries=summaries, rules=rules)])
        == 7 * GWEI + 1
    )


def test_the_suggestion_is_the_60th_percentile_of_crowded_blocks() -> None:
    blocks = [crowded(tip * GWEI).roots[-1] for tip in (5, 1, 4, 2, 3)]
    assert suggested_tip(blocks) == 3 * GWEI + 1


def test_low_tips_in_other_shards_do_not_lower_the_suggestion() -> None:
    stub = StubNode()
    dear, cheap = (sign(maxPriorityFeePerGas=tip, maxFeePerGas=50 * GWEI) for tip in (GWEI, 0))
    others = {shard: [Did(cheap, SHARD_GAS_LIMIT * 2 // 3)] for shard in (1, 2, 3)}
    stub.seal({0: [Did(dear, SHARD_GAS_LIMIT)], **others})
    assert suggested_tip(stub.roots) == GWEI + 1


def test_a_crowd_of_long_ago_counts_only_if_it_is_the_latest_block() -> None:
    stub = crowded(GWEI)
    then_s = stub.roots[-1].header.timestamp
    assert suggested_tip(stub.roots, then_s + 60) == GWEI + 1
    stub.seal({})
    assert suggested_tip(stub.roots, then_s + SUGGESTION_S) == GWEI + 1
    assert suggested_tip(stub.roots, then_s + 60) == TIP_MIN


def test_blocks_that_put_heavy_transactions_off_hide_what_those_pay() -> None:
    empty, full = crowded(GWEI).roots[-2:]
    light = replace(empty, demand=Demand.PUT_OFF)
    assert has_hidden_congestion([empty, light])
    assert not has_hidden_congestion([empty])
    assert not has_hidden_congestion([full, light])


def test_the_history_shows_the_load_that_the_base_fee_follows() -> None:
    empty = StubNode().seal({})
    extra_data = LoadRecord(Demand.UNMET, FULL // 4).encode()
    late = replace(empty, header=replace(empty.header, extra_data=extra_data))
    assert fee_history_view([empty, late], None, 1)["gasUsedRatio"] == [0, 0.25]
