"""What a wish would lead to: the planner's own steps, played to their end before anything moves."""

from __future__ import annotations

from collections.abc import Set
from dataclasses import replace
from itertools import product
from typing import NamedTuple

from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.replication.moves.plan import Fleet, next_to_grow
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
from quarkparsec.replication.placement.control_planner import Circumstances, Wait, next_change
from quarkparsec.replication.placement.planner import (
    HIGH_WATERMARK,
    drain,
    lacking_room,
    why_undrained,
)
from quarkparsec.replication.placement.survey import Survey
from quarkparsec.replication.placement.wishes import Concessions
from quarkparsec.root.survival import Quorum, majority, survival
from quarkparsec.types import ShardId
from quarkparsec.wire.health import Survival


class Cluster(NamedTuple):
    """All that the planner places."""

    survey: Survey
    control: ControlPlane
    idle: Set[str] = frozenset()
    """The masters and etcd members that don't work."""

    @property
    def survival(self) -> Survival:
        """How many hosts and zones may be lost."""
        control, topology = self.control, self.survey.topology
        hosts = {place.name: place.host for place in topology.slaves}
        hosts |= {**control.masters, **control.members}
        away = self.idle | self.survey.away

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
        """This cluster once everything works again, except what is idle on the `gone` hosts."""
        survey, places = self.survey, {**self.control.masters, **self.control.members}
        away = {name for name in survey.away if survey.places[name].host in gone}
        idle = {name for name in self.idle if places.get(name) in gone}
        return Cluster(replace(survey, away=away), self.control, idle)


