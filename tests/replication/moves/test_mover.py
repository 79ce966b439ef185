"""The master moves one shard at a time. If anything fails before the topology is written, the shard stays where it
is."""

from typing import Any

import pytest

from quarkparsec.errors import Rejected
from quarkparsec.primitives.effects import Tick, WakeAt
from quarkparsec.replication.moves.mover import (
    MOVE_CUTOVER_MS,
    MOVE_DEFERRAL_MS,
    MOVE_DELAY_MS,
    MOVE_LEADERS_MAX,
    MOVE_RETRY_MS,
    MOVE_SILENCE_MS,
    MOVE_STALL_MS,
    Mover,
)
from quarkparsec.replication.moves.plan import SHARDS_PER_SLAVE_MAX
from quarkparsec.replication.moves.states import (
    AwaitingArrival,
    AwaitingCopy,
    AwaitingHold,
    Dismiss,
    Drain,
    HoldShard,
    NoMove,
    Rearrange,
    RejectedByRoot,
    ReleaseShard,
    Reported,
    SendOrder,
    SlaveDown,
    SlaveUp,
    WritingTopology,
)
from quarkparsec.root.shard_tracker import REJOIN_MS
from quarkparsec.root.states import Held, Rearranged
from quarkparsec.root.topology import Move, SlavePlace, Topology, alone, first_topology
from quarkparsec.types import Hash32, ShardId
from quarkparsec.wire.moves import (
    Arrived,
    CompleteCopy,
    CopyCaughtUp,
    CopyProgress,
    EndMove,
    FetchShard,
    MoveFailed,
    MoveId,
    MoveStage,
)

A, B, C = "slave-0", "slave-1", "slave-2"
PLACES = tuple(SlavePlace(name, "localhost", port) for port, name in enumerate((A, B, C)))
TOPOLOGY = first_topology(PLACES[:2], 4).joined(PLACES[2])
"""Slave A holds shards 0 and 2, B holds 1 and 3, and C none."""
SHARD = ShardId(2)
ID = MoveId(7, 1)
LAST = Hash32(b"\x11" * 32)
TO_C = Move(SHARD, C)


class Scene:
    """A mover and its latest effects."""

    def __init__(self, topology: Topology = TOPOLOGY) -> None:
        self.mover = Mover(7, topology)
        self.topology = topology
        for slave in topology.slaves:
            self.mover.step(0, SlaveUp(slave.name))

    def begin(self, move: Move = TO_C) -> list[Any]:
        return self.mover.begin(0, move)

    def hear(self, name: str, report: Any, now_ms: int = 0) -> list[Any]:
        return self.mover.step(now_ms, Reported(name, report))

    def bring_to(self, state: type) -> None:
        """Start a move, and continue until it reaches this state."""
        self.begin()
        ways = (
            lambda: self.hear(C, CopyCaughtUp(SHARD, ID)),
            lambda: self.mover.step(0, Held(SHARD, LAST)),
            lambda: self.hear(C, Arrived(SHARD, ID)),
        )
        for way in ways:
            if isinstance(self.mover.state, state):
                return
            way()
        assert isinstance(self.mover.state, state)

    def write(self, topology: Topology) -> list[Any]:
        return self.mover.step(0, Rearranged(topology))


def told(effects: list[Any]) -> list[tuple[str, type]]:
    return [(each.name, type(each.order)) for each in effects if isinstance(each, SendOrder)]


def test_a_move_ends_when_the_topology_is_written() -> None:
    scene = Scene()
    assert SendOrder(C, FetchShard(SHARD, ID, A)) in scene.begin()
    assert HoldShard(SHARD) in scene.hear(C, CopyCaughtUp(SHARD, ID))
    assert scene.mover.step(0, Held(SHARD, LAST)) == [SendOrder(C, CompleteCopy(SHARD, ID, LAST))]
    assert scene.hear(C, Arrived(SHARD, ID)) == [Rearrange(TO_C)]
    assert scene.mover.under_way == "shard 2 is moving to slave-2"
    assert scene.write(TOPOLOGY.moved(TO_C)) == []
    assert scene.mover.under_way == ""
    assert scene.mover.statuses[-1].stage is MoveStage.DONE


@pytest.mark.parametrize(
    ("state", "liar", "report"),
    [
        (AwaitingCopy, A, CopyCaughtUp(SHARD, ID)),
        (AwaitingCopy, B, MoveFailed(SHARD, ID, "no")),
        (AwaitingArrival, A, Arrived(SHARD, ID)),
        (AwaitingArrival, "slave-7", Arrived(SHARD, ID)),
    ],
)
def test_only_reports_of_the_slave_concerned_count(state: type, liar: str, report: Any) -> None:
    scene = Scene()
    scene.bring_to(state)
    before = scene.mover.state
    assert scene.hear(liar, report) == []
    assert scene.mover.state == before


