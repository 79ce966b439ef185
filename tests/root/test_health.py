"""The leading master knows who is there, and since when somebody isn't."""

from typing import Final

import pytest

from quarkparsec.limits import RESPONSE_TIMEOUT_MS, STALL_MS
from quarkparsec.root.health import HealthTracker, ProcessId, Site
from quarkparsec.root.topology import ShardGroup
from quarkparsec.types import Epoch, ShardId
from quarkparsec.wire.health import (
    ClusterHealth,
    ProcessView,
    ReplicaReport,
    ReplicaStage,
    ReplicaView,
    Upkeep,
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
        self.calls.record_replicas(slave.name, HEAD, reports)

    def look(self, after_ms: int = 0) -> ClusterHealth:
        self.now_ms += after_ms
        self.calls.record_process(MASTER, leads=True)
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


@pytest.mark.parametrize(("epoch", "lags"), [(0, (0, 10)), (1, (9, 9))])
def test_a_leader_that_has_just_opened_its_shard_does_not_lack_the_whole_chain(scene, epoch, lags):
    scene.hear(TWO, ReplicaStage.FOLLOWING, ReplicaStage.LEADING, epoch=epoch)
    scene.look()
    assert (scene.replica(1, TWO).lag, scene.replica(0, TWO).lag) == lags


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
    scene.calls.record_replicas(
        "one", HEAD, [ReplicaReport(0, ReplicaStage.LEADING, HEAD, attached=attached)]
    )
    scene.look()
    assert scene.replica(0, TWO).stage.is_working == works


def test_a_faulty_disk_stops_the_replicas_and_is_named_even_if_its_slave_is_away(scene):
    scene.calls.record_maintenance_report("two", Upkeep(5, backed_up_s=7))
    scene.calls.record_maintenance_report("two", Upkeep(disk_fault="it hangs"))
    assert scene.look().backed_up_s == 7
    assert scene.replica(0, TWO) == ReplicaView(
        "two", ReplicaStage.STOPPED, 0, START_S, "it hangs"
    )
    scene.calls.lose(TWO)
    scene.look()
    assert scene.process(TWO).fault == "it hangs"


@pytest.mark.parametrize(
    ("epochs", "works"), [((3, 3), False), ((3, 4), True), ((HEAD, HEAD), True)]
)
def test_a_secondary_works_while_it_advances_or_lacks_nothing(scene, epochs, works):
    for epoch in epochs:
        scene.hear(TWO, ReplicaStage.FOLLOWING, ReplicaStage.LEADING, epoch=epoch)
        scene.look(STALL_MS)
    assert scene.replica(0, TWO).stage.is_working == works
    assert scene.replica(1, TWO).stage is ReplicaStage.LEADING


@pytest.mark.parametrize("kind", ["master", "etcd"])
def test_a_standby_or_a_member_works_until_its_position_has_stood_still(kind):
    tracker, process = HealthTracker(0), ProcessId(kind, "other")
    verdicts = []
    for number, position in enumerate([4, 5, 5, None, None]):
        tracker.record_process(process, behind_at=position)
        status = tracker.tick(number * STALL_MS, START_S, {process: Site()}, ())
        verdicts.append(status.processes[0].works)
    assert verdicts == [True, True, False, True, True]


def test_only_a_connected_process_whose_disk_fills_has_a_forecast(scene: Scene) -> None:
    for minute in range(10):
        scene.calls.record_maintenance_report(ONE.name, Upkeep(6_000 - 60 * minute))
        scene.calls.record_maintenance_report(TWO.name, Upkeep(6_000))
        scene.look(60_000)
    assert scene.process(ONE).disk_full_at_s == START_S + 60 + 6_000
    assert scene.process(TWO).disk_full_at_s is scene.process(MASTER).disk_full_at_s is None
    scene.calls.lose(ONE)
    scene.look()
    assert scene.process(ONE).disk_full_at_s is None


def fill_disk(tracker, minutes):
    """The forecast for a disk with 6,000 bytes that loses one a second, after reports in these minutes."""
    for minute in minutes:
        tracker.record_process(ONE)
        tracker.record_maintenance_report(ONE.name, Upkeep(6_000 - 60 * minute))
        status = tracker.tick(60_000 * minute, START_S + 60 * minute, {ONE: Site()}, ())
    return status.processes[0].disk_full_at_s


def test_a_forecast_leaves_out_the_reserve():
    assert fill_disk(HealthTracker(0, disk_reserve_bytes=1_000), range(10)) == START_S + 5_000


def test_the_forecast_of_a_retired_process_is_forgotten():
    tracker = HealthTracker(0)
    assert fill_disk(tracker, range(10)) is not None
    tracker.tick(600_000, START_S + 600, {}, ())
    assert fill_disk(tracker, [11]) is None
