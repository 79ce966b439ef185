"""A host leaves its cluster for good, whether it still runs or not.

1. The leading master moves its replicas to other hosts, and removes its slaves.
2. The roster records that it has retired, and which host has its master and its etcd member now (roster.py). The
   launchers stop and start their processes to match. If no host is free, those two are vacant until one joins.
3. etcd removes the old member, which makes room for the new one.

Each step may be repeated, so the same command goes on after an interruption.
"""

from __future__ import annotations

from pathlib import Path
from typing import Any, NamedTuple

from cluster.configuration.cluster_file import ClusterConfig
from cluster.etcd.member import EtcdMember, is_of_new_cluster
from cluster.hosts import control_plane
from cluster.hosts.presence import (
    addressed_topology,
    away_names,
    check_other_master,
    check_releases,
    hosts_with,
)
from cluster.hosts.roster import Change, Roster, with_change, with_hosts
from cluster.hosts.tolerance import survival_of
from cluster.local.directory.hosts import is_ours
from quarkparsec.errors import InvalidInput, Rejected, Unavailable
from quarkparsec.moving.plan import Fleet, next_of_drain
from quarkparsec.root.topology import Topology
from quarkparsec.wire.health import Survival


class Retirement(NamedTuple):
    """What retiring a host does."""

    replicas: int
    """How many have to move."""
    moved: dict[str, str]
    """The new host of its master and of its etcd member."""
    change: Change
    before: Survival
    after: Survival

    @property
    def lowers_survival(self) -> bool:
        """Whether fewer hosts or fewer zones may be lost afterwards."""
        before, after = self.before, self.after
        has_fewer_zones = after.zones is not None and after.zones < (before.zones or 0)
        return after.hosts < before.hosts or has_fewer_zones


def known_hosts(config: ClusterConfig, view: Any) -> list[str]:
    """The hosts with a master, a slave or a gateway. `view` is the answer to `admin_status`."""
    gateways, slaves = (
        (it.host for it in config.gateways),
        (it.host for it in addressed_topology(view).slaves),
    )
    return sorted({*config.hosts, *gateways, *slaves})


def plan(config: ClusterConfig, view: Any, host: str) -> Retirement:
    """Check that a host can retire, and say how. Raises InvalidInput, Rejected, Unavailable."""
    check_releases(view)
    if host not in (known := known_hosts(config, view)):
        raise InvalidInput(f"{host} is no host of this cluster; those are {', '.join(known)}")
    own, away, topology = (
        control_plane.names_on(config, host),
        away_names(view),
        addressed_topology(view),
    )
    _check_goes_on(config, view, host)
    drained = _drained(topology, away, host)
    successor = control_plane.successor(config, host, hosts_with(view, "gateway"))
    moved = dict.fromkeys(own, successor) if successor else {}
    removed = [each.name for each in topology.slaves if each.host == host]
    removed += [each.name for each in (*config.slaves, *config.gateways) if each.host == host]
    change = Change(
        retired=host,
        removed=tuple(dict.fromkeys(removed)),
        vacant=None if successor or not own else (*(config.vacant or ()), *own),
    )
    after = with_hosts(with_change(config, change), moved)
    return Retirement(
        sum(len(topology.held_by(name)) for name in change.removed),
        moved,
        change,
        survival_of(config, topology, away),
        survival_of(after, drained, away - {*moved}),
    )


def remove_etcd_member(folder: Path, roster: Roster, host: str) -> None:
    """Have etcd remove the member that a retired host had, if it still has that. Raises Rejected, Unavailable."""
    config = roster.config
    if config.etcd is None or not is_of_new_cluster(config.etcd):
        return
    for name, endpoint in zip(config.etcd.names, config.etcd.endpoints, strict=True):
        if host in (endpoint.host, *roster.history.get(name, ())):
            EtcdMember(folder, config.etcd, name).remove(host)


def _check_goes_on(config: ClusterConfig, view: Any, host: str) -> None:
    """Raise Rejected or Unavailable unless the other hosts can do without this one's master and gateway."""
    first = config.masters[0].host
    if config.etcd is None and host == first:
        raise Rejected(
            f"{host} has the only master; hand the chain over to another cluster instead"
        )
    if config.etcd is None and not is_ours(first):
        raise Rejected(f"this cluster has no etcd to tell its master; run the command on {first}")
    if not {*hosts_with(view, "gateway")} - {host}:
        raise Rejected(f"only the gateway on {host} runs; start another one first")
    if control_plane.names_on(config, host):
        check_other_master(view, host)
        control_plane.check_others_are_a_majority(config, host)


def _drained(topology: Topology, away: set[str], host: str) -> Topology:
    """The topology once the master has moved all replicas off a host. Raises Rejected, Unavailable."""
    for shard_id, leader in enumerate(topology.holders):
        if leader in away:
            raise Unavailable(f"{leader} is away, and no other replica leads shard {shard_id}")
    connected = frozenset(each.name for each in topology.slaves) - away
    try:
        for name in [each.name for each in topology.slaves if each.host == host]:
            while move := next_of_drain(Fleet(topology, connected), name, True):
                topology = topology.moved(move)
    except Rejected as refusal:
        raise Rejected(
            f"without {host}, shards would lack a replica, and the cluster would survive less: {refusal}. "
            "Add a host first, with quarkparsec run-host --join"
        ) from refusal
    return topology
