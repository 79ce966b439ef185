"""When the master replaces, levels and splits by itself, and what it says while it doesn't."""

import pytest

from quarkparsec.replication.placement import planner
from quarkparsec.root.topology import Move
from quarkparsec.wire.autopilot import AutopilotSettings
from tests.replication.moves.topologies import on_hosts
from tests.simulation.placement.world import MB, Load, World

FOUR = on_hosts(1, 1, 1, 1)


def settled(*arguments, **options):
    world = World(*arguments, **options)
    world.sizes = [MB] * len(world.sizes)
    assert not world.run(30)
    return world


def test_a_host_is_replaced_after_five_minutes_even_if_the_master_changes_meanwhile():
    world = settled(FOUR, 4)
    world.down.add("b")
    assert not world.run(200)
    assert world.view.waiting == "b0 is disconnected, and will be replaced in 110 s"
    world.change_master()
    assert not world.run(100)
    assert [step.reason for step in world.run(60)] == ["b0 has been down for too long"] * 3
    assert not world.topology.held_by("b0")


def test_a_host_that_keeps_failing_is_not_filled_again_until_it_stays():
    world = settled(FOUR, 4)
    world.down.add("b")
    world.run(600)
    for _ in range(6):
        world.down ^= {"b"}
        assert not world.run(200)
    world.down.clear()
    world.run(600)
    assert len(world.topology.held_by("b0")) == 3


def test_without_a_further_host_it_says_so_and_uses_the_next_one_that_joins():
    world = settled(FOUR[:3], 2)
    world.down.add("b")
    assert not world.run(400)
    assert world.view.waiting == "no other host has room for the replicas of b0; add one"
    world.join(FOUR[3])
    world.run(60)
    assert world.topology.held_by("d0") == (0, 1)


def test_a_paused_autopilot_does_nothing_and_catches_up_afterwards():
    world = settled(FOUR, 4)
    world.rearrange(world.topology.with_autopilot(AutopilotSettings(is_on=False)))
    world.down.add("b")
    world.change_master()
    assert not world.run(600)
    world.rearrange(world.topology.with_autopilot(AutopilotSettings(is_on=True)))
    assert world.run(10)


def paused_with(replicas, *, wanted):
    """Two shards on four hosts, under a master that has just started. A tick takes a second."""
    world = World(FOUR, 2, replicas)
    world.sizes, world.tick_s, world.replicas = [MB, MB], 1, wanted
    world.rearrange(world.topology.with_autopilot(AutopilotSettings(is_on=False)))
    return world


@pytest.mark.parametrize(("replicas", "wanted", "steps"), [(1, 3, 4), (3, 1, 2)])
def test_a_paused_autopilot_resizes_a_group_at_each_tick_from_its_third_second_on(
    replicas, wanted, steps
):
    world = paused_with(replicas, wanted=wanted)
    world.autopilot.give_way(0)
    assert not world.run(2)
    assert [len(world.run(1)) for _ in range(steps)] == [1] * steps
    assert not world.run(60)
    assert {len(group.replicas) for group in world.topology.groups} == {wanted}
    assert all(world.autopilot.is_requested(step, world.topology) for step in world.steps)
    assert not world.view.vacated


def test_no_group_is_resized_until_every_shard_has_been_present_for_three_seconds():
    world = paused_with(1, wanted=3)
    world.down.add("b")
    assert not world.run(60)
    world.down.clear()
    assert not world.run(2)
    assert world.run(1)


def test_a_resize_that_waits_for_an_absent_shard_hides_no_reason_to_wait():
    world = settled(FOUR, 4, replicas=1)
    world.replicas, world.down = 3, {"b"}
    assert not world.run(200)
    assert world.view.waiting == "b0 is disconnected, and will be replaced in 110 s"


def test_groups_grow_one_copy_at_a_time_which_outlasts_its_master():
    world = paused_with(1, wanted=3)
    world.sizes = [5_000 * MB] * 2
    assert len(world.run(50)) == 1
    world.change_master()
    assert not world.run(50)
    assert len(world.run(400)) == 3
    assert len(world.fetched) == 4


