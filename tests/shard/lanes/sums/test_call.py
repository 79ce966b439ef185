"""A call costs nothing if its fee covers the gas of its runs, however much the caches speed up a rerun."""

from random import Random
from unittest.mock import MagicMock

import pytest

from quarkparsec.shard.lanes.sums.call import Call, State
from quarkparsec.shard.txpool.debts import Costs, Debts
from quarkparsec.wire.load import NO_GROUP
from tests.runners.scene import Scene, recipient

CONTRACT = recipient(99)
SCENE = Scene()


def executed(*runs, sender=1):
    """A call with these runs, as pairs of milliseconds and gas. Only the last one has used no guess."""
    transaction = SCENE.transaction(CONTRACT, sender=recipient(sender), gas_limit=400_000, nonce=0)
    call = Call(transaction, 400_000, 0, NO_GROUP, state=State.EXECUTED)
    for number, (ms, gas) in enumerate(runs, 1):
        run = MagicMock(added={}, done=MagicMock(gas_used=gas))
        call.note_run(run, ms, is_sure=number == len(runs))
    return call


@pytest.mark.parametrize(
    ("runs", "cost_us"),
    [
        ([(4, 50_000), (1, 50_000)], -2_500),
        ([(5, 100_000), (1, 50_000)], 0),
        ([(7, 150_000), (1, 50_000)], 2_000),
        ([(1, 150_000), (2, 50_000)], -3_000),
    ],
    ids=["a cold run", "three times the gas", "four times the gas", "a slow last run"],
)
def test_the_last_runs_gas_counts_at_the_speed_of_all_runs(runs, cost_us):
    assert executed(*runs).cost_us == cost_us


@pytest.mark.parametrize("seed", range(5))
@pytest.mark.parametrize(("gas_factor", "is_debtor"), [(1, False), (4, True)])
def test_a_crowd_with_slow_first_runs_is_in_debt_only_if_they_burn_gas(
    seed, gas_factor, is_debtor
):
    random, debts = Random(seed), Debts()
    costs, gas, cold_factor = Costs(debts), random.randint(30_000, 90_000), random.uniform(3, 8)
    for sender in range(1, 100):
        warm_ms = random.uniform(0.1, 0.3)
        call = executed((cold_factor * warm_ms, gas_factor * gas), (warm_ms, gas), sender=sender)
        costs.note(call.transaction, call.cost_us / 1_000, is_executed=True)
    debts.add(costs)
    assert debts.is_indebted(CONTRACT) == is_debtor
