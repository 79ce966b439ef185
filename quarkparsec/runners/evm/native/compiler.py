"""Compiles and loads the machine. Importing this raises ImportError or OSError where LLVM can't be used."""

import ctypes
from typing import Any

from quarkparsec import limits
from quarkparsec.chain.fork import FEATURES
from quarkparsec.errors import invariant
from quarkparsec.kernels import llvm
from quarkparsec.runners.evm.instructions import opcodes as op
from quarkparsec.runners.evm.instructions.table import ALL, instructions_with
from quarkparsec.runners.evm.native import routines
from quarkparsec.runners.evm.native.interpreter import MachineCode
from quarkparsec.runners.evm.native.machine import Machine
from quarkparsec.runners.evm.native.opcodes import EMITTERS, IN_PLACE
from quarkparsec.versions import RELEASE


def target() -> str:
    """Return a text with everything besides the source on which the machine code may depend: compiler, system,
    processor, release, prices and limits."""
    prices = [instruction[1:] for instruction in ALL]
    numbers = {name: value for name, value in vars(limits).items() if isinstance(value, int)}
    return repr((llvm.target(), RELEASE, prices, numbers))


def compile_machine() -> bytes:
    """Return the machine as an object file. This takes about a second. Raises RuntimeError if LLVM fails."""
    for table in map(instructions_with, FEATURES.values()):
        differing = {n for n in range(256) if table[n][1:] != ALL[n][1:]}
        invariant(differing <= {op.CLZ}, "one machine fits all forks", opcodes=differing)
    return llvm.compile_module(_write)


def load(compiled: bytes) -> MachineCode:
    """Make an object file from `compile_machine` callable. Raises OSError if the system forbids that."""
    library = llvm.Library(compiled)
    # PYFUNCTYPE keeps the GIL. An analysis takes microseconds, and getting it back could take milliseconds.
    analyse = ctypes.PYFUNCTYPE(*[ctypes.c_void_p] * 4)(library.address("analyse"))
    return MachineCode(library.address("step"), analyse, library)


def _write(module: Any) -> None:
    routines.analyse(module)
    Machine(module).write(ALL, EMITTERS, IN_PLACE)
