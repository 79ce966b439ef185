"""A token in Lua keeps its supply, to the last unit, in every block, despite crashes, lost messages and splits.

QUARKPARSEC_SIMULATION_SEEDS runs that many seeds instead of 30.
"""

from random import Random

import pytest

from tests.settings import amount
from tests.simulation.tokens import token_traffic
from tests.simulation.traffic import draw_splits
from tests.simulation.world import Machines, Outcome, World

SEEDS = amount("SIMULATION_SEEDS", 30)
SEEDS_PER_TEST = 15


def run(seed: int) -> Outcome:
    traffic = token_traffic(Random(seed), draw_splits(seed))
    return World(seed, Machines(), None, traffic).run()


@pytest.mark.parametrize("first", range(0, SEEDS, SEEDS_PER_TEST))
def test_no_token_is_lost_or_made(first: int) -> None:
    for seed in range(first, min(first + SEEDS_PER_TEST, SEEDS)):
        try:
            assert run(seed).acknowledged > 0
        except Exception as error:
            error.add_note(f"seed {seed}")
            raise
