"""Recursive Length Prefix (RLP), strict in both directions (Yellow Paper, appendix B).

An item is a byte string or a list of items, and has exactly one encoding. `decode` refuses all others: a prefix for a
single byte below 0x80, the long form for a short length, a length with leading zeros, or trailing bytes. So
`encode(decode(x)) == x` whenever `decode` returns. Scalars are big-endian without leading zeros. Nesting is limited;
the deepest list of any transaction is at level four.
"""

from collections.abc import Iterable, Sequence
from typing import Final

from quarkparsec.errors import InvalidInput

Item = bytes | list["Item"]

DEPTH_MAX: Final = 16
"""Levels of nested lists: four times as many as a transaction needs, and far from filling Python's stack."""

_SHORT_MAX: Final = 55
_TABLED_MAX: Final = 1_023
"""The prefixes up to this size are looked up: those of accounts, trie nodes, and nearly all transactions."""


def _prefix(base: int, size: int) -> bytes:
    if size <= _SHORT_MAX:
        return bytes((base + size,))
    width = (size.bit_length() + 7) >> 3
    return bytes((base + _SHORT_MAX + width,)) + size.to_bytes(width, "big")


_STRING_PREFIXES: Final = [_prefix(0x80, size) for size in range(_TABLED_MAX + 1)]
_LIST_PREFIXES: Final = [_prefix(0xC0, size) for size in range(_TABLED_MAX + 1)]
_SMALL_SCALARS: Final = [bytes((value or 0x80,)) for value in range(0x80)]

_from_bytes: Final = int.from_bytes
"""An alias, because looking up `int.from_bytes` takes longer than calling it."""


def encode(item: Item) -> bytes:
    """Encode a byte string or a (nested) list."""
    if isinstance(item, list):
        return wrap_list(b"".join([encode(element) for element in item]))
    return encode_bytes(item)


def encode_bytes(value: bytes) -> bytes:
    """Encode a byte string."""
    size = len(value)
    if size == 1 and value[0] < 0x80:
        return value
    return (_STRING_PREFIXES[size] if size <= _TABLED_MAX else _prefix(0x80, size)) + value


def encode_scalar(value: int) -> bytes:
    """Encode a non-negative number."""
    if 0 <= value < 0x80:
        return _SMALL_SCALARS[value]
    size = (value.bit_length() + 7) >> 3
    return _STRING_PREFIXES[size] + value.to_bytes(size, "big")


def encode_sequence(
    encoded_items: Iterable[bytes] | None = None, *, encoded_members: Iterable[bytes] | None = None
) -> bytes:
    """Encode a list whose items are already encoded. `encoded_members` is an older name of `encoded_items`."""
    if encoded_items is None:
        encoded_items, encoded_members = encoded_members, None
    if encoded_items is None or encoded_members is not None:
        raise TypeError("encode_sequence() takes either encoded_items or encoded_members")
    return wrap_list(b"".join(encoded_items))


def wrap_list(payload: bytes) -> bytes:
    """Encode a list from `payload`, the concatenated encodings of its items."""
    size = len(payload)
    return (_LIST_PREFIXES[size] if size <= _TABLED_MAX else _prefix(0xC0, size)) + payload


def string_prefix(size: int) -> bytes:
    """Return the prefix of a byte string of `size` bytes. It doesn't apply to a single byte below 0x80."""
    return _STRING_PREFIXES[size] if size <= _TABLED_MAX else _prefix(0x80, size)


def list_prefix(size: int) -> bytes:
    """Return the prefix of a list whose payload has `size` bytes."""
    return _LIST_PREFIXES[size] if size <= _TABLED_MAX else _prefix(0xC0, size)


def scalar_bytes(value: int) -> bytes:
    """Return `value` as the byte string that RLP stores: big-endian without leading zeros, so zero is empty."""
    return value.to_bytes((value.bit_length() + 7) >> 3, "big")


def scalar(item: Item, bits: int = 256) -> int:
    """Read a number below 2^bits from a decoded item. Raises InvalidInput."""
    if not isinstance(item, bytes):
        raise InvalidInput("rlp: expected a number, found a list")
    if len(item) << 3 > bits:
        raise InvalidInput(f"rlp: number does not fit {bits} bits")
    if item and item[0] == 0:
        raise InvalidInput("rlp: number with leading zeros")
    return _from_bytes(item)


def scalars(items: Sequence[Item], bits: Sequence[int]) -> list[int]:
    """Read several numbers, each below 2 to the power of its `bits`. Raises InvalidInput."""
    numbers = []
    for item, width in zip(items, bits, strict=True):
        if type(item) is bytes and len(item) << 3 <= width and (not item or item[0]):
            numbers.append(_from_bytes(item))
        else:
            numbers.append(scalar(item, width))
    return numbers


def flag(item: Item) -> bool:
    """Read a boolean from a decoded item. Raises InvalidInput unless it is 0 or 1."""
    number = scalar(item, bits=8)
    if number > 1:
        raise InvalidInput("rlp: a flag must be 0 or 1")
    return bool(number)


