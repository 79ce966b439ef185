"""Runs the processes of one host, and follows the roster: its master and its etcd member may come and go."""

import asyncio
import math
import shutil
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple

import aiohttp
from msgspec.structs import replace
from rich.console import Console

from cluster.access.former_secrets import former_marks
from cluster.access.rpc_client import RpcClient
from cluster.bus.address_book import hosts_of
from cluster.configuration.cluster_file import Authentication, ClusterConfig
from cluster.disk.durable import make_folder, rename
from cluster.disk.watched import version_of
from cluster.etcd.member import HOST_FOLDER, EtcdMember, members_here
from cluster.hosts import own_etcd
from cluster.hosts.bundle import repack
from cluster.hosts.joining import add_slaves
from cluster.hosts.progress import Progress
from cluster.hosts.roster_follower import RosterFollower
from cluster.limits import REPORT_MS
from cluster.local.console.banner import banner
from cluster.local.directory.admin_port import admin_client, read_status
from cluster.local.directory.hosts import is_ours, loopback_names, names_here
from cluster.local.directory.layout import DataDirectory
from cluster.local.directory.own_urls import public_url
from cluster.local.launcher import processes, watch
from cluster.local.supervisor.readiness import Readiness
from cluster.local.supervisor.watchdog import Child, Watchdog, etcd_child
from cluster.master.used_place import USED_PLACE_FILE
from cluster.network.keys import KEY_FILE
from cluster.runtime.logs import LogOptions
from cluster.runtime.signals import stop_signal
from cluster.runtime.tasks import until_one_ends
from quarkparsec.errors import QuarkparsecError, Rejected, Unavailable

START_S: Final = 15.0
"""How long a missing process is assumed to be starting, before a message says so."""

FORMER: Final = "former"
"""The folder for the data of processes that have moved to another host."""


class Host(NamedTuple):
    """This machine's part of a cluster."""

    directory: DataDirectory
    config: ClusterConfig
    names: set[str]
    """The masters, slaves and gateways that run here."""
    runs_etcd: bool
    follower: RosterFollower
    bundle: Path | None

    def etcd_members(self, config: ClusterConfig) -> list[EtcdMember]:
        """Return the etcd members that this launcher runs under `config`."""
        return members_here(self.directory.path, config) if self.runs_etcd else []

    def children(self, config: ClusterConfig) -> tuple[list[Child], list[Child]]:
        """Return the etcd members and the other processes to run under `config`. Slaves and gateways stay as they
        were at the start."""
        masters = names_here(config) & {master.name for master in config.masters}
        staying, first = self.staying, self.config.separated_gateway
        if first and not masters:  # every host has the address 0.0.0.0
            staying -= {first.name}
        others = [child for child in processes(self.config) if child.name in staying]
        return [etcd_child(member.name) for member in self.etcd_members(config)], [
            *(child for child in processes(config) if child.name in masters),
            *others,
        ]

    @property
    def staying(self) -> set[str]:
        """The slaves and gateways that run here. Unlike masters, they never move while the launcher runs."""
        return self.names - {master.name for master in self.config.masters}

    @property
    def address(self) -> str | None:
        """The address at which the others reach this machine; None if it acts as several hosts."""
        hosts = {host for name, host in hosts_of(self.config).items() if name in self.names}
        return hosts.pop() if len(hosts) == 1 else None


def is_retired(follower: RosterFollower) -> bool:
    """Return whether this machine was removed by `retire-host`, and hasn't joined again."""
    retired = (change.retired for change in follower.roster.changes if change.retired)
    return any(map(is_ours, retired)) and not names_here(follower.config)


