"""A spread token keeps its supply in every block, and a spread counter misses no call, despite crashes, lost messages
and splits. Each result is that of one plain chain, so every call after a pause in the serial order fails.

QUARKPARSEC_SIMULATION_SEEDS runs that many seeds instead of 6.
"""

from __future__ import annotations

from contextlib import nullcontext
from random import Random

import pytest

from quarkparsec.state.spreading import part_of
from quarkparsec.types import Slot
from tests.plants import expect
from tests.runners.evm.engines import plain
from tests.settings import amount
from tests.simulation.contracts import TALLY
from tests.simulation.sabotage_spreading import SPREAD_PATCHES
from tests.simulation.spread_tokens import spread_traffic
from tests.simulation.symptoms import SPREAD_SYMPTOMS
from tests.simulation.traffic import draw_splits
from tests.simulation.world import Machines, World

SEEDS = amount("SIMULATION_SEEDS", 6)
SEEDS_PER_TEST = 10
SEEDS_UNTIL_FOUND = range(1, 50)
"""Seed 0 takes long."""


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


@pytest.mark.parametrize("bug", SPREAD_PATCHES)
def test_a_planted_bug_is_found(bug: str, monkeypatch: pytest.MonkeyPatch) -> None:
    SPREAD_PATCHES[bug].plant(monkeypatch)
    # The native interpreter keeps original words in its cache, and would have that bug only on a miss.
    with plain() if bug == "finds no originals" else nullcontext():
        expect(SPREAD_SYMPTOMS[bug], run, SEEDS_UNTIL_FOUND)
