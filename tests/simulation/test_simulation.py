"""The promises hold in every simulated run.

QUARKPARSEC_SIMULATION_SEEDS=20000 runs that many seeds instead of 60. Add a failing seed to seeds/.
"""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from quarkparsec.chain.genesis import Shuffle
from tests.settings import amount
from tests.simulation.world import SHUFFLES, Outcome, simulate

SEEDS = amount("SIMULATION_SEEDS", 60, quick=1, gate=8)
SEEDS_PER_TEST = 15

KNOWN_SEEDS = sorted(Path(__file__).with_name("seeds").glob("*.txt"))


@pytest.mark.parametrize("first", range(0, SEEDS, SEEDS_PER_TEST))
@pytest.mark.quick(promise="a receipt is final")
def test_the_promises_hold_despite_crashes_and_lost_messages(first: int) -> None:
    traces = set()
    for seed in range(first, min(first + SEEDS_PER_TEST, SEEDS)):
        outcome = _simulate(seed)
        assert outcome.trace not in traces, "different seeds give the same run"
        traces.add(outcome.trace)
        assert outcome.acknowledged > 0
        assert outcome.epochs > 0


@pytest.mark.parametrize("shuffle", SHUFFLES)
@pytest.mark.parametrize("path", KNOWN_SEEDS, ids=lambda path: path.stem)
def test_a_seed_that_once_failed_still_passes(path: Path, shuffle: Shuffle) -> None:
    assert _simulate(int(path.stem), shuffle).acknowledged > 0


def test_a_seed_gives_the_same_run_with_any_hash_seed() -> None:
    traces = {_trace_in_another_process(hash_seed) for hash_seed in ("0", "4711")}
    assert len(traces) == 1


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
