"""What a cluster would survive in a shape that it doesn't have yet."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from cluster.bus.address_book import hosts_of
from cluster.configuration.cluster_file import ClusterConfig
from quarkparsec.root.survival import Quorum, majority, survival
from quarkparsec.root.topology import Topology
from quarkparsec.wire.health import Survival


def survival_of(config: ClusterConfig, topology: Topology, away: Collection[str] = ()) -> Survival:
    """How many hosts and zones may be lost while all processes work, except those named in `away`."""
    hosts = hosts_of(config) | {each.name: each.host for each in topology.slaves}

    def quorum(what: str, names: Sequence[str], needed: int = 0) -> Quorum:
        placed = [name for name in names if name in hosts]
        working = [hosts[name] for name in placed if name not in away]
        return Quorum(what, working, needed or majority(len(placed)))

    numbered = enumerate(topology.groups)
    quorums = [quorum(f"the replicas of shard {i}", group.replicas) for i, group in numbered]
    if config.etcd is not None:
        quorums.append(quorum("the etcd members", config.etcd.names))
    quorums.append(quorum("the masters", [each.name for each in config.masters], 1))
    return survival(quorums, config.zones or {})
