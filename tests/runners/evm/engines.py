"""Tests run contracts in the native interpreter, as a node does. These let them choose."""

from contextlib import contextmanager

import pytest

from cluster.engine import start_engine
from quarkparsec.runners.evm import interpreter
from quarkparsec.runners.evm.forks import RULES, use_interpreter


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


in_both = pytest.mark.parametrize("engine", [plain, native])