def test_a_move_can_be_cancelled_until_its_topology_is_being_written():
    early, late = Scene(), Scene()
    early.bring_to(AwaitingArrival)
    assert ReleaseShard(SHARD) in early.mover.cancel(0, "no")
    assert (early.mover.under_way, early.mover.statuses[-1].reason) == ("", "no")
    late.bring_to(WritingTopology)
    assert late.mover.cancel(0, "no") == []
    assert late.mover.under_way


def test_progress_is_reported_and_postpones_the_timeout() -> None:
    scene = Scene()
    scene.begin()
    almost = MOVE_SILENCE_MS - 1
    scene.hear(C, CopyProgress(SHARD, ID, MoveStage.VERIFYING, 10, 1_000, 2_000), almost)
    scene.mover.step(MOVE_SILENCE_MS, Tick())
    status = scene.mover.statuses[-1]
    assert (status.stage, status.rows, status.size_bytes, status.total_bytes) == (
        MoveStage.VERIFYING,
        10,
        1_000,
        2_000,
    )
    assert isinstance(scene.mover.state, AwaitingCopy)


@pytest.mark.parametrize(
    ("move", "words"),
    [
        (Move(ShardId(4), C), "there is no shard 4; the cluster has 4 shards"),
        (Move(SHARD, "slave-9"), "there is no slave slave-9"),
        (Move(SHARD, A), "shard 2 is already on slave-0"),
    ],
)
def test_an_impossible_move_is_refused_and_changes_nothing(move: Move, words: str) -> None:
    scene = Scene()
    with pytest.raises(Rejected, match=words):
        scene.begin(move)
    assert scene.mover.under_way == ""
    scene.begin()


@pytest.mark.parametrize(
    ("gone", "words"),
    [(C, "slave-2 isn't connected"), (A, "slave-0, which holds shard 2, isn't connected")],
)
def test_both_slaves_of_a_move_must_be_connected(gone: str, words: str) -> None:
    scene = Scene()
    scene.mover.step(0, SlaveDown(gone))
    with pytest.raises(Rejected, match=words):
        scene.begin()


def test_a_full_slave_gets_no_more_shards() -> None:
    holders = (A, *[C] * SHARDS_PER_SLAVE_MAX)
    scene = Scene(Topology(1, PLACES, alone(holders)))
    with pytest.raises(Rejected, match="slave-2 is full: it holds 128 shards"):
        scene.begin(Move(ShardId(0), C))


def test_only_one_move_or_drain_runs_at_a_time() -> None:
    scene = Scene()
    scene.begin()
    with pytest.raises(Rejected, match="shard 2 is moving to slave-2; wait until that is done"):
        scene.begin(Move(ShardId(1), C))
    with pytest.raises(Rejected, match="wait until that is done"):
        scene.mover.dismiss(0, B)


@pytest.mark.parametrize("gone", [A, C])
@pytest.mark.parametrize("event", [SlaveDown, SlaveUp])
def test_a_lost_connection_ends_a_move_before_the_write(gone: str, event: type) -> None:
    scene = Scene()
    scene.bring_to(AwaitingArrival)
    effects = scene.mover.step(0, event(gone))
    assert told(effects) == [(A, EndMove), (C, EndMove)]
    assert ReleaseShard(SHARD) in effects
    assert scene.mover.statuses[-1].reason == f"the connection to {gone} was lost"
    assert isinstance(scene.mover.state, NoMove)


def test_another_slaves_lost_connection_does_not_end_a_move() -> None:
    scene = Scene()
    scene.bring_to(AwaitingArrival)
    assert scene.mover.step(0, SlaveDown(B)) == []


def test_a_move_cannot_end_while_the_topology_is_written() -> None:
    scene = Scene()
    scene.bring_to(WritingTopology)
    assert scene.mover.step(0, SlaveDown(A)) == []
    assert scene.mover.step(10**9, Tick()) == []
    assert scene.hear(C, MoveFailed(SHARD, ID, "no")) == []
    assert scene.hear(C, Arrived(SHARD, ID)) == []
    assert isinstance(scene.mover.state, WritingTopology)


def test_another_change_of_the_topology_does_not_complete_a_move() -> None:
    scene = Scene()
    scene.bring_to(WritingTopology)
    scene.write(TOPOLOGY.joined(SlavePlace("slave-3", "localhost", 9)))
    assert isinstance(scene.mover.state, WritingTopology)


def test_a_copy_without_progress_times_out() -> None:
    scene = Scene()
    scene.begin()
    effects = scene.mover.step(MOVE_SILENCE_MS, Tick())
    assert told(effects) == [(A, EndMove), (C, EndMove)]
    assert not any(isinstance(each, ReleaseShard) for each in effects)
    assert scene.mover.statuses[-1].reason == "slave-2 didn't report in time"


