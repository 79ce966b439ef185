"""A source holds back, deals and restricts calls exactly at its thresholds."""

from unittest.mock import MagicMock

import pytest

from quarkparsec.shard.candidate import HEAVY_GAS_MIN, Candidate, Stage
from quarkparsec.shard.lanes.predictor import Predictor
from quarkparsec.shard.lanes.sums.call import Call, State
from quarkparsec.shard.lanes.sums.source import Source
from quarkparsec.shard.txpool.debts import Debts
from quarkparsec.wire.load import NO_GROUP, UNKNOWN_GROUP, LegPlan
from quarkparsec.wire.sums import Fate
from tests.runners.scene import Scene, recipient

CONTRACT = recipient(99)


def call_of(sender, fate=Fate.LATER, gas=50_000):
    transaction = Scene().transaction(CONTRACT, sender=recipient(sender), gas_limit=gas, nonce=0)
    return Call(transaction, gas, 0, NO_GROUP, fate=fate)


def source_with(calls, calls_min=16):
    work, caches = MagicMock(deferred={}), MagicMock(misfits={}, unstudied_gas={}, debts=Debts())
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
    source._caches.predictor = Predictor()
    source._work.draft.context.base_fee = 0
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


@pytest.mark.parametrize("fate", [Fate.UNSETTLED, Fate.BARRED])
@pytest.mark.parametrize(
    ("failures", "successes", "is_misfit"),
    [(1, 0, False), (2, 1, True), (5, 4, True), (5, 5, False)],
)
def test_a_function_is_a_misfit_if_most_of_several_calls_fail(
    fate, failures, successes, is_misfit
):
    failed = [call_of(sender, fate) for sender in range(failures)]
    source = source_with(failed + [call_of(50, Fate.EXECUTED)] * successes)
    source._note_misfits(failed)
    assert [*source._caches.misfits.values()] == [fate] * is_misfit


@pytest.mark.parametrize(
    ("guessed_runs", "stage"),
    [(1, Stage.ORDINARY), (2, Stage.RANKED), (7, Stage.RANKED), (8, Stage.NEEDS_TURN)],
)
def test_the_runs_on_guesses_of_an_unsettled_call_count_as_misses(guessed_runs, stage):
    source = source_with([call := call_of(1, Fate.UNSETTLED)])
    source._count_misses(call, guessed_runs)
    assert source._work.deferred[call.transaction.sender][0].stage is stage


@pytest.mark.parametrize(
    ("callers", "is_debtor", "stage"),
    [(1, False, Stage.RANKED), (2, False, Stage.ORDINARY), (2, True, Stage.RANKED)],
)
def test_of_several_callers_that_fail_alike_only_debtors_are_ranked(callers, is_debtor, stage):
    source = source_with(calls := [call_of(sender) for sender in range(callers)])
    calls[0].is_debtor = is_debtor
    source.apply_outcomes([(call, (Fate.UNSETTLED, 2)) for call in calls])
    assert source._work.deferred[calls[0].transaction.sender][0].stage is stage


@pytest.mark.parametrize(
    ("gas", "gas_used", "took_ms", "runs_max"),
    [
        (HEAVY_GAS_MIN, 30_000, 2, 2),
        (HEAVY_GAS_MIN, 30_000, 1.99, 3),
        (HEAVY_GAS_MIN - 1, HEAVY_GAS_MIN // 2, 2, 2),
        (HEAVY_GAS_MIN - 1, HEAVY_GAS_MIN // 2 - 1, 2, 3),
    ],
)
def test_a_slow_large_call_leaves_its_leg_a_run_earlier(gas, gas_used, took_ms, runs_max):
    call, unsettled = call_of(1, gas=gas), []
    for _ in range(runs_max):
        call.note_run(
            MagicMock(added={}, done=MagicMock(gas_used=gas_used)), took_ms, is_sure=False
        )
        unsettled.append(call.is_unsettled)
    assert unsettled == [False] * (runs_max - 1) + [True]


@pytest.mark.parametrize(("is_sure", "cost_us"), [(False, 2_000), (True, 0)])
def test_a_slow_run_on_guesses_is_charged_even_if_the_leg_only_ran_out_of_time(is_sure, cost_us):
    call = call_of(1, gas=HEAVY_GAS_MIN)
    call.note_run(MagicMock(added={}, done=None), 2, is_sure=is_sure)
    call.state = State.RETURNED
    assert call.cost_us == cost_us


def test_a_payment_goes_ahead_while_its_senders_next_call_waits_for_a_leg():
    source = source_with([call := call_of(1)])
    queue = source._work.deferred[sender := call.transaction.sender]
    payment = Candidate(call_of(1, gas=21_000).transaction, 0, False)
    queue[:] = payment, *queue, payment
    source.apply_outcomes([(call, (Fate.LATER, 0))])
    assert source._work.deferred == {sender: [payment]}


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
