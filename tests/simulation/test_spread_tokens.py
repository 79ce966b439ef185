"""A spread token keeps its supply in every block, and a spread counter misses no call, despite crashes, lost messages
and splits. Each result is that of one plain chain, so every call after a pause in the serial order fails.

QUARKPARSEC_SIMULATION_SEEDS runs that many seeds instead of 6.
"""

from random import Random

import pytest

from quarkparsec.state.spreading import part_of
from quarkparsec.types import Slot
from tests.settings import amount
from tests.simulation.contracts import TALLY
from tests.simulation.spread_tokens import spread_traffic
from tests.simulation.traffic import draw_splits
from tests.simulation.world import Machines, World

SEEDS = amount("SIMULATION_SEEDS", 6)
SEEDS_PER_TEST = 10


def run(seed: int) -> None:
    traffic = spread_traffic(Random(seed), draw_splits(seed))
    world = World(seed, Machines(), None, traffic, may_change_rules=True)
    world.run()
    replicas, slot = world.checker.audit.replicas, Slot(bytes(32))
    part = part_of(TALLY, slot)
    counted = replicas.shards[replicas.home_of(part)].storage(part).get(slot, 0)
    assert counted == sum(each.to == TALLY for each in world.clients.transactions)


@pytest.mark.parametrize("first", range(0, SEEDS, SEEDS_PER_TEST))
def test_no_token_is_lost_or_made(first: int) -> None:
    for seed in range(first, min(first + SEEDS_PER_TEST, SEEDS)):
        try:
            run(seed)
        except Exception as error:
            error.add_note(f"seed {seed}")
            raise
