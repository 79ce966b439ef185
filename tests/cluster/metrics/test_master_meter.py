"""Only committed epochs have a time, and each aborted attempt counts once."""

from pathlib import Path
from unittest.mock import Mock

import pytest

from cluster.metrics.exposition import expose
from cluster.metrics.master_meter import MasterMeter
from quarkparsec.root.states import AwaitingLane, AwaitingSeals, Between, State, WritingRootBlock
from tests.cluster.metrics.queries import Scrape

WRITING = WritingRootBlock(Mock(participants=(0,)), 1)
EMPTY = WritingRootBlock(Mock(participants=()), 2)


def lane(number: int, attempt: int = 0) -> State:
    return AwaitingLane(Mock(round=attempt), number, {})


def seal(attempt: int = 0) -> State:
    return AwaitingSeals(Mock(round=attempt), {}, {}, {}, {}, {}, {})


def after(*states: State | None) -> Scrape:
    """Each state lasts a second, and then the shards have applied the last block. None begins a new term."""
    meter = MasterMeter(Path("master-0"))
    for now_s, state in enumerate(states):
        if state is None:
            meter.begin_term()
        else:
            meter.follow(now_s, state, lambda: False)
    meter.follow(len(states), Between(), lambda: True)
    return Scrape(expose(meter.measure()).decode())


def test_each_phase_has_its_own_time() -> None:
    found = after(Between(), lane(1), lane(1), lane(3), seal(), WRITING, Between(), Between())
    phases = {"in_shard": 2, "tickets": 0, "transfers": 1, "seal": 1, "commit": 1, "apply": 2}
    assert found.by("phase", "epoch_phase_seconds_sum") == phases
    assert (found.total("epoch_seconds_sum"), found.total("epochs_aborted_total")) == (5, 0)


@pytest.mark.parametrize(
    ("states", "aborted", "spent_s"),
    [
        ([lane(1), seal(), Between()], 1, 0),
        ([lane(1), lane(2), lane(1, 1), lane(1, 2), seal(2), WRITING], 2, 3),
        ([lane(1), seal(), EMPTY], 1, 1),
        ([lane(1), seal(), WRITING, EMPTY], 0, 4),
        ([lane(1), seal(), WRITING, None], 0, 0),
    ],
)
def test_an_attempt_without_a_commit_has_no_time(
    states: list[State | None], aborted: int, spent_s: int
) -> None:
    found = after(*states)
    assert found.total("epochs_aborted_total") == aborted
    assert found.total("epoch_seconds_sum") == spent_s
