"""Legs: encoded, read back, refused; and what a header commits to."""

from dataclasses import replace
from functools import partial

import pytest
from hypothesis import given
from hypothesis import strategies as st

from quarkparsec.chain.block import SWEEP_BEGINS, SWEPT, BodyEntry, ShardBlock
from quarkparsec.chain.legs import NO_LEGS, Credit, CreditsFrom, ExecutionLeg, Legs, WriteSet
from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import InvalidInput
from quarkparsec.types import Recipient, ShardId, ShardKey, Slot, Wei
from quarkparsec.wire.borrowing import EntryCopy, RowCredit
from tests.chain.blocks import header

RECIPIENTS = st.binary(min_size=20, max_size=20).map(Recipient)
KEYS = st.integers(0, 2**32 - 1).map(ShardKey)
AMOUNTS = st.integers(0, 2**256 - 1).map(Wei)
NUMBERS = st.integers(0, 2**64 - 1)
SLOTS = st.tuples(st.binary(min_size=32, max_size=32).map(Slot), st.binary(max_size=32))
COPIES = st.builds(
    EntryCopy,
    RECIPIENTS,
    st.binary(max_size=80),
    st.booleans(),
    st.lists(SLOTS, max_size=2).map(tuple),
    st.binary(max_size=60),
)
TICKET_LEGS = st.builds(
    lambda kind, position, ticket, copies: kind(position, ticket, tuple(copies)),
    st.sampled_from(
        (
            ExecutionLeg,
            WriteSet,
            partial(ExecutionLeg, size=2),
            partial(ExecutionLeg, size=2**32 - 1),
        )
    ),
    NUMBERS,
    NUMBERS,
    st.lists(COPIES, max_size=3),
)
ROW_CREDITS = st.builds(RowCredit.of, st.binary(min_size=52, max_size=52), AMOUNTS)
MONEY = st.builds(Credit, RECIPIENTS, KEYS, AMOUNTS)
CREDITS = st.lists(MONEY | ROW_CREDITS, max_size=3).map(tuple)
SOURCES = st.builds(CreditsFrom, st.integers(0, 2**32 - 1).map(ShardId), CREDITS)
LEGS = st.builds(
    Legs,
    st.lists(TICKET_LEGS, max_size=4).map(tuple),
    st.integers(0, 2**32 - 1),
    st.lists(SOURCES, max_size=3).map(tuple),
    st.lists(ROW_CREDITS, max_size=2).map(tuple),
    st.just(b""),
)

WHO = Recipient(b"\xaa" * 20)
COPY = EntryCopy(WHO, b"account", False, ((Slot(bytes(32)), b"\x07"),), b"code")
CALL, WRITE_SET = ExecutionLeg(1, 2, (COPY,)), WriteSet(1, 2, (COPY,))
CREDIT = Credit(WHO, ShardKey(5), Wei(6))
ROW_CREDIT = RowCredit(WHO, Slot(bytes(32)), b"\x08")
WHOLE = Legs((CALL, WRITE_SET), 1, (CreditsFrom(ShardId(1), (CREDIT, ROW_CREDIT)),), (ROW_CREDIT,))


def read(encoded: bytes) -> Legs:
    return Legs.from_item(rlp.decode(encoded))


@given(LEGS)
def test_legs_are_decoded_from_their_bytes(legs: Legs) -> None:
    decoded = Legs.decode(legs.encode())
    assert (decoded, decoded.encode()) == (legs, legs.encode())


def outcome(decode, encoded: bytes) -> Legs | str:
    try:
        return decode(encoded)
    except InvalidInput:
        return "refused"


@pytest.mark.parametrize(
    "words", [(), (b"",), (b"\x07", b"\x80"), (b"\x80" * 21,), (b"\x01" * 22, b"\xa0" * 32)]
)
def test_the_quick_way_reads_and_refuses_what_the_general_one_does(words) -> None:
    copy = EntryCopy(WHO, b"\x80" * 57, False, tuple((bytes(32), word) for word in words))
    encoded = Legs((ExecutionLeg(1, 2, (copy,), 2),)).encode()
    for index, byte in enumerate(encoded):
        near = {(byte + step) % 256 for step in range(-3, 4)}
        for other in near | {0, 0x7F, 0x80, 0x81, 0xA0, 0xB8, 0xC0, 0xF8, 0xFF}:
            altered = encoded[:index] + bytes([other]) + encoded[index + 1 :]
            assert outcome(Legs.decode, altered) == outcome(read, altered)


@given(LEGS)
def test_legs_are_read_back(legs: Legs) -> None:
    assert read(legs.encode()) == legs


