"""What the planner does with masters and etcd members when hosts are lost, join and retire."""

import pytest

from quarkparsec.replication.placement.cluster_snapshot import ClusterSnapshot
from quarkparsec.replication.placement.control_plane import (
    AbandonMove,
    AddLearner,
    BeginMove,
    ControlPlane,
    FinishJoin,
    FinishMove,
    Learner,
    Member,
    MoveMaster,
    Promote,
    RemoveMember,
    Vacate,
)
from quarkparsec.replication.placement.control_planner import (
    ObservedHealth,
    Rebuild,
    Wait,
    due_choices,
    next_change,
)
from quarkparsec.replication.placement.desired_state import DesiredState
from quarkparsec.root.topology import SlavePlace, Topology
from tests.simulation.placement.hosts import PATIENCE_S, Hosts

LONG_S = 4 * PATIENCE_S


def kinds(world):
    return [type(change) for change in world.changes]


def test_five_hosts_lose_three_one_after_the_other():
    world = Hosts("-----")
    for host in "abc":
        assert world.survives.hosts == 1
        world.switch_off(host)
        world.run(LONG_S)
        assert world.has_quorums()
    assert world.survives.hosts == 0
    assert "no host is free for master-2, etcd-2" in world.view.waiting


def test_a_lost_member_goes_once_its_successor_works_and_the_master_follows():
    world = Hosts("----")
    world.switch_off("c")
    world.run(LONG_S)
    assert kinds(world) == [BeginMove, AddLearner, RemoveMember, Promote, FinishMove, MoveMaster]


def test_a_working_member_goes_once_its_successor_votes():
    world = Hosts("xyy")
    world.add_host("d", "z")
    world.run(LONG_S)
    assert kinds(world)[:6] == [
        BeginMove,
        AddLearner,
        Promote,
        RemoveMember,
        FinishMove,
        MoveMaster,
    ]
    assert world.masters["master-0"] == "a"
    assert sorted(world.masters.values()) == sorted(world.etcd.voters)
    assert world.survives.zones == 1


def test_the_leading_master_stays_if_another_one_can_go():
    world = Hosts("xxy")
    world.add_host("d", "z")
    world.run(LONG_S)
    assert world.masters == {"master-0": "a", "master-1": "d", "master-2": "c"}


def test_a_join_during_maintenance_takes_nothing_from_a_host_that_is_off():
    world = Hosts("xyz", is_on=False)
    world.switch_off("c")
    world.run(LONG_S)
    world.add_host("d", "x")
    world.run(LONG_S)
    assert kinds(world) == [FinishJoin]


def test_a_join_improves_the_zones_while_paused_but_copies_nothing():
    world = Hosts("xyy", is_on=False)
    world.add_host("d", "z")
    world.run(LONG_S)
    assert "d" in world.etcd.voters
    assert not world.fetched


def test_a_member_that_cannot_be_reached_gets_no_vote_and_the_old_one_stays():
    world = Hosts("xyy")
    world.add_host("d", "z")
    world.etcd.cut_off.add("d")
    world.run(65)
    assert [kind for kind in kinds(world) if kind is not MoveMaster][:4] == [
        BeginMove,
        AddLearner,
        AbandonMove,
        RemoveMember,
    ]
    assert world.etcd.voters == ["a", "b", "c"]
    assert any("check that host's firewall" in step.reason for step in world.view.steps)


def test_a_lost_member_that_the_operator_runs_stays_and_the_autopilot_says_why():
    world = Hosts("----", runs_etcd=False)
    world.switch_off("c")
    world.run(LONG_S)
    assert kinds(world) == [MoveMaster]
    assert "you run etcd-2 yourself" in world.view.waiting


def test_a_host_that_returns_in_time_keeps_its_member():
    world = Hosts("----")
    world.switch_off("c")
    while not world.roster.learner:
        world.run(world.tick_s)
    world.down.clear()
    world.run(LONG_S)
    assert world.etcd.voters == ["a", "b", "c"]


