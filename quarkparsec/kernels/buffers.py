"""Output, RLP and MessagePack for kernels.

Lists go in and out as MessagePack, which msgspec converts quickly. So no kernel touches an object of Python.
"""

from typing import Final

from quarkparsec.kernels.subset import Bytes, Record, hash_into, rest

RLP_STRING: Final = 0x80
RLP_LIST: Final = 0xC0
RLP_SHORT_MAX: Final = 55
"""The longest payload whose size fits into the first byte."""
RLP_HASH: Final = RLP_STRING + 32
"""The prefix of 32 bytes."""

_SHORT_MAP: Final = 0x80
_SHORT_ARRAY: Final = 0x90
_NIL: Final = 0xC0
_BYTES_8: Final = 0xC4
_BYTES_32: Final = 0xC6
_NUMBER_8: Final = 0xCC
_SIGNED_64: Final = 0xD3
_TEXT_32: Final = 0xDB
_ARRAY_16: Final = 0xDC
_ARRAY_32: Final = 0xDD
_MAP_16: Final = 0xDE
_MAP_32: Final = 0xDF
_HEAD_BYTES: Final = 5
"""The size of the head that kernels give to an array or a byte string."""


def number_in(data: Bytes) -> int:
    """Return the big-endian number in some bytes."""
    number = 0
    for byte in data:
        number = number << 8 | byte
    return number


def put_number(data: memoryview, number: int) -> None:
    """Fill `data` with the lowest bytes of `number`, in big-endian order."""
    for index in range(len(data)):
        data[-1 - index] = number >> 8 * index & 255


def width_of(number: int) -> int:
    """Return the length in bytes of the non-negative `number`, without leading zeros."""
    width = 0
    while number >> 8 * width:
        width += 1
    return width


def rlp_payload_start(data: Bytes, start: int) -> int:
    """Return the position after the prefix of the RLP item at `start`."""
    if data[start] < RLP_STRING:
        return start
    return start + 1 + max(0, (data[start] & 63) - RLP_SHORT_MAX)


def rlp_end(data: Bytes, start: int) -> int:
    """Return where the item of RLP at `start` ends. Raises IndexError if `data` ends before."""
    first = data[start]
    if first < RLP_STRING:
        return start + 1
    end = start + 1 + (first & 63)
    if first & 63 > RLP_SHORT_MAX:
        payload = rlp_payload_start(data, start)
        end = payload + number_in(data[start + 1 : payload])
    if end > len(data):
        raise IndexError
    return end


def rlp_payload(data: Bytes, start: int) -> Bytes:
    """Return the item of RLP at `start`, without its prefix."""
    return data[rlp_payload_start(data, start) : rlp_end(data, start)]


class Unpacker(Record):
    """A position in MessagePack that msgspec has encoded. Each method reads one value there, and moves on."""

    position: int

    def count(self, packed: Bytes) -> int:
        """Read the head of an array or a map, and return the number of items or pairs that follow."""
        first = self._take(packed, 1)[0]
        if _SHORT_MAP <= first < _SHORT_ARRAY + 16:
            return first & 15
        if not _ARRAY_16 <= first <= _MAP_32:
            raise ValueError
        return number_in(self._take(packed, 2 if first in (_ARRAY_16, _MAP_16) else 4))

    def item(self, packed: Bytes) -> Bytes:
        """Read a byte string. Nil is read as b""."""
        first = self._take(packed, 1)[0]
        if first == _NIL:
            return b""
        if not _BYTES_8 <= first <= _BYTES_32:
            raise ValueError
        return self._take(packed, number_in(self._take(packed, 1 << first - _BYTES_8)))

    def _take(self, packed: Bytes, size: int) -> Bytes:
        start = self.position
        if start + size > len(packed):
            raise IndexError
        self.position = start + size
        return packed[start : start + size]


