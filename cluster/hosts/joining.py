"""Joining: adds this machine as a further host of a running cluster.

1. It records its gateway, its slaves and its request to join in the roster, which all hosts read.
2. Its processes start without data, and the leading master adds its slaves to the topology.
3. The planner gives it a master and an etcd member, if it should have them.

Each step may be repeated, so the same command resumes after an interruption.
"""

import math
import re
import time
from typing import Final, NamedTuple

from msgspec import UNSET
from msgspec.structs import replace

from cluster.bus.address_book import hosts_of
from cluster.configuration.cluster_file import (
    ALL_ADDRESSES,
    ClusterConfig,
    Endpoint,
    SlaveConfig,
    load_config,
)
from cluster.disk.durable import delete_file, write_file
from cluster.etcd.certificates import certified_name
from cluster.hosts.presence import (
    check_master_reports,
    check_runs,
    host_of,
)
from cluster.hosts.roster_follower import RosterFollower
from cluster.limits import HOST_CHANGE_MS, REPORT_MS
from cluster.local.directory.admin_port import (
    admin_client,
    ask_status,
)
from cluster.local.directory.hosts import address_of, address_towards, is_ours
from cluster.local.directory.layout import DataDirectory
from cluster.local.directory.ports import check_can_listen
from cluster.local.sizing.choice import choose
from cluster.local.supervisor.adding import add_slave
from cluster.master.consensus.roster import Change
from cluster.runtime.driver import now_ms
from quarkparsec.errors import InvalidInput, Rejected, Unavailable
from quarkparsec.jsonrpc.policy import is_loopback

UNFINISHED: Final = "unfinished-join"
"""This file exists until the topology has this host's slaves. One that is removed later mustn't be added again."""


class NewHost(NamedTuple):
    """The operator's options for this machine; None where an option wasn't given."""

    address: str | None
    zone: str | None
    slaves: int | None
    cores: int


def join(directory: DataDirectory, follower: RosterFollower, new: NewHost) -> None:
    """Record this machine in the roster as a new host, unless it already has slaves' data. Raises QuarkparsecError,
    OSError."""
    if any(directory.path.glob("slave-*")):
        return
    deadline_ms = now_ms() + HOST_CHANGE_MS
    while True:
        try:
            follower.refresh()
        except Unavailable as error:
            raise Unavailable(f"a majority of the hosts must run to add one: {error}") from error
        if processes_here(follower.config):
            break
        check_runs(follower.config)
        try:
            _record(directory, follower, new)
            break
        except Unavailable:  # another host may be joining, too
            if now_ms() > deadline_ms:
                raise
            time.sleep(REPORT_MS / 1000)
    write_file(directory.path / UNFINISHED, b"")


async def add_slaves(directory: DataDirectory) -> bool:
    """Add the slaves of a joining host to the topology, and wait until they are connected. Returns False if no join
    is unfinished."""
    if not (directory.path / UNFINISHED).exists():
        return False
    async with admin_client(directory.path) as admin:
        for slave in load_config(directory.config).slaves:
            if is_ours(slave.host):
                await add_slave(admin, slave, HOST_CHANGE_MS / 1000, lambda: -math.inf)
    delete_file(directory.path / UNFINISHED)
    return True


def _record(directory: DataDirectory, follower: RosterFollower, new: NewHost) -> None:
    """Write this host's processes and its request to join into the roster, and update cluster.json."""
    config, view = follower.config, ask_status(directory.path)
    check_master_reports(view)
    own = own_address(config, new.address)
    if there := [process.name for process in view.processes if host_of(view, process) == own]:
        raise Rejected(f"{own} has {there[0]} already; run quarkparsec retire-host {own} first")
    used = [process.name for process in view.processes] + follower.used_names
    change = new_processes(config, own, new, len(view.shards), used)
    for process in (*change.slaves, *change.gateways):
        check_can_listen(process)
    roster = follower.roster.changed(config, {}, change)
    # Without etcd, there is only one master, and it couldn't read the request.
    if config.etcd is not None:
        roster = replace(roster, desired=roster.desired.with_joining(own))
    follower.write(roster)
    follower.save()


def new_processes(
    config: ClusterConfig, own: str, new: NewHost, shards: int, used: list[str]
) -> Change:
    """Return the roster change that adds slaves and a gateway on the host `own`. The gateway copies the first one's
    settings. Their numbers follow those of the `used` names."""
    numbered = (re.fullmatch(r"(?:slave|gateway)-(\d+)", name) for name in used)
    first = 1 + max((int(match[1]) for match in numbered if match), default=-1)
    counts = choose(new.cores, max(shards, config.max_shards or 0), slaves=new.slaves)
    port, model = max(master.port for master in config.masters) + 1, config.gateways[0]
    gateway = replace(
        model,
        name=f"gateway-{first}",
        host=own,
        admin=model.admin if is_loopback(model.admin.host) else Endpoint(own, model.admin.port),
        processes=counts.gateways if counts.gateways > 1 else UNSET,
    )
    slaves = [SlaveConfig(f"slave-{first + i}", own, port + i) for i in range(counts.slaves)]
    return Change(slaves=slaves, gateways=[gateway], zones={own: new.zone} if new.zone else {})


def processes_here(config: ClusterConfig) -> dict[str, str]:
    """Return the processes that `config` places on this machine, with their hosts. Hosts that don't resolve are
    skipped."""
    return {name: host for name, host in hosts_of(config).items() if is_ours(host)}


def own_address(config: ClusterConfig, wanted: str | None) -> str:
    """Validate and return this machine's address: `wanted`, or else the source address towards the other hosts.
    Raises InvalidInput, OSError."""
    hosts = hosts_of(config).values()
    own = wanted or address_towards(next(filter(address_of, hosts), config.masters[0].host))
    certified_name(own)
    if not is_ours(own) or own in ALL_ADDRESSES:
        raise InvalidInput(f"{own} is not an address of this machine; choose another --host")
    if is_loopback(own) and not all(map(is_loopback, hosts)):
        raise InvalidInput(f"the other hosts can't reach {own}; choose another --host")
    return own
