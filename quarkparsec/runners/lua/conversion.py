"""Between the values of a program and those of the ABI.

Whatever a program gives is checked here. A wrong value raises ProgramError, so the program reverts with a reason.
"""

from typing import Any, Final

from lupa.lua54 import lua_type

from quarkparsec.errors import InvalidInput
from quarkparsec.runners.lua import abi
from quarkparsec.runners.lua.abi import WORD_BYTES, AbiType, AbiValue
from quarkparsec.runners.lua.failures import ProgramError
from quarkparsec.runners.lua.interface import LINE_BYTES_MAX
from quarkparsec.runners.lua.running import Running
from quarkparsec.runners.lua.values import (
    LuaValue,
    is_big,
    number_of,
    text_of,
    text_to_lua,
    to_lua,
    type_of,
    word_of,
)
from quarkparsec.types import RECIPIENT_BYTES, Recipient

_BEFORE_RECIPIENT: Final = bytes(WORD_BYTES - RECIPIENT_BYTES)


def encode(running: Running, types: tuple[AbiType, ...], values: tuple[LuaValue, ...]) -> bytes:
    """ABI-encode a program's `values` as `types`, and charge for their size. Raises ProgramError."""
    size = sum(
        [WORD_BYTES + len(value) if type(value) is bytes else WORD_BYTES for value in values]
    )
    running.host.consume_gas(size // WORD_BYTES * running.prices.data_word)
    try:
        return abi.encode(types, [_from_program(running, value) for value in values])
    except InvalidInput as error:
        raise ProgramError(str(error)) from None


def decode(running: Running, types: tuple[AbiType, ...], data: bytes) -> tuple[LuaValue, ...]:
    """ABI-decode `data` into Lua values of `types`. The program pays for the decoded values only, and not for extra
    data that somebody has appended. Raises ProgramError."""
    try:
        values = abi.decode(types, data)
    except InvalidInput as error:
        raise ProgramError(str(error)) from None
    running.host.consume_gas(sum(map(_words, values)) * running.prices.data_word)
    return tuple([to_program(running, value) for value in values])


def to_program(running: Running, value: AbiValue) -> LuaValue:
    """Convert an ABI `value` to a Lua value."""
    kind = type(value)
    if kind is int:
        return to_lua(value)  # type: ignore[arg-type]
    if kind is bytes:
        return text_to_lua(value)  # type: ignore[arg-type]
    if isinstance(value, list):
        return running.make_table([to_program(running, item) for item in value])
    return value


def recipient_of(value: LuaValue) -> Recipient:
    """Convert the Lua number `value` to an address. Raises ProgramError unless it fits in 160 bits."""
    word = word_of(value)
    if not word.startswith(_BEFORE_RECIPIENT):
        raise ProgramError("this number isn't an address")
    return Recipient(word[len(_BEFORE_RECIPIENT) :])


def address_of(recipient: Recipient) -> LuaValue:
    """Return `recipient` as a Lua number: the inverse of `recipient_of`."""
    return to_lua(int.from_bytes(recipient, "big"))


def unsigned(value: LuaValue) -> int:
    """Convert `value` to an integer that fits in an EVM word. Raises ProgramError if it is negative or no number."""
    return int.from_bytes(word_of(value), "big")


def line_of(running: Running, text: LuaValue) -> str:
    """Convert `text`, an interface line or a name, to a `str`, and charge for its length."""
    line = text_of(text)
    if len(line) > LINE_BYTES_MAX:
        raise ProgramError("this is too long")
    running.host.consume_gas(len(line) * running.prices.line_byte)
    return line.decode("latin-1")


def _from_program(running: Running, value: LuaValue) -> AbiValue:
    kind = type(value)
    if kind is bytes:
        return number_of(value) if is_big(value) else text_of(value)
    if kind is int or kind is bool:
        return value  # type: ignore[no-any-return]
    if lua_type(value) != "table":
        raise ProgramError(f"a value expected, not {type_of(value)}")
    size = len(value)
    running.host.consume_gas(size * running.prices.list_item)
    return [_item(value[place]) for place in range(1, size + 1)]


def _item(value: LuaValue) -> Any:
    """Convert an item of a list. Lua holds a large number as a string, so a string must be one: `number_of` raises
    ProgramError for a text. A list could repeat one long text, and each item would be a copy.
    """
    return number_of(value) if type(value) is bytes else value


def _words(value: AbiValue) -> int:
    if isinstance(value, list):
        return 1 + len(value)
    return 1 + len(value) // WORD_BYTES if isinstance(value, bytes) else 1
