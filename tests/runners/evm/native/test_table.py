"""The host's table finds each key's row, and chosen keys can't crowd a bucket."""

import random
from collections import Counter

import pytest

from quarkparsec.kernels.running import new_instance
from quarkparsec.runners.evm.native.table import ACCOUNT, SEED_BYTES, SLOT, TRANSIENT_SLOT, Table


def seeded(seed):
    table = new_instance(Table)
    table.seed(random.Random(seed).randbytes(SEED_BYTES))
    return table


@pytest.mark.parametrize(
    "secret", [bytes(SEED_BYTES), b"\xff" * SEED_BYTES, bytes(range(SEED_BYTES))]
)
def test_each_key_keeps_its_row_until_the_table_is_emptied(secret):
    table = new_instance(Table)
    table.seed(secret)
    keys = [(kind, bytes(51) + bytes((n,))) for kind in (SLOT, TRANSIENT_SLOT) for n in range(20)]
    keys += [(ACCOUNT, bytes(20)), (SLOT, b"\xff" * 52)]
    for order in (keys, keys[::-1]):
        table.empty()
        assert [table.find(*key) for key in order * 2] == [*range(len(keys))] * 2


def test_slots_that_collide_under_one_secret_are_spread_under_others():
    known, dice = seeded(0), random.Random(1)
    low, high = {}, {}
    for number in range(
        1_500
    ):  # the hash adds up what the parts of a key give, so halves can be paired
        for found, key in ((low, number.to_bytes(52)), (high, (number << 64).to_bytes(52))):
            found[known.bucket_of(SLOT, key)] = int.from_bytes(key)
    paired = [(low[at] + high[-at % 2**15]).to_bytes(52) for at in low if -at % 2**15 in high]
    patterned = [(number << shift).to_bytes(52) for number in range(1, 64) for shift in (0, 250)]
    assert len({known.bucket_of(SLOT, key) for key in paired}) <= 3 < 30 < len(paired)
    for _ in range(3):
        other = seeded(dice.random())
        assert max(Counter(other.bucket_of(SLOT, key) for key in paired + patterned).values()) <= 3
