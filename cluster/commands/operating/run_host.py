"""`quarkparsec run-host`: the launcher of one host of a cluster on several."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Final, NamedTuple

import aiohttp
import click
from rich.console import Console

from cluster.access.rpc_client import RpcClient
from cluster.command_line.command import Command
from cluster.command_line.options import (
    UserPath,
    console_level_option,
    data_dir_option,
    log_options,
)
from cluster.configuration.cluster_file import Authentication, ClusterConfig, load_config
from cluster.disk.watched import version_of
from cluster.etcd.member import Member
from cluster.hosts import own_member
from cluster.hosts.addresses import Addresses
from cluster.hosts.bundle import pack, unpack
from cluster.hosts.replacing import take_over
from cluster.limits import REPORT_MS
from cluster.local.console.banner import banner
from cluster.local.directory.admin_port import admin_client
from cluster.local.directory.etcd_member import check_installed
from cluster.local.directory.hosts import loopback_names, names_here
from cluster.local.directory.layout import DataDirectory
from cluster.local.directory.own_urls import public_url
from cluster.local.directory.rollback import Rollback
from cluster.local.launcher import processes, watch
from cluster.local.options.access_options import check_access
from cluster.local.supervisor.log_files import open_console
from cluster.local.supervisor.readiness import Readiness
from cluster.local.supervisor.watchdog import Watchdog
from cluster.master.process import until_one_ends
from cluster.runtime.logs import LogOptions
from cluster.runtime.stop_signal import stop_signal
from quarkparsec.errors import InvalidInput, QuarkparsecError, Rejected

START_S: Final = 15.0
"""For so long, a process that is missing may just be starting."""


class _Host(NamedTuple):
    """This machine's part of a cluster."""

    directory: DataDirectory
    config: ClusterConfig
    names: set[str]
    """The masters, slaves and gateways that run here."""
    members: Sequence[Member]
    """The members of etcd that are run here."""
    addresses: Addresses
    bundle: Path | None


@click.command(cls=Command)
@click.option(
    "--bundle",
    type=UserPath(),
    help="File from quarkparsec new-cluster --bundle. The first start unpacks it into the data directory. "
    "When a host or a secret is replaced, the file gets the new one.",
)
@click.option(
    "--etcd/--no-etcd",
    "runs_etcd",
    default=None,
    help="Run this host's member of etcd, too, and give a new etcd its password.",
    show_default="as before, or yes with --bundle or --replace",
)
@click.option(
    "--replace",
    "lost",
    metavar="ADDRESS",
    help="Take the place of the host with this address, which is lost for good. The others keep running.",
)
@click.option(
    "--host",
    metavar="ADDRESS",
    help="With --replace: the address at which the others reach this machine.",
    show_default="the one from which it reaches them",
)
@data_dir_option
@log_options
@console_level_option
def main(
    bundle: Path | None,
    runs_etcd: bool | None,
    lost: str | None,
    host: str | None,
    data_dir: Path,
    logs: LogOptions,
) -> None:
    """Run this machine's part of a cluster on several hosts, until Ctrl-C.

    That is every master, slave and gateway in cluster.json whose address belongs to this machine, and with --etcd its
    member of etcd. Those that crash are started again.
    """
    if host is not None and lost is None:
        raise click.UsageError("--host belongs to --replace")
    directory, console = DataDirectory(data_dir), open_console(logs)
    if bundle is None:
        directory.check_is_there()
    with ExitStack() as locks, Rollback() as rollback:
        lock = directory.lock_alone(locks, rollback)
        if bundle is not None:
            unpack(bundle, directory, rollback)
            directory.check_is_there()
        is_usual = bundle is not None or lost is not None
        config, addresses = load_config(directory.config), Addresses(directory)
        check_access(directory.path, config)
        runs_etcd = own_member.supervises(directory, config, runs_etcd, is_usual=is_usual)
        if lost is not None:
            if runs_etcd:
                check_installed()
            take_over(directory, addresses, lost, host)
        etcd_runs = _refresh(addresses) or lost is not None
        config = load_config(directory.config)
        if not (names := names_here(config)):
            raise InvalidInput(
                f"no address in {directory.config} belongs to this machine; "
                "to take the place of a lost host, name that with --replace"
            )
        members = own_member.own_members(directory, config) if runs_etcd else []
        if members:
            own_member.take_charge(directory, members, rollback, etcd_runs=etcd_runs)
        else:
            own_member.leave_to_operator(directory)
        rollback.watch_folders(directory.logs)
        rollback.watch_folders(directory.run)
        directory.make_folders()
        rollback.commit()
        lock.share()
        asyncio.run(
            _run(console, _Host(directory, config, names, members, addresses, bundle), logs)
        )


