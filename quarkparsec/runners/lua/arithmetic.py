"""Calculations with numbers that don't fit in 64 bits, and whatever else needs no host.

The functions have the names under which library.lua knows them. They have the meaning of Lua's operators on whole
numbers without a limit: division rounds down, and the remainder has the sign of the divisor. What is out of range
afterwards is an overflow, as in Solidity.
"""

import operator
import re
from collections.abc import Callable, Mapping
from typing import Any, Final

from quarkparsec.runners.lua.failures import DIVISION_BY_ZERO, ProgramError, panic
from quarkparsec.runners.lua.values import (
    NUMBER_MAX,
    LuaValue,
    number_of,
    text_of,
    to_lua,
    type_of,
)

_LITERAL: Final = re.compile(rb"(\d+)(?:\.(\d*))?(?:[eE](\d{1,2}))?")


def _operation(calculate: Callable[[int, int], int]) -> Callable[[LuaValue, LuaValue], LuaValue]:
    return lambda a, b: to_lua(calculate(number_of(a), number_of(b)))


def _on_bits(calculate: Callable[[int, int], int]) -> Callable[[LuaValue, LuaValue], LuaValue]:
    return lambda a, b: to_lua(calculate(_bits(a), _bits(b)))


def _bits(value: LuaValue) -> int:
    number = number_of(value)
    if number < 0:
        raise ProgramError("a negative number has no bits; write uint256(x)")
    return number


def _divide(a: int, b: int) -> int:
    if b == 0:
        raise panic(DIVISION_BY_ZERO)
    return a // b


def _remainder(a: int, b: int) -> int:
    if b == 0:
        raise panic(DIVISION_BY_ZERO)
    return a % b


def _shift_left(a: int, b: int) -> int:
    return (a << b) & NUMBER_MAX if b < 256 else 0


def _shift_right(a: int, b: int) -> int:
    return a >> min(b, 256)


def bit_not(value: LuaValue) -> LuaValue:
    """Invert all 256 bits of `value`."""
    return to_lua(NUMBER_MAX ^ _bits(value))


def less(a: LuaValue, b: LuaValue) -> bool:
    """Return whether a < b. Strings are compared byte by byte."""
    first, second = type_of(a), type_of(b)
    if first == second == "number":
        return number_of(a) < number_of(b)
    if first == second == "string":
        return text_of(a) < text_of(b)
    raise ProgramError(f"{first} and {second} can't be compared")


def turns(first: LuaValue, last: LuaValue, step: LuaValue) -> int:
    """Return the number of iterations of `for i = first, last, step` after the first; -1 if the loop doesn't run
    at all.
    """
    distance = number_of(last) - number_of(first)
    return max(-1, min(distance // number_of(step), 2**63 - 1))


def digits(value: LuaValue) -> bytes:
    """Return a number in decimal."""
    return str(number_of(value)).encode()


def read_number(literal: bytes) -> LuaValue:
    """Return the value of a number `literal` such as 12, 0xff, 1e18 or 1.5e18; None if it isn't whole, or is out of
    range."""
    if literal[:2] in (b"0x", b"0X"):
        number = int(literal, 16)
    else:
        matched = _LITERAL.fullmatch(literal)
        if matched is None:
            return None
        whole, fraction, exponent = matched[1], matched[2] or b"", int(matched[3] or 0)
        if len(fraction) > exponent or len(whole) > 78 or (b"." in literal and not fraction):
            return None
        number = int(whole + fraction) * 10 ** (exponent - len(fraction))
    return to_lua(number) if number <= NUMBER_MAX else None


ARITHMETIC: Final[Mapping[str, Callable[..., Any]]] = {
    "add": _operation(operator.add),
    "subtract": _operation(operator.sub),
    "multiply": _operation(operator.mul),
    "divide": _operation(_divide),
    "remainder": _operation(_remainder),
    "bit_and": _on_bits(operator.and_),
    "bit_or": _on_bits(operator.or_),
    "bit_xor": _on_bits(operator.xor),
    "bit_not": bit_not,
    "shift_left": _on_bits(_shift_left),
    "shift_right": _on_bits(_shift_right),
    "less": less,
    "turns": turns,
    "digits": digits,
    "read_number": read_number,
}
