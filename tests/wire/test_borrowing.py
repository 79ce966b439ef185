"""The keys of what a transaction needs from other shards."""

from random import Random

import pytest

from quarkparsec.types import Recipient, ShardKey, Slot
from quarkparsec.wire.borrowing import Need, code_key_of, is_slot

WHO, OTHER = Recipient(b"\xaa" * 20), Recipient(b"\xaa" * 19 + b"\xab")
SLOT = Slot(b"\xff" * 32)
KEYS = {"an account": WHO, "a slot": WHO + SLOT, "a code": code_key_of(WHO)}


@pytest.mark.parametrize("name", KEYS)
def test_every_key_begins_with_its_account(name: str) -> None:
    assert Need(KEYS[name], ShardKey(1)).recipient == WHO
    assert is_slot(KEYS[name]) == (name == "a slot")


def test_the_needs_of_an_account_are_next_to_each_other_in_order() -> None:
    keys = [*KEYS.values(), OTHER, OTHER + SLOT]
    needs = [Need(key, ShardKey(9 - len(key) % 3)) for key in keys]
    Random(1).shuffle(needs)
    assert [need.recipient for need in sorted(needs)] == [WHO] * 3 + [OTHER] * 2
