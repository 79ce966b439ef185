"""Builds the planner's snapshot of the cluster from a gateway's answers."""

from collections.abc import Mapping, Sequence, Set

from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.answers.admin import AdminStatus, ShardUsage
from quarkparsec.jsonrpc.answers.cluster import ClusterState
from quarkparsec.replication.placement.cluster_snapshot import ClusterSnapshot
from quarkparsec.root.topology import ShardGroup, SlavePlace, Topology
from quarkparsec.types import ShardId


def cluster_snapshot_of(
    status: AdminStatus, loads: Sequence[ShardUsage], topology: Topology, away: Set[str]
) -> ClusterSnapshot:
    """Return a snapshot of `topology` without the slaves that are `away`, with the disks in `status` and the sizes in
    `loads`."""
    free_bytes = {
        slave.host: place.free_bytes
        for slave in topology.slaves
        if (place := status.places.get(slave.name))
        and place.free_bytes is not None
        and slave.name not in away
    }
    sizes_bytes = {ShardId(load.shard_id): load.size_bytes for load in loads}
    return ClusterSnapshot(topology, sizes_bytes=sizes_bytes, free_bytes=free_bytes, away=away)


def topology_of(state: ClusterState) -> Topology:
    """Build the topology that `state` describes. Hosts are numbered, because `state` has no addresses."""
    places = {
        name: SlavePlace(name, str(number), 0, host.zone or "")
        for number, host in enumerate(state.hosts)
        for name in host.slaves
    }
    return _topology(state, places)


def addressed_topology(status: AdminStatus) -> Topology:
    """Build the topology that `status` describes, with the hosts' addresses. Raises Unavailable just after a slave
    has joined."""
    if any(slave.name not in status.places for slave in status.slaves):
        raise Unavailable("the slaves have just changed")
    places = {
        name: SlavePlace(name, place.host or "", 0, place.zone or "")
        for name, place in status.places.items()
    }
    return _topology(status, places)


def _topology(state: ClusterState, places: Mapping[str, SlavePlace]) -> Topology:
    """Put the slaves of `state` at their `places`. The planner needs no true ports, terms or version."""
    groups = (
        ShardGroup(1, shard.slave, tuple(replica.name for replica in shard.replicas))
        for shard in state.shards
    )
    slaves = (places.get(slave.name) or SlavePlace(slave.name, "", 0) for slave in state.slaves)
    return Topology(1, tuple(slaves), tuple(groups))
