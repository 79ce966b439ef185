"""`quarkparsec run-host`: the launcher for one host of a cluster that runs on several hosts."""

import asyncio
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any

import click

from cluster.command_line.command import Command, Option
from cluster.command_line.options import (
    UserPath,
    data_dir_option,
    zone_name,
)
from cluster.configuration.cluster_file import load_config
from cluster.etcd.member import members_here
from cluster.hosts import own_etcd, running
from cluster.hosts.bundle import unpack
from cluster.hosts.first_start import check_begins_no_second_chain
from cluster.hosts.joining import NewHost, join
from cluster.hosts.replacing import take_over
from cluster.hosts.roster_follower import RosterFollower
from cluster.local.directory.etcd_member import check_installed
from cluster.local.directory.hosts import is_ours, names_here
from cluster.local.directory.layout import DataDirectory
from cluster.local.directory.rollback import Rollback
from cluster.local.options.access_options import check_access
from cluster.local.options.backup_options import check_backup_settings
from cluster.local.options.flags import flags, log_options
from cluster.local.options.table import Lasts
from cluster.local.settings.starts import record_start
from cluster.local.sizing.choice import SLAVES_MAX
from cluster.local.supervisor.log_files import open_console
from cluster.runtime.cores import usable_cores
from cluster.runtime.logs import LogOptions
from quarkparsec.errors import InvalidInput, QuarkparsecError, Rejected, Unavailable


@click.command(
    cls=Command,
    examples=["run-host --bundle cluster.tgz", "run-host --bundle cluster.tgz --join"],
    usual="--bundle --join --replace --data-dir",
)
@click.option(
    "--bundle",
    type=UserPath(),
    help="File from quarkparsec new-cluster --bundle. The first start unpacks it into the data directory. "
    "It is updated when hosts or secrets change. A later start writes it if it is missing.",
)
@click.option(
    "--etcd/--no-etcd",
    "runs_etcd",
    default=None,
    help="Run this host's etcd member, too, and give a new etcd its password.",
    show_default="yes with --bundle, --join or --replace",
    cls=Option,
    lasts=Lasts.REMEMBERED,
)
@click.option(
    "--join",
    "joins",
    is_flag=True,
    help="Add this machine to the running cluster, with a gateway and slaves, unless it is a host already.",
)
@click.option(
    "--replace",
    "replaced_host",
    metavar="ADDRESS",
    help="Replace the permanently failed host with this address. The other hosts keep running.",
)
@click.option(
    "--host",
    metavar="ADDRESS",
    help="With --join or --replace: the address at which the others reach this machine.",
    show_default="the one from which it reaches them",
)
@click.option(
    "--zone",
    type=zone_name,
    metavar="ZONE",
    help="With --join or --replace: a name for the hosts that may fail together with this one, such as a rack's.",
    show_default="none, or the lost host's",
)
@click.option(
    "--slaves",
    type=click.IntRange(1, SLAVES_MAX),
    help="With --join: the number of slave processes on this machine.",
    show_default="by the cores and the shards",
)
@data_dir_option
@log_options
@flags("console-level", "cores")
def main(
    bundle: Path | None,
    runs_etcd: bool | None,
    replaced_host: str | None,
    joins: bool,
    data_dir: Path,
    logs: LogOptions,
    **options: Any,
) -> None:
    """Run this machine's part of a cluster on several hosts, until Ctrl-C.

    That is every master, slave and gateway in cluster.json whose address belongs to this machine, and with --etcd its
    etcd member. Processes that crash are restarted.
    """
    new = _new_host(options, replaced_host, joins=joins)
    is_new = joins or replaced_host is not None
    directory, console = DataDirectory(data_dir), open_console(logs)
    if bundle is None:
        _check_needs_no_bundle(directory, joins=joins)
    with ExitStack() as locks, Rollback() as rollback:
        lock = directory.lock_exclusively(locks, rollback)
        if bundle is not None:
            unpack(bundle, directory, rollback)
            directory.check_is_there()
        config, follower = load_config(directory.config), RosterFollower(directory)
        check_access(directory.path, config)
        check_backup_settings(config, directory.path)
        is_usual, declines_etcd = bundle is not None or is_new, runs_etcd is False
        runs_etcd = own_etcd.supervises(directory, config, runs_etcd, is_usual=is_usual)
        if not is_new:
            check_begins_no_second_chain(console, directory, follower.identity)
        elif runs_etcd:
            check_installed()
        if replaced_host is not None:
            take_over(console, directory, follower, replaced_host, new)
        elif joins:
            join(directory, follower, new)
        etcd_runs = _try_refresh_roster(follower) or is_new or bool(config.host_changes)
        config = follower.config
        names = _local_process_names(directory, follower)
        host = running.Host(directory, config, names, runs_etcd, follower, bundle)
        running.put_aside_what_has_moved(host)
        if is_new and not (runs_etcd or config.learner):
            own_etcd.enter(directory, config)
        if runs_etcd:
            own_etcd.start_supervising(
                directory, host.etcd_members(config), rollback, etcd_runs=etcd_runs
            )
        else:
            own_etcd.leave_to_operator(directory, rollback, is_wanted=declines_etcd)
            own_etcd.certify_for_operator(console, members_here(directory.path, config))
        rollback.watch_folders(directory.logs)
        rollback.watch_folders(directory.run)
        directory.make_folders()
        record_start("run-host", directory, locks, rollback)
        rollback.commit()
        lock.share()
        asyncio.run(running.run(console, host, logs))


