"""What an instruction is: to the interpreter a function with a price, to compiled blocks a Python expression.

In an expression, `{a}` is the topmost word, `{b}` the next and `{c}` the third. Words are ints from 0 to 2^256 − 1,
and so are all results. Expressions have no side effects and give the same value later, so each is only written where
its value is needed. Names in capitals are defined in `SCOPE`.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from quarkparsec.runners.evm.call_data import CallData
from quarkparsec.runners.py_evm import OutOfGas, Revert

Instruction = tuple[Callable[..., None], int, int, int]
"""An opcode for the interpreter: a function, its constant gas, and the fewest and most words that the stack may hold
before it."""

MAX: Final = 2**256 - 1
SIGN: Final = 2**255

TWO_WORDS: Final = {
    0x01: "{a}+{b}&MAX",
    0x02: "{a}*{b}&MAX",
    0x03: "{a}-{b}&MAX",
    0x04: "{a}//{b} if {b} else 0",
    0x05: "DIVIDE({a},{b})",
    0x06: "{a}%{b} if {b} else 0",
    0x07: "REMAINDER({a},{b})",
    0x0B: "EXTEND({a},{b})",
    0x16: "{a}&{b}",
    0x17: "{a}|{b}",
    0x18: "{a}^{b}",
    0x1A: "{b}>>248-8*{a}&255 if {a}<32 else 0",
    0x1B: "{b}<<{a}&MAX if {a}<256 else 0",
    0x1C: "{b}>>{a} if {a}<256 else 0",
    0x1D: "({b}^SIGN)-SIGN>>({a} if {a}<256 else 255)&MAX",
}
THREE_WORDS: Final = {
    0x08: "({a}+{b})%{c} if {c} else 0",
    0x09: "{a}*{b}%{c} if {c} else 0",
}
COMPARISONS: Final = {
    0x10: "{a}<{b}",
    0x11: "{a}>{b}",
    0x12: "{a}^SIGN<{b}^SIGN",
    0x13: "{a}^SIGN>{b}^SIGN",
    0x14: "{a}=={b}",
}
ONE_WORD: Final = {
    0x19: "{a}^MAX",
    0x1E: "256-({a}).bit_length()",
    0x35: "CALL_DATA_WORD(message.data,{a})",
    0x49: "0",
}
ENVIRONMENT: Final = {
    0x30: "NUMBER(message.storage_address)",
    0x32: "NUMBER(world.origin)",
    0x33: "NUMBER(message.sender)",
    0x34: "message.value",
    0x36: "len(message.data)",
    0x38: "len(frame.code)",
    0x3A: "world.gas_price",
    0x3D: "len(frame.return_data)",
    0x41: "NUMBER(world.block.coinbase)",
    0x42: "world.block.timestamp",
    0x43: "world.block.number",
    0x44: "NUMBER(world.block.prevrandao)",
    0x45: "world.block.header_gas_limit",
    0x46: "world.block.chain_id",
    0x47: "world.get_balance(message.storage_address)",
    0x48: "world.block.base_fee",
    0x4A: "world.blob_base_fee",
}

EXPRESSIONS: Final = (TWO_WORDS | THREE_WORDS | ONE_WORD | COMPARISONS | ENVIRONMENT).keys()


def fold(opcode: int, a: int, b: int) -> int | None:
    """The result for two constants, for the instructions that compilers use to make masks."""
    if opcode == 0x01:
        return a + b & MAX
    if opcode == 0x03:
        return a - b & MAX
    if opcode == 0x1B:
        return b << a & MAX if a < 256 else 0
    return None


def _signed(word: int) -> int:
    return word - MAX - 1 if word & SIGN else word


def _split(a: int, b: int) -> int:
    """SDIV: rounds towards zero."""
    if b == 0:
        return 0
    quotient = abs(_signed(a)) // abs(_signed(b))
    return (quotient if (a ^ b) < SIGN else -quotient) & MAX


def _remainder(a: int, b: int) -> int:
    """SMOD: has the sign of `a`."""
    if b == 0:
        return 0
    remainder = abs(_signed(a)) % abs(_signed(b))
    return (remainder if a < SIGN else -remainder) & MAX


def _extend(position: int, word: int) -> int:
    """SIGNEXTEND: copies the highest bit of the byte at `position`, counted from the lowest, to all bits above."""
    if position > 30:
        return word
    sign = 1 << 8 * position + 7
    low = word & 2 * sign - 1
    return (low ^ sign) - sign & MAX


def _call_data_word(data: CallData, start: int) -> int:
    word = data[start : start + 32]
    return int.from_bytes(word, "big") << 8 * (32 - len(word))


SCOPE: Final = {
    "CALL_DATA_WORD": _call_data_word,
    "DIVIDE": _split,
    "EXTEND": _extend,
    "MAX": MAX,
    "NUMBER": int.from_bytes,
    "OUT_OF_GAS": OutOfGas,
    "REMAINDER": _remainder,
    "REVERT": Revert,
    "SIGN": SIGN,
}
"""The names that a block's source may use, besides its own and the instructions of the table."""