class Buffer(Record):
    """Memory that is filled from its start. Adding more than fits raises BufferError."""

    size: int
    count: int
    """The items of the list, if the buffer has one."""
    data: memoryview = rest()

    def take(self, size: int) -> memoryview:
        """Append `size` bytes, and return them for the caller to fill."""
        start = self.size
        if size > len(self.data) - start:
            raise BufferError
        self.size = start + size
        return self.data[start : start + size]

    def add(self, data: Bytes) -> None:
        self.take(len(data))[:] = data

    def add_byte(self, byte: int) -> None:
        self.take(1)[0] = byte

    def add_number(self, number: int, size: int) -> None:
        put_number(self.take(size), number)

    def since(self, start: int) -> memoryview:
        """Return the bytes that were added from position `start` on."""
        return self.data[start : self.size]

    # --- RLP

    def add_string(self, data: Bytes) -> None:
        """Add the RLP of a byte string."""
        if len(data) != 1 or data[0] >= RLP_STRING:
            self.add_prefix(RLP_STRING, len(data))
        self.add(data)

    def add_prefix(self, kind: int, size: int) -> None:
        """Add the prefix for a payload of `size` bytes. `kind` is RLP_STRING or RLP_LIST."""
        if size <= RLP_SHORT_MAX:
            self.add_byte(kind + size)
        else:
            self.add_byte(kind + RLP_SHORT_MAX + width_of(size))
            self.add_number(size, width_of(size))

    def wrap(self, kind: int, start: int) -> None:
        """Put a prefix before what was added from `start` on."""
        payload = self.since(start)
        self.take(1 if len(payload) <= RLP_SHORT_MAX else 1 + width_of(len(payload)))
        end = self.size
        self.data[end - len(payload) : end] = payload
        self.size = start
        self.add_prefix(kind, len(payload))
        self.size = end

    def replace_by_hash(self, start: int) -> None:
        """Replace what was added from `start` on by the RLP of its hash."""
        hashed = self.since(start)
        self.size = start + 1
        hash_into(self.take(32), hashed)
        self.data[start] = RLP_HASH

    # --- MessagePack

    def begin_list(self) -> None:
        """Empty the buffer for a list, to which `append` adds."""
        self.size, self.count = _HEAD_BYTES, 0

    def append(self, data: Bytes) -> None:
        """Add a byte string to the list."""
        self.count += 1
        self.pack(data)

    def append_none(self) -> None:
        self.count += 1
        self.pack_none()

    def packed_list(self) -> memoryview:
        """Return the whole list, for msgspec. Only Python calls this."""
        self.data[:_HEAD_BYTES] = (_ARRAY_32 << 32 | self.count).to_bytes(_HEAD_BYTES)
        return self.data[: self.size]

    def pack(self, data: Bytes) -> None:
        """Add `data` as a byte string of MessagePack, with its header."""
        start = self.open_value()
        self.add(data)
        self.close_bytes(start)

    def pack_none(self) -> None:
        self.add_byte(_NIL)

    def pack_text(self, text: Bytes) -> None:
        """Add a string of UTF-8 as a value."""
        self.add_number(_TEXT_32 << 32 | len(text), _HEAD_BYTES)
        self.add(text)

    def pack_number(self, number: int) -> None:
        """Add a number as a value."""
        if 0 <= number < 256:
            self.add_number(_NUMBER_8 << 8 | number, 2)
        else:
            self.add_byte(_SIGNED_64)
            self.add_number(number, 8)

    def pack_array(self, count: int) -> None:
        """Begin an array. Its `count` values come next."""
        self.close_array(self.open_value(), count)

    def open_value(self) -> int:
        """Begin an array, a map or a byte string of unknown size. Returns its start, with which it must be closed."""
        self.take(_HEAD_BYTES)
        return self.size - _HEAD_BYTES

    def close_array(self, start: int, count: int) -> None:
        put_number(self.data[start : start + _HEAD_BYTES], _ARRAY_32 << 32 | count)

    def close_map(self, start: int, count: int) -> None:
        put_number(self.data[start : start + _HEAD_BYTES], _MAP_32 << 32 | count)

    def close_bytes(self, start: int) -> None:
        size = self.size - start - _HEAD_BYTES
        put_number(self.data[start : start + _HEAD_BYTES], _BYTES_32 << 32 | size)
