"""A forecast says what a wish will cost, and the planner then keeps to it."""

from dataclasses import replace

import pytest

from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.replication.placement.cluster_snapshot import ClusterSnapshot
from quarkparsec.replication.placement.control_plane import ControlPlane, Member
from quarkparsec.replication.placement.desired_state import Concessions
from quarkparsec.replication.placement.forecast import (
    Cluster,
    forecast_growth,
    forecast_replacement,
    forecast_retirement,
)
from quarkparsec.root.topology import first_topology
from tests.replication.moves.topologies import on_hosts
from tests.simulation.placement.hosts import Hosts

GB = 2**30


def cluster(*slave_counts, zones="", lost="", free_gb=None, masters=3):
    """Hosts a, b, … with four shards of 1 GB."""
    slaves = on_hosts(*slave_counts, zones=zones)
    hosts = [*dict.fromkeys(slave.host for slave in slaves)]
    places = dict(enumerate([*hosts[:3], "", ""][:masters]))
    control = ControlPlane(
        {f"master-{index}": host for index, host in places.items()},
        {f"etcd-{index}": host for index, host in places.items()},
        {host: Member(True, host not in lost) for host in hosts[:3]},
        launchers=dict.fromkeys(hosts, True),
        zones=dict(zip(hosts, zones, strict=False)),
    )
    snapshot = ClusterSnapshot(
        first_topology(slaves, 4, 3),
        sizes_bytes=dict.fromkeys(range(4), GB),
        free_bytes={host: int(free * GB) for host, free in (free_gb or {}).items()},
        away={slave.name for slave in slaves if slave.host in lost},
    )
    named = {**control.masters, **control.members}
    return Cluster(
        snapshot, control, {name for name, host in named.items() if host and host in lost}
    )


def without_member(host, whole):
    membership = {**whole.control.membership, host: Member(has_vote=True, works=False)}
    idle = {name for name, place in whole.control.members.items() if place == host}
    return Cluster(whole.snapshot, replace(whole.control, membership=membership), idle)


def retire(before, host="c"):
    names = tuple(slave.name for slave in before.snapshot.topology.slaves if slave.host == host)
    return forecast_retirement(before, 3, host, names)


@pytest.mark.parametrize(
    ("before", "successor", "concessions", "lowers"),
    [
        (cluster(2, 2, 2, 2), "d", Concessions(), False),
        (cluster(2, 2, 2, 2, lost="c"), "d", Concessions(), False),
        (cluster(2, 2, 2, 2, 2, zones="xywxw"), "e", Concessions(), False),
        (cluster(2, 2, 2, 2, zones="xywx"), "d", Concessions(zones=True), True),
        (cluster(2, 2, 2), "", Concessions(zones=True, hosts=True), True),
        (cluster(2, 2, 2, lost="c"), "", Concessions(zones=True, hosts=True), False),
    ],
)
def test_a_retirement_names_its_successor_and_its_price(before, successor, concessions, lowers):
    forecast = retire(before)
    assert forecast.moved == {"master-2": successor, "etcd-2": successor}
    assert forecast.before.control.desired.concessions == concessions
    assert forecast.lowers_survival == lowers
    assert not forecast.filled_disks


def test_a_retirement_that_cannot_work_is_refused():
    with pytest.raises(Rejected, match="Add a host first"):
        retire(cluster(1, 1, 1))
    with pytest.raises(Rejected, match="until etcd-1 works"):
        retire(without_member("b", cluster(1, 1, 1, 1, 1)))
    with pytest.raises(Unavailable, match="shard 1 has no quorum"):
        retire(cluster(1, 1, 1, 1, 1, lost="b"))


def test_a_host_that_is_only_rebooting_does_not_hide_a_lasting_loss():
    forecast = retire(cluster(2, 2, 2, 2, zones="xywx", lost="d"), "c")
    assert forecast.before.survival.hosts == forecast.after.survival.hosts == 0
    assert forecast.lowers_survival


def test_the_second_of_two_retirements_counts_the_first():
    first = retire(cluster(2, 2, 2, 2), "c")
    second = retire(first.before, "b")
    assert (first.lowers_survival, second.lowers_survival) == (False, True)
    assert second.before.control.desired.leaving.keys() == {"b", "c"}


def test_a_disk_that_would_fill_up_is_named_and_one_that_would_overflow_refuses():
    before = cluster(1, 1, 1, 1, free_gb={"d": 1.5})
    forecast = retire(before)
    assert [*forecast.filled_disks] == ["d"]
    assert forecast.before.control.desired.concessions == Concessions(disks=True)
    with pytest.raises(Rejected, match="no other host has room"):
        retire(before._replace(snapshot=replace(before.snapshot, free_bytes={"d": GB // 2})))


def test_five_replicas_survive_two_losses_and_need_five_running_hosts_with_room():
    forecast = forecast_growth(cluster(1, 1, 1, 1, 1, masters=5), 5)
    assert (forecast.copies, forecast.after.survival.hosts) == (8, 2)
    assert {*forecast.moved.values()} == {"d", "e"}
    for before in (cluster(2, 2, 2, 2, masters=5), cluster(1, 1, 1, 1, 1, lost="e", masters=5)):
        with pytest.raises(Rejected, match="need 5 running hosts"):
            forecast_growth(before, 5)
    with pytest.raises(Rejected, match="the disk of e is too small"):
        forecast_growth(cluster(1, 1, 1, 1, 1, free_gb={"e": 1}, masters=5), 5)


def test_five_replicas_in_too_few_zones_survive_less():
    assert forecast_growth(cluster(1, 1, 1, 1, 1, zones="xyzxx", masters=5), 5).lowers_survival


def test_a_replacement_with_a_small_disk_or_in_a_taken_zone_says_so():
    before = cluster(1, 1, 1, zones="xyz", lost="c")
    plain = forecast_replacement(before, "c", None, 100 * GB)
    assert (plain.lowers_survival, plain.filled_disks) == (False, {})
    assert forecast_replacement(before, "c", "x", 100 * GB).lowers_survival
    assert [*forecast_replacement(before, "c", None, 4 * GB).filled_disks] == ["c"]


def test_without_a_concession_the_planner_waits_instead_of_surviving_less():
    world = Hosts("----")
    assert not world.retire("c").lowers_survival
    world.switch_off("d")
    world.run(600)
    assert world.etcd.voters == ["a", "b", "c"]
    assert "c" in world.roster.desired.leaving
    assert "add one" in world.view.waiting


def test_a_move_that_parts_the_zones_meanwhile_does_not_block_a_retirement():
    world = Hosts("xyy")
    world.add_host("d", "z")
    while not world.mover.moves:
        world.run(world.tick_s)
    assert not world.retire("a").lowers_survival
    world.run(300)
    assert not world.roster.desired.leaving
