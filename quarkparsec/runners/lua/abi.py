"""Solidity's ABI: the types of arguments and results, and how they are encoded.

Types are address, bool, string, bytes, bytes1 to bytes32, all intN and uintN, and lists such as `address[]` of all
but string and bytes. Addresses and bytesN are numbers to a program, as they are to the EVM.

Decoding is as strict as in Solidity's contracts: data that is too short, or has bits where none may be, is refused.
In addition, values can't share their data, so they are never larger than it.
"""

from collections.abc import Iterator, Sequence
from functools import partial
from typing import Final, NamedTuple

from quarkparsec.errors import InvalidInput

AbiValue = int | bool | bytes | list[int | bool]

WORD_BYTES: Final = 32
_WORD_MAX: Final = 2**256 - 1


class AbiType(NamedTuple):
    """The type of an argument or a result."""

    name: str
    """The canonical name: `uint256`, not `uint`."""
    least: int
    most: int
    """The largest number of the type; `least` is the smallest."""
    python: type = int
    shift: int = 0
    """Bits on the right of the word that aren't used, as in bytesN."""
    is_text: bool = False
    """Whether it is `string` or `bytes`."""
    is_list: bool = False
    is_dynamic: bool = False
    """Whether its size depends on the value, so that only its position stands among the other values."""


def _types() -> Iterator[tuple[str, AbiType]]:
    yield "address", AbiType("address", 0, 2**160 - 1)
    yield "bool", AbiType("bool", 0, 1, bool)
    for size in range(1, WORD_BYTES + 1):
        bits = 8 * size
        yield f"uint{bits}", AbiType(f"uint{bits}", 0, 2**bits - 1)
        yield f"int{bits}", AbiType(f"int{bits}", -(2 ** (bits - 1)), 2 ** (bits - 1) - 1)
        yield f"bytes{size}", AbiType(f"bytes{size}", 0, 2**bits - 1, shift=256 - bits)


_TYPES: Final = dict(_types())
_TYPES.update(uint=_TYPES["uint256"], int=_TYPES["int256"])
_TYPES.update(
    {
        f"{name}[]": kind._replace(name=f"{kind.name}[]", is_list=True, is_dynamic=True)
        for name, kind in _TYPES.items()
    }
)
for _name in ("string", "bytes"):
    _TYPES[_name] = AbiType(_name, 0, 0, is_text=True, is_dynamic=True)


def type_named(name: str) -> AbiType:
    """Return the type with a name. Raises InvalidInput."""
    found = _TYPES.get(name)
    if found is None:
        raise InvalidInput(f"the type {name} isn't supported")
    return found


def decode(types: Sequence[AbiType], data: bytes) -> list[AbiValue]:
    """Decode values of `types` from `data`. Raises InvalidInput."""
    room = len(data) - len(types) * WORD_BYTES
    if room < 0:
        raise InvalidInput("the data is too short")
    values: list[AbiValue] = []
    for place, kind in zip(range(0, len(data), WORD_BYTES), types, strict=False):
        word = data[place : place + WORD_BYTES]
        if not kind.is_dynamic:
            values.append(_decode_word(kind, word))
            continue
        start = int.from_bytes(word, "big") + WORD_BYTES
        size = int.from_bytes(data[start - WORD_BYTES : start], "big")
        end = start + size * (WORD_BYTES if kind.is_list else 1)
        room -= WORD_BYTES + end - start
        if end > len(data) or room < 0:
            raise InvalidInput("the data is too short")
        values.append(_decode_list(kind, data[start:end]) if kind.is_list else data[start:end])
    return values


def encode(types: Sequence[AbiType], values: Sequence[AbiValue]) -> bytes:
    """Encode `values` as `types`. Raises InvalidInput if a value isn't of its type."""
    if len(values) != len(types):
        raise InvalidInput(f"{len(types)} values expected, not {len(values)}")
    heads: list[bytes] = []
    tails: list[bytes] = []
    place = len(types) * WORD_BYTES
    for kind, value in zip(types, values, strict=True):
        if kind.is_dynamic:
            tails.append(_encode_tail(kind, value))
            heads.append(place.to_bytes(WORD_BYTES, "big"))
            place += len(tails[-1])
        else:
            heads.append(encode_word(kind, value))
    return b"".join(heads + tails)


def encode_word(kind: AbiType, value: AbiValue) -> bytes:
    """Encode a `value` that fits in one word. Raises InvalidInput if it isn't of type `kind`."""
    if isinstance(value, int) and kind.least <= value <= kind.most and type(value) is kind.python:
        return ((value << kind.shift) & _WORD_MAX).to_bytes(WORD_BYTES, "big")
    raise InvalidInput(f"a value isn't of type {kind.name.removesuffix('[]')}")


def _decode_word(kind: AbiType, word: bytes) -> int | bool:
    number = int.from_bytes(word, "big", signed=kind.least < 0)
    value = number >> kind.shift
    if value << kind.shift != number or not kind.least <= value <= kind.most:
        raise InvalidInput(f"a value isn't of type {kind.name}")
    return kind.python(value)  # type: ignore[no-any-return]


def _decode_list(kind: AbiType, data: bytes) -> AbiValue:
    places = range(0, len(data), WORD_BYTES)
    return [_decode_word(kind, data[place : place + WORD_BYTES]) for place in places]


def _encode_tail(kind: AbiType, value: AbiValue) -> bytes:
    if kind.is_list and type(value) is list:
        return b"".join(
            [len(value).to_bytes(WORD_BYTES, "big"), *map(partial(encode_word, kind), value)]
        )
    if kind.is_text and type(value) is bytes:
        return len(value).to_bytes(WORD_BYTES, "big") + value + bytes(-len(value) % WORD_BYTES)
    raise InvalidInput(f"a value isn't of type {kind.name}")
