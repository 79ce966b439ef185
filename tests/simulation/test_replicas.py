"""With three masters and three replicas of each shard, nothing is lost, and the chain goes on.

QUARKPARSEC_SIMULATION_SEEDS=2000 runs that many seeds instead of a few.
"""

import pytest

from tests.settings import amount
from tests.simulation.replicas.world import ReplicatedWorld

SEEDS = amount("SIMULATION_SEEDS", 12, quick=1, gate=12)
SEEDS_PER_TEST = 4


@pytest.mark.parametrize("first", range(0, SEEDS, SEEDS_PER_TEST))
@pytest.mark.quick(promise="no single machine can stop it")
def test_the_promises_hold_whatever_a_minority_does(first: int) -> None:
    for seed in range(first, min(first + SEEDS_PER_TEST, SEEDS)):
        try:
            outcome = ReplicatedWorld(seed).run()
        except Exception as error:
            error.add_note(f"seed {seed}")
            raise
        assert outcome.acknowledged > 0
