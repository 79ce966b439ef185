"""Runs the processes of one host, and follows the roster: its master and its etcd member may come and go."""

from __future__ import annotations

import asyncio
import math
import shutil
from pathlib import Path
from typing import Final, NamedTuple

import aiohttp
from rich.console import Console

from cluster.access.former_secrets import former_marks
from cluster.access.rpc_client import RpcClient
from cluster.bus.address_book import hosts_of
from cluster.configuration.cluster_file import Authentication, ClusterConfig
from cluster.disk.durable import make_folder, rename
from cluster.disk.watched import version_of
from cluster.etcd.member import HOST_FOLDER, EtcdMember
from cluster.following.keys import KEY_FILE
from cluster.hosts import own_etcd
from cluster.hosts.bundle import repack
from cluster.hosts.joining import add_slaves
from cluster.hosts.roster import Roster
from cluster.limits import REPORT_MS
from cluster.local.console.banner import banner
from cluster.local.directory.admin_port import admin_client
from cluster.local.directory.etcd_member import has_data
from cluster.local.directory.hosts import is_ours, loopback_names, names_here
from cluster.local.directory.layout import DataDirectory
from cluster.local.directory.own_urls import public_url
from cluster.local.launcher import processes, watch
from cluster.local.supervisor.readiness import Readiness
from cluster.local.supervisor.watchdog import Child, Watchdog
from cluster.runtime.logs import LogOptions
from cluster.runtime.stop_signal import stop_signal
from cluster.runtime.tasks import until_one_ends
from quarkparsec.errors import Rejected, Unavailable

START_S: Final = 15.0
"""For so long, a process that is missing may just be starting."""

FORMER: Final = "former"
"""The folder for the data of processes that have moved to another host."""


class Host(NamedTuple):
    """This machine's part of a cluster."""

    directory: DataDirectory
    config: ClusterConfig
    names: set[str]
    """The masters, slaves and gateways that run here."""
    runs_etcd: bool
    roster: Roster
    bundle: Path | None

    def etcd_members(self, config: ClusterConfig) -> list[EtcdMember]:
        """The etcd members that are run here."""
        return own_etcd.own_members(self.directory, config) if self.runs_etcd else []

    def children(self, config: ClusterConfig) -> tuple[list[Child], list[Child]]:
        """The etcd members to run, and the other processes. Slaves and gateways stay as they were at the start."""
        members = {each.name for each in self.etcd_members(config)}
        masters = {each.name for each in config.masters}
        others = (self.names - masters) | (names_here(config) & masters)
        every = processes(self.config)
        return [it for it in every if it.name in members], [
            it for it in every if it.name in others
        ]


def is_retired(roster: Roster) -> bool:
    """Whether this machine has been a host until `retire-host`, and hasn't joined again."""
    was_retired = any(each.retired and is_ours(each.retired) for each in roster.changes)
    return was_retired and not names_here(roster.config)


def put_aside_what_has_moved(host: Host) -> None:
    """Move the data of a master and etcd member that another host has now: etcd would refuse it. Raises OSError."""
    config, path = host.roster.config, host.directory.path
    folders = {each.name: path / each.name for each in config.masters}
    if config.etcd is not None and not own_etcd.own_members(host.directory, config):
        folders |= dict.fromkeys(config.etcd.names if host.runs_etcd else (), path / HOST_FOLDER)
    for name, folder in folders.items():
        *former, present = host.roster.history.get(name) or [""]
        if folder.exists() and any(map(is_ours, former)) and not is_ours(present):
            make_folder(path / FORMER)
            shutil.rmtree(path / FORMER / name, ignore_errors=True)
            rename(folder, path / FORMER / name)


async def run(console: Console, host: Host, logs: LogOptions) -> None:
    """Keep the processes running until a signal, or until the host is retired. Raises Rejected if it is replaced."""
    stop, (members, others) = stop_signal(), host.children(host.config)
    shown = ", ".join(child.name for child in (*members, *others))
    console.print(f"Running {shown}. Their logs are in {host.directory.logs}", soft_wrap=True)
    for name in loopback_names(host.config):
        console.print(
            f"Warning: {name} is a loopback address here, so the other hosts can't reach this one. "
            "Give it its real address in /etc/hosts, and start again",
            style="yellow",
        )
    own = host.etcd_members(host.config)
    own_etcd.warn_of_taken_ports(console, own)
    async with Watchdog(console, host.directory, members, logs) as of_etcd:
        await until_one_ends([stop.wait(), own_etcd.until_protected(console, own)])
        if stop.is_set():
            return
        has_run = any((host.directory.path / name).exists() for name in host.names)
        async with Watchdog(console, host.directory, others, logs) as of_others:
            telling = asyncio.create_task(_tell(console, host, has_run=has_run))
            try:
                following = _follow_roster(console, host, of_etcd, of_others)
                await until_one_ends([stop.wait(), following, _follow_secrets(console, host)])
            finally:
                telling.cancel()