def test_what_operators_read_names_no_address():
    world = Hosts("----")
    world.retire("c")
    world.run(LONG_S)
    assert world.view.steps[-1].action == "retire the host of slave-2"
    assert "move etcd-2 to the host of slave-3" in [step.action for step in world.view.steps]


def test_a_vacant_member_returns_to_its_last_address():
    world = Hosts("-----")
    world.grow()
    world.run(LONG_S)
    world.switch_off("b")
    for name in ("etcd-1", "etcd-3"):
        world.roster = world.roster.after(world.config, Vacate(name))
    world.run(LONG_S)
    assert world.config.etcd.endpoints[3].host == "d"
    assert world.config.vacant == ("etcd-1",)


# --- deadlines and refusals


def with_endless_rebuild(zones, **options):
    world = Hosts(zones, **options)
    world.etcd.data["c"] = 0
    world.etcd.lagging.add("c")
    world.run(25)
    return world


def test_a_rebuilt_member_that_never_catches_up_blocks_no_repair():
    world = with_endless_rebuild("-----")
    world.roster = world.roster.after(world.config, Vacate("master-1"))
    world.run(10)
    assert kinds(world) == [MoveMaster]
    assert world.view.waiting.startswith("etcd-2 gets its vote once it has caught up")
    world.run(LONG_S)
    assert (world.survives.hosts, world.view.waiting) == (1, "")
    assert "c" not in world.etcd.entries


@pytest.mark.parametrize("ports_answer", [True, False])
def test_an_overdue_rebuild_begins_anew_with_twice_the_time_even_while_paused(ports_answer):
    world = with_endless_rebuild("---", is_on=False)
    world.etcd.cut_off |= set() if ports_answer else {"c"}
    world.run(700)
    assert {step.action for step in world.view.steps} == {"abort rebuilding etcd-2"}
    first, second, third = (step.time_s for step in world.view.steps)
    assert (second - first, third - second) == (180 + 5, 360 + 5)
    assert world.view.waiting.startswith(
        "etcd-2 gets" if ports_answer else "etcd-2 is being rebuilt"
    )
    world.etcd.lagging.clear()
    world.etcd.cut_off.clear()
    world.run(20)
    assert (world.survives.hosts, world.view.waiting) == (1, "")


def test_a_rebuild_of_the_operators_member_is_never_aborted():
    world = with_endless_rebuild("---", runs_etcd=False)
    world.run(LONG_S)
    assert not world.changes
    assert "etcd-2 gets its vote" in world.view.waiting


def test_a_master_is_repaired_while_its_member_is_still_moving():
    world = Hosts("----")
    world.etcd.lagging.add("d")
    world.switch_off("c")
    world.run(PATIENCE_S + 50)
    assert kinds(world) == [BeginMove, AddLearner, RemoveMember, MoveMaster]


def test_a_move_whose_old_member_cannot_be_removed_is_abandoned():
    world = Hosts("----")
    world.etcd.irremovable.add("c")
    world.retire("c")
    world.run(60)
    assert "can't remove etcd-2 from etcd yet" in world.view.waiting
    world.run(60)
    assert kinds(world)[:5] == [BeginMove, AddLearner, Promote, RemoveMember, AbandonMove]
    assert world.etcd.voters == ["a", "b", "c"]
    world.etcd.irremovable.clear()
    world.run(LONG_S)
    assert (world.etcd.voters, world.view.waiting) == (["a", "b", "d"], "")


# --- each limit at its value, and one beyond

VOTER, DOWN = Member(has_vote=True, works=True), Member(has_vote=True, works=False)
LAGGING, UNREACHED = Member(has_vote=False, works=True), Member(has_vote=False, works=False)
SIX_HOSTS = ClusterSnapshot(Topology(1, tuple(SlavePlace(host, host, 1) for host in "abcdef"), ()))
MOVING = Learner("etcd-2", "f")


