"""Which hosts the leading master hears, from the answer to `admin_status`."""

from __future__ import annotations

from collections.abc import Container
from typing import Any, Final

from cluster.configuration.cluster_file import ClusterConfig
from cluster.local.directory.hosts import answers
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.root.topology import ShardGroup, SlavePlace, Topology

_WITHOUT_ROSTER: Final = ("0.8.", "0.9.")
"""The releases that run beside this one, but don't learn of hosts that join or retire."""

_WITHOUT_WISHES: Final = (*_WITHOUT_ROSTER, "0.10.")
"""The releases whose masters place no masters or etcd members, and whose processes don't learn of further ones."""


def host_of(view: Any, process: Any) -> str:
    """The host of one of the processes."""
    return str(view["places"][process["name"]]["host"])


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


def check_runs(config: ClusterConfig) -> None:
    """Raise Unavailable if no admin port is open, so that there is nothing to wait for."""
    if not any(answers(each.admin.host, each.admin.port) for each in config.gateways):
        raise Unavailable(
            "cannot connect to any admin port; the cluster must run, and let this machine in"
        )


def check_releases(view: Any) -> None:
    """Raise Rejected during an upgrade from a release without the roster, and Unavailable if no master is heard."""
    if not view["processes"]:
        raise Unavailable(view["trouble"] or "no master leads")
    for each in view["processes"]:
        if not each["awaySince"] and (each["release"] or "").startswith(_WITHOUT_ROSTER):
            raise Rejected(f"{each['name']} runs release {each['release']}; upgrade it first")


def has_earlier_release(view: Any) -> bool:
    """Whether any process that is heard is of a release that knows no wishes."""
    return any(
        (process["release"] or "").startswith(_WITHOUT_WISHES) for process in view["processes"]
    )


def grants_wishes(view: Any) -> bool:
    """Whether the leading master is of a release whose planner places masters and etcd members."""
    releases = (
        process["release"] or ""
        for process in view["processes"]
        if process["name"] == view["master"]
    )
    return not next(releases, "").startswith(_WITHOUT_WISHES)


def check_grants_wishes(view: Any) -> None:
    """Raise Rejected if the leading master is of a release that knows no wishes."""
    if not grants_wishes(view):
        raise Rejected(
            f"{view['master']} leads, and runs an earlier release; upgrade it first, or use that release's command"
        )


def check_all_upgraded(view: Any, upgraded_hosts: Container[str]) -> None:
    """Raise Rejected unless all processes would find further masters. One that is away tells no release."""
    for process in view["processes"]:
        if (process["release"] or "").startswith(_WITHOUT_WISHES):
            raise Rejected(
                f"{process['name']} runs release {process['release']}; upgrade it first"
            )
        if process["awaySince"] and host_of(view, process) not in upgraded_hosts:
            raise Rejected(f"{process['name']} is away; start it, or retire its host")
