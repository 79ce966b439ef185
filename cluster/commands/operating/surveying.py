"""A running cluster as the planner sees it, from the answers of its gateway."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

from cluster.access.rpc_client import RpcClient
from cluster.hosts.survey import survey_of, topology_of
from cluster.local.directory.admin_port import read_loads, read_status
from quarkparsec.errors import Rejected
from quarkparsec.replication.placement.planner import RULES, Rule, level_leaders
from quarkparsec.replication.placement.survey import Survey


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
    status, loads = await read_status(admin), await read_loads(admin)
    topology, autopilot = topology_of(status), status.autopilot
    away = [slave.name for slave in status.slaves if not slave.connected]
    if leaving is None and (awaited := list(filter(topology.held_by, away))):
        raise Rejected(f"cannot move shards while {' and '.join(awaited)} is not connected")
    transactions = [load.transactions for load in loads]
    survey = replace(
        survey_of(status, loads, topology, frozenset(away)),
        loads=autopilot.loads
        if autopilot and autopilot.on
        else transactions,  # or it would undo the moves
        unfit={process.name for process in status.processes if process.unreachable},
        leaving={*autopilot.leaving} if autopilot else set(),
    )
    return Surveyed(survey, transactions, RULES if autopilot else [level_leaders])
