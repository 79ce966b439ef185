"""Memory whose size doesn't fit into 64 bits. geth finds that out before it asks for the price, and has words of its
own for it. The interpreters here just run out of gas, which has the same effect.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from quarkparsec.calls.tracers.opcode_names import NAMES
from quarkparsec.runners.evm.frame import WORD_BYTES

GAS_OVERFLOW: Final = "gas uint64 overflow"

_LAST_END: Final = 2**64 - WORD_BYTES
"""Memory grows by whole words."""

_FIXED_SIZES: Final = {
    NAMES.index(name): size
    for name, size in (("MLOAD", WORD_BYTES), ("MSTORE", WORD_BYTES), ("MSTORE8", 1))
}
"""The instructions whose range begins at the top of the stack, with its size."""

_RANGES: Final = {
    NAMES.index(name): ranges
    for names, *ranges in (
        ("KECCAK256 RETURN REVERT LOG0 LOG1 LOG2 LOG3 LOG4", (1, 2)),
        ("CALLDATACOPY CODECOPY RETURNDATACOPY", (1, 3)),
        ("EXTCODECOPY", (2, 4)),
        ("MCOPY", (1, 3), (2, 3)),
        ("CREATE CREATE2", (2, 3)),
        ("CALL CALLCODE", (4, 5), (6, 7)),
        ("DELEGATECALL STATICCALL", (3, 4), (5, 6)),
    )
    for name in names.split()
}
"""Where the other instructions have the start and the size of each range: the top of the stack is 1."""


def overflows(opcode: int, stack: Sequence[int]) -> bool:
    """Whether an instruction that is about to run names such memory."""
    if opcode in _FIXED_SIZES:
        return bool(stack) and stack[-1] + _FIXED_SIZES[opcode] > _LAST_END
    return any(
        len(stack) >= size and stack[-size] and stack[-start] + stack[-size] > _LAST_END
        for start, size in _RANGES.get(opcode, ())
    )
