"""Our instructions equal py-evm's, and don't depend on what another package does to those."""

import subprocess
import sys

import pytest
from eth.vm import opcode_values
from eth.vm.forks.cancun.opcodes import CANCUN_OPCODES
from eth.vm.forks.prague.opcodes import PRAGUE_OPCODES

from cluster import ROOT
from quarkparsec.limits import STACK_WORDS_MAX
from quarkparsec.runners.evm.forks import RULES
from quarkparsec.runners.evm.instructions import opcodes as op

WRECKING = """
from eth import exceptions
from eth.vm import opcode_values
from eth.vm.forks.cancun.opcodes import CANCUN_OPCODES
from eth.vm.forks.prague.opcodes import PRAGUE_OPCODES

for table in (CANCUN_OPCODES, PRAGUE_OPCODES):
    table[0x05].logic_fn = table[0x05].gas_cost = None
    table[0x20] = table[0x55] = lambda computation: None  # as titanoboa does
opcode_values.SDIV = exceptions.Revert = None
"""
IMPORTING = """
import sys
from tests.runners.assembler import assemble
from tests.runners.evm.engines import native, plain
from tests.runners.scene import Scene, recipient
import quarkparsec.runners.evm.runner
"""
RUNNING = """
for engine in (plain, native):
    scene = Scene()
    scene.contract(recipient(1), assemble("2 7 SDIV 0 SSTORE 0 0 SHA3 0 SLOAD 0 MSTORE8 1 0 REVERT"))
    with engine():
        done = scene.execute(recipient(1))
    print(done.error, done.output.hex(), done.gas_used)
"""


def output_of(*parts):
    program = "".join(("import sys; sys.path.append('scripts')", *parts))
    return subprocess.check_output([sys.executable, "-c", program], cwd=ROOT, text=True)


@pytest.mark.slow
@pytest.mark.parametrize(
    "order", [(WRECKING, IMPORTING), (IMPORTING, WRECKING)], ids=["before", "after"]
)
def test_wrecking_py_evm_changes_no_result(order):
    gas = 21_000 + 9 * 3 + 5 + 22_100 + 30 + 100 + 3 + 3
    assert output_of(*order, RUNNING) == f"execution reverted 03 {gas}\n" * 2


@pytest.mark.parametrize(
    ("ours", "theirs"),
    [
        (RULES["cancun"].instructions, CANCUN_OPCODES),
        (RULES["prague"].instructions, PRAGUE_OPCODES),
    ],
)
def test_opcodes_and_constant_prices_equal_py_evms(ours, theirs):
    undefined = (0, 0, STACK_WORDS_MAX)
    assert {n for n in range(256) if ours[n][1:] != undefined} | {op.STOP} == theirs.keys()
    for opcode in theirs.keys() - {op.SELFDESTRUCT}:  # a wrapper hides the price of that one
        assert ours[opcode][1] == theirs[opcode].gas_cost, hex(opcode)


def test_the_names_of_opcodes_equal_py_evms():
    ours = {name: number for name, number in vars(op).items() if name.isupper()}
    theirs = {name: number for name, number in vars(opcode_values).items() if name.isupper()}
    assert ours == theirs | {"CLZ": 0x1E, "INVALID": 0xFE}
