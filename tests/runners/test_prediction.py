"""Predictions: the words that a call reads follow from its own, and from what another call of the function read."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from quarkparsec.chain.creation import create2_address, create2_preimage
from quarkparsec.chain.rows import row_of
from quarkparsec.crypto.keccak import keccak
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.runners.prediction import Finder
from quarkparsec.types import RECIPIENT_BYTES, Recipient, home_key
from tests.shard.four_shards import contract_at

ALICE, BOB, CAROL, DORA, EVE, FRED = (Recipient(bytes((each,)) * 20) for each in range(1, 7))
TOKEN = contract_at(1)
BALANCES, ALLOWANCES = 1, 2
"""The positions of the token's mappings."""


def predictor(seen, keys, hashed):
    """The keys that other calls will probably use, if the call `seen` has used `keys`."""
    finder = Finder(seen, keys, hashed.values())
    found = [
        (finder.account(key[:RECIPIENT_BYTES]), finder.slot(key[RECIPIENT_BYTES:])) for key in keys
    ]

    def keys_of(other):
        values = finder.formulas.values(other)
        return [values[account] + values[slot] for account, slot in found]

    return keys_of


def word(value: int | bytes) -> bytes:
    return value.to_bytes(32, "big") if isinstance(value, int) else value.rjust(32, b"\0")


def message(sender: Recipient, data: bytes) -> CallMessage:
    return CallMessage(
        sender=sender, to=TOKEN, frame_key=home_key(TOKEN), gas_limit=10**6, data=data
    )


def call(sender: Recipient, *arguments: int | bytes) -> CallMessage:
    return message(sender, b"look" + b"".join(map(word, arguments)))


class Layout:
    """Places values as a compiler does, and remembers what it hashed."""

    def __init__(self) -> None:
        self.hashed: dict[int, bytes] = {}

    def place(self, position: int, *keys: int | bytes) -> int:
        """The place of a value in a mapping, or in a mapping of mappings."""
        for key in keys:
            pair = word(key) + word(position)
            position = int.from_bytes(keccak(pair), "big")
            self.hashed[position] = pair
        return position

    def slot(self, position: int, *keys: int | bytes, offset: int = 0) -> bytes:
        """The key of one of the token's slots."""
        return TOKEN + word(self.place(position, *keys) + offset)


def transfer_from(
    sender: Recipient, source: Recipient, to: Recipient
) -> tuple[CallMessage, list[bytes], dict[int, bytes]]:
    """A call of the token, what it reads, and what it hashes."""
    layout = Layout()
    keys = [
        layout.slot(BALANCES, source),
        layout.slot(BALANCES, to),
        layout.slot(ALLOWANCES, source, sender),
    ]
    return call(sender, source, to, 5), keys, layout.hashed


def test_the_slots_of_a_token_follow_the_sender_and_the_arguments() -> None:
    unseen, keys, _ = transfer_from(DORA, EVE, FRED)
    assert predictor(*transfer_from(ALICE, BOB, CAROL))(unseen) == keys


def test_the_rows_of_a_contract_follow_their_owners() -> None:
    hashed: dict[int, bytes] = {}

    def hash_of(pair: bytes) -> bytes:
        hashed[int.from_bytes(keccak(pair), "big")] = pair
        return keccak(pair)

    keys_of = predictor(call(ALICE, BOB), [b"".join(row_of(TOKEN, BOB, word(5), hash_of))], hashed)
    for owner in (BOB, DORA):
        assert keys_of(call(CAROL, owner)) == [b"".join(row_of(TOKEN, owner, word(5), keccak))]


def test_a_field_of_a_struct_is_found_behind_the_hash() -> None:
    layout = Layout()
    keys = [layout.slot(3, BOB, offset=offset) for offset in (0, 1, 7)]
    found = predictor(call(ALICE, BOB), keys, layout.hashed)(call(ALICE, CAROL))
    assert found == [layout.slot(3, CAROL, offset=offset) for offset in (0, 1, 7)]


def test_a_small_argument_can_be_a_key_but_never_the_position_of_a_variable() -> None:
    """The mapping is at position 7, and the first call is about number 7 in it."""
    layout = Layout()
    keys_of = predictor(call(ALICE, 7), [TOKEN + word(7), layout.slot(7, 7)], layout.hashed)
    assert keys_of(call(ALICE, 9)) == [TOKEN + word(7), layout.slot(7, 9)]


def test_an_account_follows_the_argument_that_names_it() -> None:
    keys_of = predictor(call(ALICE, BOB), [TOKEN + word(1), BOB + word(1)], {})
    assert keys_of(call(ALICE, CAROL)) == [TOKEN + word(1), CAROL + word(1)]


