"""Forecasts: builds the planner's input for a requested change of hosts or replicas, and describes the result."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final

from cluster.configuration.cluster_file import ClusterConfig
from cluster.hosts.status_snapshot import addressed_topology, cluster_snapshot_of
from cluster.master.consensus.roster import Roster, is_placed_by_planner
from quarkparsec.jsonrpc.answers.admin import AdminStatus, ShardUsage
from quarkparsec.replication.placement.control_plane import Member
from quarkparsec.replication.placement.forecast import Cluster, Forecast
from quarkparsec.root.survival import survival_text
from quarkparsec.types import ShardId

ATTACHED: Final = ("leading", "following")
"""The states of a replica that counts for its quorum."""


def cluster_of(
    config: ClusterConfig, roster: Roster, view: AdminStatus, loads: Sequence[ShardUsage]
) -> Cluster:
    """Build the planner's model of the cluster from the answers to `admin_status` (`view`) and `admin_getLoad`
    (`loads`). `config` must have `roster` applied."""
    topology, control = addressed_topology(view), roster.control_plane(config)
    working = {
        process.name for process in view.processes if not (process.away_since or process.fault)
    }
    away = {slave.name for slave in topology.slaves} - working
    snapshot = replace(
        cluster_snapshot_of(view, loads, topology, away),
        detached={
            (ShardId(index), replica.name)
            for index, shard in enumerate(view.shards)
            for replica in shard.replicas
            if replica.state not in ATTACHED
        },
        leaving={slave.name for slave in topology.slaves if slave.host in roster.desired.leaving},
    )
    membership = {
        host: Member(has_vote=True, works=name in working)
        for name, host in control.members.items()
        if host
    }
    control = replace(
        control,
        membership=membership if is_placed_by_planner(config) else None,
        learner=None,  # a move that is under way is planned again from its beginning
        launchers={**dict.fromkeys(roster.desired.joining, True), **control.launchers},
    )
    return Cluster(snapshot, control, {*control.masters, *control.members} - working)


def described(forecast: Forecast) -> Iterator[str]:
    """Yield the lines that say what will move, which failures the cluster will survive, and the warnings."""
    moved, control = forecast.moved, forecast.after.control
    for host in sorted({*moved.values()} - {""}):
        names = [name for name in moved if moved[name] == host]
        yield f"{host} takes over {', '.join(names)}."
        if control.members.keys() & names and not control.runs_etcd(host):
            yield f"You run etcd on {host} yourself, so start it when run-host says so."
    if vacant := [name for name, host in moved.items() if not host]:
        yield f"No host is free for {', '.join(vacant)}; hosts that join will get them."
    before, after = forecast.before.survival, forecast.after.survival
    yield f"Now:        {survival_text(before.hosts, before.zones)}."
    yield f"Afterwards: {survival_text(after.hosts, after.zones)}."
    yield from warnings(forecast)


def warnings(forecast: Forecast) -> list[str]:
    """Return the warnings that an operator must accept before anything moves."""
    found = [
        f"Warning: this fills the disk of {host} to {fullness:.0%}."
        for host, fullness in forecast.filled_disks.items()
    ]
    if forecast.lowers_survival:
        found.append("Warning: this lowers the cluster's fault tolerance.")
    return found