class Forecast(NamedTuple):
    """A cluster now, and once all wishes are granted."""

    before: Cluster
    """With the new wish."""
    after: Cluster

    @property
    def copies(self) -> int:
        """How many replicas will be copied."""
        pairs = zip(
            self.before.survey.topology.groups, self.after.survey.topology.groups, strict=True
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
        """Whether fewer hosts or zones may be lost afterwards, at once or when absent hosts have returned."""
        gone = self.before.control.wishes.leaving.keys()
        return _is_lower(self.after, self.before) or _is_lower(
            self.after.recovered(gone), self.before.recovered(gone)
        )

    @property
    def filled_disks(self) -> dict[str, float]:
        """The hosts whose disks will be filled beyond the high watermark, each with how full it will be."""
        before, after = self.before.survey, self.after.survey
        return {
            place.host: after.fullness(name)
            for name, place in after.places.items()
            if after.fullness(name) > max(HIGH_WATERMARK, before.fullness(name))
        }


def of_retirement(cluster: Cluster, replicas: int, host: str, names: tuple[str, ...]) -> Forecast:
    """Forecast the retirement of `host` and of those that are leaving already, with the fewest concessions.

    `names` are its slaves and gateways. `replicas`: how many each shard should have. Raises Rejected if no concession
    helps, and Unavailable if a shard can't be copied now.
    """
    survey, obstacle = cluster.survey, ""
    leaving = survey.leaving | {name for name in names if name in survey.places}
    for shard_id, name in replace(survey, leaving=leaving).to_drain:
        if not survey.has_quorum(shard_id):
            raise Unavailable(f"shard {shard_id} has no quorum, so it can't be copied from {name}")
    for (zones, hosts), disks in product(
        ((False, False), (True, False), (True, True)), (False, True)
    ):
        concessions = Concessions(zones, hosts, disks)
        wishes = cluster.control.wishes.with_leaving(host, names, concessions)
        before = Cluster(
            replace(survey, leaving=leaving, concessions=concessions),
            replace(cluster.control, wishes=wishes),
            cluster.idle,
        )
        after, obstacle = _granted(before, replicas)
        # If no zone may be lost in the end, a move that parts the zones meanwhile mustn't block the wish.
        is_free = not zones and after.recovered(gone=frozenset()).survival.zones == 0
        if not (after.control.wishes.leaving or is_free):
            return Forecast(before, after)
    cause, _, remedy = obstacle.partition("; ")
    if (
        len({place.host for name, place in survey.places.items() if name not in leaving})
        < replicas
    ):
        cause = f"the other hosts are too few for {replicas} replicas"
    advice = ". Add a host first, with quarkparsec run-host --join or --replace" if remedy else ""
    raise Rejected(f"{host} can't retire: {cause}{advice}")


def of_growth(cluster: Cluster, replicas: int) -> Forecast:
    """Forecast a cluster with so many replicas, whose control plane has the further names as vacant ones.

    Raises Rejected if the hosts can't take them.
    """
    after, obstacle = _granted(cluster, replicas)
    survey = after.survey
    for shard_id in map(ShardId, range(survey.topology.shard_count)):
        if survey.sharing(shard_id).hosts != [1] * replicas:
            raise Rejected(
                f"{replicas} replicas need {replicas} running hosts with slaves; "
                "add one with quarkparsec run-host --join, or start those that are away"
            )
    for name, place in survey.places.items():
        if survey.fullness(name) > max(1, cluster.survey.fullness(name)):
            raise Rejected(f"the disk of {place.host} is too small for its replicas")
    if not all((*after.control.masters.values(), *after.control.members.values())):
        raise Rejected(obstacle)
    return Forecast(cluster, after)


def of_replacement(cluster: Cluster, host: str, zone: str | None, free_bytes: int) -> Forecast:
    """Compare the lost `host`, if it worked, with an empty machine in its place, perhaps in another `zone`."""
    before = cluster.recovered(gone=frozenset())
    survey, zones = before.survey, {**before.control.zones, **({host: zone} if zone else {})}
    free = {**survey.free_bytes, host: free_bytes - survey.held_bytes[host]}
    after = Cluster(replace(survey, free_bytes=free), replace(before.control, zones=zones))
    return Forecast(before, after)


def _is_lower(after: Cluster, before: Cluster) -> bool:
    new, old = after.survival, before.survival
    return new.hosts < old.hosts or (new.zones is not None and new.zones < (old.zones or 0))


def _granted(cluster: Cluster, replicas: int) -> tuple[Cluster, str]:
    """Return the cluster after all steps that its wishes allow, and what the planner waits for then."""
    # Whatever is away may stay so, and newcomers will be fit.
    survey = replace(cluster.survey, lost=cluster.survey.away, unfit=frozenset())
    while move := next_to_grow(_fleet(survey), replicas):
        survey = survey.with_topology(survey.topology.moved(move))
    while step := drain(survey):
        survey = survey.after(step.move)
    cluster = cluster._replace(survey=survey)
    while True:
        choice = next_change(cluster.survey, cluster.control, Circumstances(idle=cluster.idle))
        if choice is None or isinstance(choice, Wait):
            return cluster, why_undrained(cluster.survey) or (choice.reason if choice else "")
        cluster = _after(cluster, choice)


def _fleet(survey: Survey) -> Fleet:
    connected = frozenset(survey.places.keys() - survey.away)
    return Fleet(survey.topology, connected, lambda shard_id: lacking_room(survey, shard_id))


def _after(cluster: Cluster, change: ControlChange) -> Cluster:
    """Return the cluster once `change` is made, and whatever it starts works."""
    survey, control, idle = cluster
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
            survey = replace(
                survey, topology=survey.topology.left(name), away=survey.away - {name}
            )
        case FinishRetirement(host) | FinishJoin(host):
            control = replace(control, wishes=control.wishes.without(host))
    return Cluster(survey, control, idle)


def _placed(control: ControlPlane, name: str, host: str) -> ControlPlane:
    reserved = {other: last for other, last in control.reserved.items() if other != name}
    control = replace(control, reserved=reserved)
    if name in control.masters:
        return replace(control, masters={**control.masters, name: host})
    former_hosts = control.former_hosts | {control.members[name]}
    return replace(control, members={**control.members, name: host}, former_hosts=former_hosts)
