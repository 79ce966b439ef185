"""Which processes are connected to the leading master, and their releases, according to `admin_status`."""

from __future__ import annotations

from collections.abc import Container
from typing import Final

from cluster.configuration.cluster_file import ClusterConfig
from cluster.local.directory.hosts import answers
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.jsonrpc.answers.admin import AdminStatus
from quarkparsec.jsonrpc.answers.cluster import Process

_RELEASE_WITHOUT_DESIRED_STATE: Final = "0.10."
"""The release without desired state: its masters place no masters or etcd members, and its processes don't learn of
new ones."""


def host_of(view: AdminStatus, process: Process) -> str:
    """Return the host of `process`."""
    return str(view.places[process.name].host)


def hosts_with(view: AdminStatus, kind: str) -> list[str]:
    """Return the hosts that have a connected process of this `kind`."""
    connected = (process for process in view.processes if not process.away_since)
    return [
        *dict.fromkeys(host_of(view, process) for process in connected if process.kind == kind)
    ]


def check_runs(config: ClusterConfig) -> None:
    """Raise Unavailable if no admin port is open, so that there is nothing to wait for."""
    if not any(answers(gateway.admin.host, gateway.admin.port) for gateway in config.gateways):
        raise Unavailable(
            "cannot connect to any admin port; the cluster must run, and let this machine in"
        )


def check_master_reports(status: AdminStatus) -> None:
    """Raise Unavailable if `status` has no report from a leading master."""
    if not status.processes:
        raise Unavailable(status.trouble or "no master leads")


def has_earlier_release(view: AdminStatus) -> bool:
    """Return whether any process reports a release that doesn't support desired state."""
    return any(
        (process.release or "").startswith(_RELEASE_WITHOUT_DESIRED_STATE)
        for process in view.processes
    )


def supports_desired_state(view: AdminStatus) -> bool:
    """Return whether the leading master's release has a planner that places masters and etcd members."""
    releases = (process.release or "" for process in view.processes if process.name == view.master)
    return not next(releases, "").startswith(_RELEASE_WITHOUT_DESIRED_STATE)


def check_supports_desired_state(view: AdminStatus) -> None:
    """Raise Rejected if the leading master's release doesn't support desired state."""
    if not supports_desired_state(view):
        raise Rejected(
            f"{view.master} leads, and runs an earlier release; upgrade it first, or use that release's command"
        )


def check_all_upgraded(view: AdminStatus, upgraded_hosts: Container[str]) -> None:
    """Raise Rejected unless all processes run a release that discovers new masters. A disconnected process reports no
    release, so its host must be in `upgraded_hosts`."""
    for process in view.processes:
        if (process.release or "").startswith(_RELEASE_WITHOUT_DESIRED_STATE):
            raise Rejected(f"{process.name} runs release {process.release}; upgrade it first")
        if process.away_since and host_of(view, process) not in upgraded_hosts:
            raise Rejected(f"{process.name} is disconnected; start it, or retire its host")
