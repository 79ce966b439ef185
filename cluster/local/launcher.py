"""The launcher runs a whole cluster on one machine until Ctrl-C.

It locks the data directory, checks the options, reserves the ports, writes the configuration, starts the
processes, and prints where everything is once the cluster answers. From then on it restarts any process that exits.
It takes no part in the work of the cluster. If the launcher is killed, its processes end with it, and nothing that
was acknowledged is lost.

A start that is refused leaves the directory as it was. If the processes don't come up, their logs and data stay, and
a cluster whose set of processes is unchanged gets its old settings back.
"""

import asyncio
from collections.abc import Callable, Sequence
from contextlib import AsyncExitStack, ExitStack, suppress
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import aiohttp
import click
import msgspec
from click.core import ParameterSource
from rich.console import Console

from cluster.access.rpc_client import RpcClient
from cluster.bus.identity import load_identity
from cluster.command_line.command import Command
from cluster.command_line.options import data_dir_option
from cluster.command_line.private_keys import password_option
from cluster.command_line.progress import progress_bars
from cluster.configuration.cluster_file import ClusterConfig, load_config
from cluster.configuration.genesis_file import is_large, load_genesis
from cluster.disk.data_lock import DataLock, running_slaves
from cluster.disk.faults import shortage
from cluster.disk.own_files import delete_all, process_paths
from cluster.limits import REQUEST_TIMEOUT_MS
from cluster.local.console.banner import banner, known_keys
from cluster.local.console.block_lines import follow_blocks
from cluster.local.console.problems import ProblemReporter
from cluster.local.directory.admin_port import admin_client, read_status
from cluster.local.directory.etcd_member import check_installed, etcd_member_names
from cluster.local.directory.layout import DataDirectory, Options, Plan, check_options
from cluster.local.directory.own_urls import public_url
from cluster.local.directory.ports import PortReservations, reserve_client_ports, reserve_ports
from cluster.local.directory.rollback import Rollback
from cluster.local.directory.shape import ADMIN_PORT, LOOPBACK
from cluster.local.joining.chain import Joining, wait_for_source
from cluster.local.joining.followers import (
    announce_members,
    check_can_have_followers,
    check_followers,
    prepare_followers,
)
from cluster.local.joining.progress import until_synced
from cluster.local.joining.snap_sync import snap_sync
from cluster.local.options.flags import changes_of, flags
from cluster.local.options.kept_ports import kept_ports
from cluster.local.options.table import SETTINGS
from cluster.local.settings.starts import record_start
from cluster.local.sizing.choice import describe
from cluster.local.supervisor.adding import add_slave
from cluster.local.supervisor.log_files import open_console
from cluster.local.supervisor.readiness import Readiness
from cluster.local.supervisor.watchdog import Child, Watchdog, etcd_child
from cluster.migration.directory import migrate, needs_migration
from cluster.runtime.cores import usable_cores
from cluster.runtime.engine import wanted_engine
from cluster.runtime.freed_memory import return_small_objects
from cluster.runtime.logs import LogOptions
from cluster.runtime.signals import stop_signal
from quarkparsec.crypto.mnemonic import recipient_of
from quarkparsec.errors import Incompatible, InvalidInput, Rejected, Unavailable
from quarkparsec.jsonrpc.answers.admin import AdminStatus, BlockSize


