"""How numbers look in Lua, which has only 64 bits for them.

A number that fits is one of Lua's integers. Any other is a string of 40 bytes: a mark, which also has the sign,
then the number's 256 bits. So these strings are in the order of their numbers. No other string of a program can
look like that (library.lua). Numbers are from -2^255 to 2^256 - 1: everything that int256 and uint256 hold.
"""

from typing import Any, Final

from lupa.lua54 import lua_type

from quarkparsec.runners.lua.failures import OVERFLOW, ProgramError, panic

NUMBER_MIN: Final = -(2**255)
"""The least int256."""
NUMBER_MAX: Final = 2**256 - 1
"""The greatest uint256."""

MARK: Final = b"\x00number"
POSITIVE: Final = MARK + b"\x01"
NEGATIVE: Final = MARK + b"\x00"
_NUMBER_BYTES: Final = 40
_PLAIN_TYPES: Final = {type(None): "nil", bool: "boolean", int: "number"}

LuaValue = Any
"""None, a bool, an int, bytes, or a table or function of Lua."""


def to_lua(number: int) -> int | bytes:
    """Convert `number` to its form in Lua. Raises an overflow panic if it is out of range."""
    if -(2**63) <= number < 2**63:
        return number
    if 0 < number <= NUMBER_MAX:
        return POSITIVE + number.to_bytes(32, "big")
    if NUMBER_MIN <= number < 0:
        return NEGATIVE + number.to_bytes(32, "big", signed=True)
    raise panic(OVERFLOW)


def is_big(value: bytes) -> bool:
    """Return whether the Lua string `value` encodes a number beyond 64 bits."""
    return len(value) == _NUMBER_BYTES and value.startswith(MARK)


def number_of(value: LuaValue) -> int:
    """Convert a Lua `value` to an integer. Raises ProgramError if it isn't a number."""
    if type(value) is int:
        return value
    if type(value) is bytes and len(value) == _NUMBER_BYTES:
        if value.startswith(POSITIVE):
            return int.from_bytes(value[8:], "big")
        if value.startswith(NEGATIVE):
            return int.from_bytes(value[8:], "big", signed=True)
    raise ProgramError(f"a number expected, not {type_of(value)}")


def word_of(value: LuaValue) -> bytes:
    """Convert a Lua number to 32 bytes. Raises ProgramError if `value` is negative or no number."""
    if type(value) is bytes and value.startswith(POSITIVE) and len(value) == _NUMBER_BYTES:
        return value[8:]
    number = number_of(value)
    if number < 0:
        raise ProgramError("this number can't be negative; write uint256(x)")
    return number.to_bytes(32, "big")


def text_of(value: LuaValue) -> bytes:
    """Convert a Lua string to its bytes. Raises ProgramError if `value` isn't a string."""
    if type(value) is bytes and len(value) < _NUMBER_BYTES:
        return value
    if type(value) is not bytes or is_big(value):
        raise ProgramError(f"a string expected, not {type_of(value)}")
    return value[:-1] if _is_ambiguous(value) else value


def text_to_lua(text: bytes) -> bytes:
    """Convert `text` to a Lua string. If it could be mistaken for a big number, a zero byte is appended."""
    return text + b"\x00" if _is_ambiguous(text) else text


def _is_ambiguous(text: bytes) -> bool:
    return len(text) >= _NUMBER_BYTES and text.startswith(MARK)


def type_of(value: LuaValue) -> str:
    """Return the name of a value's type, in Lua's words."""
    if type(value) is bytes:
        return "number" if is_big(value) else "string"
    return _PLAIN_TYPES.get(type(value)) or str(lua_type(value))
