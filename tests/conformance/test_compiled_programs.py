"""Random programs have the same results whether they are compiled, interpreted, or alternate between both.

Each runs with several gas limits, so that the gas also runs out in the middle of a block. The tests compare gas,
output, errors, logs, balances, slots and accessed keys.
"""

from __future__ import annotations

import random
from typing import Any

import pytest

from quarkparsec.runners.dispatch import execute
from quarkparsec.runners.evm.jit.program import Program
from tests.conformance.test_random_programs import anything, batches, seeds, world
from tests.conformance.worlds import Ours, Sending
from tests.runners.evm.jit.heating import AT_ONCE, NEVER, SOON, heat
from tests.runners.scene import KEY

GAS_LIMITS = 4
RUNS = 3
"""Runs of the same program. With SOON, it is compiled between them."""


def trace(contracts: dict[bytes, bytes], sendings: list[Sending]) -> list[Any]:
    """The results of consecutive transactions."""
    ours = Ours(contracts)
    journal, found = ours.scene.journal, []
    for sending in sendings:
        outcome = execute(journal, ours._transaction(sending), KEY, ours.scene.block)
        found.append((outcome, set(journal.accessed), journal.changes()))
    return found


@pytest.mark.parametrize("batch", batches(200, thorough=6000))
def test_compiled_and_interpreted_programs_have_the_same_results(
    batch: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    for seed in seeds(batch):
        dice = random.Random(seed)
        generator, contracts = world(seed)
        sending = anything(generator, dice)
        limits = [sending.gas_limit, *(dice.randint(21_000, 90_000) for _ in range(GAS_LIMITS))]
        sendings = [sending._replace(gas_limit=limit) for limit in limits for _ in range(RUNS)]
        heat(monkeypatch, NEVER)
        interpreted = trace(contracts, sendings)
        for turns in (AT_ONCE, SOON):
            heat(monkeypatch, turns)
            assert trace(contracts, sendings) == interpreted, f"seed {seed}"
        with monkeypatch.context() as misled:  # blocks follow every jump, and often in vain
            misled.setattr(Program, "was_entered", lambda *_: True)
            misled.setattr(Program, "was_passed", lambda *_: False)
            heat(misled, AT_ONCE)
            assert trace(contracts, sendings) == interpreted, f"seed {seed}"
