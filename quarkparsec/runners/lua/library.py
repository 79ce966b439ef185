"""The built-in functions that need the host or Python's integers: storage, rows, calls, events and hashes.
execution/library.lua has the rest.

Each function gets the running program, and the values from Lua.
"""

from collections.abc import Callable, Mapping
from functools import lru_cache
from typing import Any, Final

from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.signatures import recover
from quarkparsec.errors import InvalidInput
from quarkparsec.runners.host import CallReturn
from quarkparsec.runners.lua.abi import WORD_BYTES, AbiType
from quarkparsec.runners.lua.conversion import (
    address_of,
    decode,
    encode,
    line_of,
    recipient_of,
    unsigned,
)
from quarkparsec.runners.lua.failures import (
    ASSERTION,
    DIVISION_BY_ZERO,
    ProgramError,
    ProgramReverted,
    error_data,
    panic,
)
from quarkparsec.runners.lua.interface import Signature, signature_of, types_of
from quarkparsec.runners.lua.prices import HASH_WORD
from quarkparsec.runners.lua.running import Running
from quarkparsec.runners.lua.values import (
    NUMBER_MAX,
    LuaValue,
    is_big,
    number_of,
    text_of,
    text_to_lua,
    to_lua,
    word_of,
)
from quarkparsec.types import WORD_MAX, Hash32

CAUGHT_BYTES_MAX: Final = 1_024
"""The most revert data that a program gets from `try`. With more, the called contract could use up its caller's
gas."""

_ROOT_SLOT: Final = Hash32(bytes(WORD_BYTES))
_NAME_BYTES_MAX: Final = 32
_name_hash: Final = lru_cache(1024)(keccak)
"""Programs use the same few names again and again."""


def get(running: Running, *keys: LuaValue) -> LuaValue:
    """Return the number that the contract's own storage has under `keys`."""
    return to_lua(running.host.load(_slot(running, keys)))


def put(running: Running, *keys_and_value: LuaValue) -> None:
    """Store a number in the contract's own storage. The last of `keys_and_value` is the number, and the others are
    its keys."""
    *keys, value = _require_values(keys_and_value)
    running.check_may_change()
    running.host.store(_slot(running, tuple(keys)), unsigned(value))


def read(running: Running, holder: LuaValue = None, *names: LuaValue) -> LuaValue:
    """Return the number in the contract's row `names` for `holder`. A row is stored in the shard of its holder."""
    return to_lua(running.host.load_row(recipient_of(holder), _slot(running, names)))


def write(running: Running, holder: LuaValue = None, *names_and_value: LuaValue) -> None:
    """Set a row of `holder`, a number that is stored in that account's shard. The last of `names_and_value` is the
    number, and the others name the row."""
    *names, value = _require_values(names_and_value)
    running.check_may_change()
    slot = _slot(running, tuple(names))
    running.host.store_row(recipient_of(holder), slot, unsigned(value))


def credit(running: Running, holder: LuaValue = None, *names_and_amount: LuaValue) -> None:
    """Add to a row of `holder`, a number that is stored in that account's shard, without reading it. The last of
    `names_and_amount` is the amount, and the others name the row."""
    *names, amount = _require_values(names_and_amount)
    running.check_may_change()
    slot = _slot(running, tuple(names))
    running.host.credit_row(recipient_of(holder), slot, unsigned(amount))


