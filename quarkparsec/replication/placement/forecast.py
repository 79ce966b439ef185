"""Dry runs of the planner: what a change of the desired state would lead to, simulated before anything moves."""

from collections.abc import Set
from dataclasses import replace
from itertools import product
from typing import NamedTuple

from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.replication.placement.cluster_snapshot import ClusterSnapshot
from quarkparsec.replication.placement.control_plane import (
    AbandonMove,
    AddLearner,
    BeginMove,
    ControlChange,
    ControlPlane,
    DismissSlave,
    FinishJoin,
    FinishMove,
    FinishRetirement,
    Learner,
    Member,
    MoveMaster,
    Promote,
    RemoveMember,
    Vacate,
)
from quarkparsec.replication.placement.control_planner import ObservedHealth, Wait, next_change
from quarkparsec.replication.placement.desired_state import Concessions
from quarkparsec.replication.placement.planner import (
    HIGH_WATERMARK,
    Step,
    drain,
    resize,
    why_undrained,
)
from quarkparsec.root.survival import Quorum, majority, survival
from quarkparsec.types import ShardId
from quarkparsec.wire.health import Survival


class Cluster(NamedTuple):
    """Everything that the planner places: the replicas, the masters and the etcd members."""

    snapshot: ClusterSnapshot
    control: ControlPlane
    idle: Set[str] = frozenset()
    """The masters and etcd members that don't work."""

    @property
    def survival(self) -> Survival:
        """How many hosts and zones may fail without stopping the chain."""
        control, topology = self.control, self.snapshot.topology
        hosts = {place.name: place.host for place in topology.slaves}
        hosts |= {**control.masters, **control.members}
        away = self.idle | self.snapshot.away

        def quorum(what: str, names: tuple[str, ...], needed: int = 0) -> Quorum:
            placed = [name for name in names if hosts[name]]
            working = [hosts[name] for name in placed if name not in away]
            return Quorum(what, working, needed or majority(len(placed)))

        quorums = [
            quorum(f"the replicas of shard {shard_id}", group.replicas)
            for shard_id, group in enumerate(topology.groups)
        ]
        if control.members:
            quorums.append(quorum("the etcd members", tuple(control.members)))
        return survival(
            [*quorums, quorum("the masters", tuple(control.masters), 1)], control.zones
        )

    def recovered(self, gone: Set[str]) -> Cluster:
        """Return this cluster with all processes working again, except those that are down on the hosts in `gone`."""
        snapshot, places = self.snapshot, {**self.control.masters, **self.control.members}
        away = {name for name in snapshot.away if snapshot.places[name].host in gone}
        idle = {name for name in self.idle if places.get(name) in gone}
        return Cluster(replace(snapshot, away=away), self.control, idle)


class Forecast(NamedTuple):
    """A cluster before and after its desired state is reached."""

    before: Cluster
    """The present cluster, with the requested change added to its desired state."""
    after: Cluster

    @property
    def copies(self) -> int:
        """How many replicas will be copied."""
        pairs = zip(
            self.before.snapshot.topology.groups, self.after.snapshot.topology.groups, strict=True
        )
        return sum(len({*new.replicas} - {*old.replicas}) for old, new in pairs)

    @property
    def moved(self) -> dict[str, str]:
        """The new hosts of masters and etcd members by their names; "" for those that become vacant."""
        old, new = self.before.control, self.after.control
        before = {**old.masters, **old.members}
        return {
            name: host
            for name, host in {**new.masters, **new.members}.items()
            if host != before[name]
        }

    @property
    def lowers_survival(self) -> bool:
        """Whether fewer host or zone failures are tolerated afterwards, either at once or when down hosts have
        recovered.
        """
        gone = self.before.control.desired.leaving.keys()
        return _is_lower(self.after, self.before) or _is_lower(
            self.after.recovered(gone), self.before.recovered(gone)
        )

    @property
    def filled_disks(self) -> dict[str, float]:
        """The hosts whose disks will be filled beyond the high watermark, each with how full it will be."""
        before, after = self.before.snapshot, self.after.snapshot
        return {
            place.host: after.fullness(name)
            for name, place in after.places.items()
            if after.fullness(name) > max(HIGH_WATERMARK, before.fullness(name))
        }


def forecast_retirement(
    cluster: Cluster, replicas: int, host: str, names: tuple[str, ...]
) -> Forecast:
    """Simulate retiring `host`, along with hosts that are already retiring, and return the cluster before and after.

    Concessions are tried from the mildest on: fuller disks, shared zones, shared hosts. `names` are the host's slaves
    and gateways, and `replicas` is the number of replicas that each shard should have.

    Raises Rejected if no concession helps, and Unavailable if a shard can't be copied now.
    """
    snapshot, obstacle = cluster.snapshot, ""
    leaving = snapshot.leaving | {name for name in names if name in snapshot.places}
    for shard_id, name in replace(snapshot, leaving=leaving).to_drain:
        if not snapshot.has_quorum(shard_id):
            raise Unavailable(f"shard {shard_id} has no quorum, so it can't be copied from {name}")
    for (zones, hosts), disks in product(
        ((False, False), (True, False), (True, True)), (False, True)
    ):
        concessions = Concessions(zones, hosts, disks)
        desired = cluster.control.desired.with_leaving(host, names, concessions)
        before = Cluster(
            replace(snapshot, leaving=leaving, concessions=concessions),
            replace(cluster.control, desired=desired),
            cluster.idle,
        )
        after, obstacle = _converge(before, replicas)
        # If the result tolerates no zone failure anyway, concede zones, so that they can't block the retirement
        # later.
        is_free = not zones and after.recovered(gone=frozenset()).survival.zones == 0
        if not (after.control.desired.leaving or is_free):
            return Forecast(before, after)
    cause, _, remedy = obstacle.partition("; ")
    if (
        len({place.host for name, place in snapshot.places.items() if name not in leaving})
        < replicas
    ):
        cause = f"the other hosts are too few for {replicas} replicas"
    advice = ". Add a host first, with quarkparsec run-host --join or --replace" if remedy else ""
    raise Rejected(f"{host} can't retire: {cause}{advice}")


