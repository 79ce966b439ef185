"""`quarkparsec retire-host`: takes the steps of cluster/hosts/retiring.py, once the operator agrees."""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Awaitable, Callable, Iterator
from pathlib import Path
from typing import Final, TypeVar

import click
from msgspec.structs import replace
from rich.console import Console

from cluster.access.rpc_client import RpcClient
from cluster.bus.address_book import hosts_of
from cluster.command_line.command import Command, confirm
from cluster.command_line.options import data_dir_option
from cluster.commands.operating.moving import OVER, drain_host
from cluster.configuration.cluster_file import load_config
from cluster.hosts.control_plane import names_on, silent_etcd_members
from cluster.hosts.presence import check_runs, host_of
from cluster.hosts.retiring import Retirement, known_hosts, plan, remove_etcd_member
from cluster.hosts.roster import Roster
from cluster.limits import HOST_CHANGE_MS, REPORT_MS
from cluster.local.directory.admin_port import admin_client
from cluster.local.directory.layout import DataDirectory
from cluster.runtime.driver import now_ms
from quarkparsec.codec.plurals import counted
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.root.survival import STANDBY_LAG_MAX, survival_text

Result = TypeVar("Result")


@click.command(cls=Command, examples=["retire-host 10.0.0.3"])
@click.argument("host", metavar="ADDRESS")
@click.option(
    "--yes",
    "-y",
    is_flag=True,
    help="Don't ask. Without a terminal, it is needed if the cluster would survive less.",
)
@click.option("--dry-run", is_flag=True, help="Only say what would happen.")
@data_dir_option
def main(host: str, yes: bool, dry_run: bool, data_dir: Path) -> None:
    """Take a host out of the running cluster for good, whether it still runs or is lost.

    Its replicas move to the other hosts, and a host without a master takes over its master and its etcd member.
    Run this on any host. If it is interrupted, run it again.
    """
    directory = DataDirectory(data_dir)
    directory.check_is_there()
    check_runs(load_config(directory.config))
    asyncio.run(_retire(directory, host, yes=yes, dry_run=dry_run))


async def _retire(directory: DataDirectory, host: str, *, yes: bool, dry_run: bool) -> None:
    async with admin_client(directory.path) as admin:
        steps = _Steps(directory, admin, host)
        retirement = await _patiently(steps.plan, Unavailable)
        for line in _described(retirement) if retirement else [f"{host} has left already."]:
            click.echo(line)
        if dry_run:
            click.echo("Nothing was changed.")
            return
        if retirement is not None:
            if retirement.lowers_survival and not (yes or sys.stdin.isatty()):
                raise Rejected("nothing was changed; add a host first, or accept that with --yes")
            confirm(f"Retire {host}?", yes=yes)
        try:
            await steps.take(retirement)
        except (Rejected, Unavailable) as error:
            raise type(error)(f"{error}. Run the command again to finish") from error
    click.echo(
        f"{host} is retired. Take it out of your proxies and firewalls; it still has the secrets."
    )


def _described(retirement: Retirement) -> Iterator[str]:
    replicas, moved, change, before, after = retirement
    yield f"{change.retired} leaves with {', '.join(change.removed)}; {counted(replicas, 'replica')} will move."
    for successor in {*moved.values()}:
        yield f"{successor} takes over {', '.join(moved)}."
        yield "If you run etcd yourself, start it there when run-host says so."
    if change.vacant:
        yield f"No host is free for {', '.join(change.vacant)}; hosts that join will get them."
    yield f"Now:        {survival_text(before.hosts, before.zones)}."
    yield f"Afterwards: {survival_text(after.hosts, after.zones)}."
    if retirement.lowers_survival:
        yield "Warning: this lowers what the cluster survives."


class _Steps:
    """The retirement of one host. Leaders may change meanwhile, so each step is tried for a while."""

    def __init__(self, directory: DataDirectory, admin: RpcClient, host: str) -> None:
        self._directory: Final = directory
        self._admin: Final = admin
        self._host: Final = host
        self._roster: Final = Roster(directory)

    async def plan(self) -> Retirement | None:
        """What is to be done; None if the roster has recorded it already. Raises QuarkparsecError."""
        self._roster.read()
        config, view = self._roster.config, await self._admin.call("admin_status")
        was_retired = any(each.retired == self._host for each in self._roster.changes)
        if was_retired and self._host not in known_hosts(config, view):
            return None
        return plan(config, view, self._host)

    async def take(self, agreed: Retirement | None) -> None:
        """Do what is left. Raises QuarkparsecError, OSError."""
        if agreed is not None:
            await _patiently(self._drain, Rejected, Unavailable)
            await _patiently(lambda: self._record(agreed), Unavailable)
        await _patiently(self._remove_etcd_member, Rejected, Unavailable)
        await _patiently(self._check_successor, Unavailable)

    async def _drain(self) -> None:
        """The master does one move at a time, and one may be left from an interrupted command."""
        while True:
            moves = (await self._admin.call("admin_status"))["moves"]
            if all(each["stage"] in OVER for each in moves):
                break
            await asyncio.sleep(REPORT_MS / 1000)
        await drain_host(self._admin, self._host, Console())

    async def _record(self, agreed: Retirement) -> None:
        """Moving the replicas may have taken long, so the master's next host is chosen anew."""
        if agreed.moved or agreed.change.vacant:
            if (present := await self.plan()) is None:
                return
            if agreed.moved and present.change.vacant:
                raise Unavailable(f"no host is free for {', '.join(agreed.moved)} any more")
            agreed = present._replace(
                change=replace(present.change, removed=agreed.change.removed)
            )
        else:
            self._roster.read()
            if names := names_on(self._roster.config, self._host):
                raise Rejected(f"{self._host} has taken over {', '.join(names)} meanwhile")
        self._roster.record(agreed.moved, agreed.change)
        if self._roster.config.etcd is None:  # otherwise the launchers do both
            self._roster.save()
            click.echo(
                f"This cluster has no etcd to tell {self._host}, so stop its run-host yourself."
            )

    async def _remove_etcd_member(self) -> None:
        remove_etcd_member(self._directory.path, self._roster, self._host)

    async def _check_successor(self) -> None:
        """Raise Unavailable until the master and etcd member run on their new host, and the old one is forgotten."""
        view, config = await self._admin.call("admin_status"), self._roster.config
        for each in view["processes"]:
            name, place = each["name"], host_of(view, each)
            if place == self._host and hosts_of(config).get(name) != place:
                raise Unavailable(f"the leading master still expects {name} on {place}")
            if [self._host] != self._roster.history.get(name, [])[-2:-1]:
                continue
            if each["kind"] == "etcd" and (silent := silent_etcd_members(config, place)):
                click.echo(
                    f"Warning: {name} can only start once {silent[0]} is back or retired, too"
                )
            elif each["awaySince"] or int(each["lag"], 16) > STANDBY_LAG_MAX:
                raise Unavailable(
                    f"{name} isn't ready on {place} yet; see what run-host says there"
                )


async def _patiently(step: Callable[[], Awaitable[Result]], *passing: type[Exception]) -> Result:
    """Repeat a step for a while after the first of these errors."""
    deadline_ms = None
    while True:
        try:
            return await step()
        except passing as error:
            if deadline_ms is None:
                click.echo(f"Waiting: {error}", err=True)
            deadline_ms = deadline_ms or now_ms() + HOST_CHANGE_MS
            if now_ms() > deadline_ms:
                raise
        await asyncio.sleep(REPORT_MS / 1000)
