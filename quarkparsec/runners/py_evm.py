"""Everything that we take from py-evm. No other module of the node imports it.

- Its *opcode tables* say which instructions Cancun and Prague have, and what they cost. They also bring the code of
  the rare instructions; `evm/instructions/table.py` lists those that we replace.
- Its *exceptions* say how a frame ended.
- Its *BLAKE2b compression* is the fallback for machines without the native one.

The rest is ours: the interpreter, the state and the precompiled contracts because py-evm's are slow, and Osaka
because py-evm is no longer developed.

The tables need little else of py-evm. But the `__init__` files of the packages around them load all its chains, and
py_ecc, which computes for half a second. So the tables are imported without running these files. Nothing of py-evm is
changed: whoever imports it later, as tests do, gets all of it, with the same tables and exceptions.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from importlib.util import find_spec, module_from_spec
from typing import Final

PYTHON_FRAMES_MAX: Final = 100_000
"""Python's recursion limit where contracts run. Each of 1,024 nested calls takes several frames, and more if it is
traced. py-evm's dependencies set the same number, so it doesn't matter whether they are loaded."""


__all__ = [
    "CANCUN_OPCODES",
    "PRAGUE_OPCODES",
    "FullStack",
    "Halt",
    "InsufficientStack",
    "InvalidInstruction",
    "InvalidJumpDestination",
    "OutOfBoundsRead",
    "OutOfGas",
    "PlainOpcode",
    "Revert",
    "VMError",
    "WriteProtection",
    "blake2b_compress",
    "opcode_values",
]

_FORKS: Final = (
    "frontier homestead tangerine_whistle spurious_dragon byzantium constantinople petersburg"
    " istanbul muir_glacier berlin london paris shanghai cancun prague"
)
"""The table of each fork is made from an earlier one."""

_PACKAGES: Final = (
    "eth",
    "eth.vm",
    "eth.vm.forks",
    *(f"eth.vm.forks.{fork}" for fork in _FORKS.split()),
)


@contextmanager
def _as_plain_folders(packages: tuple[str, ...]) -> Iterator[None]:
    """Inside, modules of these packages are imported without the packages' own code. Parents must come first."""
    opened = []
    try:
        for name in packages:
            if name not in sys.modules and (spec := find_spec(name)):
                sys.modules[name] = module_from_spec(spec)
                opened.append(name)
        yield
    finally:
        for name in opened:
            del sys.modules[name]


with _as_plain_folders(_PACKAGES):
    from eth._utils.blake2.compression import blake2b_compress
    from eth.exceptions import (
        FullStack,
        Halt,
        InsufficientStack,
        InvalidInstruction,
        InvalidJumpDestination,
        OutOfBoundsRead,
        OutOfGas,
        Revert,
        VMError,
        WriteProtection,
    )
    from eth.vm import opcode_values
    from eth.vm.forks.cancun.opcodes import CANCUN_OPCODES
    from eth.vm.forks.prague.opcodes import PRAGUE_OPCODES
    from eth.vm.opcode import _FastOpcode as PlainOpcode

# The skipped files would make room for deep calls, too.
sys.setrecursionlimit(max(sys.getrecursionlimit(), PYTHON_FRAMES_MAX))
