"""What abandoned runs count as, and when a transaction has missed too often."""

import pytest

from quarkparsec.shard.candidate import (
    DELAYS_MAX,
    HEAVY_GAS_MIN,
    HEAVY_RUN_MISSES,
    MISSES_MAX,
    REPEATED_MISSES,
    SETBACKS_MAX,
    Candidate,
    Stage,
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
    assert not candidate().counted(needs=needs, misses=misses - 1).is_ranked
    assert candidate().counted(needs=needs, misses=misses).is_ranked


@pytest.mark.parametrize(
    ("stage", "counts", "after"),
    [
        (Stage.ORDINARY, {"delays": DELAYS_MAX - 1}, Stage.ORDINARY),
        (Stage.ORDINARY, {"delays": DELAYS_MAX}, Stage.WANTS_TURN),
        (Stage.WANTS_TURN, {"misses": REPEATED_MISSES, "needs": NEEDS}, Stage.WANTS_TURN),
        (Stage.WANTS_TURN, {"misses": MISSES_MAX}, Stage.NEEDS_TURN),
        (Stage.NEEDS_TURN, {"setbacks": SETBACKS_MAX - 1}, Stage.NEEDS_TURN),
        (Stage.NEEDS_TURN, {"setbacks": SETBACKS_MAX}, Stage.DROPPED),
    ],
)
def test_counts_lead_to_later_stages_and_never_back(stage, counts, after):
    assert candidate(stage=stage).counted(**counts).stage is after


def test_a_call_that_gets_its_final_key_tries_the_batches_again_but_stays_ranked():
    assert candidate().counted(misses=MISSES_MAX).pinned(7).counted().stage is Stage.RANKED
