"""Predictions: a call's needs follow from its words and from what the last call of the same function needed."""

from __future__ import annotations

from collections.abc import Callable

import pytest
from hypothesis import given
from hypothesis import strategies as st
from quarkparsec.shard.lanes.access_prediction import PREDICTION_NEEDS_MAX, AccessPredictor

from quarkparsec.chain.rows import row_of
from quarkparsec.chain.transaction import Transaction
from quarkparsec.crypto.keccak import keccak
from quarkparsec.types import Recipient, ShardKey
from quarkparsec.wire.borrowing import Need
from quarkparsec.wire.lanes import Needs
from tests.broker.lock_keys import READ, WRITE, read, write
from tests.shard.neighbours import PEOPLE, contract_at, sign
from tests.simulation.wallet import Wallet

ALICE, BOB, CAROL = PEOPLE[0]
DORA, EVE, FRED = PEOPLE[1]
TOKEN, OTHER = contract_at(1), contract_at(2)
BALANCES, ALLOWANCES = 1, 2
"""The positions of the token's mappings."""
TRANSFER_FROM = bytes.fromhex("23b872dd")


def word(value: int | bytes) -> bytes:
    return value.to_bytes(32, "big") if isinstance(value, int) else value.rjust(32, b"\0")


def call(
    sender: Wallet,
    *arguments: int | bytes,
    to: Recipient | None = TOKEN,
    function: bytes = b"look",
) -> Transaction:
    return sign(sender, 0, to, data=function + b"".join(map(word, arguments)))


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
    sender: Wallet, source: Recipient, to: Recipient, amount: int = 5
) -> tuple[Transaction, Needs, Layout]:
    """A call of the token, what it needs, and what it hashes."""
    layout = Layout()
    needs = (
        *read(TOKEN),
        *write(
            layout.slot(BALANCES, source),
            layout.slot(BALANCES, to),
            layout.slot(ALLOWANCES, source, sender.recipient),
        ),
    )
    return call(sender, source, to, amount, function=TRANSFER_FROM), needs, layout


def test_the_slots_of_a_token_follow_the_sender_and_the_arguments() -> None:
    predictor = AccessPredictor()
    seen, needs, layout = transfer_from(ALICE, BOB.recipient, CAROL.recipient)
    assert predictor.of(seen) == ()
    predictor.learn(seen, needs, layout.hashed)
    unseen, needs, _ = transfer_from(DORA, EVE.recipient, FRED.recipient)
    assert sorted(predictor.of(unseen)) == sorted(needs)


def test_the_rows_of_a_contract_follow_their_owners() -> None:
    def needs_of(owner: Recipient, lock: Callable[..., Needs]) -> tuple[Needs, dict[int, bytes]]:
        hashed: dict[int, bytes] = {}

        def hash_of(pair: bytes) -> bytes:
            hashed[int.from_bytes(keccak(pair), "big")] = pair
            return keccak(pair)

        account, slot = row_of(TOKEN, owner, word(5), hash_of)
        return (*read(account), *lock(account + slot)), hashed

    for lock in (read, write):
        predictor = AccessPredictor()
        predictor.learn(call(ALICE, BOB.recipient), *needs_of(BOB.recipient, lock))
        for owner in (BOB, DORA):
            (account, row), _ = needs_of(owner.recipient, lock)
            found = predictor.of(call(CAROL, owner.recipient))
            assert sorted(found) == sorted(lock(account.key, row.key))


def test_a_member_of_a_struct_is_found_behind_the_hash() -> None:
    predictor, layout = AccessPredictor(), Layout()
    needs = read(*[layout.slot(3, BOB.recipient, offset=offset) for offset in (0, 1, 7)])
    predictor.learn(call(ALICE, BOB.recipient), needs, layout.hashed)
    wanted = read(*[layout.slot(3, CAROL.recipient, offset=offset) for offset in (0, 1, 7)])
    assert sorted(predictor.of(call(ALICE, CAROL.recipient))) == sorted(wanted)


