"""A base fee that follows time and the load of the whole cluster."""

import pytest

from quarkparsec.chain.fees import BASE_FEE_MIN, base_fee_after_time
from quarkparsec.chain.load import FULL, LoadRecord, load_of
from quarkparsec.chain.rules import USUAL_DOUBLING_S, ChainRules
from quarkparsec.types import Demand
from tests.chain.blocks import header

GWEI, LIMIT = 10**9, 30_000_000
RULES = ChainRules(1, "osaka", LIMIT, 2**24, bytes(20), base_fee_doubling_s=USUAL_DOUBLING_S)


def after(*blocks, rules=RULES, first=100 * GWEI):
    """The base fee after some blocks, each with its seconds since the one before, and its load."""
    record, base_fee = LoadRecord(), first
    for seconds, load in blocks:
        record = record.followed_by(seconds, load, Demand.MET)
        base_fee = base_fee_after_time(base_fee, record, rules)
    return base_fee


def steady(load, seconds, blocks_a_second):
    return [(0, load), *([(0, load)] * (blocks_a_second - 1) + [(1, load)]) * seconds]


@pytest.mark.parametrize("blocks_a_second", [1, 50])
@pytest.mark.parametrize(("load", "gwei"), [(FULL, 200), (FULL // 2, 100), (0, 50)])
def test_the_number_of_blocks_does_not_matter(blocks_a_second, load, gwei):
    assert after(*steady(load, 72, blocks_a_second)) == pytest.approx(gwei * GWEI, abs=200)


def test_it_is_never_faster_than_ethereums():
    assert 112 * GWEI < after(*steady(FULL, 12, 50)) < 112.5 * GWEI
    assert 87.5 * GWEI < after(*steady(0, 12, 50)) < 90 * GWEI


def test_an_idle_time_undoes_an_overload_of_the_same_length():
    blocks = *steady(FULL, 300, 4), (1, 0), (301, 0)
    assert after(*blocks) == pytest.approx(100 * GWEI, abs=1_000)


def test_quick_empty_blocks_do_not_hide_a_full_one():
    second = (0, FULL), *[(0, 0)] * 40, (1, 0)
    assert after(*second * 12) == after((0, FULL), *[(1, FULL)] * 12)


def test_full_blocks_once_a_minute_raise_it_as_ethereums_do():
    assert after((0, FULL), *[(60, FULL)] * 6) == pytest.approx(200 * GWEI, abs=200)


@pytest.mark.parametrize("pause_s", [13, 3_600, 2**40])
def test_no_pause_makes_it_jump_up(pause_s):
    assert after((0, 0), (pause_s, FULL)) < 100 * GWEI
    assert after((0, FULL), (pause_s, 0)) < 100 * GWEI
    assert after((0, FULL), (pause_s, FULL)) == after((0, FULL), (12, FULL))


def test_it_keeps_to_its_lowest_and_its_fixed_value():
    idle, busy = ((0, 0), (2**40, 0)), steady(FULL, 100, 1)
    assert after(*idle) == BASE_FEE_MIN
    for wei in (7, 25 * GWEI, 200 * GWEI):
        assert after(*idle, rules=RULES._replace(min_base_fee=wei)) == wei
        fixed = RULES._replace(fixed_base_fee=wei)
        assert after(*idle, rules=fixed) == after(*busy, rules=fixed) == wei
    assert after(*busy, first=0) == 0
    assert after(*busy, first=1) > 100


@pytest.mark.parametrize(
    ("shards", "share"),
    [
        ([], 0),
        ([(LIMIT, Demand.MET)], 1 / 4),
        ([(21_000, Demand.UNMET), (LIMIT // 2, Demand.MET)], 3 / 8),
        ([(0, Demand.UNMET), *[(0, Demand.PUT_OFF)] * 3], 5 / 8),
        ([(LIMIT, Demand.PUT_OFF)] * 4, 1),
    ],
)
def test_each_of_four_shards_is_a_quarter_of_the_load(shards, share):
    headers = {at: header(gas_used=gas, gas_limit=LIMIT) for at, (gas, _) in enumerate(shards)}
    demands = {at: demand for at, (_, demand) in enumerate(shards)}
    assert load_of(headers, demands, 4 * LIMIT) == share * FULL
