"""This host's etcd member: whether `run-host` runs it, and what its first start needs.

A file records whether `run-host` runs it. Otherwise the operator does, on the same data.
"""

import asyncio
from collections.abc import Sequence
from typing import Final

from rich.console import Console

from cluster.configuration.cluster_file import ClusterConfig
from cluster.configuration.hosts_etcd import is_of_new_cluster
from cluster.disk.durable import delete_file, make_folder, write_file
from cluster.etcd.member import EtcdMember, members_here
from cluster.etcd.password import set_password
from cluster.local.directory.etcd_member import NEW_MARK, check_installed, has_data
from cluster.local.directory.hosts import address_of, answers
from cluster.local.directory.layout import DataDirectory
from cluster.local.directory.ports import PortReservations
from cluster.local.directory.rollback import Rollback
from quarkparsec.errors import InvalidInput, QuarkparsecError, Unavailable

SUPERVISED: Final = "etcd/supervised"

UNSUPERVISED: Final = "etcd/unsupervised"
"""Records `--no-etcd`, unless a later start has written SUPERVISED."""

_RETRY_S: Final = 0.2


def enter(directory: DataDirectory, config: ClusterConfig) -> None:
    """Have etcd add this host's member if it has no data and isn't running, and write the operator's configuration
    file for it. Raises QuarkparsecError, OSError."""
    for member in members_here(directory.path, config):
        if not (has_data(member.folder) or answers(member.endpoint.host, member.endpoint.port)):
            delete_file(member.folder / NEW_MARK)  # from a start that has reached nobody
            member.write_configuration(member.join())


async def prepare(console: Console, directory: DataDirectory, config: ClusterConfig) -> None:
    """Tell the operator what to do for an etcd member that is moving here, if it doesn't run yet."""
    for member in members_here(directory.path, config):
        if await asyncio.to_thread(answers, member.endpoint.host, member.endpoint.port):
            continue
        advice = f"start etcd with {member.configuration}"
        if has_data(member.folder):
            advice += f". If {member.folder} is of an earlier member, delete that, and start run-host again first"
        try:
            await asyncio.to_thread(enter, directory, config)
        except (QuarkparsecError, OSError) as error:
            advice = f"start run-host again for its file, which can't be written yet: {error}"
        console.print(
            f"Warning: {member.name} belongs here now; {advice}", style="yellow", markup=False
        )


def supervises(
    directory: DataDirectory, config: ClusterConfig, wanted: bool | None, *, is_usual: bool
) -> bool:
    """Return whether `run-host` runs etcd. `wanted` is the flag, if given. `is_usual` is the default for a member
    without data. Raises InvalidInput."""
    if config.etcd is None or not is_of_new_cluster(config.etcd):
        if wanted and config.etcd is not None:
            raise InvalidInput(f"{directory.config} names an etcd of your own; leave out --etcd")
        return False
    if wanted is not None:
        return wanted
    if (before := remembered(directory)) is not None:
        return before
    members = members_here(directory.path, config)
    if not members:  # it may get one later
        return True
    return is_usual and not any(has_data(member.folder) for member in members)


def remembered(directory: DataDirectory) -> bool | None:
    """Return whether an earlier start decided that `run-host` runs etcd; None if none has decided."""
    if (directory.path / SUPERVISED).exists():
        return True
    return False if (directory.path / UNSUPERVISED).exists() else None


def start_supervising(
    directory: DataDirectory, members: Sequence[EtcdMember], rollback: Rollback, *, etcd_runs: bool
) -> None:
    """Record that `run-host` runs these etcd members from now on. Raises Unavailable, OSError.

    `etcd_runs`: the others have answered, so a member without data joins them. Otherwise it may be one of the first.
    """
    if members:
        check_installed()
    if (directory.path / SUPERVISED).exists():
        return
    for member in members if not etcd_runs else ():
        rollback.watch(member.folder, member.folder / NEW_MARK)
        make_folder(member.folder, private=True)
        write_file(member.folder / NEW_MARK, b"")
    rollback.watch(directory.path / SUPERVISED)
    write_file(directory.path / SUPERVISED, b"")


def leave_to_operator(directory: DataDirectory, rollback: Rollback, *, is_wanted: bool) -> None:
    """Record that `run-host` runs no etcd. `is_wanted` says that the operator passed `--no-etcd`."""
    mark = directory.path / UNSUPERVISED
    if is_wanted and mark.parent.is_dir():
        rollback.watch(mark)
        write_file(mark, b"")
    delete_file(directory.path / SUPERVISED)


def warn_of_taken_ports(console: Console, members: Sequence[EtcdMember]) -> None:
    """Warn of each of the `members` whose port is in use. Such a member starts once the port is free."""
    with PortReservations() as ports:
        for member in members:
            address = address_of(member.endpoint.host)
            if address and not ports.reserve(address, member.endpoint.port):
                console.print(
                    f"Warning: {member.name} can't start while port {member.endpoint.port} is in "
                    "use. Stop the etcd that runs here, or start with --no-etcd",
                    style="yellow",
                )


def certify_for_operator(console: Console, members: Sequence[EtcdMember]) -> None:
    """Update the certificates of `members` that the operator runs, if their peers would reject this machine's source
    address."""
    for member in members:
        if member.certify_sources():
            console.print(
                f"Warning: this machine reaches the others from another address than {member.endpoint.host}, "
                f"so {member.configuration} names a new certificate now. Restart etcd",
                style="yellow",
                markup=False,
            )


async def set_password_when_ready(
    console: Console, config: ClusterConfig, members: Sequence[EtcdMember]
) -> None:
    """Wait until a new etcd has a quorum, and set its password. Raises Rejected if it has another password."""
    marks = [path for member in members if (path := member.folder / NEW_MARK).exists()]
    if not marks:
        return
    # Only the first master begins the log in a new etcd.
    first = config.masters[0].host
    console.print(f"Waiting until a majority of the hosts runs, among them {first}…", markup=False)
    while True:
        try:
            await asyncio.to_thread(set_password, members[0].access)
        except Unavailable:
            pass
        else:
            # The members need the mark until they have data.
            if all(has_data(member.folder) for member in members):
                break
        await asyncio.sleep(_RETRY_S)
    for mark in marks:
        delete_file(mark)