def hash_of(running: Running, text: LuaValue) -> Hash32:
    """Return the hash of a program's string."""
    data = text_of(text)
    running.host.consume_gas(len(data) // WORD_BYTES * HASH_WORD)
    return keccak(data)


def _slot(running: Running, keys: tuple[LuaValue, ...]) -> Hash32:
    """Return the storage slot for `keys`, and charge for them. Each key is hashed with the slot of the keys before
    it, as in Solidity's mappings.

    A string key is replaced by its hash, and then 1 is added to the slot, because a number key could equal that hash.
    So no two lists of keys have the same slot.
    """
    if not keys:
        raise ProgramError("a key is missing")
    running.host.consume_gas(len(keys) * running.prices.key)
    slot = _ROOT_SLOT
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


def _require_values(values: tuple[LuaValue, ...]) -> tuple[LuaValue, ...]:
    if not values:
        raise ProgramError("a value is missing")
    return values


def balance(running: Running, account: LuaValue = None) -> LuaValue:
    """Return an account's balance, in wei."""
    return to_lua(running.host.balance(recipient_of(account)))


def call(running: Running, *target_and_values: LuaValue) -> tuple[LuaValue, ...]:
    """Call a function of another contract, and return its decoded results. If it fails, revert with its revert
    data."""
    function, result = _call(running, *target_and_values)
    if not result.succeeded:
        raise ProgramReverted(result.output)
    return decode(running, function.outputs, result.output)


def try_call(running: Running, *target_and_values: LuaValue) -> tuple[LuaValue, ...]:
    """Call a function of another contract. Returns true and its results, or false and its revert data."""
    function, result = _call(running, *target_and_values)
    if not result.succeeded:
        return False, text_to_lua(result.output[:CAUGHT_BYTES_MAX])
    return True, *decode(running, function.outputs, result.output)


def pay(running: Running, to: LuaValue = None, amount: LuaValue = None) -> None:
    """Send `amount` wei to `to`. If that fails, revert with the recipient's revert data."""
    running.check_may_change()
    result = running.host.call(recipient_of(to), b"", value=unsigned(amount))
    if not result.succeeded:
        raise ProgramReverted(result.output)


def _call(
    running: Running,
    to: LuaValue,
    value: LuaValue,
    gas: LuaValue,
    line: LuaValue = None,
    *values: LuaValue,
) -> tuple[Signature, CallReturn]:
    function = _function(line_of(running, line))
    data = function.selector + encode(running, function.inputs, values)
    amount = 0 if value is None else unsigned(value)
    if amount:
        running.check_may_change()
        if function.is_view:
            raise ProgramError("a view function takes no ether")
    limit = None if gas is None else unsigned(gas)
    is_static = function.is_view or running.is_view
    recipient = recipient_of(to)
    result = running.host.call(recipient, data, value=amount, gas=limit, is_static=is_static)
    if result.succeeded and not result.output and not running.host.has_code(recipient):
        raise ProgramError(f"there is no contract at 0x{recipient.hex()}")
    return function, result


def _function(line: str) -> Signature:
    try:
        function = signature_of(line)
    except InvalidInput as error:
        raise ProgramError(str(error)) from None
    if function.kind != "function":
        raise ProgramError(f"this isn't a function: {line}")
    return function


def emit(running: Running, name: LuaValue = None, *values: LuaValue) -> None:
    """Log an event of the interface."""
    running.check_may_change()
    event = running.interface.events.get(line_of(running, name))
    if event is None:
        raise ProgramError("the interface has no such event")
    if len(values) != len(event.inputs):
        raise ProgramError(f"{event.name} has {len(event.inputs)} values, not {len(values)}")
    topics, types, data = [event.topic], [], []
    for kind, is_indexed, value in zip(event.inputs, event.indexed, values, strict=True):
        if not is_indexed:
            types.append(kind)
            data.append(value)
        elif kind.is_text:
            topics.append(hash_of(running, value))
        else:
            topics.append(Hash32(encode(running, (kind,), (value,))))
    running.host.log(tuple(topics), encode(running, tuple(types), tuple(data)))


def revert(running: Running, reason: LuaValue = None, *values: LuaValue) -> None:
    """Revert the program: with the custom error named `reason` and its `values` if the interface declares it, or else
    with `reason` as an `Error(string)`, or without data if there is no reason."""
    if reason is None:
        raise ProgramReverted
    text = text_of(reason)
    error = running.interface.errors.get(text.decode("latin-1"))
    if error is not None:
        raise ProgramReverted(error.selector + encode(running, error.inputs, values))
    if values:
        raise ProgramError("the interface has no such error")
    raise ProgramReverted(error_data(text))


def fail_assertion(running: Running, *reason: LuaValue) -> None:
    """End the program as `revert`, but with a panic if there is no reason."""
    if not reason:
        raise panic(ASSERTION)
    revert(running, *reason)


_PARITY_BASE: Final = 27
"""Signatures say 27 or 28 where transactions say 0 or 1."""


def keccak256(running: Running, text: LuaValue = None) -> LuaValue:
    """Return the hash of a string, as a number."""
    return to_lua(int.from_bytes(hash_of(running, text), "big"))


def ecrecover(
    _: Running,
    digest: LuaValue = None,
    v: LuaValue = None,
    r: LuaValue = None,
    s: LuaValue = None,
) -> LuaValue:
    """Return the address that has signed `digest`, or 0. Of the two equivalent signatures, only the canonical one
    is accepted.
    """
    message_hash = Hash32(word_of(digest))
    try:
        signer = recover(message_hash, number_of(v) - _PARITY_BASE, number_of(r), number_of(s))
    except InvalidInput:
        return 0
    return address_of(signer)


def abi_encode(running: Running, types: LuaValue = None, *values: LuaValue) -> LuaValue:
    """Implement `abi.encode("address,uint256", to, amount)`."""
    return text_to_lua(encode(running, _types(running, types), values))


def abi_decode(
    running: Running, types: LuaValue = None, data: LuaValue = None
) -> tuple[LuaValue, ...]:
    """Implement `abi.decode("address,uint256", data)`."""
    return decode(running, _types(running, types), text_of(data))


def _types(running: Running, text: LuaValue) -> tuple[AbiType, ...]:
    try:
        return types_of(line_of(running, text))
    except InvalidInput as error:
        raise ProgramError(str(error)) from None


def uint256(_: Running, value: LuaValue = None) -> LuaValue:
    """Reinterpret the 256 bits of `value` as an unsigned number."""
    return to_lua(number_of(value) & NUMBER_MAX)


def int256(_: Running, value: LuaValue = None) -> LuaValue:
    """Reinterpret the 256 bits of `value` as a signed number."""
    number = number_of(value)
    return to_lua(number - 2**256 if number >= 2**255 else number)


def muldiv(_: Running, a: LuaValue = None, b: LuaValue = None, c: LuaValue = None) -> LuaValue:
    """Return a * b // c, where a * b may be of any size."""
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
