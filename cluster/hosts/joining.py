"""This machine becomes a further host of a running cluster.

1. It records its gateway and its slaves in the roster, which all hosts read (roster.py).
2. With the same write, it takes a master and an etcd member if no host has them, if their host is lost, or if that
   keeps them apart by zone (control_plane.py).
3. Its processes start without data, and the leading master adds its slaves to the topology.

Each step may be repeated, so the same command goes on after an interruption.
"""

from __future__ import annotations

import math
import re
import time
from typing import Any, Final, NamedTuple

from msgspec import UNSET
from msgspec.structs import replace

from cluster.configuration.cluster_file import ClusterConfig, Endpoint, SlaveConfig, load_config
from cluster.disk.durable import delete_file, write_file
from cluster.hosts import control_plane
from cluster.hosts.own_address import own_address, processes_here
from cluster.hosts.presence import (
    check_other_master,
    check_releases,
    check_runs,
    host_of,
    lost_hosts,
)
from cluster.hosts.roster import Change, Roster, with_change
from cluster.limits import HOST_CHANGE_MS, REPORT_MS
from cluster.local.directory.admin_port import admin_client, ask_admin
from cluster.local.directory.hosts import is_ours
from cluster.local.directory.layout import DataDirectory
from cluster.local.directory.ports import check_can_listen
from cluster.local.sizing.choice import choose
from cluster.local.supervisor.adding import add_slave
from cluster.runtime.driver import now_ms
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.jsonrpc.policy import is_loopback

UNFINISHED: Final = "unfinished-join"
"""This file exists until the topology has this host's slaves. One that is removed later mustn't be added again."""


class NewHost(NamedTuple):
    """What the operator says about this machine; None for what wasn't said."""

    address: str | None
    zone: str | None
    slaves: int | None
    cores: int


def join(directory: DataDirectory, roster: Roster, new: NewHost) -> None:
    """Make this machine a host, unless it is one, or has been. Raises QuarkparsecError, OSError."""
    if any(directory.path.glob("slave-*")):
        return
    deadline_ms = now_ms() + HOST_CHANGE_MS
    while True:
        try:
            roster.refresh()
        except Unavailable as error:
            raise Unavailable(f"a majority of the hosts must run to add one: {error}") from error
        if processes_here(roster.config):
            break
        check_runs(roster.config)
        try:
            _record(directory, roster, new)
            break
        except Unavailable:  # another host may be joining, too
            if now_ms() > deadline_ms:
                raise
            time.sleep(REPORT_MS / 1000)
    write_file(directory.path / UNFINISHED, b"")


async def add_slaves(directory: DataDirectory) -> bool:
    """Wait until the topology has the running slaves of a host that joins. Returns whether one was joining."""
    if not (directory.path / UNFINISHED).exists():
        return False
    async with admin_client(directory.path) as admin:
        for slave in load_config(directory.config).slaves:
            if is_ours(slave.host):
                await add_slave(admin, slave, HOST_CHANGE_MS / 1000, lambda: -math.inf)
    delete_file(directory.path / UNFINISHED)
    return True


def _record(directory: DataDirectory, roster: Roster, new: NewHost) -> None:
    config, view = roster.config, ask_admin(directory.path, "admin_status")
    check_releases(view)
    own = own_address(config, new.address)
    if there := [each["name"] for each in view["processes"] if host_of(view, each) == own]:
        raise Rejected(f"{own} has {there[0]} already; run quarkparsec retire-host {own} first")
    used = [each["name"] for each in view["processes"]] + roster.used_names
    change = new_processes(config, own, new, len(view["shards"]), used)
    for process in (*change.slaves, *change.gateways):
        check_can_listen(process)
    taken = taken_over(with_change(config, change), own, view) if config.etcd else []
    vacant = tuple(name for name in config.vacant or () if name not in taken)
    roster.record(dict.fromkeys(taken, own), replace(change, vacant=vacant))
    roster.save()


def new_processes(
    config: ClusterConfig, own: str, new: NewHost, shards: int, used: list[str]
) -> Change:
    """A new host's slaves, and a gateway with the first one's settings. They are numbered after the `used` names."""
    numbered = (re.fullmatch(r"(?:slave|gateway)-(\d+)", name) for name in used)
    first = 1 + max((int(each[1]) for each in numbered if each), default=-1)
    counts = choose(new.cores, max(shards, config.max_shards or 0), slaves=new.slaves)
    port, model = max(each.port for each in config.masters) + 1, config.gateways[0]
    gateway = replace(
        model,
        name=f"gateway-{first}",
        host=own,
        admin=model.admin if is_loopback(model.admin.host) else Endpoint(own, model.admin.port),
        processes=counts.gateways if counts.gateways > 1 else UNSET,
    )
    slaves = [SlaveConfig(f"slave-{first + i}", own, port + i) for i in range(counts.slaves)]
    return Change(slaves=slaves, gateways=[gateway], zones={own: new.zone} if new.zone else {})


def taken_over(config: ClusterConfig, own: str, view: Any) -> list[str]:
    """The master and the etcd member that a new host gets, if any. Raises Rejected, Unavailable."""
    if former := control_plane.names_on(replace(config, vacant=UNSET), own):
        return former  # they have been vacant since a host at this address retired
    for host in lost_hosts(view):
        if names := control_plane.names_on(config, host):
            control_plane.check_others_are_a_majority(config, host)
            return names
    if vacant := control_plane.first_vacant(config):
        return vacant
    if (crowded := control_plane.crowded_host(config, own, view["master"])) is None:
        return []
    if silent := control_plane.silent_etcd_members(config, crowded):
        raise Unavailable(
            f"this host should get the master of {crowded}, but etcd doesn't answer on {silent[0]}"
        )
    check_other_master(view, crowded)
    return control_plane.names_on(config, crowded)
