"""Tests run contracts in the native interpreter, as a node does. These let them choose."""

from contextlib import contextmanager

import pytest

from cluster.runtime.engine import start_engine
from quarkparsec.runners.evm import interpreter
from quarkparsec.runners.evm.forks import RULES, use_interpreter
from tests.plants import Symptom
from tests.serializability.violation import blame

DIFFERENT = Symptom("the interpreters differ")


@contextmanager
def running_in(run):
    before = RULES["osaka"].run
    use_interpreter(run)
    try:
        yield
    finally:
        use_interpreter(before)


def plain():
    return running_in(interpreter.run)


def native():
    if (engine := start_engine()).name != "native":
        pytest.skip(f"the native interpreter doesn't run here: {engine.obstacle}")
    assert RULES["osaka"].run is not interpreter.run
    return running_in(RULES["osaka"].run)


def require_agreement(results, what):
    """Raises Violation unless a function returns the same in both interpreters."""
    with plain():
        expected = results()
    with native():
        found = results()
    if found != expected:
        blame(f"the interpreters differ for {what}: {found} instead of {expected}")


in_both = pytest.mark.parametrize("engine", [plain, native])
