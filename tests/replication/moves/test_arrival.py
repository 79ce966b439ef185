"""An incomplete copy can be discarded at any time. A complete one is kept until the master decides."""

from typing import Any

import pytest

from quarkparsec.replication.moves.arrival import (
    Adopt,
    Arrival,
    Complete,
    Copy,
    CopyHasFailed,
    CopyIsClose,
    CopyIsComplete,
    Discard,
    Empty,
    MasterDown,
    MasterUp,
    SendReport,
    ShardsAssigned,
    Whole,
)
from quarkparsec.types import Hash32, ShardId
from quarkparsec.wire.moves import (
    Arrived,
    CompleteCopy,
    CopyCaughtUp,
    EndMove,
    FetchShard,
    MoveFailed,
    MoveId,
)

SHARD = ShardId(3)
ID, OTHER = MoveId(2, 5), MoveId(3, 1)
LAST = Hash32(b"\x22" * 32)
WAY = (
    FetchShard(SHARD, ID, "slave-0"),
    CopyIsClose(ID),
    CompleteCopy(SHARD, ID, LAST),
    CopyIsComplete(ID),
)


def arrival(steps: int) -> Arrival:
    """An arrival after this many steps."""
    made = Arrival()
    for event in WAY[:steps]:
        made.step(event)
    return made


def test_a_copy_becomes_the_shard_when_the_topology_says_so() -> None:
    made = Arrival()
    effects = [made.step(event) for event in (*WAY, ShardsAssigned(frozenset({SHARD})))]
    assert effects == [
        [Copy(SHARD, ID, "slave-0")],
        [SendReport(CopyCaughtUp(SHARD, ID))],
        [Complete(SHARD, ID, LAST)],
        [SendReport(Arrived(SHARD, ID))],
        [Adopt(SHARD, ID)],
    ]
    assert made.state == Empty()


@pytest.mark.parametrize(
    ("steps", "end"), [*((steps, EndMove(SHARD, ID)) for steps in (1, 2, 3)), (3, MasterDown())]
)
def test_an_incomplete_copy_is_discarded_when_its_move_ends(steps: int, end: Any) -> None:
    made = arrival(steps)
    assert made.step(end) == [Discard(SHARD, ID)]
    assert made.state == Empty()


@pytest.mark.parametrize("steps", [1, 2, 3])
def test_a_failed_copy_is_discarded_and_reported(steps: int) -> None:
    failed = [SendReport(MoveFailed(SHARD, ID, "no room")), Discard(SHARD, ID)]
    assert arrival(steps).step(CopyHasFailed(ID, "no room")) == failed


@pytest.mark.parametrize(
    ("steps", "repeated"), [(1, []), (2, [SendReport(CopyCaughtUp(SHARD, ID))])]
)
def test_a_copy_outlasts_its_master_until_the_cutover(steps, repeated):
    made = arrival(steps)
    assert made.step(MasterDown()) == []
    assert made.step(MasterUp()) == repeated
    assert made.state == arrival(steps).state


def test_a_complete_copy_survives_a_lost_connection_and_is_reported_again() -> None:
    made = arrival(4)
    assert made.step(MasterDown()) == []
    assert made.step(CopyHasFailed(ID, "late")) == []
    assert made.step(ShardsAssigned(frozenset({ShardId(1)}))) == []
    assert made.step(MasterUp()) == [SendReport(Arrived(SHARD, ID))]
    assert made.step(EndMove(SHARD, ID)) == [Discard(SHARD, ID)]


def test_a_complete_copy_survives_a_restart() -> None:
    made = Arrival(Whole(SHARD, ID))
    assert made.step(MasterUp()) == [SendReport(Arrived(SHARD, ID))]
    assert made.step(ShardsAssigned(frozenset({SHARD}))) == [Adopt(SHARD, ID)]


def test_events_of_another_move_are_ignored() -> None:
    made = arrival(1)
    for event in (
        EndMove(SHARD, OTHER),
        CopyIsClose(OTHER),
        CopyIsComplete(OTHER),
        CopyHasFailed(OTHER, ""),
    ):
        assert made.step(event) == []
    assert made.step(CopyIsClose(ID)) == [SendReport(CopyCaughtUp(SHARD, ID))]


@pytest.mark.parametrize("steps", [1, 2, 3, 4])
def test_a_new_move_replaces_a_forgotten_one(steps: int) -> None:
    effects = arrival(steps).step(FetchShard(ShardId(1), OTHER, "slave-2"))
    assert effects == [Discard(SHARD, ID), Copy(ShardId(1), OTHER, "slave-2")]


@pytest.mark.parametrize("event", [MasterUp(), MasterDown(), ShardsAssigned(frozenset({SHARD}))])
def test_without_a_move_nothing_happens(event: Any) -> None:
    assert Arrival().step(event) == []
