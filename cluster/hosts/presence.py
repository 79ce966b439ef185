"""Which hosts the leading master hears, from the answer to `admin_status`."""

from __future__ import annotations

from collections.abc import Container
from typing import Final

from cluster.configuration.cluster_file import ClusterConfig
from cluster.local.directory.hosts import answers
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.jsonrpc.answers.admin import AdminStatus
from quarkparsec.jsonrpc.answers.cluster import Process

_WITHOUT_WISHES: Final = "0.10."
"""The release whose masters place no masters or etcd members, and whose processes don't learn of further ones."""


def host_of(view: AdminStatus, process: Process) -> str:
    """The host of one of the processes."""
    return str(view.places[process.name].host)


def hosts_with(view: AdminStatus, kind: str) -> list[str]:
    """The hosts on which a process of this kind runs now."""
    there = (each for each in view.processes if not each.away_since)
    return [*dict.fromkeys(host_of(view, each) for each in there if each.kind == kind)]


def check_runs(config: ClusterConfig) -> None:
    """Raise Unavailable if no admin port is open, so that there is nothing to wait for."""
    if not any(answers(each.admin.host, each.admin.port) for each in config.gateways):
        raise Unavailable(
            "cannot connect to any admin port; the cluster must run, and let this machine in"
        )


def check_master_is_heard(status: AdminStatus) -> None:
    """Raise Unavailable if `status` has no word from a leading master."""
    if not status.processes:
        raise Unavailable(status.trouble or "no master leads")


def has_earlier_release(view: AdminStatus) -> bool:
    """Whether any process that is heard is of a release that knows no wishes."""
    return any((process.release or "").startswith(_WITHOUT_WISHES) for process in view.processes)


def grants_wishes(view: AdminStatus) -> bool:
    """Whether the leading master is of a release whose planner places masters and etcd members."""
    releases = (process.release or "" for process in view.processes if process.name == view.master)
    return not next(releases, "").startswith(_WITHOUT_WISHES)


def check_grants_wishes(view: AdminStatus) -> None:
    """Raise Rejected if the leading master is of a release that knows no wishes."""
    if not grants_wishes(view):
        raise Rejected(
            f"{view.master} leads, and runs an earlier release; upgrade it first, or use that release's command"
        )


def check_all_upgraded(view: AdminStatus, upgraded_hosts: Container[str]) -> None:
    """Raise Rejected unless all processes would find further masters. One that is away tells no release."""
    for process in view.processes:
        if (process.release or "").startswith(_WITHOUT_WISHES):
            raise Rejected(f"{process.name} runs release {process.release}; upgrade it first")
        if process.away_since and host_of(view, process) not in upgraded_hosts:
            raise Rejected(f"{process.name} is away; start it, or retire its host")
