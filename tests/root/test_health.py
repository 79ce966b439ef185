"""The leading master knows who is there, and since when somebody isn't."""

from __future__ import annotations

from typing import Final

import pytest

from quarkparsec.limits import RESPONSE_TIMEOUT_MS
from quarkparsec.root.health import HealthTracker, ProcessId, Site
from quarkparsec.root.topology import ShardGroup
from quarkparsec.types import Epoch, ShardId
from quarkparsec.wire.health import (
    ClusterHealth,
    ProcessView,
    ReplicaReport,
    ReplicaStage,
    ReplicaView,
)

MASTER, ONE, TWO = ProcessId("master", "m"), ProcessId("slave", "one"), ProcessId("slave", "two")
GROUPS: Final = (ShardGroup(1, "one", ("one", "two")), ShardGroup(1, "two", ("two", "one")))
HEAD: Final = Epoch(10)
START_S: Final = 1_700_000_000


class Scene:
    """A roll call whose clocks a test moves on."""

    def __init__(self, before: ClusterHealth | None = None) -> None:
        self.now_ms = 0
        self.calls = HealthTracker(0) if before is None else HealthTracker(0, before)

    def hear(self, slave: ProcessId, *stages: ReplicaStage, epoch: int = HEAD) -> None:
        reports = [
            ReplicaReport(ShardId(shard_id), stage, Epoch(epoch))
            for shard_id, stage in enumerate(stages)
        ]
        self.calls.hear_of_replicas(slave.name, HEAD, reports)

    def look(self, after_ms: int = 0) -> ClusterHealth:
        self.now_ms += after_ms
        self.calls.hear(MASTER, leads=True)
        now_s = START_S + self.now_ms // 1000
        return self.calls.tick(
            self.now_ms, now_s, dict.fromkeys((MASTER, ONE, TWO), Site()), GROUPS
        )

    def process(self, wanted: ProcessId) -> ProcessView:
        (found,) = [each for each in self.calls.latest.processes if each.name == wanted.name]
        return found

    def replica(self, shard_id: int, slave: ProcessId) -> ReplicaView:
        views = self.calls.latest.replicas[shard_id]
        (found,) = [each for each in views if each.slave == slave.name]
        return found


@pytest.fixture
def scene() -> Scene:
    """Both slaves are there, and work."""
    made = Scene()
    made.hear(ONE, ReplicaStage.LEADING, ReplicaStage.FOLLOWING)
    made.hear(TWO, ReplicaStage.FOLLOWING, ReplicaStage.LEADING)
    made.look()
    return made


def test_whoever_reports_is_there(scene: Scene) -> None:
    assert [each.away_since_s for each in scene.calls.latest.processes] == [None] * 3
    assert [each.name for each in scene.calls.latest.processes if each.leads] == ["m"]
    assert scene.replica(1, ONE) == ReplicaView("one", ReplicaStage.FOLLOWING, 0, None, "")


def test_a_slave_whose_connection_is_lost_is_away_with_its_replicas(scene: Scene) -> None:
    scene.calls.lose(TWO)
    scene.look(after_ms=1_000)
    assert scene.replica(0, TWO).stage is ReplicaStage.AWAY
    scene.look(after_ms=60_000)
    assert scene.replica(0, TWO).since_s == scene.process(TWO).away_since_s == START_S + 1


def test_a_slave_that_reports_again_is_there_again(scene: Scene) -> None:
    scene.calls.lose(TWO)
    scene.look()
    scene.hear(TWO, ReplicaStage.CATCHING_UP, ReplicaStage.FOLLOWING, epoch=7)
    scene.look(after_ms=2_000)
    assert scene.process(TWO).away_since_s is None
    assert scene.replica(0, TWO).stage is ReplicaStage.CATCHING_UP
    assert scene.replica(1, TWO).lag == 3


def test_a_replica_copies_since_it_began_to(scene: Scene) -> None:
    for _ in range(3):
        scene.hear(TWO, ReplicaStage.COPYING, ReplicaStage.FOLLOWING)
        scene.look(after_ms=1_000)
    assert scene.replica(0, TWO).since_s == START_S + 1


def test_a_new_master_continues_from_what_the_last_one_said(scene: Scene) -> None:
    scene.calls.lose(TWO)
    before = scene.look()
    after = Scene(before)
    after.look(after_ms=1_000)
    assert after.process(ONE).away_since_s is None, "it has some time to connect"
    assert after.replica(1, ONE).stage is ReplicaStage.FOLLOWING
    after.look(after_ms=RESPONSE_TIMEOUT_MS)
    assert after.process(ONE).away_since_s == START_S + 1 + RESPONSE_TIMEOUT_MS // 1000
    assert after.process(TWO).away_since_s == START_S


def test_a_process_that_nobody_has_seen_yet_is_away_since_the_first_look() -> None:
    scene = Scene()
    scene.look(after_ms=3_000)
    scene.look(after_ms=3_000)
    assert scene.process(ONE).away_since_s == START_S + 3
    assert scene.replica(0, ONE).stage is ReplicaStage.AWAY


@pytest.mark.parametrize(("attached", "works"), [(("two",), True), ((), False), (None, True)])
def test_a_replica_follows_only_while_its_leader_counts_it(scene, attached, works) -> None:
    scene.calls.hear_of_replicas(
        "one", HEAD, [ReplicaReport(0, ReplicaStage.LEADING, HEAD, attached=attached)]
    )
    scene.look()
    assert scene.replica(0, TWO).stage.is_working == works
