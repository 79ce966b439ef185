"""What abandoned runs count as, and when a transaction has missed too often."""

import pytest

from quarkparsec.shard.candidate import (
    HEAVY_GAS_MIN,
    HEAVY_RUN_MISSES,
    MISSES_MAX,
    REPEATED_MISSES,
    Candidate,
)
from tests.broker.lock_keys import read
from tests.shard.cluster_of_one import ALICE, ANY_KEY, BOB

NEEDS = read(BOB.recipient)


def candidate(**known):
    return Candidate(ALICE.sign(0, BOB.recipient, 1), ANY_KEY, **known)


@pytest.mark.parametrize(
    ("before", "gas_used", "more"),
    [(1, HEAVY_GAS_MIN - 1, 1), (1, HEAVY_GAS_MIN, HEAVY_RUN_MISSES), (0, HEAVY_GAS_MIN, 1)],
)
def test_a_heavy_run_counts_as_several_misses_unless_it_is_the_first(before, gas_used, more):
    assert candidate(misses=before).abandoned(gas_used, NEEDS).misses == before + more


@pytest.mark.parametrize(("needs", "misses"), [(NEEDS, REPEATED_MISSES), ((), MISSES_MAX)])
def test_a_transaction_that_lacks_nothing_keeps_missing_only_once_it_needs_a_turn(needs, misses):
    assert not candidate(needs=needs, misses=misses - 1).keeps_missing
    assert candidate(needs=needs, misses=misses).keeps_missing