def put_aside_what_has_moved(host: Host) -> None:
    """Move the data of a master or etcd member that has left this host into FORMER, because etcd would refuse it
    later. Raises OSError."""
    config, path = host.follower.config, host.directory.path
    if not host.follower.is_read:
        return
    folders: dict[str, Path] = {}
    for master in config.masters:
        *former, present = host.follower.roster.history.get(master.name) or [""]
        if any(map(is_ours, former)) and not is_ours(present):
            folders[master.name] = path / master.name
    has_had_member = any(map(is_ours, host.follower.roster.control_plane(config).former_hosts))
    if host.runs_etcd and has_had_member and not members_here(path, config):
        folders[HOST_FOLDER.parent.name] = path / HOST_FOLDER
    for name, folder in folders.items():
        if folder.exists():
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
    async with Watchdog(console, host.directory, members, logs) as etcd_supervisor:
        await until_one_ends(
            [stop.wait(), own_etcd.set_password_when_ready(console, host.config, own)]
        )
        if stop.is_set():
            return
        has_run = any((host.directory.path / name).exists() for name in host.names)
        async with Watchdog(console, host.directory, others, logs, "run-host") as supervisor:
            reporting = asyncio.create_task(_report_status(console, host, has_run=has_run))
            try:
                has_changed = asyncio.Event()
                following = _follow_roster(console, host, etcd_supervisor, supervisor, has_changed)
                await until_one_ends(
                    [stop.wait(), following, _keep_bundle(console, host, has_changed)]
                )
            finally:
                reporting.cancel()


async def _follow_roster(
    console: Console,
    host: Host,
    etcd_supervisor: Watchdog,
    supervisor: Watchdog,
    has_changed: asyncio.Event,
) -> None:
    """Keep this host's files and processes up to date, until it is retired. Raises Rejected if it is replaced."""
    follower, directory = host.follower, host.directory
    applied, prepared = host.config, None
    async for config in follower.follow(console, host.config):
        if config != applied:
            if is_retired(follower):
                _save_if_possible(follower)
                console.print(
                    "This host was retired, so it stops. The cluster no longer needs its data"
                )
                return
            _check_is_not_replaced(host, config)
            if not await _apply(host, config, etcd_supervisor, supervisor):
                continue
            applied = config
            has_changed.set()
        await _register(host)
        is_new = prepared != (prepared := config.learner)
        if is_new and not host.runs_etcd and config.learner and is_ours(config.learner.host):
            await own_etcd.prepare(console, directory, config)


def _check_is_not_replaced(host: Host, config: ClusterConfig) -> None:
    """Raise Rejected if `config` places one of this host's slaves or gateways on another machine."""
    before = hosts_of(host.config)
    for name, place in hosts_of(config).items():
        if name in host.staying and place != before[name] and not is_ours(place):
            _save_if_possible(host.follower)
            raise Rejected(f"{place} has replaced this host; don't start it again")


def _save_if_possible(follower: RosterFollower) -> None:
    with suppress(QuarkparsecError, OSError):
        follower.save()


async def _apply(
    host: Host, config: ClusterConfig, etcd_supervisor: Watchdog, supervisor: Watchdog
) -> bool:
    """Run what `config` gives this host, and nothing else. Returns False if its files couldn't be changed.

    What has moved away stops first. A failed disk may be why it has moved, and two processes mustn't have one name.
    """
    members, others = host.children(config)
    await supervisor.stop_all_but(others)
    await etcd_supervisor.stop_all_but(members)
    try:
        host.follower.save()  # in this thread, which also drops removed slaves from the file
        put_aside_what_has_moved(host)
    except QuarkparsecError, OSError:
        return False
    await etcd_supervisor.keep_only(members)
    await supervisor.keep_only(others)
    return True


async def _register(host: Host) -> None:
    """Record in the roster that this host has a launcher, and whether it runs etcd. A failed write is retried on the
    next call."""
    roster, address = host.follower.roster, host.address
    if address and host.config.etcd and roster.launchers.get(address) != host.runs_etcd:
        registered = replace(roster, launchers={**roster.launchers, address: host.runs_etcd})
        with suppress(QuarkparsecError):
            await asyncio.to_thread(host.follower.write, registered)


