"""Kernels read and write RLP and MessagePack as the usual codecs do, at each size where a format changes."""

import pytest
import rlp
from msgspec import msgpack

from quarkparsec.kernels.buffers import Buffer, Unpacker, rlp_end, rlp_payload
from quarkparsec.kernels.running import POOLED_CAPACITY_BYTES, borrowed
from quarkparsec.kernels.subset import Record, sized

STRINGS = [b"\x7f", b"\x80", *[bytes(size) for size in (0, 1, 2, 55, 56, 255, 256, 2**16)]]


def buffer_of(room):
    return Buffer(memoryview(bytearray(Buffer.SIZE + room)))


def unpacker():
    return Unpacker(memoryview(bytearray(Unpacker.SIZE)))


@pytest.mark.parametrize("string", STRINGS, ids=lambda string: f"{len(string)}-{string[:1].hex()}")
def test_rlp_fits_exactly_into_its_room(string):
    encoded = rlp.encode(string)
    assert (rlp_end(encoded, 0), rlp_payload(encoded, 0)) == (len(encoded), string)
    with pytest.raises(IndexError):
        rlp_end(encoded[:-1], 0)
    (buffer := buffer_of(len(encoded))).add_string(string)
    assert buffer.since(0) == encoded
    with pytest.raises(BufferError):
        buffer_of(len(encoded) - 1).add_string(string)


@pytest.mark.parametrize("count", [0, 55, 56, 255, 256])
def test_a_list_of_rlp_gets_its_prefix_afterwards(count):
    (buffer := buffer_of(300)).add(b"\1" * count)
    buffer.wrap(0xC0, 0)
    assert buffer.since(0) == rlp.encode([b"\1"] * count)


@pytest.mark.parametrize("count", [0, 15, 16, 2**16 - 1, 2**16])
def test_message_pack_is_read_in_each_of_its_widths(count):
    assert unpacker().count(msgpack.encode([0] * count)) == count
    assert unpacker().count(msgpack.encode(dict.fromkeys(range(count)))) == count
    packed = msgpack.encode(bytes(count))
    assert unpacker().item(packed) == bytes(count)
    with pytest.raises(IndexError):
        unpacker().item(packed[:-1])


@pytest.mark.parametrize(
    ("read", "first"),
    [(Unpacker.count, first) for first in (0x7F, 0xA0, 0xDB, 0xE0)]
    + [(Unpacker.item, first) for first in (0xC3, 0xC7)],
)
def test_the_neighbouring_types_of_message_pack_are_refused(read, first):
    with pytest.raises(ValueError, match=r"^$"):
        read(unpacker(), bytes([first]) + bytes(20))


def test_a_field_may_be_as_small_as_its_record():
    def holder(size):
        return type("Holder", (Record,), {"__annotations__": {"at": Buffer}, "at": sized(size)})

    assert holder(Buffer.SIZE).SIZE == Buffer.SIZE
    with pytest.raises(TypeError, match="too small"):
        holder(Buffer.SIZE - 8)


@pytest.mark.parametrize(("further_bytes", "is_kept"), [(0, True), (1, False)])
def test_only_an_instance_of_the_usual_size_is_lent_again(further_bytes, is_kept):
    room = POOLED_CAPACITY_BYTES + further_bytes
    with borrowed(Buffer, room) as first:
        assert len(first.data) >= room
    with borrowed(Buffer, room) as second:
        assert (second is first) == is_kept


@pytest.mark.parametrize("number", [-1, 0, 255, 256])
def test_a_number_is_packed_whether_or_not_it_fits_a_byte(number):
    (buffer := buffer_of(16)).pack_number(number)
    assert msgpack.decode(buffer.since(0)) == number