def control_of(count=3, *, runs_etcd=True, learner=None, leaving="c", **membership):
    """The first hosts have a master and a voter each, unless `membership` has other members."""
    hosts = "abcde"[:count]
    return ControlPlane(
        {f"master-{index}": host for index, host in enumerate(hosts)},
        {f"etcd-{index}": host for index, host in enumerate(hosts)},
        dict.fromkeys(hosts, VOTER) | membership,
        learner,
        dict.fromkeys("abcdef", runs_etcd),
        desired=DesiredState(leaving=dict.fromkeys(leaving, ())),
    )


def kinds_due(control, **observed):
    return [*map(type, due_choices(SIX_HOSTS, control, ObservedHealth(True, **observed)))]


@pytest.mark.parametrize(
    ("count", "idle", "may_move"),
    [(3, (), True), (3, (0,), False), (5, (0,), True), (5, (0, 1), False)],
)
def test_a_working_master_moves_only_while_the_other_working_ones_are_a_majority(
    count, idle, may_move
):
    due = kinds_due(control_of(count), idle={f"master-{index}" for index in idle})
    assert (MoveMaster in due) == may_move


@pytest.mark.parametrize(
    ("count", "down", "may_go"), [(3, "a", 1), (3, "ab", 0), (5, "ab", 1), (5, "abd", 0)]
)
def test_an_old_member_goes_only_while_the_other_working_ones_are_a_majority(count, down, may_go):
    control = control_of(count, learner=MOVING, f=VOTER, **dict.fromkeys(down, DOWN))
    assert kinds_due(control) == [RemoveMember if may_go else Wait]


@pytest.mark.parametrize(
    ("new", "runs_etcd", "limit_ms"),
    [(LAGGING, True, 90_000), (UNREACHED, True, 30_000), (UNREACHED, False, 3_600_000)],
)
def test_a_move_is_aborted_at_its_deadline(new, runs_etcd, limit_ms):
    control = control_of(runs_etcd=runs_etcd, learner=MOVING, f=new)
    assert AbandonMove not in kinds_due(control, learner_ms=limit_ms - 1)
    assert kinds_due(control, learner_ms=limit_ms) == [AbandonMove]


@pytest.mark.parametrize(("failures", "limit_ms"), [(0, 90_000), (1, 180_000), (6, 3_600_000)])
def test_a_rebuild_is_aborted_at_its_deadline(failures, limit_ms):
    control = control_of(leaving="", c=LAGGING)
    assert kinds_due(control, rebuilds={"c": Rebuild(limit_ms - 1, failures)}) == [Promote]
    assert kinds_due(control, rebuilds={"c": Rebuild(limit_ms, failures)}) == [RemoveMember]


def test_a_failed_master_waits_twenty_seconds_for_a_members_move():
    control, failed = control_of(learner=MOVING, f=LAGGING), {"master-1"}
    assert kinds_due(control, idle=failed, lost=failed, learner_ms=19_999) == [Promote]
    assert kinds_due(control, idle=failed, lost=failed, learner_ms=20_000) == [Promote, MoveMaster]


@pytest.mark.parametrize(("refused_ms", "host"), [(89_999, "c"), (90_000, "f")])
def test_the_new_member_goes_once_the_old_one_has_stayed_for_ninety_seconds(refused_ms, host):
    observed = ObservedHealth(refused_ms={RemoveMember("c"): refused_ms})
    control = control_of(learner=MOVING, f=VOTER)
    assert next_change(SIX_HOSTS, control, observed) == RemoveMember(host)


def test_refused_changes_take_turns():
    control = control_of(leaving="", b=LAGGING, f=DOWN)
    for order in (Promote("b"), RemoveMember("f")), (RemoveMember("f"), Promote("b")):
        observed = ObservedHealth(refused_ms=dict.fromkeys(order, 0))
        assert next_change(SIX_HOSTS, control, observed) == order[0]
