"""The load of each slave of a running cluster."""

from __future__ import annotations

from typing import NamedTuple

from cluster.access.rpc_client import RpcClient
from quarkparsec.errors import Rejected
from quarkparsec.root.topology import SlavePlace, Topology, alone


class Burden(NamedTuple):
    """What the slaves hold, and what they have to do."""

    topology: Topology
    """Which slave holds which shard."""
    transactions: list[int]
    """Recent transactions of each shard."""
    sizes_bytes: list[int]


async def look(admin: RpcClient, leaving: str | None = None) -> Burden:
    """Read the load of all slaves. Raises Rejected if one is not connected: no shard could move there.

    A slave that is `leaving` may be away. If other slaves have its replicas, they are copied from there.
    """
    status, loads = await admin.call("admin_status"), await admin.call("admin_getLoad")
    away = [
        slave["name"]
        for slave in status["slaves"]
        if not slave["connected"] and slave["name"] != leaving
    ]
    if away:
        raise Rejected(f"cannot move shards while {' and '.join(away)} is not connected")
    slaves = tuple(SlavePlace(slave["name"], "", 0) for slave in status["slaves"])
    groups = alone(shard["slave"] for shard in status["shards"])
    return Burden(
        Topology(1, slaves, groups),
        [int(load["transactions"], 16) for load in loads],
        [int(load["bytes"], 16) for load in loads],
    )
