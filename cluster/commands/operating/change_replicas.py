"""`quarkparsec change-replicas`: requests five replicas in the roster, and shows the planner's progress."""

import asyncio
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Final

import click

from cluster.access.rpc_client import RpcClient
from cluster.command_line.command import Command
from cluster.command_line.options import data_dir_option
from cluster.commands.operating.requested_changes import (
    Proposal,
    dry_run_option,
    is_ready,
    propose,
    read_cluster,
    watch_change,
    yes_option,
)
from cluster.configuration.cluster_file import ClusterConfig, load_config
from cluster.hosts.forecast import ATTACHED, cluster_of
from cluster.hosts.presence import check_all_follow_roster, check_master_reports, check_runs
from cluster.hosts.roster_follower import RosterFollower
from cluster.local.directory.admin_port import admin_client, read_loads
from cluster.local.directory.layout import DataDirectory
from cluster.master.consensus.roster import Change, Roster, is_placed_by_planner
from quarkparsec.codec.plurals import counted
from quarkparsec.errors import Rejected
from quarkparsec.jsonrpc.answers.admin import AdminStatus, ShardUsage
from quarkparsec.replication.placement.forecast import forecast_growth

FIVE: Final = 5


@click.command(cls=Command, examples=["change-replicas 5"])
@click.argument("count", type=click.IntRange(1), metavar="5")
@yes_option
@dry_run_option
@data_dir_option
def main(count: int, yes: bool, dry_run: bool, data_dir: Path) -> None:
    """Grow a running cluster on several hosts from three replicas to five, so that it survives the loss of two.

    Each shard gets two further replicas, and two hosts get a master and an etcd member, even while the autopilot is
    paused. That needs five running hosts, and can't be undone. Run this on any host. If it is interrupted, the
    cluster continues with the change; run it again to watch.
    """
    if count != FIVE:
        raise click.UsageError(
            "a running cluster can only change from 3 replicas to 5; "
            "on one machine, stop it, and start it with `quarkparsec run --replicas N`"
        )
    directory = DataDirectory(data_dir)
    directory.check_is_there()
    config = load_config(directory.config)
    if len(config.hosts) == 1:
        raise Rejected("on one machine, stop the cluster, and start it with --replicas 5")
    if config.etcd is None:
        raise Rejected(
            "this cluster has no etcd; hand the chain over to new hosts that have replicas"
        )
    check_runs(config)
    asyncio.run(_grow(directory, yes=yes, dry_run=dry_run))


async def _grow(directory: DataDirectory, *, yes: bool, dry_run: bool) -> None:
    """Request five replicas if the operator agrees, and show the progress until the cluster has them."""
    follower = RosterFollower(directory)

    async def is_complete(view: AdminStatus) -> bool:
        return _has_five_replicas(follower.config, view)

    async with admin_client(directory.path) as admin:
        make = partial(_make_proposal, admin, follower)
        request = await propose(follower, make, "Continue?", yes=yes, dry_run=dry_run)
        if request is not None and dry_run:
            click.echo("Nothing was changed.")
            return
        await watch_change(admin, is_complete, "Run the command again to watch")
    click.echo("The cluster has five replicas.")


async def _make_proposal(admin: RpcClient, follower: RosterFollower) -> Proposal | None:
    """Read the cluster's state, and build the request for five replicas; None if it has five. Raises Rejected."""
    view = await read_cluster(admin, follower)
    check_master_reports(view)
    if _has_five_replicas(follower.config, view):
        return None
    check_all_follow_roster(view, follower.roster.launchers)
    if leaving := follower.roster.desired.leaving:
        raise Rejected(f"{', '.join(leaving)} is being retired; wait until that is done")
    return proposal(follower.config, follower.roster, view, await read_loads(admin))


def proposal(
    config: ClusterConfig, roster: Roster, view: AdminStatus, loads: Sequence[ShardUsage]
) -> Proposal:
    """Build the request for five replicas, with a forecast of its effects.

    `view` and `loads` are the answers to `admin_status` and `admin_getLoad`. Raises Rejected.
    """
    if not any(change.replicas == FIVE for change in roster.changes):
        roster = roster.changed(config, {}, Change(replicas=FIVE))
    forecast = forecast_growth(cluster_of(roster.applied_to(config), roster, view, loads), FIVE)
    headlines = [f"{counted(forecast.copies, 'replica')} will be copied."]
    if not is_placed_by_planner(config):
        headlines.append(
            "Your own etcd stays as it is. To survive two losses, it needs five members."
        )
    return Proposal(headlines, forecast, roster)


def _has_five_replicas(config: ClusterConfig, view: AdminStatus) -> bool:
    """Return whether five masters, five replicas of each shard and five etcd members work.

    The etcd members don't count if the operator runs etcd separately.
    """
    kinds = [process.kind for process in view.processes if is_ready(process)]
    counts = [kinds.count("master"), *[kinds.count("etcd")] * is_placed_by_planner(config)]
    for shard in view.shards:
        counts.append(sum(replica.state in ATTACHED for replica in shard.replicas))
    return min(counts) >= FIVE
