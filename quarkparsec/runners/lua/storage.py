"""The storage of contracts: their own, and rows that live with their holders."""

from __future__ import annotations

from functools import lru_cache
from typing import Final

from quarkparsec.crypto.keccak import keccak
from quarkparsec.runners.lua.abi import WORD_BYTES
from quarkparsec.runners.lua.conversion import recipient_of, unsigned
from quarkparsec.runners.lua.failures import Mistake
from quarkparsec.runners.lua.prices import HASH_WORD
from quarkparsec.runners.lua.running import Running
from quarkparsec.runners.lua.values import LuaValue, is_big, text_of, to_lua, word_of
from quarkparsec.types import WORD_MAX, Hash32

_NOWHERE: Final = Hash32(bytes(WORD_BYTES))
_NAME_BYTES_MAX: Final = 32
_name_hash: Final = lru_cache(1024)(keccak)
"""Programs use the same few names again and again."""


def get(running: Running, *keys: LuaValue) -> LuaValue:
    """A number of the contract's own storage."""
    return to_lua(running.host.load(_slot(running, keys)))


def put(running: Running, *keys_and_value: LuaValue) -> None:
    """Set a number of the contract's own storage."""
    *keys, value = _some(keys_and_value)
    running.check_may_change()
    running.host.store(_slot(running, tuple(keys)), unsigned(value))


def read(running: Running, holder: LuaValue = None, *names: LuaValue) -> LuaValue:
    """A number that lives with its holder."""
    return to_lua(running.host.load_row(recipient_of(holder), _slot(running, names)))


def write(running: Running, holder: LuaValue = None, *names_and_value: LuaValue) -> None:
    """Set a number that lives with its holder."""
    *names, value = _some(names_and_value)
    running.check_may_change()
    slot = _slot(running, tuple(names))
    running.host.store_row(recipient_of(holder), slot, unsigned(value))


def credit(running: Running, holder: LuaValue = None, *names_and_amount: LuaValue) -> None:
    """Add to a number that lives with its holder, without reading it."""
    *names, amount = _some(names_and_amount)
    running.check_may_change()
    slot = _slot(running, tuple(names))
    running.host.credit_row(recipient_of(holder), slot, unsigned(amount))


def hash_of(running: Running, text: LuaValue) -> Hash32:
    """The hash of a program's string."""
    data = text_of(text)
    running.host.consume_gas(len(data) // WORD_BYTES * HASH_WORD)
    return keccak(data)


def _slot(running: Running, keys: tuple[LuaValue, ...]) -> Hash32:
    """The place of a number. Each key is hashed with the place of the keys before it, as in Solidity's mappings.

    A string counts by its hash. Its place is the next one, because a number could be that hash, too. So no two lists
    of keys have the same place.
    """
    if not keys:
        raise Mistake("a key is missing")
    running.host.consume_gas(len(keys) * running.prices.key)
    slot = _NOWHERE
    for key in keys:
        if type(key) is not bytes or is_big(key):
            slot = running.host.hash_pair(word_of(key), slot)
        else:
            is_name = len(key) <= _NAME_BYTES_MAX
            word = _name_hash(key) if is_name else hash_of(running, key)
            slot = _next(running.host.hash_pair(word, slot))
    return slot


def _next(slot: Hash32) -> Hash32:
    number = int.from_bytes(slot, "big") + 1
    return Hash32((number & WORD_MAX).to_bytes(WORD_BYTES, "big"))


def _some(values: tuple[LuaValue, ...]) -> tuple[LuaValue, ...]:
    if not values:
        raise Mistake("a value is missing")
    return values