def forecast_growth(cluster: Cluster, replicas: int) -> Forecast:
    """Simulate giving each shard `replicas` replicas, and return the cluster before and after.

    The control plane of `cluster` lists the additional masters and etcd members as vacant. Raises Rejected if the
    hosts can't take all of them.
    """
    after, obstacle = _converge(cluster, replicas)
    snapshot = after.snapshot
    for shard_id in map(ShardId, range(snapshot.topology.shard_count)):
        if snapshot.sharing(shard_id).hosts != [1] * replicas:
            raise Rejected(
                f"{replicas} replicas need {replicas} running hosts with slaves; "
                "add one with quarkparsec run-host --join, or start the hosts that are down"
            )
    for name, place in snapshot.places.items():
        if snapshot.fullness(name) > max(1, cluster.snapshot.fullness(name)):
            raise Rejected(f"the disk of {place.host} is too small for its replicas")
    if not all((*after.control.masters.values(), *after.control.members.values())):
        raise Rejected(obstacle)
    return Forecast(cluster, after)


def forecast_replacement(
    cluster: Cluster, host: str, zone: str | None, free_bytes: int
) -> Forecast:
    """Return the cluster before and after the failed `host` is replaced, both with all processes working.

    The replacement has an empty disk with `free_bytes`, and is in `zone` if that is given.
    """
    before = cluster.recovered(gone=frozenset())
    snapshot, zones = before.snapshot, {**before.control.zones, **({host: zone} if zone else {})}
    free = {**snapshot.free_bytes, host: free_bytes - snapshot.held_bytes[host]}
    after = Cluster(replace(snapshot, free_bytes=free), replace(before.control, zones=zones))
    return Forecast(before, after)


def _is_lower(after: Cluster, before: Cluster) -> bool:
    """Return whether `after` tolerates fewer host or zone failures than `before`."""
    new, old = after.survival, before.survival
    return new.hosts < old.hosts or (new.zones is not None and new.zones < (old.zones or 0))


def _converge(cluster: Cluster, replicas: int) -> tuple[Cluster, str]:
    """Simulate the planner until it has no more steps: add replicas, drain hosts, and move masters and etcd members.

    Returns the resulting cluster, and what the planner then waits for, or "".
    """
    # Assume that disconnected slaves stay down, and that new slaves become eligible.
    snapshot = replace(cluster.snapshot, lost=cluster.snapshot.away, unfit=frozenset())
    while isinstance(growth := resize(snapshot, replicas), Step):
        snapshot = snapshot.after(growth.move)
    while step := drain(snapshot):
        snapshot = snapshot.after(step.move)
    cluster = cluster._replace(snapshot=snapshot)
    while True:
        choice = next_change(cluster.snapshot, cluster.control, ObservedHealth(idle=cluster.idle))
        if choice is None or isinstance(choice, Wait):
            return cluster, why_undrained(cluster.snapshot) or (choice.reason if choice else "")
        cluster = _after(cluster, choice)


def _after(cluster: Cluster, change: ControlChange) -> Cluster:
    """Return the cluster once `change` is made, and whatever it starts works."""
    snapshot, control, idle = cluster
    membership = dict(control.membership or {})
    match change:
        case BeginMove(learner):
            control = replace(control, learner=learner)
        case AddLearner(host) | Promote(host):
            membership[host] = Member(has_vote=isinstance(change, Promote), works=True)
            control = replace(control, membership=membership)
        case RemoveMember(host):
            del membership[host]
            control = replace(control, membership=membership)
        case FinishMove(Learner(name, host)):
            control, idle = replace(_placed(control, name, host), learner=None), idle - {name}
        case AbandonMove():
            control = replace(control, learner=None)
        case MoveMaster(name, host):
            control, idle = _placed(control, name, host), idle - {name}
        case Vacate(name):
            control = _placed(control, name, "")
        case DismissSlave(name):
            snapshot = replace(
                snapshot, topology=snapshot.topology.left(name), away=snapshot.away - {name}
            )
        case FinishRetirement(host) | FinishJoin(host):
            control = replace(control, desired=control.desired.without(host))
    return Cluster(snapshot, control, idle)


def _placed(control: ControlPlane, name: str, host: str) -> ControlPlane:
    """Return `control` with the master or etcd member `name` on `host`."""
    reserved = {other: last for other, last in control.reserved.items() if other != name}
    control = replace(control, reserved=reserved)
    if name in control.masters:
        return replace(control, masters={**control.masters, name: host})
    former_hosts = control.former_hosts | {control.members[name]}
    return replace(control, members={**control.members, name: host}, former_hosts=former_hosts)
