"""Two senders on eight shards: most shards are dormant, and are enlisted in the middle of a lane."""

from random import Random

import pytest

from tests.simulation.traffic import Splits, Traffic, draw_traffic
from tests.simulation.world import Machines, World

SEEDS_PER_TEST = 10


def run(seed):
    random = Random(seed)
    drawn = draw_traffic(random, ("far", "call", "relay", "spawn", "create"), Splits(4, 1))
    to_send = dict(random.sample(list(drawn.to_send.items()), 2))
    return World(seed, Machines(), None, Traffic(drawn.groups, to_send)).run()


@pytest.mark.parametrize("first", range(0, 4 * SEEDS_PER_TEST, SEEDS_PER_TEST))
def test_the_promises_hold_while_most_shards_are_dormant(first):
    for seed in range(first, first + SEEDS_PER_TEST):
        assert run(seed).acknowledged > 0
