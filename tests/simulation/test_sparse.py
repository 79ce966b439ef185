"""Two senders on eight shards: most shards are dormant, and are enlisted in the middle of a lane."""

from random import Random

import pytest

from tests.plants import Symptom, expect
from tests.simulation.planted import CALM
from tests.simulation.sabotage import EnlistsNobody, ForgetsSkippedHashes
from tests.simulation.symptoms import LEFT_OUT
from tests.simulation.traffic import Splits, Traffic, draw_traffic
from tests.simulation.world import Machines, World

SEEDS_PER_TEST = 10


def run(seed, machines, faults=None):
    random = Random(seed)
    drawn = draw_traffic(random, ("far", "call", "relay", "spawn", "create"), Splits(4, 1))
    to_send = dict(random.sample(list(drawn.to_send.items()), 2))
    return World(seed, machines, faults, Traffic(drawn.groups, to_send)).run()


@pytest.mark.parametrize("first", range(0, 4 * SEEDS_PER_TEST, SEEDS_PER_TEST))
def test_the_promises_hold_while_most_shards_are_dormant(first):
    for seed in range(first, first + SEEDS_PER_TEST):
        assert run(seed, Machines()).acknowledged > 0


def test_a_master_that_enlists_no_lender_is_found():
    expect(LEFT_OUT, lambda seed: run(seed, Machines(root=EnlistsNobody), CALM), range(50))


def test_a_shard_that_forgets_the_hashes_of_skipped_blocks_is_found():
    symptom = Symptom("a shard lacks the hash of a root block")
    expect(symptom, lambda seed: run(seed, Machines(shard=ForgetsSkippedHashes)), range(50))