@click.command(
    cls=Command,
    examples=[
        "run",
        "run --dev --data-dir dev-chain",
        "run --genesis chain.json --data-dir my-chain --port 9545",
    ],
    usual="--data-dir --genesis --dev --in-memory --rpc-port --host --shards --replicas --follow --clean",
)
@data_dir_option
@flags(*SETTINGS)
@password_option
@click.option(
    "--clean",
    is_flag=True,
    help="First delete the chain, and all else that the node has written into the data directory.",
)
def main(data_dir: Path, clean: bool, in_memory: bool, **options: Any) -> None:
    """Run a QuarkParsec cluster on this machine until Ctrl-C.

    The first start creates the chain in the data directory; later starts continue it.
    """
    logs = LogOptions(options["log_level"], options["log_format"], options["console_level"])
    console = open_console(logs)
    if not (clean or in_memory):
        options |= kept_ports(data_dir, click.get_current_context())
    if options["admin_port"] is None:
        options["admin_port"] = ADMIN_PORT if options["rpc_port"] and not in_memory else 0
    options["changes"] = changes_of(options)
    options["joining"] = Joining(*map(options.pop, ("follow", "trust", "sync", "anchor")))
    members = options["members"] or 0
    count = max(options["clusters"], members + 1)
    options["cores"] = max(1, (options["cores"] or usable_cores()) // count)
    if in_memory:
        options["dev"], data_dir = True, _temporary_folder()
    wanted = Options._make(options[name] for name in Options._fields)
    check_can_have_followers(wanted, count - 1, members)
    check_options(wanted)
    wanted_engine()  # slaves would refuse a wrong one again and again
    directory = DataDirectory(data_dir)
    directory.check_is_ours(is_cleared=clean)
    with PortReservations() as ports, ExitStack() as locks, Rollback() as rollback:
        lock = directory.lock_exclusively(locks, rollback)
        plan, config = _plan(console, directory, wanted, ports, clean=clean)
        check_followers(plan, wanted, count - 1, ports)
        _write(console, directory, lock, plan, wanted, logs, rollback, clean=clean)
        others = prepare_followers(directory, config, wanted, count - 1, ports, locks, rollback)
        record_start("run", directory, locks, rollback)
        _finish_sync(console, directory, config, rollback)
        if not plan.keeps_processes or others:  # they write data that needs their configuration
            rollback.commit()
        del plan  # it has the genesis file and all its accounts
        if is_large(directory.genesis):
            return_small_objects()
        lock.share()
        asyncio.run(
            run(
                console,
                directory,
                config,
                logs,
                options["start_timeout_s"],
                dev=wanted.dev,
                in_memory=in_memory,
                quiet=options["quiet"],
                others=others,
                members=members,
                on_ready=rollback.commit,
            )
        )


def _temporary_folder() -> Path:
    """Create a folder for the configuration and the logs of an in-memory chain. It is deleted when the command
    ends."""
    context = click.get_current_context()
    if context.get_parameter_source("data_dir") is not ParameterSource.DEFAULT:
        raise InvalidInput(
            "a chain in memory has no data directory; leave out --data-dir or --in-memory"
        )
    return Path(context.with_resource(TemporaryDirectory(prefix="quarkparsec-")))


def _plan(
    console: Console,
    directory: DataDirectory,
    wanted: Options,
    ports: PortReservations,
    *,
    clean: bool,
) -> tuple[Plan, ClusterConfig]:
    """Validate the start, and reserve the ports. Returns what to write, and the configuration of the processes to
    start.

    Nothing is written, except for the migration of an old release's data, without which it can't be read.
    """
    if (wanted.replicas or 1) > 1:
        check_installed()
    if clean:
        directory.check_clean_keeps_genesis(wanted)
    elif directory.config.exists():
        _migrate(console, directory, wanted)
        _warn_of_ignored_options(console, directory, wanted)
    with progress_bars() as track:
        plan = directory.plan(wanted, ports, track, is_cleared=clean)
    if clean:  # a slave that still runs is the better reason than its port
        directory.check_no_slave_runs()
    config = _without_running_slaves(console, directory, plan.config)
    reserve_ports(config, ports)
    if config.etcd is not None:
        check_installed()
    return plan, config


def _migrate(console: Console, directory: DataDirectory, wanted: Options) -> None:
    if needs_migration(directory.path):
        with PortReservations() as briefly:
            host = wanted.host or LOOPBACK
            reserve_client_ports(briefly, host, wanted.rpc_port, LOOPBACK, wanted.admin_port)
    migrate(
        directory.config, partial(console.print, soft_wrap=True, highlight=False, markup=False)
    )


def _warn_of_ignored_options(console: Console, directory: DataDirectory, wanted: Options) -> None:
    if click.get_current_context().get_parameter_source("cores") is ParameterSource.COMMANDLINE:
        console.print("--cores is for a new cluster; this one keeps its processes")
    if (
        wanted.joining.sync == "snap"
        and directory.chains
        and not directory.unfinished_sync.exists()
    ):
        console.print("--sync snap is for a new follower; this one continues from its last block")


def _write(
    console: Console,
    directory: DataDirectory,
    lock: DataLock,
    plan: Plan,
    wanted: Options,
    logs: LogOptions,
    rollback: Rollback,
    *,
    clean: bool,
) -> None:
    """Write `plan` into the data directory. The irreversible steps happen only here, after all checks."""
    if clean:
        directory.clear()
    if has_left_log := leaves_log(directory, wanted):
        lock.share()
        asyncio.run(leave_log(console, directory, logs))
        lock.take_exclusive()
    directory.write(plan, wanted.joining, rollback)
    if has_left_log:  # the old configuration can't run any more
        rollback.commit()
    if plan.source is not None and not wanted.dev:
        for line in describe(plan.config, wanted.cores, plan.genesis.shard_count):
            console.print(line, soft_wrap=True, highlight=False, markup=False)


def _finish_sync(
    console: Console, directory: DataDirectory, config: ClusterConfig, rollback: Rollback
) -> None:
    """Run a new follower's snap sync, if one is unfinished. If it fails halfway, the next start resumes it."""
    if directory.unfinished_sync.exists():
        wait_for_source(config.follow or (), needs_producer=True)
        rollback.commit()
        snap_sync(console, load_identity(directory.config), directory.unfinished_sync)


def _without_running_slaves(
    console: Console, directory: DataDirectory, config: ClusterConfig
) -> ClusterConfig:
    """Return `config` without the slaves that have outlived the last launcher. They rejoin by themselves."""
    running = running_slaves(directory.path, [slave.name for slave in config.slaves])
    for name in sorted(running):
        console.print(f"{name} is already running and will rejoin the cluster", highlight=False)
    slaves = [slave for slave in config.slaves if slave.name not in running]
    return msgspec.structs.replace(config, slaves=slaves)


def processes(config: ClusterConfig, *, dev: bool = False, in_memory: bool = False) -> list[Child]:
    """Return the child processes for `config`. A development chain's master does the work of the slaves and of the
    first gateway."""
    master, first = config.masters[0].name, config.separated_gateway
    flags = {master: ["--in-memory"]} if in_memory else {}
    gateways = {name: gateway for gateway in config.gateways for name in gateway.process_names}
    if first is not None and dev:
        del gateways[first.name]
    elif first is not None:  # cluster.json doesn't say so, because it also serves starts by hand
        flags = {name: ["--separate-gateway"] for name in (master, first.name)}
    shared = {name: gateway for name, gateway in gateways.items() if gateway.shares_port}
    return [*map(etcd_child, etcd_member_names(config))] + [
        Child(name, (kind, "--name", name, *flags.get(name, ())), shared.get(name))
        for kind, names in (
            ("master", [master.name for master in config.masters]),
            ("slave", [slave.name for slave in config.slaves if not dev]),
            ("gateway", list(gateways)),
        )
        for name in names
    ]


async def run(
    console: Console,
    directory: DataDirectory,
    config: ClusterConfig,
    logs: LogOptions,
    start_timeout_s: float,
    *,
    dev: bool = False,
    in_memory: bool = False,
    quiet: bool = False,
    others: Sequence[tuple[DataDirectory, ClusterConfig]] = (),
    members: int = 0,
    on_ready: Callable[[], None] = lambda: None,
) -> None:
    """Start the processes, print where they are, keep them running, and stop them at a signal.

    Unless `quiet`, it prints a line for each block with transactions. `others` are further clusters, which follow
    this one, and so many of them are to be its `members`. `on_ready` is called once the cluster answers.
    """
    stop = stop_signal()
    children = processes(config, dev=dev, in_memory=in_memory)
    reports: list[asyncio.Task[None]] = []
    async with (
        Watchdog(console, directory, children, logs) as watchdog,
        AsyncExitStack() as followers,
    ):
        stopped = asyncio.create_task(stop.wait())
        announced = asyncio.create_task(
            _announce(console, directory, config, start_timeout_s, watchdog, in_memory)
        )
        ends: list[asyncio.Future[Any]] = [stopped, announced, watchdog.refusal]
        await asyncio.wait(ends, return_when=asyncio.FIRST_COMPLETED)
        if watchdog.refusal.done():
            announced.cancel()
            raise Incompatible(watchdog.refusal.result())
        if announced.done():
            head = announced.result()
            on_ready()
            has_others = len(config.masters) > 1
            reports.append(asyncio.create_task(watch(console, directory, has_others=has_others)))
            for other, its_config in others:
                started = Watchdog(console, other, processes(its_config), logs)
                await followers.enter_async_context(started)
                reports.append(
                    asyncio.create_task(
                        _announce_follower(console, other, its_config, start_timeout_s)
                    )
                )
            if chosen := [follower for follower, _ in others[:members]]:
                made = announce_members(console, directory, chosen, start_timeout_s)
                reports.append(asyncio.create_task(made))
            if not quiet:
                reports.append(asyncio.create_task(show_blocks(console, directory, head)))
        else:
            announced.cancel()
        await stopped
        for report in reports:
            report.cancel()
        console.print("Stopping the cluster…")


async def _announce(
    console: Console,
    directory: DataDirectory,
    config: ClusterConfig,
    timeout_s: float,
    watchdog: Watchdog,
    in_memory: bool,
) -> int:
    """Print the banner once the cluster answers, or has made no progress for `timeout_s`.

    A slave that is missing then may still come, and the others work without it. Returns the latest block's number.
    Raises Unavailable if the master does not answer.
    """
    async with admin_client(directory.path) as admin, aiohttp.ClientSession() as session:
        public = RpcClient(session, public_url(directory.path, config, config.gateways[0]))
        start_block = 0 if config.follow else load_genesis(directory.genesis).empty_until
        readiness = Readiness(admin, public, start_block)
        missing = await readiness.wait(
            timeout_s, lambda: watchdog.progress.advanced_s, watchdog.failures
        )
        if readiness.cluster is None:
            raise Unavailable(
                f"{missing} after {timeout_s:g} s. See the logs in {directory.logs}, "
                f"or allow more time with --start-timeout-s"
            )
        known = {slave.name for slave in readiness.cluster.slaves}
        for slave in config.slaves:
            if slave.name not in known:  # more replicas need more slaves
                await add_slave(admin, slave, timeout_s, lambda: watchdog.progress.advanced_s)
        keys = list(known_keys())  # together, because each may wait for a shard that is missing
        found = await asyncio.gather(*(readiness.balance(recipient_of(key)) for key in keys))
        balances = dict(zip(keys, found, strict=True))
        for line in banner(config, directory, readiness.cluster, balances, in_memory=in_memory):
            console.print(line, soft_wrap=True, highlight=False, markup=False)
        if missing:
            warning = f"Warning: {missing}. See the logs in {directory.logs}"
            console.print(warning, style="yellow", markup=False, soft_wrap=True)
        return readiness.cluster.epoch


async def _announce_follower(
    console: Console, directory: DataDirectory, config: ClusterConfig, timeout_s: float
) -> None:
    """Print a local follower's URL once it answers, and from then on its problems."""
    name, url = directory.path.name, public_url(directory.path, config, config.gateways[0])
    async with admin_client(directory.path) as admin, aiohttp.ClientSession() as session:
        missing = await Readiness(admin, RpcClient(session, url)).wait(timeout_s)
    warning = f". Warning: {missing}" if missing else ""
    console.print(
        f"{name:10} {config.url_of(config.gateways[0])} (data in {directory.path}){warning}",
        soft_wrap=True,
        highlight=False,
        markup=False,
    )
    await watch(console, directory, has_others=False, prefix=f"{name}, ")


async def watch(
    console: Console, directory: DataDirectory, *, has_others: bool, prefix: str = ""
) -> None:
    """Print the cluster's problems, until the task is cancelled.

    `has_others`: there are several masters. Otherwise, a master that doesn't answer is just being restarted.
    """
    async with admin_client(directory.path) as admin:

        async def poll_status() -> AdminStatus | str | None:
            try:
                async with asyncio.timeout(REQUEST_TIMEOUT_MS / 1000):
                    return await read_status(admin)
            except (Rejected, Unavailable, TimeoutError) as error:
                return shortage(directory.path) or (str(error) if has_others else None)

        await ProblemReporter(console, directory.path, prefix).follow(poll_status)


async def show_blocks(console: Console, directory: DataDirectory, head: int) -> None:
    """Print a line for each block with transactions after `head`, until the task is cancelled.

    A follower first shows how far it is with catching up.
    """
    async with admin_client(directory.path) as admin:

        async def read_heads() -> tuple[int, int] | None:
            nonlocal head
            try:
                view = await read_status(admin)
            except Rejected, Unavailable:
                return head, head
            network = view.network
            if network.role == "follower":
                head = view.epoch
            are_sources_down = all(source.trouble for source in network.sources)
            is_behind = network.role == "follower" and (network.syncing or are_sources_down)
            return (head, head + network.lag) if is_behind else None

        async def read_blocks(after: int) -> Sequence[BlockSize]:
            try:
                async with asyncio.timeout(REQUEST_TIMEOUT_MS / 1000):
                    return [*map(BlockSize.read, await admin.call("admin_getBlocks", after))]
            except Rejected, Unavailable, TimeoutError:  # `watch` says why
                return ()

        await until_synced(console, read_heads)
        await follow_blocks(console, head, read_blocks)


def leaves_log(directory: DataDirectory, options: Options) -> bool:
    """Return whether `options` reduce a cluster with several masters to a single master without etcd."""
    return (
        options.replicas == 1
        and directory.config.exists()
        and load_config(directory.config).etcd is not None
    )


async def leave_log(console: Console, directory: DataDirectory, logs: LogOptions) -> None:
    """Detach the first master from etcd. Raises Rejected if that fails; then nothing has changed.

    It must have the whole log first, so etcd is started once more. Then the log and the other masters' copies of the
    chain are deleted, because they would be out of date from then on.
    """
    check_installed()
    config = load_config(directory.config)
    name = config.masters[0].name
    console.print(
        f"{name} copies the last blocks from etcd before it continues as the only master…",
        highlight=False,
    )
    members = [Child(member, ("etcd", "--name", member)) for member in etcd_member_names(config)]
    async with Watchdog(console, directory, members, logs) as watchdog:
        ended = await watchdog.run(Child(name, ("log", "leave", "--name", name)))
    if ended.status:
        raise Rejected(f"{name} {ended.describe()}")
    _delete_log(directory, config)


def _delete_log(directory: DataDirectory, config: ClusterConfig) -> None:
    for name in (*etcd_member_names(config), *(master.name for master in config.masters[1:])):
        with suppress(OSError):  # the master has left, so the configuration must follow
            delete_all(process_paths(directory.path / name))