def _refresh(addresses: Addresses) -> bool:
    """Learn of replacements before anything starts: this host may be the lost one. Returns whether etcd answers."""
    with suppress(QuarkparsecError):
        addresses.refresh()
        return True
    return False


async def _run(console: Console, host: _Host, logs: LogOptions) -> None:
    stop, children = stop_signal(), processes(host.config)
    names = [member.name for member in host.members]
    members = [child for child in children if child.name in names]
    others = [child for child in children if child.name in host.names]
    shown = ", ".join(child.name for child in (*members, *others))
    console.print(f"Running {shown}. Their logs are in {host.directory.logs}", soft_wrap=True)
    for name in loopback_names(host.config):
        console.print(
            f"Warning: {name} is a loopback address here, so the other hosts can't reach this one. "
            "Give it its real address in /etc/hosts, and start again",
            style="yellow",
        )
    own_member.warn_of_taken_ports(console, host.members)
    async with Watchdog(console, host.directory, members, logs):
        await until_one_ends([stop.wait(), own_member.until_protected(console, host.members)])
        if stop.is_set():
            return
        has_run = any((host.directory.path / name).exists() for name in host.names)
        async with Watchdog(console, host.directory, others, logs):
            telling = asyncio.create_task(_tell(console, host, has_run=has_run))
            try:
                keeping = _follow_addresses(console, host), _follow_secrets(console, host)
                await until_one_ends([stop.wait(), *keeping])
            finally:
                telling.cancel()


async def _follow_addresses(console: Console, host: _Host) -> None:
    """Keep the addresses in this host's files up to date. Raises Rejected once another host has replaced this one."""
    if host.addresses.history:
        await _repack(console, host)
    async for hosts in host.addresses.follow(console):
        if gone := sorted(host.names & hosts.keys()):
            raise Rejected(f"{hosts[gone[0]]} has replaced this host; don't start it again")
        await _repack(console, host)


async def _follow_secrets(console: Console, host: _Host) -> None:
    """Keep the secrets in the bundle up to date, and the withdrawn tokens, which a new host must refuse, too."""
    users = Authentication()
    files = [host.directory.secret, host.directory.token]
    files += [host.directory.path / name for name in (users.key, users.withdrawn)]
    packed = version_of(files)
    while True:
        await asyncio.sleep(REPORT_MS / 1000)
        if packed != (packed := version_of(files)):
            await _repack(console, host)


async def _repack(console: Console, host: _Host) -> None:
    """A bundle is of use only while a majority runs, and it names one of those hosts."""
    try:
        if host.bundle is not None:
            await asyncio.to_thread(pack, host.directory, host.bundle, replace=True)
    except OSError as error:
        warning = f"Warning: {host.bundle} keeps a former address or secret: {error.strerror}"
        console.print(warning, style="yellow", markup=False)


async def _tell(console: Console, host: _Host, *, has_run: bool) -> None:
    """Print where everything is once all hosts take part, and what goes wrong.

    At a host's first start, it is no trouble that others are missing.
    """
    directory, gateways = host.directory, host.config.gateways
    own = next((each for each in gateways if each.name in host.names), gateways[0])
    async with (
        admin_client(directory.path) as admin,
        aiohttp.ClientSession() as session,
        asyncio.TaskGroup() as tasks,
    ):
        readiness = Readiness(
            admin, RpcClient(session, public_url(directory.path, host.config, own))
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
