"""The hash that wallets sign for structured data (EIP-712), as eth_signTypedData_v4 gets it.

    keccak256(0x1901 ‖ hash of the domain ‖ hash of the message)

Numbers may be JSON numbers, decimal or hexadecimal text, because wallets send all of them. Anything that doesn't fit
its type is InvalidInput.
"""

import re
from collections.abc import Mapping
from typing import Any, Final, NamedTuple

from quarkparsec.codec.plurals import counted
from quarkparsec.codec.quantities import parse_data
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import InvalidInput
from quarkparsec.types import RECIPIENT_BYTES, Hash32

_DOMAIN: Final = "EIP712Domain"
_ARRAY: Final = re.compile(r"(.*)\[(\d{0,9})\]")
_NUMBER: Final = re.compile(r"(u?)int([1-9]\d{0,2})")
_FIXED: Final = re.compile(r"bytes([1-9]|[12]\d|3[0-2])")


class Field(NamedTuple):
    """A field of a struct."""

    name: str
    type: str


Types = Mapping[str, tuple[Field, ...]]


def hash_typed_data(value: object) -> Hash32:
    """Return the hash to sign for `value`, parsed JSON with types, primaryType, domain and message. Raises
    InvalidInput.
    """
    document = _object(value)
    types = {
        name: tuple([_field(field) for field in _list(fields)])
        for name, fields in _object(document.get("types")).items()
    }
    primary = document.get("primaryType")
    if _DOMAIN not in types or not isinstance(primary, str) or primary not in types:
        raise InvalidInput(f"typed data needs the types {_DOMAIN} and {primary}")
    domain = hash_struct(types, _DOMAIN, document.get("domain"))
    if primary == _DOMAIN:
        return keccak(b"\x19\x01" + domain)
    return keccak(b"\x19\x01" + domain + hash_struct(types, primary, document.get("message")))


def hash_struct(types: Types, name: str, value: object) -> Hash32:
    """Return EIP-712's hashStruct of `value`, which has the type `name`. Raises InvalidInput."""
    given = _object(value)
    encoded = [_encode(types, field.type, given.get(field.name)) for field in types[name]]
    return keccak(keccak(_encode_type(types, name).encode()) + b"".join(encoded))


def _encode_type(types: Types, name: str) -> str:
    """Return EIP-712's encodeType: the type `name` as text, followed by all types that it uses, in alphabetical
    order.
    """
    used: set[str] = set()
    waiting = [name]
    while waiting:
        current = waiting.pop()
        if current in types and current not in used:
            used.add(current)
            waiting += [field.type.partition("[")[0] for field in types[current]]
    return "".join(
        f"{type_name}({','.join(f'{field.type} {field.name}' for field in types[type_name])})"
        for type_name in (name, *sorted(used - {name}))
    )


def _encode(types: Types, kind: str, value: object) -> bytes:
    """Encode `value`, a field of the type `kind`, in 32 bytes."""
    array = _ARRAY.fullmatch(kind)
    if array is not None:
        items = _list(value)
        if array[2] and int(array[2]) != len(items):
            raise InvalidInput(f"a value of type {kind} has {counted(len(items), 'item')}")
        return keccak(b"".join([_encode(types, array[1], item) for item in items]))
    if kind in types:
        return bytes(32) if value is None else hash_struct(types, kind, value)
    return _encode_scalar(kind, value)


def _encode_scalar(kind: str, value: object) -> bytes:
    if kind == "string" and isinstance(value, str):
        return keccak(value.encode())
    if kind == "bytes":
        return keccak(parse_data(value))
    if kind == "bool" and isinstance(value, bool):
        return _number(int(value), 1, 0)
    if kind == "address":
        return parse_data(value, size=RECIPIENT_BYTES).rjust(32, b"\0")
    if fixed := _FIXED.fullmatch(kind):
        return parse_data(value, size=int(fixed[1])).ljust(32, b"\0")
    if (number := _NUMBER.fullmatch(kind)) and int(number[2]) in range(8, 257, 8):
        bits = int(number[2])
        top = 1 << (bits if number[1] else bits - 1)
        return _number(_integer(value), top - 1, 0 if number[1] else -top)
    raise InvalidInput(f"typed data has a wrong value, or an unknown type: {kind}")


def _number(value: int, greatest: int, least: int) -> bytes:
    if not least <= value <= greatest:
        raise InvalidInput("a number in typed data doesn't fit its type")
    return (value % (1 << 256)).to_bytes(32, "big")


def _integer(value: object) -> int:
    if isinstance(value, int) and not isinstance(value, bool):
        return value
    try:
        return int(str(value), 0)
    except ValueError:
        raise InvalidInput("a number in typed data is malformed") from None


def _field(value: object) -> Field:
    given = _object(value)
    name, kind = given.get("name"), given.get("type")
    if not isinstance(name, str) or not isinstance(kind, str):
        raise InvalidInput("a field in typed data needs a name and a type")
    return Field(name, kind)


def _object(value: object) -> dict[str, Any]:
    if not isinstance(value, dict):
        raise InvalidInput("expected an object in typed data")
    return value


def _list(value: object) -> list[object]:
    if not isinstance(value, list):
        raise InvalidInput("expected a list in typed data")
    return value
