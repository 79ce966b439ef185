"""Which hosts the leading master hears, from the answer to `admin_status`."""

from __future__ import annotations

from typing import Any, Final

from cluster.configuration.cluster_file import ClusterConfig
from cluster.local.directory.hosts import answers
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.root.topology import ShardGroup, SlavePlace, Topology

_WITHOUT_ROSTER: Final = ("0.8.", "0.9.")
"""The releases that run beside this one, but don't learn of hosts that join or retire."""


def host_of(view: Any, process: Any) -> str:
    """The host of one of the processes."""
    return str(view["places"][process["name"]]["host"])


def away_names(view: Any) -> set[str]:
    """The processes that aren't heard."""
    return {each["name"] for each in view["processes"] if each["awaySince"]}


def addressed_topology(view: Any) -> Topology:
    """Where the replicas are, without ports and terms. Raises Unavailable for a moment after a slave has joined."""
    places = {each["name"]: view["places"].get(each["name"]) for each in view["slaves"]}
    if not all(places.values()):
        raise Unavailable("the slaves have just changed")
    slaves = (SlavePlace(name, it["host"], 0, it["zone"] or "") for name, it in places.items())
    groups = (
        ShardGroup(0, shard["slave"], tuple(each["name"] for each in shard["replicas"]))
        for shard in view["shards"]
    )
    return Topology(0, tuple(slaves), tuple(groups))


def hosts_with(view: Any, kind: str) -> list[str]:
    """The hosts on which a process of this kind runs now."""
    there = (each for each in view["processes"] if not each["awaySince"])
    return [*dict.fromkeys(host_of(view, each) for each in there if each["kind"] == kind)]


def lost_hosts(view: Any) -> list[str]:
    """The hosts of which nothing is heard. One that is still joining has no slaves yet, and doesn't count."""
    heard = {host_of(view, each) for each in view["processes"] if not each["awaySince"]}
    return sorted(
        {host_of(view, each) for each in view["processes"] if each["kind"] == "slave"} - heard
    )


def check_runs(config: ClusterConfig) -> None:
    """Raise Unavailable if no admin port is open, so that there is nothing to wait for."""
    if not any(answers(each.admin.host, each.admin.port) for each in config.gateways):
        raise Unavailable(
            "cannot connect to any admin port; the cluster must run, and let this machine in"
        )


def check_other_master(view: Any, host: str) -> None:
    """Raise Unavailable unless a master could lead without this host."""
    if not {*hosts_with(view, "master")} - {host}:
        raise Unavailable(f"only the master on {host} runs; start another one first")


def check_releases(view: Any) -> None:
    """Raise Rejected during an upgrade from a release without the roster, and Unavailable if no master is heard."""
    if not view["processes"]:
        raise Unavailable(view["trouble"] or "no master leads")
    for each in view["processes"]:
        if not each["awaySince"] and (each["release"] or "").startswith(_WITHOUT_ROSTER):
            raise Rejected(f"{each['name']} runs release {each['release']}; upgrade it first")