@pytest.mark.parametrize("size", [4, 5, 35, 36, 37, 99])
def test_missing_arguments_count_as_zeros(size: int) -> None:
    seen, keys, hashed = transfer_from(ALICE, BOB, CAROL)
    keys_of, data = predictor(seen, keys, hashed), seen.data[:size]
    assert keys_of(message(DORA, data)) == keys_of(message(DORA, data.ljust(100, b"\0"))) != []


KEYS = st.sampled_from([ALICE, BOB, CAROL, TOKEN]) | st.integers(0, 5)
PLACES = st.tuples(st.integers(0, 5), st.lists(KEYS, max_size=5), st.integers(0, 9))


@given(st.lists(KEYS, max_size=20), st.lists(PLACES, max_size=5), st.binary(max_size=80))
def test_a_call_gets_the_keys_that_it_has_read_and_any_other_call_possible_ones(
    arguments: list[int | bytes], places: list[tuple[int, list[int | bytes], int]], data: bytes
) -> None:
    layout, seen = Layout(), call(ALICE, *arguments)
    slots = [layout.slot(position, *keys, offset=offset) for position, keys, offset in places]
    keys_of = predictor(seen, slots, layout.hashed)
    assert keys_of(seen) == slots
    assert [len(key) for key in keys_of(message(BOB, b"look" + data))] == [52] * len(slots)


FACTORY, CODE_HASH = contract_at(2), keccak(b"the code of a pool")


def pool_of(salt: bytes, hashed: dict[int, bytes]) -> bytes:
    """The address that CREATE2 gives a pool, as a router computes it."""
    outer = b"\xff" + FACTORY + keccak(salt) + CODE_HASH
    hashed.update({int.from_bytes(keccak(each)): each for each in (salt, outer)})
    return keccak(outer)[12:]


def swap(trader, given, taken, fee=None):
    """A swap with Uniswap's v2, or with a fee its v3. The least amount equals the position of the balances."""
    layout, (low, high) = Layout(), sorted((given, taken))
    salt = low + high if fee is None else word(low) + word(high) + word(fee)
    pool = pool_of(salt, layout.hashed)
    keys = [pool + word(8)] + [
        coin + word(layout.place(BALANCES, holder))
        for coin in (given, taken)
        for holder in (trader, pool)
    ]
    return call(trader, 10**18, BALANCES, fee or 0, given, taken), keys, layout.hashed


@pytest.mark.parametrize("fees", [(None, None), (500, 3_000)], ids=["v2", "v3"])
@pytest.mark.parametrize("seen", [(BOB, CAROL), (CAROL, BOB)], ids=["ascending", "descending"])
@pytest.mark.parametrize("other", [(EVE, FRED), (FRED, EVE)], ids=["ascending", "descending"])
def test_a_pool_that_no_call_has_used_follows_from_its_tokens(seen, other, fees) -> None:
    unseen, keys, _ = swap(DORA, *other, fees[1])
    assert predictor(*swap(ALICE, *seen, fees[0]))(unseen) == keys


@pytest.mark.parametrize(
    "preimage_of",
    [
        lambda holder: word(BALANCES) + word(holder),
        lambda holder: holder + bytes.fromhex("87a211a2").rjust(12, b"\0"),
        lambda holder: word(holder) + keccak(b"a namespace"),
    ],
    ids=["Vyper", "Solady", "ERC-7201"],
)
def test_a_balance_is_found_in_the_layouts_of_other_compilers_and_libraries(preimage_of):
    def paying(payee):
        preimage = preimage_of(payee)
        return call(ALICE, BALANCES, payee), [TOKEN + keccak(preimage)], {1: preimage}

    unseen, keys, _ = paying(DORA)
    assert predictor(*paying(BOB))(unseen) == keys


def test_a_payee_is_found_within_the_data_of_an_inner_call():
    def paying(payee):
        layout = Layout()
        sent = message(ALICE, b"exec" + word(TOKEN) + b"send" + word(payee))
        return sent, [layout.slot(BALANCES, payee)], layout.hashed

    unseen, keys, _ = paying(DORA)
    assert predictor(*paying(BOB))(unseen) == keys


@given(st.integers(0, 2_000), st.integers(1, 2**64 - 2))
def test_a_new_contract_follows_its_salt_and_its_constructor_whatever_its_code_repeats(
    repeats: int, salt: int
) -> None:
    def creation(salt: int, owner: Recipient) -> tuple[CallMessage, list[bytes], dict[int, bytes]]:
        code = TOKEN * repeats + b"\xfe" + word(owner)
        hashed = {0: code, 1: create2_preimage(TOKEN, salt, code)}
        return call(ALICE, salt, owner), [create2_address(TOKEN, salt, code)], hashed

    seen, (child,), hashed = creation(salt, BOB)
    finder = Finder(seen, [TOKEN, child], hashed.values())
    number, (unseen, (expected,), _) = finder.account(child), creation(salt + 1, CAROL)
    assert finder.formulas.values(unseen)[number] == expected