async def _keep_bundle(console: Console, host: Host, has_changed: asyncio.Event) -> None:
    """Keep the bundle up to date: the hosts, the secrets, the withdrawn tokens, and that the backup has begun.

    `has_changed` is set after a change of the hosts. Packing may take long, so nothing waits for it.
    """
    is_missing = host.bundle is not None and not host.bundle.exists()
    has_history = host.follower.roster.history or host.config.host_changes
    has_backup = (host.directory.path / USED_PLACE_FILE).exists()
    if is_missing or has_history or has_backup or former_marks(host.directory.path):
        has_changed.set()  # these may have changed while this host was off
    users = Authentication()
    files = [host.directory.secret, host.directory.token]
    files += [
        host.directory.path / name
        for name in (users.key, users.withdrawn, KEY_FILE, USED_PLACE_FILE)
    ]
    packed = version_of(files)
    while True:
        if packed != (packed := version_of(files)) or has_changed.is_set():
            has_changed.clear()
            await _repack(console, host)
        await asyncio.sleep(REPORT_MS / 1000)


async def _repack(console: Console, host: Host) -> None:
    """Rewrite the bundle, or warn that it is outdated. It is usable as long as one host that it names is in the
    running majority."""
    try:
        if host.bundle is not None:
            await asyncio.to_thread(repack, host.directory, host.bundle)
    except OSError as error:
        warning = (
            f"Warning: {host.bundle} lacks the present addresses and secrets: {error.strerror}"
        )
        console.print(warning, style="yellow", markup=False)


async def _finish_joining(console: Console, host: Host) -> bool:
    """Add a joining host's slaves to the cluster, retrying until that succeeds. Returns whether this host was
    joining."""
    while True:
        try:
            if has_joined := await add_slaves(host.directory):
                console.print(
                    "This host has joined. The autopilot or quarkparsec rebalance moves shards to it"
                )
        except (Rejected, Unavailable) as error:
            console.print(
                f"Warning: this host's slaves can't join yet: {error}",
                style="yellow",
                markup=False,
            )
        else:
            return has_joined


async def _show_joining(console: Console, host: Host, admin: RpcClient) -> None:
    """Print the planner's steps for as long as this host is joining."""
    progress = Progress(partial(console.print, markup=False, highlight=False))
    while host.address in host.follower.roster.desired.joining:
        with suppress(QuarkparsecError):
            progress.show(await read_status(admin))
        await asyncio.sleep(REPORT_MS / 1000)


async def _report_status(console: Console, host: Host, *, has_run: bool) -> None:
    """Print the banner once all hosts take part, and report problems from then on.

    At a host's first start, missing hosts aren't reported as a problem. A joining host doesn't wait for the others,
    because it may be replacing a failed one.
    """
    awaited = host.names if await _finish_joining(console, host) else None
    directory, gateways = host.directory, host.config.gateways
    own = next((gateway for gateway in gateways if gateway.name in host.names), gateways[0])
    async with (
        admin_client(directory.path) as admin,
        aiohttp.ClientSession() as session,
        asyncio.TaskGroup() as tasks,
    ):
        tasks.create_task(_show_joining(console, host, admin))
        readiness = Readiness(
            admin,
            RpcClient(session, public_url(directory.path, host.config, own)),
            awaited=awaited,
        )
        printed: str | None = None
        while (missing := await readiness.wait(START_S)) and not has_run:
            if missing != printed:
                console.print(f"Waiting for the other hosts: {missing} yet", markup=False)
            printed = missing
        tasks.create_task(watch(console, directory, has_others=True))
        await readiness.wait(math.inf)
        status = readiness.cluster or await read_status(admin)
        for line in banner(host.config, directory, status, {}, own=own):
            console.print(line, soft_wrap=True, highlight=False, markup=False)
