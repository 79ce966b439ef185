"""The node loads only a part of py-evm, and leaves the rest usable."""

from __future__ import annotations

import subprocess
import sys

from cluster import ROOT

PROGRAM = """
import sys
from quarkparsec.runners.py_evm import PYTHON_FRAMES_MAX
from quarkparsec.runners import py_evm
assert not {"py_ecc", "eth.chains", "eth.precompiles"} & sys.modules.keys()
assert sys.getrecursionlimit() == PYTHON_FRAMES_MAX

from eth.vm.forks.prague import PragueState
from eth import MainnetChain, exceptions
assert PragueState.computation_class.opcodes is py_evm.PRAGUE_OPCODES
assert exceptions.VMError is py_evm.VMError
"""


def test_chains_and_curves_are_only_loaded_for_whoever_imports_them() -> None:
    subprocess.run([sys.executable, "-c", PROGRAM], cwd=ROOT, check=True)
