"""`python -m cluster master|slave|gateway [--name …] --config cluster.json`: one process of a cluster."""

import gc

if __name__ == "__main__":
    # The imports leave little garbage, and looking for it would take a tenth of their time.
    gc.set_threshold(50_000)

import asyncio
import atexit
import logging
import sys
import threading
from collections.abc import Callable, Coroutine, Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from typing import Any, Final, NoReturn

import click
import uvloop

from cluster.bus.identity import Identity, load_identity
from cluster.bus.maintenance_report import report_disk_fault
from cluster.command_line.command import Command, Group
from cluster.command_line.progress import progress_to_launcher
from cluster.configuration.cluster_file import load_config
from cluster.disk.data_lock import LOCK_FILE, DataLock, slave_lock
from cluster.disk.monitor import disk_monitor
from cluster.disk.open_files import allow_open_files
from cluster.limits import THREAD_STACK_BYTES
from cluster.local.options.flags import log_options
from cluster.local.sizing.huge_pages import use_huge_pages
from cluster.migration.directory import migrate
from cluster.runtime import exit_status
from cluster.runtime.exit_status import Removed, explain
from cluster.runtime.freed_memory import collect_regularly
from cluster.runtime.logs import LogOptions, start_logging
from cluster.runtime.signals import end_with_parent, stop_signal
from quarkparsec.errors import Incompatible, InvalidInput, QuarkparsecError

SWITCH_INTERVAL_S: Final = 0.0005
"""How long another thread can hold the interpreter while the event loop waits. Python's default, 5 ms, would delay
every message."""

GARBAGE_THRESHOLDS: Final = (50_000, 20, 50)
"""How often Python searches for reference cycles. With the defaults, it would scan all cached accounts and nodes over
and over. They have no cycles, so it would find nothing."""

events = logging.getLogger("cluster")

config_option = click.option(
    "--config",
    type=click.Path(path_type=Path, exists=True, dir_okay=False),
    required=True,
    help="Configuration file of the cluster.",
)

name_option = click.option(
    "--name", required=True, help="Name of this process in the configuration."
)

optional_name_option = click.option(
    "--name", help="Name of this process in the configuration, if that has several of its kind."
)

separate_gateway_option = click.option(
    "--separate-gateway",
    "has_separate_gateway",
    is_flag=True,
    help="Run a single master's gateway as a process of its own, as the launcher does. Give it to both processes.",
)


@click.group()
def main() -> None:
    """Run one process of a QuarkParsec cluster."""


@main.command()
@config_option
@log_options
@optional_name_option
@click.option("--in-memory", is_flag=True, help="Keep a development chain in memory alone.")
@separate_gateway_option
def master(
    config: Path, logs: LogOptions, name: str | None, in_memory: bool, has_separate_gateway: bool
) -> None:
    """Coordinate the epochs. Without --separate-gateway, a single master also serves JSON-RPC."""
    from cluster.master.process import run_master

    async def work(identity: Identity, name: str, stop: asyncio.Event) -> None:
        identity = identity._replace(has_separate_gateway=has_separate_gateway)
        if identity.genesis.development:
            from cluster.development.process import run_chain

            if not in_memory:
                disk_monitor.start(identity.folder / name, on_fault=lambda: None)
            await run_chain(identity, name, stop, in_memory=in_memory)
        elif in_memory:
            raise InvalidInput("--in-memory is for development chains")
        else:
            await run_master(identity, name, stop)

    _run(config, logs, name or _only_name(config, logs, "master"), work, lock=LOCK_FILE)


@main.command()
@config_option
@log_options
@name_option
def slave(config: Path, logs: LogOptions, name: str) -> None:
    """Hold shards and execute their transactions."""
    from cluster.slave.process import run_slave
    from cluster.slave.sandbox import fork_server

    async def work(identity: Identity, name: str, stop: asyncio.Event) -> None:
        if identity.genesis.development:
            from cluster.development.process import run_idle_slave

            await run_idle_slave(identity, name, stop)
        else:
            await run_slave(identity, name, stop)

    _run(config, logs, name, work, lock=slave_lock(name), first=fork_server().fork)


@main.command()
@config_option
@log_options
@optional_name_option
@click.option("--host", help="Run a further gateway with the same rules, on this address.")
@click.option("--port", type=click.IntRange(1, 65_535), help="Likewise, on this port.")
@separate_gateway_option
def gateway(
    config: Path,
    logs: LogOptions,
    name: str | None,
    host: str | None,
    port: int | None,
    has_separate_gateway: bool,
) -> None:
    """Serve JSON-RPC. A cluster can have any number of gateways."""
    from cluster.gateway.process import run_gateway

    async def work(identity: Identity, name: str, stop: asyncio.Event) -> None:
        identity = identity._replace(has_separate_gateway=has_separate_gateway)
        await run_gateway(identity, name, stop, host, port)

    _run(config, logs, name or _only_name(config, logs, "gateway"), work, lock=None)


