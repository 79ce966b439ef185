"""A crowd of calls that hardly ever pay holds up an ordinary heavy call for a number of blocks that doesn't grow with
the crowd. And the crowd doesn't starve."""

from enum import Enum

import pytest

from quarkparsec.shard.txpool import pool
from quarkparsec.shard.txpool.ranking import Line, ranked_with
from tests.plants import SEEDS, Symptom, expect
from tests.simulation.crowds.calls import CROWD_MAX, Target, crowd, ordinary
from tests.simulation.crowds.world import CrowdWorld
from tests.simulation.sabotage_lanes import Patch

pytestmark = pytest.mark.slow

BLOCKS_MAX = 25
"""Under the cautious pace, a shard takes heavy calls in every fifth block or so, and a call may need five such."""


class Arrival(Enum):
    """The share of the crowd that reaches the pools before the ordinary calls."""

    BEFORE = 0
    AMID = 0.5
    AFTER = 1


def wait(size, target, arrival, seed):
    world, others, calls = CrowdWorld(seed), crowd(size, target), ordinary()
    earlier = int(size * arrival.value)
    world.send(others[:earlier] + calls + others[earlier:])
    return world.wait_for(calls, BLOCKS_MAX)


@pytest.mark.parametrize("size", [CROWD_MAX // 4, CROWD_MAX])
@pytest.mark.parametrize(
    ("target", "arrival"),
    [
        (Target.FEW, Arrival.AMID),
        (Target.OWN, Arrival.BEFORE),
        (Target.OWN, Arrival.AFTER),
        (Target.SAME, Arrival.AFTER),
        (Target.MAZES, Arrival.AMID),
    ],
)
def test_ordinary_heavy_calls_wait_for_few_blocks_beside_a_crowd(size, target, arrival):
    for seed in SEEDS:
        wait(size, target, arrival, seed)


def test_every_call_of_a_crowd_gets_its_receipt():
    world, calls = CrowdWorld(0), crowd(8, Target.SAME)
    world.send(calls)
    world.wait_for(calls, 8 * len(calls))


def _ranks_only_its_contract(learned, firsts):
    learned = list(learned)
    contracts = {each.transaction.to for each in learned if each.keeps_missing}
    return [each for each in ranked_with(learned, firsts) if each.transaction.to in contracts]


def _orders_by_arrival(_, oldest_first, _debts):
    return [oldest_first, oldest_first[::-1], oldest_first]


PLANTED = {
    "ranks by arrival alone": (Patch(Line, "_orders", _orders_by_arrival), Target.FEW),
    "ranks only the calls of a contract that misses": (
        Patch(pool, "ranked_with", _ranks_only_its_contract),
        Target.OWN,
    ),
}


@pytest.mark.parametrize("bug", PLANTED)
def test_a_planted_bug_lets_the_crowd_hold_them_up(bug, monkeypatch):
    patch, target = PLANTED[bug]
    patch.plant(monkeypatch)
    arrival = Arrival.AMID if target is Target.FEW else Arrival.AFTER
    symptom = Symptom(f"a call waits for more than {BLOCKS_MAX} blocks")
    expect(symptom, lambda seed: wait(CROWD_MAX, target, arrival, seed), SEEDS)
