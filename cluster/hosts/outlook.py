"""What a wish would do to a cluster: the planner's input for a forecast, and the forecast in words."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import Any, Final

from cluster.configuration.cluster_file import ClusterConfig
from cluster.hosts.presence import addressed_topology
from cluster.master.consensus.roster import Roster, is_placed_by_planner
from quarkparsec.replication.placement.control_plane import Member
from quarkparsec.replication.placement.forecast import Cluster, Forecast
from quarkparsec.replication.placement.survey import Survey
from quarkparsec.root.survival import survival_text
from quarkparsec.types import ShardId

ATTACHED: Final = ("leading", "following")
"""The states of a replica that counts for its quorum."""


def cluster_of(config: ClusterConfig, roster: Roster, view: Any, loads: Any) -> Cluster:
    """The cluster in the answers to `admin_status` and `admin_getLoad`. `config` has `roster` applied."""
    topology, control = addressed_topology(view), roster.control_plane(config)
    working = {
        process["name"]
        for process in view["processes"]
        if not (process["awaySince"] or process.get("fault"))
    }
    places = {name: view["places"][name] for name in working}
    survey = Survey(
        topology,
        sizes_bytes={ShardId(index): int(load["bytes"], 16) for index, load in enumerate(loads)},
        free_bytes={
            slave.host: int(free, 16)
            for slave in topology.slaves
            if (free := places.get(slave.name, {}).get("freeBytes"))
        },
        away={slave.name for slave in topology.slaves} - working,
        detached={
            (ShardId(index), replica["name"])
            for index, shard in enumerate(view["shards"])
            for replica in shard["replicas"]
            if replica["state"] not in ATTACHED
        },
        leaving={slave.name for slave in topology.slaves if slave.host in roster.wishes.leaving},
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
        launchers={**dict.fromkeys(roster.wishes.joining, True), **control.launchers},
    )
    return Cluster(survey, control, {*control.masters, *control.members} - working)


def described(forecast: Forecast) -> Iterator[str]:
    """What will move, what the cluster will survive, and the warnings."""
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
    """What an operator must accept before anything moves."""
    found = [
        f"Warning: this fills the disk of {host} to {fullness:.0%}."
        for host, fullness in forecast.filled_disks.items()
    ]
    if forecast.lowers_survival:
        found.append("Warning: this lowers what the cluster survives.")
    return found