@main.command()
@config_option
@log_options
@name_option
@click.option(
    "--rebuild",
    "rebuilds",
    is_flag=True,
    help="Put the member's data aside, and copy it from the others, if they are a majority. "
    "The launcher does this for a member that keeps crashing.",
)
def etcd(config: Path, logs: LogOptions, name: str, rebuilds: bool) -> None:
    """Run a member of the etcd cluster that the launcher or new-cluster has set up."""
    from cluster.etcd.member import run_etcd_member

    with _exit_on_error(config, logs, name):
        run_etcd_member(config, name, logs.level, rebuilds=rebuilds)


@main.group(cls=Group, examples=["log refill --config data/cluster.json --name master-0"])
def log() -> None:
    """Repair or leave the masters' log in etcd. All masters must be stopped."""


@log.command(
    cls=Command,
    short_help="Continue the log in an etcd that has lost it",
    examples=["log refill --config data/cluster.json --name master-0"],
    usual="--config --name",
)
@config_option
@log_options
@name_option
def refill(config: Path, logs: LogOptions, name: str) -> None:
    """Continue the log in an etcd that has lost it. Name the master with the newest data."""
    from cluster.master.consensus.log_tools import refill_log

    _run(
        config,
        logs,
        name,
        lambda identity, name, _: refill_log(identity, name),
        lock=LOCK_FILE,
    )


@log.command(
    cls=Command,
    short_help="Let one master continue without etcd",
    examples=["log leave --config data/cluster.json --name master-0"],
    usual="--config --name",
)
@config_option
@log_options
@name_option
def leave(config: Path, logs: LogOptions, name: str) -> None:
    """Let one master continue without etcd. Afterwards, remove etcd and the others from the configuration."""
    from cluster.master.consensus.log_tools import leave_log

    _run(
        config,
        logs,
        name,
        lambda identity, name, _: leave_log(identity, name),
        lock=LOCK_FILE,
    )


Work = Callable[[Identity, str, asyncio.Event], Coroutine[Any, Any, None]]
"""The main coroutine of a process. It gets the cluster's identity, the process's name, and the stop event."""


def _only_name(config: Path, logs: LogOptions, kind: str) -> str:
    """Return the name of the only process of this `kind` (master or gateway) in `config`. Raises UsageError."""
    try:
        cluster = load_config(config)
    except QuarkparsecError:
        with _exit_on_error(config, logs, kind):
            raise
    names = [
        process.name for process in (cluster.masters if kind == "master" else cluster.gateways)
    ]
    if len(names) != 1:
        raise click.UsageError(f"{config} has {len(names)} {kind}s; choose one with --name")
    return names[0]


def _run(
    config: Path,
    logs: LogOptions,
    name: str,
    work: Work,
    *,
    lock: str | None,
    first: Callable[[], None] | None = None,
) -> None:
    """Set up the process, and run `work` until a stop signal.

    `lock`: the lock file of this process in the data directory; None if it stores nothing.
    `first`: runs while the process has no locks, databases or event loop yet.
    """
    sys.setswitchinterval(SWITCH_INTERVAL_S)
    threading.stack_size(THREAD_STACK_BYTES)
    allow_open_files()
    gc.freeze()
    gc.set_threshold(*GARBAGE_THRESHOLDS)
    atexit.register(gc.freeze)  # a last search for garbage would only delay the exit
    with _exit_on_error(config, logs, name), ExitStack() as held:
        if first is not None:
            first()
        migrate(config, partial(events.warning, "%s"))
        if lock is not None:
            held.enter_context(DataLock(config.parent, lock)).share()
        identity = load_identity(config, progress_to_launcher())
        if lock is not None and not identity.genesis.development:
            disk_monitor.start(identity.folder / name, partial(report_disk_fault, identity, name))
        uvloop.run(_until_signal(identity, name, work))


@contextmanager
def _exit_on_error(config: Path, logs: LogOptions, name: str) -> Iterator[None]:
    """Start logging, and turn an error into an exit status and a reason that the launcher can print."""
    start_logging(name, logs)
    try:
        end_with_parent()
        yield
    except Removed as removed:
        events.info("%s", removed)
        sys.exit(exit_status.REMOVED)
    except Incompatible as refusal:
        _exit(str(refusal), exit_status.INCOMPATIBLE)
    except QuarkparsecError as error:
        _exit(str(error))
    except OSError as error:
        events.info("system error", exc_info=error)
        _exit(explain(error, config.parent))


def _exit(reason: str, status: int = exit_status.FAILED) -> NoReturn:
    """Log `reason`, write it to standard output for the launcher, and exit with `status`."""
    events.error("%s; this process can't run until that is fixed", reason)
    sys.stdout.write(f"{reason}\n")
    sys.exit(status)


async def _until_signal(identity: Identity, name: str, work: Work) -> None:
    """Run `work` until SIGINT or SIGTERM, with the memory maintenance tasks beside it."""
    maintenance = [asyncio.create_task(job) for job in (use_huge_pages(), collect_regularly())]
    try:
        await work(identity, name, stop_signal())
    finally:
        for task in maintenance:
            task.cancel()


if __name__ == "__main__":
    main()
