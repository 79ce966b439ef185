"""EVM programs as words: `assemble("7 0 SSTORE STOP")` stores 7 in slot 0."""

from __future__ import annotations

from typing import Final

from quarkparsec.runners.py_evm import opcode_values

_UNKNOWN_TO_PY_EVM: Final = {"CLZ": 0x1E, "INVALID": 0xFE}


def assemble(program: str) -> bytes:
    """Numbers are pushed (as short as they go, at least one byte), names are opcodes."""
    return b"".join([_encode(word) for word in program.split()])


def _encode(word: str) -> bytes:
    if word[0].isdigit():
        return push(int(word, 0))
    return bytes((_UNKNOWN_TO_PY_EVM.get(word) or getattr(opcode_values, word),))


def push(number: int) -> bytes:
    """PUSH1 to PUSH32."""
    size = max(1, (number.bit_length() + 7) // 8)
    return bytes((opcode_values.PUSH1 + size - 1,)) + number.to_bytes(size, "big")