def test_a_failed_growth_is_tried_again_after_three_seconds_and_nothing_is_balanced_meanwhile():
    world = settled(FOUR, 4, replicas=1)
    world.rearrange(world.topology.moved(Move(1, "a0")))
    world.tick_s, world.replicas, world.broken = 1, 3, {"b0"}
    actions = [step.action for step in world.run(40)]
    assert actions == ["add a replica of shard 0 on b0"] * 10  # each copy fails after a second


def test_a_growth_that_keeps_failing_holds_up_no_repair():
    world = settled(FOUR, 4)
    world.join(*on_hosts(1, 1, 1, 1, 1)[4:])
    world.tick_s, world.replicas, world.broken = 1, 5, {"d0", "e0"}
    world.down.add("b")
    reasons = [step.reason for step in world.run(320)]
    assert reasons.count("each shard should have 5 replicas") > 50
    assert "b0 has been down for too long" in reasons


def test_it_rests_after_an_operators_request():
    world = settled(FOUR[:3], 4)
    world.join(FOUR[3])
    for _ in range(3):
        world.autopilot.give_way(1_000 * world.now_s)
        assert not world.run(20)
    assert world.run(10)


def test_a_copy_that_fails_is_tried_less_and_less_often_and_elsewhere():
    slaves = on_hosts(1, 1, 1, 1, 1)
    world = settled(slaves[:4], 1)
    world.broken.add("d0")
    world.down.add("b")
    assert 5 < len(world.run(3_600)) < 10
    assert world.view.steps[-1].error == "the disk is broken"
    world.join(slaves[4])
    world.run(120)
    assert world.topology.held_by("e0") == (0,)


def test_leaders_follow_a_backlog_and_neither_a_calm_nor_a_new_master_undoes_that():
    world = settled(FOUR[:2], 8, replicas=1)
    world.load = Load(hot_shard=0)
    assert not world.run(300)
    world.load = Load(is_backlog=True, hot_shard=0)
    world.run(300)
    assert len(world.topology.shards_of(world.topology.holder(0))) == 2
    world.load = Load()
    world.change_master()
    assert not world.run(300)


def test_a_lasting_backlog_doubles_the_shards_until_each_slave_leads_one():
    world = settled(FOUR, 1, max_shards=16)
    for _ in range(3):
        for is_backlog in True, False:
            world.load = Load(is_backlog)
            assert not world.run(40)
    world.load = Load(is_backlog=True)
    world.run(900)
    assert sorted(world.topology.holders) == ["a0", "b0", "c0", "d0"]


@pytest.mark.parametrize(
    ("max_shards", "change", "waiting"),
    [
        (4, {"load": Load(True, hot_pool=True)}, "run one after another"),
        (4, {"load": Load(True, one_sender=True)}, "senders that would stay in one shard"),
        (0, {}, "needs --max-shards 2"),
        (4, {"sizes": [60_000 * MB]}, "a disk lacks the free space for it"),
        (4, {"idle_cores": 0}, "has had half a core free for 60 s"),
    ],
)
def test_a_split_that_would_not_help_or_is_not_allowed_is_left_undone(max_shards, change, waiting):
    world = settled(FOUR, 1, max_shards=max_shards)
    vars(world).update({"load": Load(is_backlog=True)} | change)
    assert not world.run(300)
    assert world.view.waiting.endswith(waiting)


@pytest.mark.parametrize("turn_s", [20, 30, 45, 100])
def test_one_sender_and_one_hot_pool_that_take_turns_cause_no_split(turn_s):
    world = settled(FOUR, 1, max_shards=4)
    for load in [Load(True, one_sender=True), Load(True, hot_pool=True)] * 3:
        world.load = load
        assert not world.run(turn_s)
    world.load = Load(is_backlog=True)
    assert world.run(150)


@pytest.mark.parametrize(("configured", "in_force"), [(8, 16), (4, 4)])
def test_of_the_command_and_the_configuration_the_later_change_of_the_maximum_holds(
    configured, in_force
):
    world = World(FOUR, 1, max_shards=configured)
    world.rearrange(world.topology.with_autopilot(AutopilotSettings(True, 16, configured_max=8)))
    assert world.view.settings.max_shards == in_force


def test_a_drain_avoids_a_slave_that_is_empty_because_its_disk_is_full():
    world = settled(on_hosts(1, 1, 1, 1, 1), 1)
    world.disks["d"] = 200 * MB
    world.run(10)
    world.mover.dismiss(0, "c0")
    assert [move.target for move in world.mover.moves.values()] == ["e0"]


