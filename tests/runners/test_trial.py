"""The entries of old blocks replay as they are, also those that were given up."""

import pytest

from quarkparsec.runners.dispatch import execute
from quarkparsec.runners.evm.world import OutOfTime
from quarkparsec.runners.outcome import Done
from quarkparsec.runners.trial import (
    ABANDONED_RUNS_MAX,
    Trial,
    is_given_up,
)
from quarkparsec.types import Gas, home_key
from tests.runners.assembler import assemble
from tests.runners.scene import SENDER, Scene, recipient

CONTRACT = recipient(0xC0)
COUNTS = assemble("0 SLOAD 1 ADD 0 SSTORE STOP")
GAS_LIMIT = 200_000


def run(trial: Trial) -> tuple[Scene, Done]:
    """One call of a contract that counts its calls."""
    scene = Scene()
    scene.contract(CONTRACT, COUNTS)
    transaction = scene.transaction(CONTRACT, gas_limit=GAS_LIMIT, value=3)
    assert is_given_up(transaction, ABANDONED_RUNS_MAX * GAS_LIMIT)
    assert not is_given_up(transaction, ABANDONED_RUNS_MAX * GAS_LIMIT - 1)
    done = execute(scene.working, transaction, home_key(CONTRACT), scene.block, None, trial)
    assert isinstance(done, Done)
    return scene, done


def test_abandoned_runs_cost_nothing_if_the_transaction_succeeds() -> None:
    _, alone = run(Trial())
    scene, done = run(Trial(Gas(ABANDONED_RUNS_MAX * GAS_LIMIT - 1)))
    assert (done.status, done.gas_used) == (1, alone.gas_used)
    assert scene.slot(CONTRACT, 0) == 1


def test_an_entry_that_was_given_up_costs_all_gas() -> None:
    scene, done = run(Trial(Gas(ABANDONED_RUNS_MAX * GAS_LIMIT)))
    assert (done.status, done.gas_used, done.logs) == (0, GAS_LIMIT, ())
    assert done.abandoned_gas == ABANDONED_RUNS_MAX * GAS_LIMIT
    assert scene.slot(CONTRACT, 0) == 0
    assert scene.entry(CONTRACT).balance == 0
    assert scene.entry(SENDER).nonce == 1


def test_a_time_limit_gives_no_transaction_up() -> None:
    with pytest.raises(OutOfTime):
        run(Trial(out_of_time=lambda: True))
