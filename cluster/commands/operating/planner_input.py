"""Builds the placement planner's snapshot of a running cluster from `admin_status` and `admin_getLoad`."""

from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

from cluster.access.rpc_client import RpcClient
from cluster.hosts.status_snapshot import cluster_snapshot_of, topology_of
from cluster.local.directory.admin_port import read_loads, read_status
from quarkparsec.errors import Rejected
from quarkparsec.replication.placement.cluster_snapshot import ClusterSnapshot
from quarkparsec.replication.placement.planner import RULES, Rule, level_leaders


class PlannerInput(NamedTuple):
    """The planner's inputs: where the replicas are, how busy they are, and which rules apply."""

    snapshot: ClusterSnapshot
    transactions: list[int]
    """Recent transactions of each shard."""
    rules: Sequence[Rule]
    """The planner's rules whose moves this cluster's master can make."""


async def read_planner_input(admin: RpcClient, leaving: str | None = None) -> PlannerInput:
    """Read the topology and the load of all slaves.

    Raises Rejected if a slave with replicas is disconnected, because it may reconnect soon.

    If a slave is `leaving`, any slave may be disconnected, as all slaves of a failed host are. The master then
    chooses the moves.
    """
    status, loads = await read_status(admin), await read_loads(admin)
    topology, autopilot = topology_of(status), status.autopilot
    disconnected = [slave.name for slave in status.slaves if not slave.connected]
    if leaving is None and (awaited := list(filter(topology.held_by, disconnected))):
        raise Rejected(f"cannot move shards while {' and '.join(awaited)} is not connected")
    transactions = [load.transactions for load in loads]
    # With other loads than the autopilot's, it would undo the moves.
    snapshot = replace(
        cluster_snapshot_of(status, loads, topology, frozenset(disconnected)),
        loads=autopilot.loads if autopilot and autopilot.on else transactions,
        unfit={process.name for process in status.processes if process.unreachable},
        leaving={*autopilot.leaving} if autopilot else set(),
    )
    return PlannerInput(snapshot, transactions, RULES if autopilot else [level_leaders])
