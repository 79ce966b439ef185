"""`quarkparsec retire-host`: requests a host's retirement in the roster, and shows the planner's progress."""

import asyncio
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Final

import click
from msgspec.structs import replace

from cluster.access.rpc_client import RpcClient
from cluster.command_line.command import Command
from cluster.command_line.options import data_dir_option
from cluster.commands.operating.requested_changes import (
    Proposal,
    dry_run_option,
    is_ready,
    propose,
    read_cluster,
    retry_while_unavailable,
    watch_change,
    yes_option,
)
from cluster.configuration.cluster_file import ClusterConfig, load_config
from cluster.hosts.forecast import cluster_of
from cluster.hosts.presence import (
    check_master_reports,
    check_runs,
    host_of,
    hosts_with,
)
from cluster.hosts.roster_follower import RosterFollower
from cluster.hosts.status_snapshot import addressed_topology
from cluster.limits import REPORT_MS
from cluster.local.directory.admin_port import admin_client, read_loads
from cluster.local.directory.hosts import is_ours
from cluster.local.directory.layout import DataDirectory
from cluster.master.consensus.roster import Roster
from cluster.runtime.driver import now_ms
from quarkparsec.codec.plurals import counted
from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.jsonrpc.answers.admin import AdminStatus, ShardUsage
from quarkparsec.replication.placement.forecast import forecast_retirement

STOPPING_MS: Final = 3 * REPORT_MS
"""The wait for a moved master to be stopped. Until then, its reports can be mistaken for its successor's."""


@click.command(cls=Command, examples=["retire-host 10.0.0.3", "retire-host --cancel 10.0.0.3"])
@click.argument("host", metavar="ADDRESS")
@yes_option
@dry_run_option
@click.option(
    "--cancel", is_flag=True, help="Cancel the retirement. What has moved isn't moved back."
)
@data_dir_option
def main(host: str, yes: bool, dry_run: bool, cancel: bool, data_dir: Path) -> None:
    """Take a host out of the running cluster permanently, whether it still runs or has failed.

    Its replicas, its master and its etcd member move to the other hosts, even while the autopilot is paused. Run this
    on any host. If it is interrupted, the cluster continues with the retirement; run it again to watch.
    """
    if cancel and dry_run:
        raise click.UsageError("use either --cancel or --dry-run")
    directory = DataDirectory(data_dir)
    directory.check_is_there()
    check_runs(load_config(directory.config))
    follower = RosterFollower(directory)
    if cancel:
        asyncio.run(retry_while_unavailable(partial(_cancel, follower, host)))
    else:
        asyncio.run(_retire(directory, follower, host, yes=yes, dry_run=dry_run))


async def _cancel(follower: RosterFollower, host: str) -> None:
    """Remove the request to retire `host` from the roster. Raises Rejected if there is none."""
    follower.read()
    wishes = follower.roster.desired
    if host not in wishes.leaving:
        raise Rejected(f"{host} isn't being retired")
    follower.write(replace(follower.roster, desired=wishes.without(host)))
    click.echo(f"{host} stays.")


async def _retire(
    directory: DataDirectory, follower: RosterFollower, host: str, *, yes: bool, dry_run: bool
) -> None:
    """Request the retirement of `host` if the operator agrees, and show the progress until it is complete."""
    async with admin_client(directory.path) as admin:
        make = partial(_make_proposal, admin, follower, host)
        request = await propose(follower, make, f"Retire {host}?", yes=yes, dry_run=dry_run)
        if request is None:
            click.echo(f"{host} has left already.")
        if dry_run:
            click.echo("Nothing was changed.")
            return
        if request is not None:
            await _wait_until_retired(admin, follower, host, request)
    if follower.config.etcd is None:
        follower.save()
        click.echo(
            f"This cluster has no etcd through which to notify {host}, so stop its run-host yourself."
        )
    click.echo(
        f"{host} is retired. Take it out of your proxies and firewalls; it still has the secrets."
    )


