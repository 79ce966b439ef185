"""No valid transaction fails or starves, however slow the cluster is, and whatever else is sent meanwhile.

QUARKPARSEC_SIMULATION_SEEDS runs that many seeds instead of 5 on slow hosts, and instead of 4 with faults.
"""

from collections.abc import Callable
from random import Random

import pytest

from tests.settings import amount
from tests.simulation.slow.traffic import walking_traffic
from tests.simulation.slow.world import SlowWorld
from tests.simulation.traffic import draw_splits
from tests.simulation.world import Machines, World

SLOW_SEEDS = amount("SIMULATION_SEEDS", 5)
FAULTY_SEEDS = amount("SIMULATION_SEEDS", 4)
SEEDS_PER_TEST = 5


def run_slowly(seed: int) -> None:
    SlowWorld(seed).run()


def run_with_faults(seed: int) -> None:
    traffic, _ = walking_traffic(Random(seed), draw_splits(seed), 2)
    World(seed, Machines(), None, traffic, may_change_rules=True).run()


def run_from(first: int, count: int, run: Callable[[int], None]) -> None:
    for seed in range(first, min(first + SEEDS_PER_TEST, count)):
        try:
            run(seed)
        except Exception as error:
            error.add_note(f"seed {seed}")
            raise


@pytest.mark.parametrize("first", range(0, SLOW_SEEDS, SEEDS_PER_TEST))
def test_no_valid_transaction_fails_or_starves_in_a_slow_cluster(first: int) -> None:
    run_from(first, SLOW_SEEDS, run_slowly)


@pytest.mark.parametrize("first", range(0, FAULTY_SEEDS, SEEDS_PER_TEST))
def test_walks_get_the_results_of_a_plain_chain_despite_crashes_and_splits(
    first: int,
) -> None:
    run_from(first, FAULTY_SEEDS, run_with_faults)
