"""Across many shards, ordering by age prevents deadlocks, and the result is serializable."""

from collections.abc import Mapping
from graphlib import CycleError, TopologicalSorter

import pytest

from tests.broker.ticket_world import GivingWay, World

SEEDS = range(1_000)


def _is_circular(successors: Mapping[int, set[int]]) -> bool:
    try:
        TopologicalSorter(successors).prepare()
    except CycleError:
        return True
    return False


@pytest.mark.slow
def test_every_ticket_is_decided_and_the_result_is_serializable() -> None:
    attempts = 0
    for seed in SEEDS:
        world = World(seed)
        world.run()
        assert world.unfinished == [], seed
        assert not _is_circular(world.successors()), seed
        attempts += sum(agent.attempt - 1 for agent in world.agents)
    assert attempts > 3 * len(SEEDS), "the runs are full of conflicts"


@pytest.mark.slow
@pytest.mark.parametrize("giving_way", [GivingWay.NEVER, GivingWay.AT_FIRST])
def test_deciders_that_wait_instead_of_retrying_cause_a_deadlock(giving_way: GivingWay) -> None:
    stalled = 0
    for seed in range(200):
        world = World(seed, giving_way)
        world.run()
        if world.unfinished:
            stalled += 1
    assert stalled > 0
