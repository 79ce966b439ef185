"""Whatever transactions do to accounts of all shards, the result is that of a node with a single journal."""

from collections.abc import Callable
from typing import Any, Final

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from quarkparsec.state.account import delegate_of
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.state.journal import Journal
from quarkparsec.types import Recipient, ShardKey, home_key
from tests.state.shards import Shards
from tests.state.words import CODES, slot

SHARD_COUNT: Final = 3 + 1
KEYS: Final = [ShardKey(number) for number in (0, 1, 2, 5)]
"""Two of them belong to the same shard."""


def recipient(number: int, home: int) -> Recipient:
    return Recipient(number.to_bytes(16, "big") + home.to_bytes(4, "big"))


USERS: Final = [recipient(1, home) for home in range(3)]
CONTRACTS: Final = [recipient(2, home) for home in range(3)]
FREE: Final = [recipient(3, home) for home in range(3)]
"""Addresses without an account, at which contracts may be created."""

ACCOUNTS: Final = {
    **{who: GenesisEntry(home_key(who), 0, 100, b"", {}) for who in USERS},
    **{who: GenesisEntry(home_key(who), 1, 10, CODES[0], {slot(1): 7}) for who in CONTRACTS[1:]},
    CONTRACTS[0]: GenesisEntry(home_key(CONTRACTS[0]), 1, 0, CODES[1], {}),
}

Step = tuple[str, Recipient, Recipient, int]


def is_contract(journal: Journal, who: Recipient) -> bool:
    return journal.has_code(who) and delegate_of(journal.code(who)) is None


class Program:
    """Does what the EVM would do: it looks at what it touches, and leaves out what isn't possible."""

    def __init__(self, steps: list[Step]) -> None:
        self.steps: Final = steps

    def __call__(self, journal: Journal) -> list[Any]:
        doomed: list[Recipient] = []
        seen = [self._take(journal, step, doomed) for step in self.steps]
        for who in dict.fromkeys(doomed):
            if journal.entry(who).created:
                journal.destroy(who)
        return seen

    def _take(self, journal: Journal, step: Step, doomed: list[Recipient]) -> Any:
        name, one, other, number = step
        journal.make_warm(one)
        if name == "fail":
            checkpoint = journal.begin()
            seen = [self._take(journal, (each, one, other, number), []) for each in ACTIONS]
            journal.rollback(checkpoint)
            return seen
        if name == "doom":
            doomed.append(one)
            return None
        return ACTIONS[name](journal, one, other, number)


def pay(journal: Journal, one: Recipient, other: Recipient, amount: int) -> int:
    journal.make_warm(other)
    amount = min(amount, journal.entry(one).balance)
    journal.add_balance(one, -amount)
    journal.add_balance(other, amount)
    return amount


def read(journal: Journal, one: Recipient, _: Recipient, number: int) -> Any:
    if not is_contract(journal, one):
        return journal.is_dead(one)
    journal.make_warm(one + slot(number % 4))
    return journal.storage(one, slot(number % 4)), journal.original_storage(one, slot(number % 4))


def write(journal: Journal, one: Recipient, _: Recipient, number: int) -> None:
    if is_contract(journal, one):
        journal.make_warm(one + slot(number % 4))
        journal.set_storage(one, slot(number % 4), number // 4)


def look(journal: Journal, one: Recipient, _: Recipient, __: int) -> Any:
    return journal.code(one), journal.code_hash(one)


def count(journal: Journal, one: Recipient, _: Recipient, __: int) -> int:
    if not is_contract(journal, one):
        journal.set_nonce(one, journal.entry(one).nonce + 1)
    return journal.entry(one).nonce


def create(journal: Journal, one: Recipient, _: Recipient, number: int) -> bool:
    is_free = one not in USERS and journal.is_free(one)
    if is_free:
        journal.create_contract(one)
        journal.set_nonce(one, 1)
        journal.set_storage(one, slot(1), number)
        if number % 3:
            journal.set_code(one, CODES[number % 2])
    return is_free


def delegate(journal: Journal, one: Recipient, _: Recipient, number: int) -> None:
    if one in USERS:
        journal.set_code(one, CODES[2] if number % 2 else b"")


ACTIONS: Final[dict[str, Callable[[Journal, Recipient, Recipient, int], Any]]] = {
    "pay": pay,
    "read": read,
    "write": write,
    "look": look,
    "count": count,
    "create": create,
    "delegate": delegate,
}

recipients = st.sampled_from([*USERS, *CONTRACTS, *FREE])
steps = st.tuples(
    st.sampled_from([*ACTIONS, "fail", "doom"]), recipients, recipients, st.integers(0, 20)
)
transactions = st.tuples(st.sampled_from(KEYS), st.lists(steps, min_size=1, max_size=6))


@pytest.mark.slow
@settings(max_examples=200)
@given(st.lists(st.lists(transactions, max_size=4), min_size=1, max_size=3))
def test_all_shards_together_are_like_one_node(epochs: list[list[Any]]) -> None:
    one, several = Shards(1, ACCOUNTS), Shards(SHARD_COUNT, ACCOUNTS)
    for epoch in epochs:
        for frame_key, program in epoch:
            expected = one.run(frame_key, Program(program))
            assert several.run(frame_key, Program(program)) == expected
        one.end_epoch()
        several.end_epoch()
        assert several.supply == one.supply
        for who in (*USERS, *CONTRACTS, *FREE):
            assert several.account(who) == one.account(who), who.hex()
            assert several.storage(who, slot(1)) == one.storage(who, slot(1))
