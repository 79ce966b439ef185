"""The times of root blocks show how much a split delays them."""

from collections.abc import Sequence
from itertools import accumulate

import pytest
from benchmarks.reshard.measuring import SETTLING_BLOCKS, split_gaps
from benchmarks.reshard.watching import BlockArrival

from quarkparsec.errors import Unavailable


def heard(
    normal: Sequence[int], sweep: Sequence[int], after: Sequence[int], transactions: int = 0
) -> list[BlockArrival]:
    """Root blocks with these intervals in milliseconds. The last normal one splits the shards."""
    times = [each / 1_000 for each in accumulate((0, *normal, *sweep, *after))]
    split, swept = len(normal), len(normal) + len(sweep)
    return [
        BlockArrival(at, 8 if index >= split else 4, not split <= index < swept, transactions)
        for index, at in enumerate(times)
    ]


def test_the_longest_gap_of_a_split_is_compared_with_the_earlier_median() -> None:
    blocks = heard([50, 60, 60, 90, 70], [180, 80], [50] * SETTLING_BLOCKS)
    gaps = split_gaps(blocks, 0)
    assert (gaps.shard_count, round(gaps.normal_ms), round(gaps.normal_max_ms)) == (8, 60, 90)
    assert (round(gaps.split_max_ms), round(gaps.split_ratio, 2)) == (180, 3.0)
    assert (gaps.sweep_blocks, round(gaps.sweep_s, 3)) == (2, 0.26)


def test_a_long_gap_late_in_a_sweep_does_not_count_for_the_split() -> None:
    blocks = heard([50] * 5, [60] * SETTLING_BLOCKS + [60, 400], [50])
    gaps = split_gaps(blocks, 0)
    assert (round(gaps.split_max_ms), round(gaps.sweep_max_ms)) == (60, 400)
    assert round(gaps.sweep_ratio) == 8


def test_a_slow_splitting_block_counts_for_the_split() -> None:
    blocks = heard([50, 50, 50, 250], [60], [50] * SETTLING_BLOCKS)
    assert round(split_gaps(blocks, 0).split_max_ms) == 250


def test_throughput_is_measured_from_the_split_to_the_end_of_the_sweep() -> None:
    blocks = heard([50] * 5, [500, 500], [50] * SETTLING_BLOCKS, transactions=100)
    assert round(split_gaps(blocks, 0).transactions_per_s) == 200


def test_too_few_blocks_are_an_error() -> None:
    for blocks in (heard([50], [60], [50] * 20), heard([50] * 5, [60], [50])):
        with pytest.raises(Unavailable, match="too few blocks"):
            split_gaps(blocks, 0)


def test_the_ratios_are_saved_with_the_gaps() -> None:
    plain = split_gaps(heard([30] * 5, [70], [50] * SETTLING_BLOCKS), 0).as_json()
    assert (plain["shard_count"], plain["sweep_blocks"]) == (8, 1)
    assert plain["split_ratio"] == pytest.approx(70 / 30)