def test_a_connected_slave_with_a_bad_disk_is_replaced_and_gets_nothing():
    world = settled(FOUR, 4)
    world.bad_disks.add("b0")
    assert not world.run(200)
    assert world.view.waiting == "b0 has a faulty disk, and will be replaced in 110 s"
    assert [step.reason for step in world.run(160)] == ["the disk of b0 refuses writes"] * 3
    world.down.add("c")
    world.run(900)
    assert not world.topology.held_by("b0")


@pytest.mark.parametrize(
    ("progress", "is_replaced"),
    [(lambda _: 0, True), (lambda now_s: now_s % 30, True), (int, False), (lambda _: None, False)],
    ids=["none", "the same again", "steady", "unknown"],
)
def test_a_detached_replica_is_replaced_only_if_it_makes_no_progress(progress, is_replaced):
    world = settled(FOUR, 1)
    world.detached[0, "b0"] = progress
    assert not world.run(290)
    assert world.view.waiting == "the replica of shard 0 on b0 isn't attached"
    reasons = [step.reason for step in world.run(900)]
    assert reasons == ["that replica makes no progress"] * is_replaced


def test_a_slave_that_keeps_restarting_without_attaching_is_replaced():
    world = settled(FOUR, 1)
    world.detached[0, "b0"] = lambda _: 0
    for _ in range(20):
        world.down ^= {"b"}
        world.run(20)
    assert not world.topology.held_by("b0")


def test_a_stalled_replica_that_cannot_be_replaced_does_not_hold_up_the_other_shards():
    world = settled(FOUR[:3], 4)
    world.detached[0, "b0"] = lambda _: 0
    world.rearrange(world.topology.preferring(2, "a0"))
    assert [step.move.slave for step in world.run(600)] == ["c0"]
    assert world.view.waiting == "no other host has room for the replicas of b0; add one"


def test_it_plans_only_after_a_change(monkeypatch):
    world, plans, plan = settled(FOUR, 4), [], planner.next_step
    monkeypatch.setattr(planner, "next_step", lambda *given: plans.append(1) or plan(*given))
    world.run(120, tick_s=2)
    assert not plans
    for _ in range(60):
        world.sizes[0] += 1
        world.run(2, tick_s=2)
    assert len(plans) == 2
    world.run(2, tick_s=2)
    world.disks["b"] = 200 * MB
    assert [step.reason for step in world.run(2, tick_s=2)] == ["the disk of b0 is nearly full"]


def large_shards_lose_a_host():
    world = settled(on_hosts(1, 1, 1, 1, 1, 1), 12)
    world.sizes = [5_000 * MB] * 12
    world.down.add("b")
    world.run(330)
    return world


def test_lost_replicas_are_copied_side_by_side_and_no_host_sends_or_receives_two():
    world, most = large_shards_lose_a_host(), 0
    while moves := world.mover.moves.values():
        assert (
            len({move.source for move in moves})
            == len({move.target for move in moves})
            == len(moves)
        )
        most = max(most, len(moves))
        world.run(10)
    assert most >= 3
    assert not world.topology.held_by("b0")


def test_a_change_of_master_begins_no_copy_again():
    world = large_shards_lose_a_host()
    lost = len(world.topology.held_by("b0"))
    while world.topology.held_by("b0"):
        assert world.now_s < 2_000
        world.change_master()
        world.run(30)
    assert len(world.fetched) == lost


def test_a_copy_that_never_gets_further_is_named_and_then_given_up_for_another_host():
    world = settled(on_hosts(1, 1, 1, 1, 1), 1)
    world.down.add("b")
    world.stuck = {"d0", "e0"}
    (first,) = world.run(400)
    world.stuck = {target := first.move.slave}
    assert world.view.waiting.startswith(f"{target} is still copying shard 0; without progress")
    world.run(600)
    assert world.view.steps[0].error == f"{target} has made no progress in copying"
    assert not world.topology.held_by("b0")


def test_a_leader_transfer_that_never_happens_holds_up_the_balancing_for_five_minutes():
    world = settled(FOUR[:3], 4)
    world.never_leading.add("b0")
    world.join(FOUR[3])
    assert not world.run(290)
    assert world.view.waiting == "b0 is about to lead shard 1"
    world.run(60)
    assert world.topology.held_by("d0")
