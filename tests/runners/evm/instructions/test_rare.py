"""The rare arithmetic against py-evm's, on the words at which signs, shifts and bytes go wrong."""

from itertools import product
from types import SimpleNamespace

import pytest
from eth.vm.forks.prague.opcodes import PRAGUE_OPCODES
from eth.vm.stack import Stack

from quarkparsec.runners.evm.instructions import opcodes as op
from quarkparsec.runners.evm.instructions.table import ALL

SMALL = (0, 1, 2, 7, 30, 31, 32, 0x7F, 0x80, 255, 256, 0x8001, 2**247, 2**255 - 1, 2**255)
WORDS = sorted({sign * word % 2**256 for word in SMALL for sign in (1, -1)})


def in_py_evm(opcode, words):
    stack = Stack()
    for word in words:
        stack.push_int(word)
    computation = SimpleNamespace(stack_pop_ints=stack.pop_ints, stack_push_int=stack.push_int)
    PRAGUE_OPCODES[opcode].logic_fn(computation)
    return stack.pop1_int()


@pytest.mark.slow
@pytest.mark.parametrize(
    "name",
    ["SDIV", "MOD", "SMOD", "ADDMOD", "MULMOD", "SIGNEXTEND", "SLT", "SGT", "XOR", "BYTE", "SAR"],
)
def test_arithmetic_equals_py_evms(name):
    opcode = getattr(op, name)
    execute, _, pops, _ = ALL[opcode]
    for words in product(WORDS, repeat=pops):
        frame = SimpleNamespace(stack=list(words))
        execute(frame)
        assert frame.stack == [in_py_evm(opcode, words)], words
