"""Random programs have the same results in our EVM, revm and py-evm.

A few hundred run by default, several thousand with QUARKPARSEC_CONFORMANCE=all.
"""

import random

import pytest

from tests.conformance.oracles import oracles_needed
from tests.conformance.random_worlds import (
    TRANSACTIONS,
    a_call,
    anything,
    batches,
    seeds,
    world,
)
from tests.conformance.worlds import Ending, Ours, PyEvm, Revm, World

pytestmark = pytest.mark.computing


def assert_alike(mine: Ending, theirs: Ending, seed: int) -> None:
    assert mine == theirs, f"seed {seed}"


@pytest.fixture
def revm():
    with Revm() as running:
        yield running


@oracles_needed
@pytest.mark.parametrize("batch", batches(300, thorough=6000))
@pytest.mark.quick
def test_random_programs_have_the_same_results_as_in_revm(batch: int, revm: Revm) -> None:
    for seed in seeds(batch):
        dice = random.Random(seed)
        generator, contracts = world(seed)
        sending = a_call(generator, dice)
        mine, other = Ours(contracts).send(sending), revm.call(contracts, sending)
        if not mine.succeeded:
            mine = mine._replace(output=b"")
        assert_alike(mine, other, seed)


@pytest.mark.parametrize("batch", batches(200, thorough=4000))
@pytest.mark.quick(promise="Ethereum's rules hold")
def test_random_transactions_have_the_same_results_as_in_py_evm(batch: int) -> None:
    for seed in seeds(batch):
        dice = random.Random(seed)
        generator, contracts = world(seed)
        worlds: list[World] = [Ours(contracts), PyEvm(contracts)]
        for _ in range(TRANSACTIONS):
            sending = anything(generator, dice)
            mine, other = (world.send(sending) for world in worlds)
            assert_alike(mine, other, seed)
