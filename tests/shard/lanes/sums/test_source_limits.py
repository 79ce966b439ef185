"""A source holds back, deals and restricts calls exactly at its thresholds."""

from collections import Counter
from unittest.mock import MagicMock

import pytest

from quarkparsec.shard.candidate import HEAVY_GAS_MIN, Candidate
from quarkparsec.shard.lanes.sums.leg import Call
from quarkparsec.shard.lanes.sums.source import Source
from quarkparsec.wire.load import NO_GROUP, UNKNOWN_GROUP, LegPlan
from quarkparsec.wire.sums import Fate
from tests.runners.scene import Scene, recipient

CONTRACT = recipient(99)


def call_of(sender, fate=Fate.LATER, gas=50_000):
    transaction = Scene().transaction(CONTRACT, sender=recipient(sender), gas_limit=gas, nonce=0)
    return Call(transaction, gas, 0, NO_GROUP, fate=fate)


def source_with(calls, calls_min=16):
    work, caches = MagicMock(deferred={}), MagicMock(fallbacks={}, unstudied_gas={})
    source = Source(work, MagicMock(shard_count=4), MagicMock(), caches, calls_min)
    source._calls = calls
    for call in calls:
        queue = work.deferred.setdefault(call.transaction.sender, [])
        queue += [] if call.fate is Fate.EXECUTED else [Candidate(call.transaction, 0, True)]
    return source


@pytest.mark.parametrize(("count", "left"), [(16, 0), (15, 15)])
def test_calls_are_held_back_from_the_least_number_on(count, left):
    source, calls = source_with([]), [call_of(sender) for sender in range(count)]
    source._summable = lambda candidates: candidates
    pooled = [MagicMock(candidate=call, hash=call.transaction.hash) for call in calls]
    assert len(source.hold_back(pooled)) == left


@pytest.mark.parametrize(("count", "is_grouped"), [(15, True), (16, False)])
def test_fewer_unknown_calls_than_that_stay_together(count, is_grouped):
    source = source_with([])
    source.offered = [Candidate(call_of(sender).transaction, 0, True) for sender in range(count)]
    source._caches.predictor.match.return_value = None, False
    source._work.draft.context.base_fee = source._lane_router.destination_of.return_value = 0
    source._form_groups()
    assert {call.group != UNKNOWN_GROUP for call in source._calls} == {is_grouped}


@pytest.mark.parametrize(
    ("gas", "spare_gas", "taken"),
    [
        (HEAVY_GAS_MIN, HEAVY_GAS_MIN, 2),
        (HEAVY_GAS_MIN, HEAVY_GAS_MIN - 1, 1),
        (HEAVY_GAS_MIN - 1, 1, 2),
        (HEAVY_GAS_MIN - 1, 0, 1),
    ],
)
def test_only_a_light_call_may_overfill_a_leg(gas, spare_gas, taken):
    source = source_with([call_of(sender, gas=gas) for sender in range(3)])
    dealt = source.deal(LegPlan((0, 1), (), 1, free_gas={0: gas + spare_gas, 1: 10**9}))
    assert [*map(len, dealt.values())] == [taken, 3 - taken]


def restricted(calls):
    source = source_with(calls)
    source._fall_back([call for call in calls if call.fate >= Fate.UNSETTLED])
    return Counter(
        "sender" if name[:20] != CONTRACT else "function" for name in source._caches.fallbacks
    )


@pytest.mark.parametrize(("failures", "successes"), [(2, 3), (3, 7)])
def test_a_function_may_fail_once_and_once_more_for_every_four_successes(failures, successes):
    calls = [call_of(sender, Fate.UNSETTLED) for sender in range(failures)]
    calls += [call_of(50, Fate.EXECUTED)] * successes
    assert restricted(calls) == {"function": 1}
    assert restricted([*calls, calls[-1]]) == {"sender": failures}


def test_a_sender_is_restricted_once_more_of_its_calls_wait_than_have_run():
    done, waiting = call_of(1, Fate.EXECUTED), call_of(1)
    assert not restricted([done, call_of(1, Fate.UNSETTLED)])
    assert restricted([done, call_of(1, Fate.UNSETTLED), waiting]) == {"sender": 1}
    assert not restricted([call_of(1, Fate.BARRED)])
    assert restricted([call_of(1, Fate.BARRED), waiting]) == {"sender": 1}


@pytest.mark.parametrize(("gas", "is_ranked"), [(HEAVY_GAS_MIN, True), (HEAVY_GAS_MIN - 1, False)])
def test_only_a_heavy_call_that_does_not_settle_is_ranked(gas, is_ranked):
    source = source_with([call_of(1, Fate.UNSETTLED, gas)])
    source._fall_back(source._calls)
    assert source._work.learn.called == is_ranked


@pytest.mark.parametrize(
    ("gas_left", "leg_gas", "room"),
    [(10**6, 0, 960_000), (10**6, 959_999, 959_999), (10**6, 960_001, 960_000)],
)
def test_a_leg_is_planned_within_both_its_block_and_its_time(gas_left, leg_gas, room):
    source = source_with([])
    source._work.draft.gas_left, source._caches.leg_gas = gas_left, leg_gas
    source._work.draft.context.base_fee = 0
    source.take_census()
    assert source.census.room == room
