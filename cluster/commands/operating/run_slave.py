"""`quarkparsec run-slave`: adds a slave to a running cluster, and keeps it running."""

import asyncio
import shutil
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path

import click
from rich.console import Console

from cluster.command_line.command import Command
from cluster.command_line.options import (
    data_dir_option,
)
from cluster.configuration.cluster_file import SlaveConfig
from cluster.disk.data_lock import DataLock, running_slaves, slave_lock
from cluster.hosts.roster_follower import RosterFollower
from cluster.local.console.start_progress import StartProgress
from cluster.local.directory.admin_port import admin_client
from cluster.local.directory.layout import DataDirectory
from cluster.local.directory.ports import PortReservations
from cluster.local.directory.rollback import Rollback
from cluster.local.directory.shape import LOOPBACK
from cluster.local.options.flags import flags, log_options
from cluster.local.settings.starts import record_start
from cluster.local.supervisor.adding import add_slave
from cluster.local.supervisor.log_files import open_console
from cluster.local.supervisor.watchdog import Child, Watchdog
from cluster.runtime.logs import LogOptions
from cluster.runtime.signals import stop_signal
from quarkparsec.errors import QuarkparsecError, Rejected
from quarkparsec.jsonrpc.arguments.scalars import parse_slave_name


@click.command(
    cls=Command, examples=["run-slave --name slave-2"], usual="--name --data-dir --host --port"
)
@click.option("--name", required=True, help="Name of the slave, for example slave-2.")
@data_dir_option
@click.option(
    "--host", default=LOOPBACK, help="Address on which it listens for the other processes."
)
@click.option(
    "--port",
    type=click.IntRange(0, 65_535),
    help="Port on which it listens.",
    show_default="the next free one",
)
@log_options
@flags("console-level", "start-timeout-s")
def main(
    name: str,
    data_dir: Path,
    host: str,
    port: int | None,
    logs: LogOptions,
    start_timeout_s: float,
) -> None:
    """Add a slave to a running cluster, and run it on this machine until Ctrl-C.

    A new slave holds no shards until the autopilot or quarkparsec rebalance moves some there. From now on, the
    launcher starts this slave, too. The slave exits once it is removed from the cluster.
    """
    directory = DataDirectory(data_dir)
    directory.check_is_there()
    name = parse_slave_name(name)
    if running_slaves(directory.path, [name]):
        raise Rejected(f"{name} is already running")
    with PortReservations() as ports, ExitStack() as locks, Rollback() as rollback:
        slave = directory.add_slave(name, host, port, ports, rollback)
        rollback.watch(directory.path / slave_lock(name), directory.run / f"{name}.pid")
        if not (directory.path / name).exists():
            rollback.on_failure(partial(_delete_unless_used, directory.path / name))
        locks.enter_context(DataLock(directory.path, slave_lock(name))).share()
        rollback.watch_folders(directory.run)
        directory.make_folders()
        record_start("run-slave", directory, locks, rollback, slave=name)
        asyncio.run(_run(open_console(logs), directory, slave, logs, start_timeout_s, rollback))


def _delete_unless_used(folder: Path) -> None:
    """Delete a slave's `folder`, unless it holds a shard."""
    if not any(folder.glob("shard-*")):
        shutil.rmtree(folder)


async def _run(
    console: Console,
    directory: DataDirectory,
    slave: SlaveConfig,
    logs: LogOptions,
    start_timeout_s: float,
    rollback: Rollback,
) -> None:
    """Start `slave` under a watchdog, add it to the cluster, and wait until it exits or a stop signal arrives."""
    stop = stop_signal()
    child = Child(slave.name, ("slave", "--name", slave.name))
    async with Watchdog(console, directory, [child], logs) as watchdog:
        joining = asyncio.create_task(
            _join(console, directory, slave, start_timeout_s, watchdog.progress, rollback)
        )
        following = asyncio.create_task(_follow_addresses(console, directory))
        ends = [asyncio.create_task(watchdog.over()), asyncio.create_task(stop.wait())]
        done, _ = await asyncio.wait((joining, *ends), return_when=asyncio.FIRST_COMPLETED)
        if joining in done:
            joining.result()
            await asyncio.wait(ends, return_when=asyncio.FIRST_COMPLETED)
        for task in (joining, following, *ends):
            task.cancel()


async def _follow_addresses(console: Console, directory: DataDirectory) -> None:
    """Keep cluster.json in step with the roster, so that the slave finds a master that has moved to a new host."""
    follower = await asyncio.to_thread(RosterFollower, directory)
    async for _ in follower.follow(console, follower.config):
        with suppress(QuarkparsecError, OSError):  # it is tried again
            follower.save()


async def _join(
    console: Console,
    directory: DataDirectory,
    slave: SlaveConfig,
    timeout_s: float,
    progress: StartProgress,
    rollback: Rollback,
) -> None:
    """Request that the cluster adds `slave`, and retry until it has. Raises Rejected, Unavailable."""
    async with admin_client(directory.path) as admin:
        await add_slave(admin, slave, timeout_s, lambda: progress.advanced_s, rollback.commit)
    rollback.commit()
    console.print(
        f"{slave.name} has joined the cluster. The autopilot or quarkparsec rebalance moves shards to it"
    )
