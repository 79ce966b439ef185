"""What the planner does with masters and etcd members when hosts are lost, join and retire."""

from dataclasses import is_dataclass
from itertools import groupby

import pytest
from msgspec.structs import astuple

from quarkparsec.replication.placement.cluster_snapshot import ClusterSnapshot
from quarkparsec.replication.placement.control_plane import (
    AbandonMove,
    ControlPlane,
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
from tests.replication.placement.transcript import check_transcript
from tests.simulation.placement.hosts import Hosts


class Scene:
    """The commands of the transcripts. The hosts a, b and c begin with master-0 to 2, etcd-0 to 2, and two shards.

    The first hosts' slaves are slave-0, slave-1, …. A tick takes 5 seconds, and a process has failed after 40.
    """

    def hosts(self, *words):
        """Start a cluster. `a@x` is in zone x. The options are `paused`, and `own-etcd` if the operator runs etcd."""
        zones = "".join(word[2:] or "-" for word in words if word not in ("paused", "own-etcd"))
        world = Hosts(zones, is_on="paused" not in words, runs_etcd="own-etcd" not in words)
        assert not world.changes
        self._world, etcd = world, world.etcd
        self.switch_off, self.switch_on = world.switch_off, world.down.remove
        self.block_etcd_ports, self.never_catch_up = etcd.cut_off.add, etcd.lagging.add
        self.refuse_removal, self.allow_removal = etcd.irremovable.add, etcd.irremovable.remove

    def add_host(self, host):
        self._world.add_host(*host.split("@"))

    def retire(self, host):
        assert self._world.retire(host)

    def five_replicas(self):
        assert self._world.grow()

    def vacate(self, name):
        self._world.roster = self._world.roster.after(self._world.config, Vacate(name))

    def lose_etcd_data(self, host):
        self._world.etcd.data[host] = 0

    def wait(self, seconds):
        """Answer with all that the planners try. A refused change is retried at each tick, so it has a count."""
        first = len(self._world.attempts)
        self._world.run(int(seconds))
        for (step, error), tries in groupby(self._world.attempts[first:]):
            count = len([*tries])
            yield from [f"{words(step)} (refused, {count}x)"] if error else [words(step)] * count

    def status(self):
        world, etcd, survives = self._world, self._world.etcd, self._world.survives
        assert world.has_quorums()
        members = [host if host in etcd.voters else f"{host} (learner)" for host in etcd.entries]
        yield f"masters on {' '.join(world.masters.values())}; etcd on {' '.join(members)}"
        zones = "" if survives.zones is None else f", zones: {survives.zones}"
        yield f"may lose hosts: {survives.hosts}{zones}"
        yield from (f"waiting: {what}" for what in world.view.waiting.split("; and ") if what)

    def roster(self):
        config = self._world.config
        hosts = [place.host for place in config.etcd.endpoints]
        yield f"etcd's addresses: {' '.join(hosts)}; vacant: {' '.join(config.vacant)}"

    def history(self):
        """Answer with the steps as operators read them."""
        return [f"{step.action}: {step.reason}" for step in self._world.view.steps]


def words(step):
    """Return a step of either planner as a line: `Promote d`, or `MoveMaster master-2 d: its reason`."""
    if not is_dataclass(step):
        return f"{step.action}: {step.reason}"
    fields = vars(step)
    learner = astuple(step.learner) if "learner" in fields else ()
    objects = [*learner, *(fields[name] for name in ("name", "host") if name in fields)]
    reason = fields.get("reason") or fields.get("error")
    return " ".join([type(step).__name__, *objects]) + (f": {reason}" if reason else "")


def check(transcript):
    check_transcript(Scene(), transcript)


def test_five_hosts_lose_three_one_after_the_other():
    check("""
    hosts a b c d e
    status
        masters on a b c; etcd on a b c
        may lose hosts: 1
    switch_off a
    wait 160
        BeginMove etcd-0 d: etcd-0 has been down for too long
        move a replica of shard 0 from slave-0 to slave-1: slave-0 has been down for too long
        AddLearner d
        RemoveMember a
        Promote d
        move the leader of shard 0 from slave-1 to slave-4: slave-1 leads 2 shards, and slave-4 leads none
        FinishMove etcd-0 d
        MoveMaster master-0 d: master-0 has been down for too long
    status
        masters on d b c; etcd on b c d
        may lose hosts: 1
    switch_off b
    wait 160
        BeginMove etcd-1 e: etcd-1 has been down for too long
        move a replica of shard 0 from slave-1 to slave-3: slave-1 has been down for too long
        AddLearner e
        move a replica of shard 1 from slave-1 to slave-4: slave-1 has been down for too long
        RemoveMember b
        Promote e
        FinishMove etcd-1 e
        move the leader of shard 0 from slave-4 to slave-3: slave-4 leads 2 shards, and slave-3 leads none
        MoveMaster master-1 e: master-1 has been down for too long
    status
        masters on d e c; etcd on c d e
        may lose hosts: 1
    switch_off c
    wait 160
    status
        masters on d e c; etcd on c d e
        may lose hosts: 0
        waiting: no other host has room for the replicas of slave-2; add one
        waiting: no host is free for master-2, etcd-2
    """)


def test_a_lost_member_goes_once_its_successor_works_and_the_master_follows():
    check("""
    hosts a b c d
    switch_off c
    wait 160
        move a replica of shard 0 from slave-2 to slave-3: slave-2 has been down for too long
        BeginMove etcd-2 d: etcd-2 has been down for too long
        move a replica of shard 1 from slave-2 to slave-0: slave-2 has been down for too long
        AddLearner d
        RemoveMember c
        Promote d
        FinishMove etcd-2 d
        MoveMaster master-2 d: master-2 has been down for too long
    """)


def test_a_working_member_goes_once_its_successor_votes():
    check("""
    hosts a@x b@y c@y
    add_host d@z
    wait 160
        move a replica of shard 0 from slave-2 to slave-d: its replicas share a zone
        BeginMove etcd-1 d: it shares a zone
        AddLearner d
        Promote d
        move a replica of shard 1 from slave-2 to slave-d: its replicas share a zone
        RemoveMember b
        FinishMove etcd-1 d
        MoveMaster master-1 d: it shares a zone
        FinishJoin d
    status
        masters on a d c; etcd on a c d
        may lose hosts: 1, zones: 1
    """)


def test_the_leading_master_stays_if_another_one_can_go():
    check("""
    hosts a@x b@x c@y  # master-0 on a leads
    add_host d@z
    wait 160
        move a replica of shard 0 from slave-1 to slave-d: its replicas share a zone
        BeginMove etcd-1 d: it shares a zone
        AddLearner d
        Promote d
        move a replica of shard 1 from slave-0 to slave-d: its replicas share a zone
        RemoveMember b
        FinishMove etcd-1 d
        MoveMaster master-1 d: it shares a zone
        FinishJoin d
    status
        masters on a d c; etcd on a c d
        may lose hosts: 1, zones: 1
    """)


def test_a_join_during_maintenance_takes_nothing_from_a_host_that_is_off():
    check("""
    hosts a@x b@y c@z paused
    switch_off c
    wait 160
    add_host d@x
    wait 160
        FinishJoin d
    """)


def test_a_join_improves_the_zones_while_paused_but_copies_nothing():
    check("""
    hosts a@x b@y c@y paused
    add_host d@z
    wait 160
        BeginMove etcd-1 d: it shares a zone
        AddLearner d
        Promote d
        RemoveMember b
        FinishMove etcd-1 d
        MoveMaster master-1 d: it shares a zone
        FinishJoin d
    status
        masters on a d c; etcd on a c d
        may lose hosts: 1, zones: 0
    """)


def test_a_member_that_cannot_be_reached_gets_no_vote_and_the_old_one_stays():
    check("""
    hosts a@x b@y c@y
    add_host d@z
    block_etcd_ports d
    wait 65
        move a replica of shard 0 from slave-2 to slave-d: its replicas share a zone
        BeginMove etcd-1 d: it shares a zone
        AddLearner d
        move a replica of shard 1 from slave-2 to slave-d: its replicas share a zone
        AbandonMove etcd-1 d: it doesn't answer at etcd's two ports; check that host's firewall
        RemoveMember d
    status
        masters on a b c; etcd on a b c
        may lose hosts: 1, zones: 0
    history
        move a replica of shard 0 from slave-2 to slave-d: its replicas share a zone
        move etcd-1 to the host of slave-d: it shares a zone
        move a replica of shard 1 from slave-2 to slave-d: its replicas share a zone
        abort moving etcd-1 to the host of slave-d: it doesn't answer at etcd's two ports; check that host's firewall
    """)


def test_a_lost_member_that_the_operator_runs_stays_and_the_autopilot_says_why():
    check("""
    hosts a b c d own-etcd
    switch_off c
    wait 160
        move a replica of shard 0 from slave-2 to slave-3: slave-2 has been down for too long
        MoveMaster master-2 d: master-2 has been down for too long
        move a replica of shard 1 from slave-2 to slave-0: slave-2 has been down for too long
    status
        masters on a b d; etcd on a b c
        may lose hosts: 0
        waiting: you run etcd-2 yourself, so it moves only if you retire or replace its host
    """)


def test_a_host_that_returns_in_time_keeps_its_member():
    check("""
    hosts a b c d
    switch_off c
    wait 45
        move a replica of shard 0 from slave-2 to slave-3: slave-2 has been down for too long
        BeginMove etcd-2 d: etcd-2 has been down for too long
    switch_on c
    wait 160
        AbandonMove etcd-2 d: the move is no longer needed
    status
        masters on a b c; etcd on a b c
        may lose hosts: 1
    """)


def test_what_operators_read_names_no_address():
    check("""
    hosts a b c d
    retire c
    wait 160
        BeginMove etcd-2 d: its host is being retired
        move a replica of shard 0 from slave-2 to slave-3: the host of slave-2 is being retired
        AddLearner d
        move a replica of shard 1 from slave-2 to slave-0: the host of slave-2 is being retired
        Promote d
        RemoveMember c
        FinishMove etcd-2 d
        MoveMaster master-2 d: its host is being retired
        DismissSlave slave-2
        FinishRetirement c
    history
        move etcd-2 to the host of slave-3: its host is being retired
        move a replica of shard 0 from slave-2 to slave-3: the host of slave-2 is being retired
        move a replica of shard 1 from slave-2 to slave-0: the host of slave-2 is being retired
        move master-2 to the host of slave-3: its host is being retired
        retire the host of slave-2: an operator has requested it
    """)


def test_a_vacant_member_returns_to_its_last_address():
    check("""
    hosts a b c d e
    five_replicas
    wait 160
        add a replica of shard 0 on slave-1: each shard should have 5 replicas
        BeginMove etcd-3 d: it has no host
        AddLearner d
        add a replica of shard 0 on slave-3: each shard should have 5 replicas
        Promote d
        FinishMove etcd-3 d
        add a replica of shard 1 on slave-0: each shard should have 5 replicas
        BeginMove etcd-4 e: it has no host
        AddLearner e
        add a replica of shard 1 on slave-4: each shard should have 5 replicas
        Promote e
        FinishMove etcd-4 e
        MoveMaster master-3 d: it has no host
        MoveMaster master-4 e: it has no host
    switch_off b
    vacate etcd-1
    vacate etcd-3
    wait 160
        RemoveMember b
        RemoveMember d
        BeginMove etcd-3 d: it has no host  # and not etcd-1, which comes first
        AddLearner d
        Promote d
        FinishMove etcd-3 d
    roster
        etcd's addresses: a b c d e; vacant: etcd-1
    """)


# --- deadlines and refusals


def test_a_rebuilt_member_that_never_catches_up_blocks_no_repair():
    check("""
    hosts a b c d e
    lose_etcd_data c
    never_catch_up c
    wait 25
        Promote c (refused, 3x)
    vacate master-1
    wait 10
        MoveMaster master-1 b: it has no host
        Promote c (refused, 1x)
    status
        masters on a b c; etcd on a b c (learner)
        may lose hosts: 0
        waiting: etcd-2 gets its vote once it has caught up with the other members
    wait 160
        Promote c (refused, 1x)
        BeginMove etcd-2 d: etcd-2 has been down for too long
        RemoveMember c
        AddLearner d
        Promote d
        FinishMove etcd-2 d
    status
        masters on a b c; etcd on a b d
        may lose hosts: 1
    """)


@pytest.mark.parametrize("ports_answer", [True, False])
def test_an_overdue_rebuild_begins_anew_with_twice_the_time_even_while_paused(ports_answer):
    world = Hosts("---", is_on=False)
    world.etcd.data["c"] = 0
    world.etcd.lagging.add("c")
    world.run(25)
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
    check("""
    hosts a b c own-etcd
    lose_etcd_data c
    never_catch_up c
    wait 185  # twice the time after which the node would abort its own
        Promote c (refused, 35x)
    status
        masters on a b c; etcd on a b c (learner)
        may lose hosts: 0
        waiting: etcd-2 gets its vote once it has caught up with the other members
        waiting: you run etcd-2 yourself, so it moves only if you retire or replace its host
    """)


def test_a_master_is_repaired_while_its_member_is_still_moving():
    check("""
    hosts a b c d
    never_catch_up d
    switch_off c
    wait 90
        move a replica of shard 0 from slave-2 to slave-3: slave-2 has been down for too long
        BeginMove etcd-2 d: etcd-2 has been down for too long
        move a replica of shard 1 from slave-2 to slave-0: slave-2 has been down for too long
        AddLearner d
        RemoveMember c
        Promote d (refused, 2x)
        # The master has waited for 20 seconds.
        MoveMaster master-2 d: master-2 has been down for too long
        Promote d (refused, 4x)
    """)


def test_a_move_whose_old_member_cannot_be_removed_is_abandoned():
    check("""
    hosts a b c d
    refuse_removal c
    retire c
    wait 60
        BeginMove etcd-2 d: its host is being retired
        move a replica of shard 0 from slave-2 to slave-3: the host of slave-2 is being retired
        AddLearner d
        move a replica of shard 1 from slave-2 to slave-0: the host of slave-2 is being retired
        Promote d
        RemoveMember c (refused, 9x)
    status
        masters on a b c; etcd on a b c d
        may lose hosts: 1
        waiting: can't remove etcd-2 from etcd yet; the leading master's log has the reason
    wait 60
        RemoveMember c (refused, 9x)
        RemoveMember d  # after 90 seconds of refusals
        AbandonMove etcd-2 d: etcd didn't remove the old member in time; the leading master's log has the reason
    status
        masters on a b c; etcd on a b c
        may lose hosts: 1
        waiting: the next move of etcd-2 waits, because the last one has failed
    allow_removal c
    wait 160
        BeginMove etcd-2 d: its host is being retired
        AddLearner d
        Promote d
        RemoveMember c
        FinishMove etcd-2 d
        MoveMaster master-2 d: its host is being retired
        DismissSlave slave-2
        FinishRetirement c
    status
        masters on a b d; etcd on a b d
        may lose hosts: 1
    """)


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
