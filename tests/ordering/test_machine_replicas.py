"""All replicas get the same results from the same candidates, with any timing, hash seed or number of executors."""

import os
import subprocess
import sys
from random import Random
from typing import Final

import pytest

from quarkparsec.crypto.keccak import keccak
from quarkparsec.ordering.messages import SealOrder, TransactionRequest
from quarkparsec.ordering.program import Ending, Miss
from tests.ordering.any_order import AnyOrder
from tests.ordering.random_transactions import KEYS, answer_of, digest, random_candidate

POOLS: Final = (1, 2, 4, 99)
TIMINGS: Final = 5
HASH_SEEDS: Final = ("0", "1", "4711")


def ends(pool: int, timing: int) -> int:
    """A digest of a replica's results at each position, and of its state."""
    net = AnyOrder(Random(timing), pool=pool)
    net.deliver(TransactionRequest(tuple(random_candidate(n, Random(n)) for n in range(30))))
    net.deliver(SealOrder(keccak(b"seed")))
    net.run()
    assert net.violations == []
    places = [(place, net.places[place], _told(net.ended[place])) for place in sorted(net.ended)]
    return digest(places, [net.timeline.newest(key) for key in KEYS])


def _told(ending: Ending) -> object:
    """A result as text that is the same in every process. The order of a set isn't."""
    if not isinstance(ending, Miss):
        return answer_of(ending)
    label = ending.label
    return [sorted(keys) for keys in (label.eager, label.lazy, label.will, label.may)]


def all_ends() -> set[int]:
    return {ends(pool, timing) for pool in POOLS for timing in range(TIMINGS)}


def test_the_results_do_not_depend_on_pool_size_or_timing() -> None:
    assert len(all_ends()) == 1


@pytest.mark.slow
def test_the_results_do_not_depend_on_the_hash_seed() -> None:
    program = (
        "from tests.ordering.test_machine_replicas import all_ends; print(sorted(all_ends()))"
    )
    printed = {
        subprocess.run(
            [sys.executable, "-c", program],
            env={**os.environ, "PYTHONHASHSEED": seed, "PYTHONPATH": os.pathsep.join(sys.path)},
            capture_output=True,
            check=True,
            text=True,
        ).stdout
        for seed in HASH_SEEDS
    }
    assert printed == {f"{sorted(all_ends())}\n"}