async def _make_proposal(admin: RpcClient, follower: RosterFollower, host: str) -> Proposal | None:
    """Read the cluster's state, and build the request to retire `host`; None if it is retired already.

    Raises InvalidInput, Rejected.
    """
    view = await read_cluster(admin, follower)
    config, roster = follower.config, follower.roster
    check_master_reports(view)
    if host not in (known := _known_hosts(config, roster, view)):
        if any(change.retired == host for change in roster.changes):
            return None
        raise InvalidInput(
            f"{host} is not a host of this cluster; its hosts are {', '.join(known)}"
        )
    _check_can_retire(config, roster, view, host)
    return proposal(config, roster, view, await read_loads(admin), host)


def proposal(
    config: ClusterConfig,
    roster: Roster,
    view: AdminStatus,
    loads: Sequence[ShardUsage],
    host: str,
) -> Proposal:
    """Build the request to retire `host`, with a forecast of its effects.

    `view` and `loads` are the answers to `admin_status` and `admin_getLoad`. Raises Rejected.
    """
    cluster = cluster_of(config, roster, view, loads)
    topology = cluster.snapshot.topology
    own = [slave.name for slave in topology.slaves if slave.host == host]
    own += [process.name for process in (*config.slaves, *config.gateways) if process.host == host]
    names = tuple(dict.fromkeys([*roster.desired.leaving.get(host, ()), *own]))
    forecast = forecast_retirement(cluster, config.replicas, host, names)
    replicas = counted(sum(len(topology.held_by(name)) for name in names), "replica")
    headlines = [f"{host} leaves with {', '.join(names)}; {replicas} will move."]
    headlines += [f"{other} is leaving, too." for other in roster.desired.leaving if other != host]
    return Proposal(headlines, forecast, replace(roster, desired=forecast.before.control.desired))


def _known_hosts(config: ClusterConfig, roster: Roster, view: AdminStatus) -> list[str]:
    """Return the hosts that have a master, a slave or a gateway, or are being retired."""
    hosts = {gateway.host for gateway in config.gateways}
    hosts |= {slave.host for slave in addressed_topology(view).slaves}
    return sorted({*config.hosts, *hosts, *roster.desired.leaving})


def _check_can_retire(config: ClusterConfig, roster: Roster, view: AdminStatus, host: str) -> None:
    """Raise Rejected unless the leading master can retire `host`, and a gateway remains afterwards."""
    first = config.masters[0].host
    if config.etcd is None and host == first:
        raise Rejected(
            f"{host} has the only master; hand the chain over to another cluster instead"
        )
    if config.etcd is None and not is_ours(first):
        raise Rejected(
            f"this cluster has no etcd through which to notify its master; run the command on {first}"
        )
    if not {*hosts_with(view, "gateway")} - {host, *roster.desired.leaving}:
        raise Rejected(f"only the gateway on {host} runs; start another one first")


async def _wait_until_retired(
    admin: RpcClient, follower: RosterFollower, host: str, request: Proposal
) -> None:
    """Wait until `host` has left, and its master and etcd member are ready elsewhere. Raises Rejected."""
    awaited = {name for name, new_host in request.forecast.moved.items() if new_host}
    number = follower.config.host_changes or 0

    stopped_ms = now_ms() + STOPPING_MS

    async def is_complete(view: AdminStatus) -> bool:
        nonlocal stopped_ms
        follower.read()
        if host in follower.roster.desired.leaving:
            stopped_ms = now_ms() + STOPPING_MS
            return False
        if not any(
            change.retired == host and change.number > number for change in follower.roster.changes
        ):
            raise click.ClickException(f"the retirement of {host} was cancelled")
        ready = {process.name for process in view.processes if is_ready(process)}
        is_expected = any(host_of(view, process) == host for process in view.processes)
        return awaited <= ready and not is_expected and now_ms() >= stopped_ms

    await watch_change(admin, is_complete, "Run the command again to watch, or with --cancel")