def decode(encoded: bytes) -> Item:
    """Decode exactly one item. Raises InvalidInput for anything else."""
    if not encoded:
        raise InvalidInput("rlp: no bytes")
    is_list, start, end = _header(encoded, 0, len(encoded))
    if end != len(encoded):
        raise InvalidInput("rlp: bytes after the item")
    return _items(encoded, start, end, 1) if is_list else encoded[start:end]


def decode_list(encoded: bytes, offset: int = 0) -> list[Item]:
    """Decode the list that takes up all of `encoded` from `offset` on. Raises InvalidInput."""
    size = len(encoded)
    if offset >= size or encoded[offset] < 0xC0:
        raise InvalidInput("rlp: expected a list")
    _, start, end = _header(encoded, offset, size)
    if end != size:
        raise InvalidInput("rlp: bytes after the list")
    return _items(encoded, start, end, 1)


def split_list(encoded: bytes) -> list[bytes]:
    """Split an encoded list into its items, which stay encoded. Raises InvalidInput."""
    if not encoded or encoded[0] < 0xC0:
        raise InvalidInput("rlp: expected a list")
    _, offset, end = _header(encoded, 0, len(encoded))
    if end != len(encoded):
        raise InvalidInput("rlp: bytes after the list")
    items = []
    while offset < end:
        # A hash is the most common item of a trie node, so it is handled here.
        stop = offset + 33 if encoded[offset] == 0xA0 else _header(encoded, offset, end)[2]
        items.append(encoded[offset:stop])
        offset = stop
    if offset != end:
        raise InvalidInput("rlp: item longer than its list")
    return items


def list_payload_offset(encoded: bytes, offset: int = 0) -> int:
    """Return the offset at which the payload of the list at `offset` begins."""
    prefix = encoded[offset]
    return offset + 1 if prefix <= 0xF7 else offset + 1 + prefix - 0xF7


def _items(encoded: bytes, offset: int, end: int, depth: int) -> list[Item]:
    """Decode the items in `encoded[offset:end]`, the payload of a list at the nesting level `depth`."""
    if depth > DEPTH_MAX:
        raise InvalidInput("rlp: lists nested too deep")
    items: list[Item] = []
    while offset < end:
        prefix = encoded[offset]
        # The most common forms are handled here, because this loop reads every transaction.
        if prefix < 0x80:
            items.append(encoded[offset : offset + 1])
            offset += 1
        elif prefix < 0xB8 and prefix != 0x81:
            stop = offset + prefix - 0x7F
            items.append(encoded[offset + 1 : stop])
            offset = stop
        elif prefix == 0xC0 and depth < DEPTH_MAX:
            items.append([])
            offset += 1
        elif (
            prefix in (0xB8, 0xF8)
            and offset + 2 < end
            and _SHORT_MAX < encoded[offset + 1] <= end - offset - 2
        ):
            start = offset + 2
            offset = start + encoded[offset + 1]
            is_list = prefix == 0xF8
            items.append(
                _items(encoded, start, offset, depth + 1) if is_list else encoded[start:offset]
            )
        else:
            is_list, start, stop = _header(encoded, offset, end)
            items.append(
                _items(encoded, start, stop, depth + 1) if is_list else encoded[start:stop]
            )
            offset = stop
    if offset != end:
        raise InvalidInput("rlp: item longer than its list")
    return items


def _header(encoded: bytes, offset: int, end: int) -> tuple[bool, int, int]:
    """Parse the prefix of the item at `offset`. Returns whether it is a list, and its payload's start and end."""
    prefix = encoded[offset]
    if prefix < 0x80:
        return False, offset, offset + 1
    if prefix in (0xB8, 0xF8) and offset + 2 < end:
        # 56 to 255 bytes: accounts and most transactions
        size = encoded[offset + 1]
        if _SHORT_MAX < size <= end - offset - 2:
            return prefix == 0xF8, offset + 2, offset + 2 + size
    is_list = prefix >= 0xC0
    short = 0xC0 if is_list else 0x80
    if prefix - short <= _SHORT_MAX:
        start, size = offset + 1, prefix - short
    else:
        start, size = _long_header(encoded, offset, prefix - short - _SHORT_MAX, end)
    if start + size > end:
        raise InvalidInput("rlp: item longer than its input")
    if not is_list and size == 1 and prefix == 0x81 and encoded[start] < 0x80:
        raise InvalidInput("rlp: a single small byte needs no prefix")
    return is_list, start, start + size


def _long_header(encoded: bytes, offset: int, width: int, end: int) -> tuple[int, int]:
    """Parse a prefix whose length field has `width` bytes. Returns the payload's start and size."""
    start = offset + 1 + width
    if start > end or encoded[offset + 1] == 0:
        raise InvalidInput("rlp: bad length")
    size = _from_bytes(encoded[offset + 1 : start])
    if size <= _SHORT_MAX:
        raise InvalidInput("rlp: long form for a short item")
    return start, size
