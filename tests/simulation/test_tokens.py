"""A token in Lua keeps its supply, to the last unit, in every block, despite crashes, lost messages and splits.

QUARKPARSEC_SIMULATION_SEEDS runs that many seeds instead of 30.
"""

from __future__ import annotations

from random import Random

import pytest

from tests.plants import expect
from tests.settings import amount
from tests.simulation.sabotage_rows import ROW_PATCHES
from tests.simulation.symptoms import ROW_SYMPTOMS
from tests.simulation.tokens import token_traffic
from tests.simulation.traffic import draw_splits
from tests.simulation.world import Machines, Outcome, World

SEEDS = amount("SIMULATION_SEEDS", 30)
SEEDS_PER_TEST = 15
SEEDS_UNTIL_FOUND = 200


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


@pytest.mark.parametrize("bug", ROW_PATCHES)
def test_a_planted_bug_is_found(bug: str, monkeypatch: pytest.MonkeyPatch) -> None:
    ROW_PATCHES[bug].plant(monkeypatch)
    expect(ROW_SYMPTOMS[bug], run, range(SEEDS_UNTIL_FOUND))
