"""What programs can use by name, if it needs the host or Python's numbers. execution/library.lua has the rest.

Each function gets the running program, and the values from Lua.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, Final

from quarkparsec.crypto.signatures import recover
from quarkparsec.errors import InvalidInput
from quarkparsec.runners.lua.abi import AbiType
from quarkparsec.runners.lua.calls import balance, call, pay, try_call
from quarkparsec.runners.lua.conversion import address_of, decode, encode, line_of
from quarkparsec.runners.lua.failures import DIVISION_BY_ZERO, Mistake, panic
from quarkparsec.runners.lua.interface import types_of
from quarkparsec.runners.lua.reports import emit, fail_assertion, revert
from quarkparsec.runners.lua.running import Running
from quarkparsec.runners.lua.storage import credit, get, hash_of, put, read, write
from quarkparsec.runners.lua.values import (
    NUMBER_MAX,
    LuaValue,
    number_of,
    text_of,
    text_to_lua,
    to_lua,
    word_of,
)
from quarkparsec.types import Hash32

_PARITY_BASE: Final = 27
"""Signatures say 27 or 28 where transactions say 0 or 1."""


def keccak256(running: Running, text: LuaValue = None) -> LuaValue:
    """The hash of a string, as a number."""
    return to_lua(int.from_bytes(hash_of(running, text), "big"))


def ecrecover(
    _: Running,
    digest: LuaValue = None,
    v: LuaValue = None,
    r: LuaValue = None,
    s: LuaValue = None,
) -> LuaValue:
    """Who has signed a hash, or 0. Of the two signatures that fit, only the canonical one counts."""
    message_hash = Hash32(word_of(digest))
    try:
        signer = recover(message_hash, number_of(v) - _PARITY_BASE, number_of(r), number_of(s))
    except InvalidInput:
        return 0
    return address_of(signer)


def abi_encode(running: Running, types: LuaValue = None, *values: LuaValue) -> LuaValue:
    """abi.encode("address,uint256", to, amount)"""
    return text_to_lua(encode(running, _types(running, types), values))


def abi_decode(
    running: Running, types: LuaValue = None, data: LuaValue = None
) -> tuple[LuaValue, ...]:
    """abi.decode("address,uint256", data)"""
    return decode(running, _types(running, types), text_of(data))


def _types(running: Running, text: LuaValue) -> tuple[AbiType, ...]:
    try:
        return types_of(line_of(running, text))
    except InvalidInput as error:
        raise Mistake(str(error)) from None


def uint256(_: Running, value: LuaValue = None) -> LuaValue:
    """The number from 0 with the same 256 bits."""
    return to_lua(number_of(value) & NUMBER_MAX)


def int256(_: Running, value: LuaValue = None) -> LuaValue:
    """The number from -2^255 with the same 256 bits."""
    number = number_of(value)
    return to_lua(number - 2**256 if number >= 2**255 else number)


def muldiv(_: Running, a: LuaValue = None, b: LuaValue = None, c: LuaValue = None) -> LuaValue:
    """a * b // c, where a * b may be of any size."""
    divisor = number_of(c)
    if divisor == 0:
        raise panic(DIVISION_BY_ZERO)
    return to_lua(number_of(a) * number_of(b) // divisor)


SERVICES: Final[Mapping[str, Callable[..., Any]]] = {
    "get": get,
    "put": put,
    "read": read,
    "write": write,
    "credit": credit,
    "emit": emit,
    "error": revert,
    "revert": revert,
    "assert": fail_assertion,
    "require": revert,
    "balance": balance,
    "call": call,
    "try": try_call,
    "pay": pay,
    "keccak256": keccak256,
    "ecrecover": ecrecover,
    "abi.encode": abi_encode,
    "abi.decode": abi_decode,
    "uint256": uint256,
    "int256": int256,
    "muldiv": muldiv,
}

FACTS: Final[Mapping[str, Callable[[Running], LuaValue]]] = {
    "this": lambda running: address_of(running.host.contract),
    "msg.sender": lambda running: address_of(running.host.caller),
    "msg.value": lambda running: to_lua(running.host.value),
    "msg.data": lambda running: text_to_lua(running.host.data),
    "tx.origin": lambda running: address_of(running.host.origin),
    "tx.gasprice": lambda running: to_lua(running.host.gas_price),
    "block.number": lambda running: running.host.block.number,
    "block.timestamp": lambda running: running.host.block.timestamp,
    "block.basefee": lambda running: to_lua(running.host.block.base_fee),
    "block.chainid": lambda running: running.host.block.chain_id,
    "block.coinbase": lambda running: address_of(running.host.block.coinbase),
    "block.prevrandao": lambda running: to_lua(
        int.from_bytes(running.host.block.prevrandao, "big")
    ),
    "block.gaslimit": lambda running: running.host.block.header_gas_limit,
}
