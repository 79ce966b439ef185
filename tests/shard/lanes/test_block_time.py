"""The time that execution may take per block, with a simulated clock."""

import pytest

from quarkparsec.limits import BLOCK_TIME_MS
from quarkparsec.primitives.effects import Stopwatch
from quarkparsec.shard.candidate import HEAVY_GAS_MIN, PAYMENT_GAS_MAX, Kind, kind_of
from quarkparsec.shard.lanes.block_time import (
    LATER_LANE_TIME_MS,
    BlockTime,
)
from quarkparsec.types import Demand
from tests.simulation.wallet import Wallet

WALLET = Wallet("somebody")
PAYMENT, LIGHT, HEAVY = Kind.PAYMENT, Kind.LIGHT, Kind.HEAVY


class Clock:
    """A clock that only tests advance."""

    def __init__(self) -> None:
        self.now_ms = 0.0

    def watch(self) -> Stopwatch:
        began_ms = self.now_ms
        return Stopwatch(lambda: self.now_ms - began_ms, lambda: 0.0)

    def pass_ms(self, amount: float) -> None:
        self.now_ms += amount


def test_a_transactions_kind_depends_on_its_gas_limit() -> None:
    limits = PAYMENT_GAS_MAX, HEAVY_GAS_MIN - 1, HEAVY_GAS_MIN
    kinds = [kind_of(WALLET.sign(0, None, gas_limit=each)) for each in limits]
    assert kinds == [PAYMENT, LIGHT, HEAVY]


@pytest.mark.parametrize("kind", [PAYMENT, LIGHT, HEAVY], ids=["payment", "light", "heavy"])
def test_each_kind_has_its_own_time_across_all_jobs_of_a_lane(kind: Kind) -> None:
    clock, time = Clock(), BlockTime()
    for _ in range(2):
        with time.job(clock.watch()):
            assert not time.must_wait(kind)
            clock.pass_ms(BLOCK_TIME_MS / 2)
        clock.pass_ms(1_000)  # time between jobs doesn't count
    with time.job(clock.watch()):
        assert time.must_wait(kind)
        assert time.demand == Demand.UNMET
        others = {PAYMENT, LIGHT, HEAVY} - {kind}
        assert not any(time.must_wait(other) for other in others)


def test_the_demand_is_met_while_no_transaction_has_to_wait() -> None:
    time = BlockTime()
    assert not any(time.must_wait(each) for each in (PAYMENT, LIGHT, HEAVY))
    assert time.demand == Demand.MET


def test_the_next_lane_has_new_time_except_for_heavy_transactions() -> None:
    clock, time = Clock(), BlockTime()
    with time.job(clock.watch()):
        for kind in (PAYMENT, LIGHT, HEAVY):
            assert not time.must_wait(kind)
            clock.pass_ms(BLOCK_TIME_MS)
    time.renew()
    with time.job(clock.watch()):
        assert [time.must_wait(each) for each in (PAYMENT, LIGHT, HEAVY)] == [False, False, True]


def test_the_next_lane_is_shorter() -> None:
    clock, time = Clock(), BlockTime()
    time.renew()
    with time.job(clock.watch()):
        assert not time.must_wait(LIGHT)
        clock.pass_ms(LATER_LANE_TIME_MS)
    assert time.demand == Demand.MET
    assert [time.has_run_out(each) for each in (PAYMENT, LIGHT)] == [False, True]
    assert time.demand == Demand.UNMET


def test_an_epoch_may_postpone_heavy_transactions() -> None:
    time = BlockTime(takes_heavy=False)
    assert not time.must_wait(LIGHT)
    assert time.must_wait(HEAVY)
    assert time.demand == Demand.PUT_OFF


def test_the_first_transaction_of_a_kind_begins_however_long_the_job_has_taken() -> None:
    clock, time = Clock(), BlockTime()
    for _ in range(2):
        with time.job(clock.watch()):
            clock.pass_ms(100 * BLOCK_TIME_MS)
            assert [time.must_wait(PAYMENT), time.must_wait(PAYMENT)] == [False, True]
        time.renew()


def test_a_turn_that_runs_out_of_time_does_not_raise_the_base_fee() -> None:
    clock, time = Clock(), BlockTime()
    with time.job(clock.watch()):
        assert not time.must_wait(Kind.IN_TURN)
        clock.pass_ms(BLOCK_TIME_MS)
        assert time.must_wait(Kind.IN_TURN)
    assert time.demand == Demand.MET


def test_only_the_time_of_heavy_transactions_is_reported_as_heavy() -> None:
    clock, time = Clock(), BlockTime()
    with time.job(clock.watch()):
        for kind, took_ms in ((LIGHT, 30), (HEAVY, 700), (PAYMENT, 9)):
            assert not time.must_wait(kind)
            clock.pass_ms(took_ms)
    assert time.heavy_ms == 700


@pytest.mark.parametrize("is_later_lane", [False, True])
def test_at_a_slow_pace_a_lane_has_all_the_time_between_two_blocks(is_later_lane: bool) -> None:
    clock, time = Clock(), BlockTime(min_epoch_ms=1_000)
    if is_later_lane:
        time.renew()
    with time.job(clock.watch()):
        for _ in range(10):
            assert not time.must_wait(LIGHT)
            clock.pass_ms(100)
        assert time.must_wait(LIGHT)


def after_leg(lane_1_heavy_ms=0, *, light_ms=0, heavy_ms=0, unpaid_ms=0):
    """The budgets after a lane 1 and a leg of sums whose transactions have taken these times."""
    time, now_ms = BlockTime(), [0]

    def run(kind, took_ms):
        time.must_wait(kind)
        now_ms[0] += took_ms

    with time.job(Stopwatch(lambda: now_ms[0], lambda: now_ms[0])):
        run(HEAVY, lane_1_heavy_ms)
        time.switch_to(PAYMENT)
        time.renew_for_sums()
        run(LIGHT, unpaid_ms)
        time.charge_unpaid()
        run(LIGHT, light_ms)
        run(HEAVY, heavy_ms)
    return time


def test_a_legs_gas_shrinks_only_for_the_time_that_its_own_calls_have_paid_for():
    assert after_leg(light_ms=BLOCK_TIME_MS).affordable(1_000, 0) == 800
    assert after_leg(BLOCK_TIME_MS, light_ms=10).affordable(1_000, 0) is None
    assert after_leg(BLOCK_TIME_MS, heavy_ms=10).affordable(0, 1_000) is None
    assert after_leg(light_ms=10, unpaid_ms=BLOCK_TIME_MS).affordable(1_000, 0) is None


def test_slow_heavy_calls_in_a_leg_leave_the_light_ones_their_gas():
    assert after_leg(heavy_ms=BLOCK_TIME_MS).affordable(0, 1_000) == 800
    assert after_leg(light_ms=10, heavy_ms=BLOCK_TIME_MS).affordable(1_000, 500) is None
    assert (
        after_leg(light_ms=BLOCK_TIME_MS, heavy_ms=BLOCK_TIME_MS).affordable(1_000, 500) == 1_300
    )


@pytest.mark.parametrize(("light_ms", "gas"), [(100, None), (101, 1_980)])
def test_a_leg_that_takes_half_of_its_planned_time_has_no_limit(light_ms, gas):
    assert after_leg(light_ms=light_ms).affordable(1_000, 0) == gas
