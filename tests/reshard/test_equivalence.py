"""A transaction has the same result before a split, after it, and at every point of the sweep."""

from typing import NamedTuple
from unittest.mock import patch

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from quarkparsec.chain.transaction import Transaction
from quarkparsec.state import visibility
from quarkparsec.types import Recipient
from tests.reshard import programs
from tests.reshard.scenery import entries
from tests.reshard.shards import Ending, Shards
from tests.reshard.signing import Intent
from tests.settings import amount

pytestmark = pytest.mark.quick(promise="shards double while the cluster runs")

ROUNDS = amount("RESHARD_ROUNDS", 60, quick=10, gate=60)


class Run(NamedTuple):
    """The transactions that an unsplit cluster executed, and their results."""

    shards: Shards
    executed: list[tuple[Intent, Transaction, Ending]]


class Split(NamedTuple):
    """When the shards are split, and how fast they are swept."""

    before: int
    """The index of the transaction after the split."""
    entries: int
    """The number of entries swept per block; 0 means that the sweep never starts."""
    times: int


def run_whole(shards: Shards, wanted: list[Intent]) -> Run:
    """Execute all transactions that can be executed."""
    executed = []
    for intent in wanted:
        transaction = shards.sign(intent)
        ending = shards.send(transaction, intent)
        if ending is not None:
            executed.append((intent, transaction, ending))
    return Run(shards, executed)


def check_split(shards: Shards, whole: Run, split: Split) -> None:
    """Check that a split between transactions changes neither their results nor the state that they leave."""
    with patch.object(visibility, "SWEEP_ENTRIES_MAX", split.entries):
        for index, (intent, transaction, ending) in enumerate(whole.executed):
            if index == split.before:
                for _ in range(split.times):
                    shards.split()
            assert shards.send(transaction, intent) == ending, (index, intent)
    assert shards.own() == whole.shards.own()


SPLITS = st.builds(
    Split, st.integers(0, 6), st.sampled_from([0, 1, 3, 1_000]), st.sampled_from([1, 1, 2])
)


@settings(max_examples=ROUNDS, deadline=None, suppress_health_check=list(HealthCheck))
@given(st.data(), st.sampled_from([1, 2]), programs.codes(), programs.programs(), SPLITS)
def test_random_programs_have_the_same_results_whenever_shards_split(
    data: st.DataObject,
    count: int,
    codes: dict[Recipient, bytes],
    vault: bytes,
    split: Split,
) -> None:
    wanted = data.draw(st.lists(programs.intents(has_abroad=count > 1), min_size=1, max_size=12))
    shards = Shards(count, entries(codes, vault, has_abroad=count > 1))
    whole = run_whole(shards.copy(), wanted)
    check_split(shards, whole, split)
