"""The promises hold in every simulated run, and the checkers notice planted bugs.

QUARKPARSEC_SIMULATION_SEEDS=20000 runs that many seeds instead of 60, and finds each planted bug with and without
shuffling. Add a failing seed to seeds/.
"""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from quarkparsec.chain.genesis import Shuffle
from tests.plants import expect
from tests.settings import amount
from tests.simulation.planted import FOUND_BY, PLANTED
from tests.simulation.symptoms import SYMPTOMS
from tests.simulation.world import SHUFFLES, Outcome, simulate

SEEDS_BY_DEFAULT = 60
SEEDS = amount("SIMULATION_SEEDS", SEEDS_BY_DEFAULT, quick=8)
SEEDS_PER_TEST = 15
SEEDS_UNTIL_FOUND = 500

KNOWN_SEEDS = sorted(Path(__file__).with_name("seeds").glob("*.txt"))


@pytest.mark.parametrize("first", range(0, SEEDS, SEEDS_PER_TEST))
@pytest.mark.quick(promise="a receipt is final")
def test_the_promises_hold_despite_crashes_and_lost_messages(first: int) -> None:
    for seed in range(first, min(first + SEEDS_PER_TEST, SEEDS)):
        outcome = _simulate(seed)
        assert outcome.acknowledged > 0
        assert outcome.epochs > 0


@pytest.mark.parametrize("shuffle", SHUFFLES)
@pytest.mark.parametrize("path", KNOWN_SEEDS, ids=lambda path: path.stem)
def test_a_seed_that_once_failed_still_passes(path: Path, shuffle: Shuffle) -> None:
    assert _simulate(int(path.stem), shuffle).acknowledged > 0


def planted() -> Iterator[tuple[str, Shuffle]]:
    """Each bug, by default with or without shuffling in turn."""
    for index, bug in enumerate(PLANTED):
        for shuffle in SHUFFLES:
            if SEEDS > SEEDS_BY_DEFAULT or shuffle == SHUFFLES[index % len(SHUFFLES)]:
                yield bug, shuffle


@pytest.mark.parametrize(("bug", "shuffle"), list(planted()))
def test_a_planted_bug_is_found_with_and_without_shuffling(
    bug: str, shuffle: Shuffle, monkeypatch: pytest.MonkeyPatch
) -> None:
    machines, faults, patch, only, splits = PLANTED[bug]
    first = FOUND_BY.get(bug, 0)
    if patch is not None:
        patch.plant(monkeypatch)
    expect(
        SYMPTOMS[bug],
        lambda seed: simulate(seed, machines, faults, only, splits, shuffle),
        range(first, first + SEEDS_UNTIL_FOUND),
    )


def test_a_seed_gives_the_same_run_with_any_hash_seed() -> None:
    traces = {_trace_in_another_process(hash_seed) for hash_seed in ("0", "4711")}
    assert len(traces) == 1


def test_different_seeds_give_different_runs() -> None:
    assert len({simulate(seed).trace for seed in range(5)}) == 5


def _simulate(seed: int, shuffle: Shuffle | None = None) -> Outcome:
    try:
        return simulate(seed, shuffle=shuffle)
    except Exception as error:
        error.add_note(f"seed {seed}")
        raise


def _trace_in_another_process(hash_seed: str) -> str:
    program = (
        "from tests.simulation.world import simulate; print([simulate(s).trace for s in range(5)])"
    )
    environment = {
        **os.environ,
        "PYTHONHASHSEED": hash_seed,
        "PYTHONPATH": os.pathsep.join(sys.path),
    }
    ran = subprocess.run(
        [sys.executable, "-c", program],
        env=environment,
        capture_output=True,
        check=True,
        text=True,
    )
    return ran.stdout