async def _follow_roster(
    console: Console, host: Host, of_etcd: Watchdog, of_others: Watchdog
) -> None:
    """Keep this host's files and processes up to date, until it is retired. Raises Rejected if it is replaced."""
    is_missing = host.bundle is not None and not host.bundle.exists()
    if (
        is_missing
        or host.roster.history
        or host.config.host_changes
        or former_marks(host.directory.path)
    ):
        await _repack(console, host)  # these may have changed while this host was off
    staying = host.names - {each.name for each in host.config.masters}
    before = hosts_of(host.config)
    async for config in host.roster.follow(console, host.config):
        if is_retired(host.roster):
            console.print(
                "This host was retired, so it stops. The cluster no longer needs its data"
            )
            return
        for name, place in hosts_of(config).items():
            if name in staying and place != before[name] and not is_ours(place):
                raise Rejected(f"{place} has replaced this host; don't start it again")
        members, others = host.children(config)
        await of_others.keep_only(others)
        await of_etcd.keep_only(members)
        put_aside_what_has_moved(host)
        for member in () if host.runs_etcd else own_etcd.own_members(host.directory, config):
            if before.get(member.name) != member.endpoint.host and not has_data(member.folder):
                advice = await own_etcd.prepare(host.directory, host.roster)
                warning = f"Warning: {member.name} belongs here now; {advice}"
                console.print(warning, style="yellow", markup=False)
        await _repack(console, host)


async def _follow_secrets(console: Console, host: Host) -> None:
    """Keep the secrets in the bundle up to date, and the withdrawn tokens, which a new host must refuse, too."""
    users = Authentication()
    files = [host.directory.secret, host.directory.token]
    files += [host.directory.path / name for name in (users.key, users.withdrawn, KEY_FILE)]
    packed = version_of(files)
    while True:
        await asyncio.sleep(REPORT_MS / 1000)
        if packed != (packed := version_of(files)):
            await _repack(console, host)


async def _repack(console: Console, host: Host) -> None:
    """A bundle is of use only while a majority runs, and it names one of those hosts."""
    try:
        if host.bundle is not None:
            await asyncio.to_thread(repack, host.directory, host.bundle)
    except OSError as error:
        warning = (
            f"Warning: {host.bundle} lacks the present addresses and secrets: {error.strerror}"
        )
        console.print(warning, style="yellow", markup=False)


async def _finish_joining(console: Console, host: Host) -> bool:
    """Returns whether this host was joining."""
    while True:
        try:
            if has_joined := await add_slaves(host.directory):
                console.print(
                    "This host has joined. The autopilot fills it, or quarkparsec rebalance"
                )
        except (Rejected, Unavailable) as error:
            console.print(
                f"Warning: this host's slaves can't join yet: {error}",
                style="yellow",
                markup=False,
            )
        else:
            return has_joined


async def _tell(console: Console, host: Host, *, has_run: bool) -> None:
    """Print where everything is once all hosts take part, and what goes wrong.

    At a host's first start, it is no trouble that others are missing. One that joins doesn't wait for them,
    because it may have come for one that is lost.
    """
    awaited = host.names if await _finish_joining(console, host) else None
    directory, gateways = host.directory, host.config.gateways
    own = next((each for each in gateways if each.name in host.names), gateways[0])
    async with (
        admin_client(directory.path) as admin,
        aiohttp.ClientSession() as session,
        asyncio.TaskGroup() as tasks,
    ):
        readiness = Readiness(
            admin,
            RpcClient(session, public_url(directory.path, host.config, own)),
            awaited=awaited,
        )
        said = ""
        while (missing := await readiness.wait(START_S)) and not has_run:
            if missing != said:
                console.print(f"Waiting for the other hosts: {missing} yet", markup=False)
            said = missing
        tasks.create_task(watch(console, directory, has_others=True))
        await readiness.wait(math.inf)
        for line in banner(host.config, directory, readiness.cluster or {}, {}):
            console.print(line, soft_wrap=True, highlight=False, markup=False)