def test_a_small_argument_can_be_a_key_but_never_the_position_of_a_variable() -> None:
    """The mapping is at position 7, and the first call is about number 7 in it."""
    predictor, layout = AccessPredictor(), Layout()
    needs = read(TOKEN + word(7), layout.slot(7, 7))
    predictor.learn(call(ALICE, 7), needs, layout.hashed)
    assert sorted(predictor.of(call(ALICE, 9))) == sorted(read(TOKEN + word(7), layout.slot(7, 9)))


def test_a_fixed_account_is_sought_where_it_was_and_others_at_home() -> None:
    predictor, away = AccessPredictor(), ShardKey(0x33)
    needs = [Need(OTHER, away, READ), Need(BOB.recipient, away, WRITE)]
    predictor.learn(call(ALICE, BOB.recipient), needs, {})
    found = predictor.of(call(ALICE, CAROL.recipient))
    assert sorted(found) == sorted([Need(OTHER, away, READ), *write(CAROL.recipient)])


def test_each_function_of_each_contract_has_its_own_prediction() -> None:
    predictor = AccessPredictor()
    predictor.learn(call(ALICE), read(OTHER), {})
    predictor.learn(call(ALICE, to=None), read(TOKEN), {})
    assert predictor.of(call(BOB)) == read(OTHER)
    assert predictor.of(call(BOB, to=None)) == read(TOKEN)
    assert predictor.of(call(ALICE, function=b"else")) == predictor.of(call(ALICE, to=OTHER)) == ()


def test_the_latest_call_replaces_what_earlier_ones_have_taught() -> None:
    predictor = AccessPredictor()
    for needs in (read(OTHER), write(OTHER), read(DORA.recipient), ()):
        predictor.learn(call(ALICE), needs, {})
        assert predictor.of(call(ALICE)) == needs


def test_a_call_that_needs_too_much_teaches_nothing() -> None:
    predictor = AccessPredictor()
    needs = read(*[OTHER + word(slot) for slot in range(PREDICTION_NEEDS_MAX + 1)])
    predictor.learn(call(ALICE), needs[1:], {})
    predictor.learn(call(ALICE), needs, {})
    assert predictor.of(call(ALICE)) == needs[1:]


@pytest.mark.parametrize("size", [4, 5, 35, 36, 37, 99])
def test_missing_arguments_count_as_zeros(size: int) -> None:
    predictor = AccessPredictor()
    seen, needs, layout = transfer_from(ALICE, BOB.recipient, CAROL.recipient)
    predictor.learn(seen, needs, layout.hashed)
    short = sign(DORA, 0, TOKEN, data=seen.data[:size])
    padded = sign(DORA, 0, TOKEN, data=seen.data[:size].ljust(100, b"\0"))
    assert predictor.of(short) == predictor.of(padded) != ()


ACCOUNTS = [wallet.recipient for wallet in (ALICE, BOB, CAROL, DORA)] + [OTHER]
KEYS = st.sampled_from(ACCOUNTS) | st.integers(0, 5)
PLACES = st.tuples(st.integers(0, 5), st.lists(KEYS, max_size=5), st.integers(0, 9))


@given(
    arguments=st.lists(KEYS, max_size=20),
    accounts=st.sets(st.sampled_from(ACCOUNTS)),
    places=st.lists(PLACES, max_size=5),
    data=st.binary(max_size=80),
)
def test_a_call_is_prediction_what_it_has_needed_and_any_other_call_something_possible(
    arguments: list[int | bytes],
    accounts: set[Recipient],
    places: list[tuple[int, list[int | bytes], int]],
    data: bytes,
) -> None:
    predictor, layout = AccessPredictor(), Layout()
    slots = {layout.slot(position, *keys, offset=offset) for position, keys, offset in places}
    needs = sorted(read(*slots) + write(*accounts))
    seen = call(ALICE, *arguments)
    predictor.learn(seen, needs, layout.hashed)
    assert sorted(predictor.of(seen)) == needs
    other = predictor.of(sign(BOB, 0, TOKEN, data=seen.data[:4] + data))
    assert [len(need.key) for need in other] == [len(need.key) for need in predictor.of(seen)]
