"""Requests a change of the cluster's desired state: shows a forecast, asks the operator, and writes the roster.

The leading master's planner then carries the change out, whether or not the command keeps running.
"""

import asyncio
import sys
from collections.abc import Awaitable, Callable, Sequence
from typing import NamedTuple

import click

from cluster.access.rpc_client import RpcClient
from cluster.command_line.command import confirm
from cluster.hosts.forecast import described, warnings
from cluster.hosts.progress import Progress, watch
from cluster.hosts.roster_follower import RosterFollower
from cluster.limits import HOST_CHANGE_MS, REPORT_MS
from cluster.local.directory.admin_port import read_status
from cluster.master.consensus.roster import Roster
from cluster.runtime.driver import now_ms
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.jsonrpc.answers.admin import AdminStatus
from quarkparsec.jsonrpc.answers.cluster import Process
from quarkparsec.replication.placement.forecast import Forecast
from quarkparsec.root.survival import STANDBY_LAG_MAX

yes_option = click.option(
    "--yes",
    "-y",
    is_flag=True,
    help="Don't ask. Required without a terminal if the cluster would survive fewer failures, "
    "or a disk would fill up.",
)
dry_run_option = click.option("--dry-run", is_flag=True, help="Only show what would happen.")


class Proposal(NamedTuple):
    """A requested change with its forecast, before it is written to the roster."""

    headlines: Sequence[str]
    forecast: Forecast
    roster: Roster
    """The roster that includes the change."""

    @property
    def risks(self) -> tuple[object, ...]:
        """The risks that the operator agrees to: lower fault tolerance, and disks that would fill up.

        Free space changes all the time, so only the names of the disks count.
        """
        forecast = self.forecast
        after = forecast.after.survival
        survives = (after.hosts, after.zones) if forecast.lowers_survival else None
        return survives, forecast.filled_disks.keys()


async def propose(
    follower: RosterFollower,
    make: Callable[[], Awaitable[Proposal | None]],
    question: str,
    *,
    yes: bool,
    dry_run: bool,
) -> Proposal | None:
    """Show the proposal that `make` builds, and write it to the roster if the operator agrees to `question`.

    Returns the proposal, or None if `make` finds nothing left to do. If the risks have changed since the operator
    agreed, the question is asked again. The write fails if the roster has changed since the forecast, so that no two
    commands count on the same host.
    """
    agreed: Proposal | None = None
    shown: Sequence[str] = ()

    async def attempt() -> Proposal | None:
        nonlocal agreed, shown
        while (proposal := await make()) is not None:
            lines = [*proposal.headlines, *described(proposal.forecast)]
            is_agreed = agreed is not None and proposal.risks == agreed.risks
            if not is_agreed or proposal.headlines != shown:
                click.echo("\n".join(["The cluster has changed meanwhile."] * bool(shown) + lines))
                shown = proposal.headlines
            if is_agreed:
                follower.write(proposal.roster)
            if is_agreed or dry_run:
                return proposal
            if warnings(proposal.forecast) and not (yes or sys.stdin.isatty()):
                raise Rejected("nothing was changed; add a host first, or accept that with --yes")
            confirm(question, yes=yes)
            agreed = proposal
        return None

    return await retry_while_unavailable(attempt)


async def watch_change(
    admin: RpcClient, is_complete: Callable[[AdminStatus], Awaitable[bool]], advice: str
) -> None:
    """Show the planner's progress until `is_complete` returns true. Raises Rejected if the progress stalls.

    The request outlasts this command, so a stall and Ctrl-C both end with `advice`.
    """
    try:
        await watch(admin, Progress(click.echo), is_complete)
    except Rejected as error:
        raise Rejected(
            f"{error}. The request stays recorded, and the autopilot carries it out when it can. {advice}"
        ) from error
    except asyncio.CancelledError:
        click.echo(f"\nThe cluster continues with the change. {advice}.", err=True)
        raise


async def read_cluster(admin: RpcClient, follower: RosterFollower) -> AdminStatus:
    """Read the roster, and then return the answer to `admin_status`. Raises QuarkparsecError, OSError."""
    follower.read()
    return await read_status(admin)


def is_ready(process: Process) -> bool:
    """Return whether `process` is connected, healthy and caught up, and so adds to the cluster's fault tolerance."""
    is_behind = process.lag > STANDBY_LAG_MAX
    return not (process.away_since or process.fault or is_behind)


async def retry_while_unavailable[Result](step: Callable[[], Awaitable[Result]]) -> Result:
    """Return the result of `step`, retrying for `HOST_CHANGE_MS` after the first Unavailable.

    Leaders may be changing.
    """
    deadline_ms = None
    while True:
        try:
            return await step()
        except Unavailable as error:
            if deadline_ms is None:
                click.echo(f"Waiting: {error}", err=True)
            deadline_ms = deadline_ms or now_ms() + HOST_CHANGE_MS
            if now_ms() > deadline_ms:
                raise
        await asyncio.sleep(REPORT_MS / 1000)
