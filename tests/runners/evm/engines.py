"""Tests run contracts in the native interpreter, as a node does. These let them choose."""

import random
from contextlib import contextmanager

import pytest

from cluster.runtime.engine import start_engine
from quarkparsec.runners.evm import interpreter
from quarkparsec.runners.evm.forks import RULES, use_interpreter
from quarkparsec.runners.evm.native.interpreter import NativeInterpreter
from quarkparsec.runners.evm.native.table import SEED_BYTES
from quarkparsec.runners.evm.native.trial_host import TrialHost
from tests.kernels.modes import as_python
from tests.plants import Symptom
from tests.serializability.violation import blame

DIFFERENT = Symptom("the interpreters differ")


@contextmanager
def running_in(run):
    before = RULES["osaka"]
    use_interpreter(run, getattr(getattr(run, "__self__", None), "run_batch", None))
    try:
        yield
    finally:
        use_interpreter(before.run, before.run_batch)


def plain():
    return running_in(interpreter.run)


def native():
    if (engine := start_engine()).name != "native":
        pytest.skip(f"the native interpreter doesn't run here: {engine.obstacle}")
    assert RULES["osaka"].run is not interpreter.run
    return running_in(RULES["osaka"].run)


def interpreter_with(machine=None):
    """Another native interpreter, with hosts of its own; by default with the process's machine."""
    with native():
        machine = machine or RULES["osaka"].run.__self__.machine
    return NativeInterpreter(machine, random.Random(0).randbytes(SEED_BYTES))


def in_a_plain_host():
    """Run the machine in machine code, and the host's kernel as Python, where mistakes can be planted."""
    with as_python(TrialHost):
        return running_in(interpreter_with().run)


def require_agreement(results, what):
    """Raises Violation unless a function returns the same in both interpreters."""
    with plain():
        expected = results()
    with native():
        found = results()
    if found != expected:
        blame(f"the interpreters differ for {what}: {found} instead of {expected}")


in_both = pytest.mark.parametrize("engine", [plain, native])