def test_a_cutover_has_a_time_limit() -> None:
    scene = Scene()
    scene.begin()
    scene.hear(C, CopyCaughtUp(SHARD, ID), 1_000)
    assert scene.mover.step(1_000, Tick()) == [WakeAt(1_000 + MOVE_CUTOVER_MS)]
    effects = scene.mover.step(1_000 + MOVE_CUTOVER_MS, Tick())
    assert ReleaseShard(SHARD) in effects
    assert (
        scene.mover.statuses[-1].reason
        == "timed out waiting for the shard to pause for the cutover"
    )


@pytest.mark.parametrize("state", [AwaitingCopy, AwaitingArrival])
def test_a_failed_move_has_the_slaves_reason(state: type) -> None:
    scene = Scene()
    scene.bring_to(state)
    scene.hear(C, MoveFailed(SHARD, ID, "the disk is full"))
    status = scene.mover.statuses[-1]
    assert (status.stage, status.reason) == (MoveStage.FAILED, "the disk is full")


def test_a_refusal_by_the_root_machine_ends_a_move() -> None:
    scene = Scene()
    scene.bring_to(WritingTopology)
    assert ReleaseShard(SHARD) in scene.mover.step(0, RejectedByRoot("no"))
    assert scene.mover.statuses[-1].reason == "no"


def test_a_report_of_an_old_move_is_answered_by_its_end() -> None:
    scene = Scene()
    old = MoveId(6, 3)
    assert scene.hear(C, Arrived(SHARD, old)) == [SendOrder(C, EndMove(SHARD, old))]
    assert scene.hear(C, MoveFailed(SHARD, old, "")) == []


def test_a_report_that_agrees_with_the_topology_needs_no_answer() -> None:
    scene = Scene(TOPOLOGY.moved(TO_C))
    old = MoveId(6, 3)
    assert scene.hear(C, Arrived(SHARD, old)) == []


def test_a_drained_slaves_shards_go_to_the_slaves_with_the_fewest() -> None:
    scene = Scene()
    effects = scene.mover.dismiss(0, A)
    assert told(effects) == [(C, FetchShard)]
    assert scene.mover.under_way == "slave-0 is being drained"
    topology = TOPOLOGY
    for number, (shard_id, target) in enumerate(((0, C), (2, C)), start=1):
        shard, move_id = ShardId(shard_id), MoveId(7, number)
        scene.hear(target, CopyCaughtUp(shard, move_id))
        scene.mover.step(0, Held(shard, LAST))
        scene.hear(target, Arrived(shard, move_id))
        topology = topology.moved(Move(shard, target))
        effects = scene.write(topology)
    assert effects == [Dismiss(A)]
    scene.write(topology.left(A))
    assert scene.mover.drain == Drain(A, True, "")
    assert scene.mover.under_way == ""


def test_a_drain_ends_with_its_first_failure() -> None:
    scene = Scene()
    scene.mover.dismiss(0, A)
    scene.mover.step(0, SlaveDown(C))
    assert scene.mover.drain == Drain(A, True, "the connection to slave-2 was lost")
    assert scene.mover.under_way == ""


def test_an_empty_slave_leaves_at_once() -> None:
    scene = Scene()
    assert scene.mover.dismiss(0, C) == [Dismiss(C)]
    scene.mover.step(0, RejectedByRoot("a shard has just been moved there"))
    assert scene.mover.drain == Drain(C, True, "a shard has just been moved there")


def test_the_only_slave_or_an_unknown_one_cannot_be_drained() -> None:
    scene = Scene(first_topology(PLACES[:1], 4))
    with pytest.raises(Rejected, match="slave-0 is the only slave"):
        scene.mover.dismiss(0, A)
    with pytest.raises(Rejected, match="there is no slave slave-7"):
        scene.mover.dismiss(0, "slave-7")


def test_a_slave_cannot_be_drained_if_no_other_is_connected() -> None:
    scene = Scene()
    for name in (B, C):
        scene.mover.step(0, SlaveDown(name))
    with pytest.raises(Rejected, match="no other slave is connected that could take the shards"):
        scene.mover.dismiss(0, A)


REPLICATED = TOPOLOGY.moved(Move(SHARD, B, is_more=True))
LED_BY_B = REPLICATED.led(SHARD, B)


def test_a_move_waits_for_a_hold_that_is_refused_at_first() -> None:
    scene = Scene()
    scene.bring_to(AwaitingHold)
    assert scene.mover.step(0, RejectedByRoot("shard 1 is being moved")) == [WakeAt(MOVE_RETRY_MS)]
    assert scene.mover.step(0, Held(SHARD, LAST)) == [], "that hold is a leader transfer's"
    assert scene.mover.step(MOVE_RETRY_MS, Tick())[-1] == HoldShard(SHARD)
    assert told(scene.mover.step(MOVE_RETRY_MS, Held(SHARD, LAST))) == [(C, CompleteCopy)]


