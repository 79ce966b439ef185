"""The command line of `run_host.py`."""

from __future__ import annotations

import asyncio
import math
from contextlib import ExitStack
from pathlib import Path

import aiohttp
import click
from rich.console import Console

from cluster.command import Command
from cluster.config import ClusterConfig, load_config
from cluster.local.admin_port import admin_client
from cluster.local.banner import banner
from cluster.local.hosts import names_here
from cluster.local.launcher import processes, watch
from cluster.local.layout import DataDirectory
from cluster.local.log_files import open_console
from cluster.local.readiness import Readiness
from cluster.local.rollback import Rollback
from cluster.local.watchdog import Child, Watchdog
from cluster.logs import LogOptions
from cluster.options import console_level_option, data_dir_option, log_options
from cluster.rpc_client import RpcClient
from cluster.stop_signal import stop_signal
from quarkparsec.errors import InvalidInput


@click.command(cls=Command)
@data_dir_option
@log_options
@console_level_option
def main(data_dir: Path, logs: LogOptions) -> None:
    """Run this machine's part of a cluster on several hosts, until Ctrl-C.

    That is every master, slave and gateway in cluster.json whose address belongs to this machine. Those that crash
    are started again. etcd isn't started: run it as a service.
    """
    directory = DataDirectory(data_dir)
    directory.check_is_there()
    config = load_config(directory.config)
    ours = names_here(config)
    children = [child for child in processes(config) if child.name in ours]
    if not children:
        raise InvalidInput(f"no address in {directory.config} belongs to this machine")
    with ExitStack() as locks, Rollback() as rollback:
        directory.lock_alone(locks, rollback).share()
        rollback.watch_folders(directory.logs)
        rollback.watch_folders(directory.run)
        directory.make_folders()
        asyncio.run(_run(open_console(logs), directory, config, children, logs))


async def _run(
    console: Console,
    directory: DataDirectory,
    config: ClusterConfig,
    children: list[Child],
    logs: LogOptions,
) -> None:
    stop = stop_signal()
    async with Watchdog(console, directory, children, logs):
        names = ", ".join(child.name for child in children)
        console.print(f"Running {names}. Their logs are in {directory.logs}", soft_wrap=True)
        telling = [
            asyncio.create_task(watch(console, directory, has_others=True)),
            asyncio.create_task(_announce(console, directory, config)),
        ]
        await stop.wait()
        for task in telling:
            task.cancel()


async def _announce(console: Console, directory: DataDirectory, config: ClusterConfig) -> None:
    """Print where everything is, once all hosts take part."""
    async with admin_client(directory.path) as admin, aiohttp.ClientSession() as session:
        readiness = Readiness(admin, RpcClient(session, config.gateways[0].url))
        await readiness.wait(math.inf)
        for line in banner(config, directory, readiness.cluster or {}, {}):
            console.print(line, soft_wrap=True, highlight=False, markup=False)
