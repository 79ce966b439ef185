"""What the planner does with masters and etcd members when hosts are lost, join and retire."""

import pytest

from quarkparsec.replication.placement.control_plane import (
    AbandonMove,
    AddLearner,
    BeginMove,
    FinishJoin,
    FinishMove,
    MoveMaster,
    Promote,
    RemoveMember,
    Vacate,
)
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