@given(LEGS, LEGS)
def test_different_legs_have_different_commitments(one: Legs, other: Legs) -> None:
    is_same = repr(one) == repr(other)  # a ExecutionLeg and a WriteSet may be equal as tuples
    assert (one.commitment(SWEPT) == other.commitment(SWEPT)) == is_same


def test_legs_from_before_a_migration_keep_what_their_header_commits_to() -> None:
    legs = WHOLE._replace(original=b"as it was")
    assert read(legs.encode()) == legs
    assert legs.commitment(SWEPT) == keccak(b"as it was")


def test_no_legs_commit_to_nothing_and_others_to_their_hash() -> None:
    assert NO_LEGS.commitment(SWEPT) == b""
    assert WHOLE.commitment(SWEPT) == keccak(rlp.wrap_list(WHOLE.encode() + b"\x80"))


def test_a_sweep_is_committed_to_beside_the_legs() -> None:
    commitments = {
        legs.commitment(sweep) for legs in (NO_LEGS, WHOLE) for sweep in (SWEPT, SWEEP_BEGINS)
    }
    assert len(commitments) == 4


def test_calls_are_counted_among_the_legs() -> None:
    assert Legs((WRITE_SET, CALL, WRITE_SET, CALL._replace(size=3))).call_count == 4


@pytest.mark.parametrize(("leg", "size"), [(CALL, b""), (CALL, b"\1"), (WRITE_SET, b"\2")])
def test_only_an_execution_leg_with_several_transactions_has_a_size(leg, size) -> None:
    with pytest.raises(InvalidInput, match="only an execution leg with several"):
        Legs.from_item([[[*rlp.decode_list(leg.encode()), size]], b"", [], []])


@given(st.integers(min_value=0), st.integers(0, 255))
def test_changed_bytes_are_refused_or_other_legs(place: int, byte: int) -> None:
    encoded = bytearray(WHOLE.encode())
    encoded[place % len(encoded)] = byte
    try:
        legs = read(bytes(encoded))
    except InvalidInput:
        return
    assert legs.encode() == encoded


SLOT: rlp.Item = [bytes(32), b"\7"]
MALFORMED: dict[str, rlp.Item] = {
    "bytes": b"leg",
    "too short": [b"\1", b"\1", b"\2"],
    "of an unknown kind": [b"\4", b"\1", b"\2", []],
    "with leading zeros": [b"\2", b"\0\1", b"\2", []],
    "without a list of copies": [b"\1", b"\1", b"\2", b""],
    "a copy without code": [b"\1", b"\1", b"\2", [[WHO, b"", b"", []]]],
    "a copy of a short recipient": [b"\1", b"\1", b"\2", [[WHO[1:], b"", b"", [], b""]]],
    "a copy with a list as account": [b"\1", b"\1", b"\2", [[WHO, [], b"", [], b""]]],
    "a reference twice over": [b"\1", b"\1", b"\2", [[WHO, b"", b"\2", [], b""]]],
    "a slot without a word": [b"\1", b"\1", b"\2", [[WHO, b"", b"", [[bytes(32)]], b""]]],
    "a list as code": [b"\1", b"\1", b"\2", [[WHO, b"", b"", [SLOT], []]]],
}


@pytest.mark.parametrize("leg", MALFORMED.values(), ids=MALFORMED)
def test_a_malformed_leg_is_invalid_input(leg: rlp.Item) -> None:
    with pytest.raises(InvalidInput):
        Legs.from_item([[leg], b"", [], []])


ITEMS: dict[str, rlp.Item] = {
    "bytes": b"legs",
    "three fields": [[], b"", []],
    "five fields": [[], b"", [], [], []],
    "legs in bytes": [b"", b"", [], []],
    "a list of transfers": [[], [], [], []],
    "credits without a source": [[], b"", [[[]]], []],
    "a credit without a key": [[], b"", [[b"\1", [[WHO, b"\1"]]]], []],
    "money among the row credits": [[], b"", [], [[WHO, b"\1", b"\1"]]],
    "a row credit with a long word": [[], b"", [], [[WHO, bytes(32), b"\1" * 33]]],
}


@pytest.mark.parametrize("item", ITEMS.values(), ids=ITEMS)
def test_legs_of_another_shape_are_invalid_input(item: rlp.Item) -> None:
    with pytest.raises(InvalidInput):
        Legs.from_item(item)


def test_a_block_has_no_more_calls_and_transfers_than_transactions() -> None:
    entry = BodyEntry(b"raw", WHO, ShardKey(1))
    block = ShardBlock(header(), (entry, entry), Legs((CALL,), transfer_count=1), Wei(0))
    assert ShardBlock.decode(block.encode()) == block
    for legs in (Legs((CALL,), transfer_count=2), Legs((CALL, CALL, CALL)), Legs((), 3)):
        with pytest.raises(InvalidInput):
            ShardBlock.decode(replace(block, legs=legs).encode())