def _check_needs_no_bundle(directory: DataDirectory, *, joins: bool) -> None:
    """Raise InvalidInput, Unavailable or Incompatible unless `directory` holds a cluster that can start."""
    if joins and not directory.config.exists():
        raise InvalidInput("a new host needs the cluster's bundle; add --bundle cluster.tgz")
    if not directory.path.exists():
        raise Unavailable(
            f"{directory.path} is not the data directory of a cluster; on a host without data, add "
            "--bundle cluster.tgz, or else choose the right one with --data-dir"
        )
    directory.check_is_there()


def _new_host(options: dict[str, Any], replaced_host: str | None, *, joins: bool) -> NewHost:
    """Return the options that describe a joining or replacing host. Raises click.UsageError if they conflict."""
    if joins and replaced_host is not None:
        raise click.UsageError("use either --join or --replace")
    if options["slaves"] and not joins:
        raise click.UsageError("--slaves requires --join")
    for name in ("host", "zone"):
        if options[name] is not None and replaced_host is None and not joins:
            raise click.UsageError(f"--{name} requires --replace or --join")
    return NewHost(
        options["host"], options["zone"], options["slaves"], options["cores"] or usable_cores()
    )


def _try_refresh_roster(follower: RosterFollower) -> bool:
    """Read the roster from etcd, and return whether that worked.

    This comes before any process starts, because this host may have been retired or replaced.
    """
    with suppress(QuarkparsecError):
        follower.refresh()
        return True
    return False


def _local_process_names(directory: DataDirectory, follower: RosterFollower) -> set[str]:
    """Return the names of this machine's masters, slaves and gateways.

    Raises InvalidInput or Rejected if it has none.
    """
    if running.is_retired(follower):
        raise Rejected(
            f"this host was retired; to add it again, delete {directory.path}, and use --join"
        )
    if not (names := names_here(follower.config)):
        history = follower.roster.history
        histories = [history.get(slave.name, []) for slave in follower.config.slaves]
        successors = [hosts[-1] for hosts in histories if any(map(is_ours, hosts))]
        cause = f"{successors[-1]} has replaced this host, so " if successors else ""
        raise InvalidInput(
            f"{cause}no address in {directory.config} belongs to this machine; with a new data directory, "
            "add it with --join, or name a lost host with --replace"
        )
    return names
