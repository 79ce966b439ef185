"""The time that execution may take per block, with a simulated clock."""

from __future__ import annotations

import pytest

from quarkparsec.chain.transaction import Transaction
from quarkparsec.effects import Stopwatch
from quarkparsec.limits import BLOCK_TIME_MS
from quarkparsec.shard.candidate import HEAVY_GAS_MIN, PAYMENT_GAS_MAX, Kind, kind_of
from quarkparsec.shard.lanes.block_time import (
    LATER_LANE_TIME_MS,
    TRANSACTION_TIME_MS_MAX,
    BlockTime,
)
from quarkparsec.types import Demand
from tests.simulation.wallet import Wallet

WALLET = Wallet("somebody")
LIGHT: Transaction = WALLET.sign(0, None, gas_limit=HEAVY_GAS_MIN - 1)
PAYMENT: Transaction = WALLET.sign(0, None, gas_limit=PAYMENT_GAS_MAX)
HEAVY: Transaction = WALLET.sign(0, None, gas_limit=HEAVY_GAS_MIN)


class Clock:
    """A clock that only tests advance."""

    def __init__(self) -> None:
        self.now_ms = 0.0
        self.idle_ms = 0.0
        """How long the job was waiting for a CPU."""

    def watch(self) -> Stopwatch:
        began_ms = self.now_ms
        return Stopwatch(
            lambda: self.now_ms - began_ms, lambda: self.now_ms - began_ms - self.idle_ms
        )

    def pass_ms(self, amount: float) -> None:
        self.now_ms += amount


def test_a_transactions_kind_depends_on_its_gas_limit() -> None:
    assert [kind_of(each) for each in (PAYMENT, LIGHT, HEAVY)] == list(Kind)


@pytest.mark.parametrize("transaction", [PAYMENT, LIGHT, HEAVY], ids=["payment", "light", "heavy"])
def test_each_kind_has_its_own_time_across_all_jobs_of_a_lane(transaction: Transaction) -> None:
    clock, time = Clock(), BlockTime()
    for _ in range(2):
        with time.job(clock.watch()):
            assert not time.is_up_for(transaction)
            clock.pass_ms(BLOCK_TIME_MS / 2)
        clock.pass_ms(1_000)  # time between jobs doesn't count
    with time.job(clock.watch()):
        assert time.is_up_for(transaction)
        assert time.demand == Demand.UNMET
        others = {PAYMENT, LIGHT, HEAVY} - {transaction}
        assert not any(time.is_up_for(other) for other in others)


def test_the_demand_is_met_while_no_transaction_has_to_wait() -> None:
    time = BlockTime()
    assert not any(time.is_up_for(each) for each in (PAYMENT, LIGHT, HEAVY))
    assert time.demand == Demand.MET


def test_the_next_lane_has_new_time_except_for_heavy_transactions() -> None:
    clock, time = Clock(), BlockTime()
    with time.job(clock.watch()):
        for transaction in (PAYMENT, LIGHT, HEAVY):
            assert not time.is_up_for(transaction)
            clock.pass_ms(BLOCK_TIME_MS)
    time.renew()
    with time.job(clock.watch()):
        assert [time.is_up_for(each) for each in (PAYMENT, LIGHT, HEAVY)] == [False, False, True]


def test_the_next_lane_is_shorter() -> None:
    clock, time = Clock(), BlockTime()
    time.renew()
    with time.job(clock.watch()):
        assert not time.is_up_for(LIGHT)
        clock.pass_ms(LATER_LANE_TIME_MS)
    assert time.demand == Demand.MET
    assert [time.has_run_out(each.gas_limit) for each in (PAYMENT, LIGHT)] == [False, True]
    assert time.demand == Demand.UNMET


def test_an_epoch_may_postpone_heavy_transactions() -> None:
    time = BlockTime(takes_heavy=False)
    assert not time.is_up_for(LIGHT)
    assert time.is_up_for(HEAVY)
    assert time.demand == Demand.PUT_OFF


@pytest.mark.parametrize("idle_ms", [0.0, 5_000.0])
def test_only_a_transactions_own_cpu_time_can_stop_it(
    idle_ms: float,
) -> None:
    clock, time = Clock(), BlockTime()
    with time.job(clock.watch()):

        def runs(out_of_time: object) -> list[bool]:
            assert callable(out_of_time)
            said = []
            clock.idle_ms += idle_ms
            clock.pass_ms(idle_ms)
            for step_ms in (0, TRANSACTION_TIME_MS_MAX, 1):
                clock.pass_ms(step_ms)
                said.append(bool(out_of_time()))
            return said

        assert time.limit(HEAVY, runs) == [False, False, True]


def test_the_time_of_a_transaction_that_raises_counts_too() -> None:
    clock, time = Clock(), BlockTime()

    def raises(_: object) -> None:
        clock.pass_ms(BLOCK_TIME_MS)
        raise ZeroDivisionError

    with time.job(clock.watch()):
        assert not time.is_up_for(HEAVY)
        with pytest.raises(ZeroDivisionError):
            time.limit(HEAVY, raises)
        assert time.is_up_for(HEAVY)