def test_a_move_that_never_gets_its_hold_fails_and_releases_nobody_elses() -> None:
    scene = Scene()
    scene.bring_to(AwaitingHold)
    effects = scene.mover.step(MOVE_DEFERRAL_MS, RejectedByRoot("shard 2 is being moved"))
    assert effects == [SendOrder(name, EndMove(SHARD, ID)) for name in (A, C)]
    assert scene.mover.statuses[-1].reason == "shard 2 is being moved"


@pytest.mark.parametrize("state", [AwaitingCopy, AwaitingHold, AwaitingArrival])
def test_a_move_begins_again_with_a_new_leader_and_replaces_the_same_replica(state: type) -> None:
    scene, second = Scene(REPLICATED), MoveId(7, 2)
    scene.bring_to(state)
    effects = scene.write(LED_BY_B)
    assert told(effects) == [(A, EndMove), (C, EndMove)]
    assert (ReleaseShard(SHARD) in effects) is (state is not AwaitingCopy)
    assert scene.hear(C, MoveFailed(SHARD, ID, "slave-0 doesn't lead")) == []
    assert SendOrder(C, FetchShard(SHARD, second, B)) in scene.mover.step(MOVE_RETRY_MS, Tick())
    scene.hear(C, CopyCaughtUp(SHARD, second))
    scene.mover.step(0, Held(SHARD, LAST))
    (write,) = scene.hear(C, Arrived(SHARD, second))
    assert write == Rearrange(Move(SHARD, C, instead_of=A))
    assert told(scene.write(LED_BY_B.moved(write.move))) == [(B, EndMove)]
    assert [each.stage for each in scene.mover.statuses] == [MoveStage.DONE]


def test_a_copy_is_tried_again_only_while_a_new_leader_may_be_opening_the_shard() -> None:
    scene = Scene(REPLICATED)
    scene.write(LED_BY_B)
    scene.begin()
    scene.hear(C, MoveFailed(SHARD, ID, "not open"), REJOIN_MS - 1)
    assert told(scene.mover.step(REJOIN_MS + MOVE_RETRY_MS, Tick())) == [(C, FetchShard)]
    scene.hear(C, MoveFailed(SHARD, MoveId(7, 2), "not open"), REJOIN_MS + MOVE_RETRY_MS)
    assert [each.reason for each in scene.mover.statuses] == ["not open"]


def test_a_move_fails_if_the_leader_keeps_changing() -> None:
    scene, topology = Scene(REPLICATED), REPLICATED
    scene.begin()
    for number in range(MOVE_LEADERS_MAX + 1):
        assert scene.mover.under_way
        topology = topology.led(SHARD, (B, A)[number % 2])
        scene.write(topology)
    assert scene.mover.statuses[-1].reason == "the shard's leader keeps changing"


def test_a_move_to_a_host_with_a_replica_replaces_that_one_and_not_the_leaders() -> None:
    scene = Scene(REPLICATED.readdressed(SlavePlace(A, "elsewhere", 0)))
    scene.bring_to(AwaitingArrival)
    (write,) = scene.hear(C, Arrived(SHARD, ID))
    assert scene.topology.moved(write.move).groups[SHARD].replicas == (C, A)


@pytest.mark.parametrize(
    ("stage", "limit_ms"),
    [
        (MoveStage.COPYING, MOVE_STALL_MS),
        (MoveStage.VERIFYING, MOVE_STALL_MS + 10_000),
        (MoveStage.CATCHING_UP, MOVE_STALL_MS),
    ],
)
def test_a_move_whose_reports_stay_the_same_is_named_and_then_fails(stage, limit_ms):
    scene, last_ms = Scene(), 2 * MOVE_STALL_MS
    scene.begin()
    scene.hear(C, CopyProgress(SHARD, ID, MoveStage.COPYING, 4, 10**5, 10**6))
    report = CopyProgress(SHARD, ID, stage, 5, 10**6, 10**6)
    scene.hear(C, report, last_ms)
    assert scene.mover.delay(last_ms + MOVE_DELAY_MS - 1) is None
    assert f"{C} is still {stage.value} shard 2" in scene.mover.delay(last_ms + MOVE_DELAY_MS)
    assert not told(scene.hear(C, report, last_ms + limit_ms - 1))
    assert told(scene.hear(C, report, last_ms + limit_ms)) == [(A, EndMove), (C, EndMove)]
    assert scene.mover.statuses[-1].reason == f"{C} has made no progress in {stage.value}"
