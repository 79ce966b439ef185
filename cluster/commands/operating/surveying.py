"""A running cluster as the planner sees it, from the answers of its gateway."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from cluster.access.rpc_client import RpcClient
from quarkparsec.errors import Rejected
from quarkparsec.replication.placement.planner import RULES, Rule, level_leaders
from quarkparsec.replication.placement.survey import Survey
from quarkparsec.root.topology import ShardGroup, SlavePlace, Topology
from quarkparsec.types import ShardId


class Surveyed(NamedTuple):
    """What the slaves hold, and what they have to do."""

    survey: Survey
    transactions: list[int]
    """Recent transactions of each shard."""
    rules: Sequence[Rule]
    """The planner's rules whose moves this cluster's master can make."""


async def look(admin: RpcClient, leaving: str | None = None) -> Surveyed:
    """Read the load of all slaves. Raises Rejected if one with replicas is not connected: it may be back soon.

    While a slave is `leaving`, any may be away, as all those of a lost host are. The master then chooses the moves.
    """
    status, loads = await admin.call("admin_status"), await admin.call("admin_getLoad")
    topology, autopilot = topology_of(status), status.get("autopilot")
    away = [slave["name"] for slave in status["slaves"] if not slave["connected"]]
    if leaving is None and (awaited := list(filter(topology.held_by, away))):
        raise Rejected(f"cannot move shards while {' and '.join(awaited)} is not connected")
    weights = transactions = [int(load["transactions"], 16) for load in loads]
    if autopilot and autopilot["on"]:  # or it would undo the moves
        weights = [int(each, 16) for each in autopilot["loads"]]
    free = {name: each["freeBytes"] for name, each in status.get("places", {}).items()}
    survey = Survey(
        topology,
        weights,
        {ShardId(number): int(load["bytes"], 16) for number, load in enumerate(loads)},
        {it.host: int(free[it.name], 16) for it in topology.slaves if free.get(it.name)},
        away=frozenset(away),
        unfit={it["name"] for it in status.get("processes", ()) if it.get("unreachable")},
        leaving={*(autopilot or {}).get("leaving", ())},
    )
    return Surveyed(survey, transactions, RULES if autopilot else [level_leaders])


def topology_of(view: Mapping[str, Any]) -> Topology:
    """The topology in an answer to `qp_getCluster`, with numbers for hosts. A gateway of release 0.9.0 tells none."""
    places = {
        name: SlavePlace(name, str(number), 0, host.get("zone") or "")
        for number, host in enumerate(view.get("hosts", ()))
        for name in host["slaves"]
    }
    slaves = (places.get(it["name"]) or SlavePlace(it["name"], "", 0) for it in view["slaves"])
    groups = (
        ShardGroup(1, shard["slave"], tuple(each["name"] for each in shard["replicas"]))
        for shard in view["shards"]
    )
    return Topology(1, tuple(slaves), tuple(groups))
