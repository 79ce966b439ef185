"""The load of each slave of a running cluster."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

from cluster.access.rpc_client import RpcClient
from quarkparsec.errors import Rejected
from quarkparsec.root.topology import ShardGroup, SlavePlace, Topology


class Burden(NamedTuple):
    """What the slaves hold, and what they have to do."""

    topology: Topology
    """Which slave holds which shard."""
    transactions: list[int]
    """Recent transactions of each shard."""
    sizes_bytes: list[int]


async def look(admin: RpcClient, leaving: str | None = None) -> Burden:
    """Read the load of all slaves. Raises Rejected if one is not connected: no shard could move there.

    While a slave is `leaving`, any may be away, as all those of a lost host are. The master then chooses the moves.
    """
    status, loads = await admin.call("admin_status"), await admin.call("admin_getLoad")
    away = [slave["name"] for slave in status["slaves"] if not slave["connected"]]
    if away and leaving is None:
        raise Rejected(f"cannot move shards while {' and '.join(away)} is not connected")
    return Burden(
        topology_of(status),
        [int(load["transactions"], 16) for load in loads],
        [int(load["bytes"], 16) for load in loads],
    )


def topology_of(view: Mapping[str, Any]) -> Topology:
    """The topology in an answer to `qp_getCluster`, with numbers for hosts. A gateway of release 0.9.0 tells none."""
    hosts = {
        name: str(number)
        for number, host in enumerate(view.get("hosts", ()))
        for name in host["slaves"]
    }
    slaves = (SlavePlace(each["name"], hosts.get(each["name"], ""), 0) for each in view["slaves"])
    groups = (
        ShardGroup(1, shard["slave"], tuple(each["name"] for each in shard["replicas"]))
        for shard in view["shards"]
    )
    return Topology(1, tuple(slaves), tuple(groups))
