"""Which processes are connected to the leading master, according to `admin_status`."""

from collections.abc import Container

from cluster.configuration.cluster_file import ClusterConfig
from cluster.local.directory.hosts import answers
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.jsonrpc.answers.admin import AdminStatus
from quarkparsec.jsonrpc.answers.cluster import Process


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


def check_all_follow_roster(view: AdminStatus, launchers: Container[str]) -> None:
    """Raise Rejected if a process may never learn of new masters: it is disconnected, and its host isn't among the
    `launchers` that follow the roster."""
    for process in view.processes:
        if process.away_since and host_of(view, process) not in launchers:
            raise Rejected(f"{process.name} is disconnected; start it, or retire its host")
