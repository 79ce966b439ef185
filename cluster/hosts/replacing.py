"""Host replacement: this machine takes the place of a permanently failed host, while the cluster keeps running.

1. It records in the roster that the lost host's slaves and gateway are here now, that its master and its etcd member
   are vacant, and that this machine joins.
2. The slaves start without data, and copy it as after the loss of a disk. They report their new address, which the
   master records in the topology (cluster/master/addresses.py).
3. The planner finds a host for what is vacant. That is this one, unless another is further from the rest.

A machine with the lost host's address changes nothing in the roster: its processes only rebuild their data.

Each step may be repeated, so the same command resumes after an interruption.
"""

import asyncio
import time
from collections.abc import Collection, Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final

import aiohttp
from msgspec.structs import replace
from rich.console import Console

from cluster.access.rpc_client import RpcClient
from cluster.bus.address_book import hosts_of
from cluster.configuration.cluster_file import (
    ClusterConfig,
    load_config,
)
from cluster.disk.faults import free_bytes
from cluster.hosts.forecast import cluster_of, warnings
from cluster.hosts.joining import NewHost, own_address, processes_here
from cluster.hosts.roster_follower import RosterFollower
from cluster.limits import HOST_CHANGE_MS, REPORT_MS, SILENCE_MS
from cluster.local.directory.admin_port import ask_admin, ask_status
from cluster.local.directory.hosts import answers, is_ours
from cluster.local.directory.layout import DataDirectory
from cluster.local.directory.own_urls import public_url
from cluster.master.consensus.roster import Change, Roster, is_placed_by_planner
from cluster.runtime.driver import now_ms
from quarkparsec.errors import InvalidInput, QuarkparsecError, Rejected, Unavailable
from quarkparsec.jsonrpc.answers.admin import ShardUsage
from quarkparsec.jsonrpc.answers.cluster import ClusterState
from quarkparsec.replication.placement.forecast import forecast_replacement

NOTICED_MS: Final = 20_000
"""The time within which the masters detect a failed host, even if another master has to take over first."""


def take_over(
    console: Console, directory: DataDirectory, follower: RosterFollower, lost: str, new: NewHost
) -> None:
    """Record in the roster that this machine replaces the host `lost`. Raises QuarkparsecError, OSError."""
    config = load_config(directory.config)
    if config.etcd is None:
        raise Rejected("this cluster has no replicas, so a lost host needs a backup")
    # These exist only if this host has run before.
    if any((directory.path / name).exists() for name in processes_here(config)):
        if lost in hosts_of(config).values() and not is_ours(lost):
            raise _already_a_host(config)
        return
    _record(console, directory, follower, lost, new)


def _record(
    console: Console, directory: DataDirectory, follower: RosterFollower, lost: str, new: NewHost
) -> None:
    """Write the replacement into the roster, unless an interrupted command has done so."""
    deadline_ms = now_ms() + HOST_CHANGE_MS
    while True:
        try:
            follower.refresh()
        except Unavailable as error:
            raise Unavailable(
                f"a majority of the hosts must run to replace one: {error}"
            ) from error
        if here := processes_here(follower.config):
            history = follower.roster.history
            if not any(lost in (host, *history.get(name, ())) for name, host in here.items()):
                raise _already_a_host(follower.config)
            return
        own = _checked_address(directory.path, follower.config, lost, new)
        for warning in _warnings(directory.path, follower, lost, new.zone):
            console.print(warning, style="yellow", markup=False)
        try:
            follower.write(replaced(follower.roster, follower.config, lost, own, new.zone))
        except Unavailable:  # another host may be being replaced, too
            if now_ms() > deadline_ms:
                raise
            time.sleep(REPORT_MS / 1000)


def replaced(
    roster: Roster, config: ClusterConfig, lost: str, own: str, zone: str | None
) -> Roster:
    """Return `roster` with the host `own` in place of the `lost` one. Raises InvalidInput."""
    names = [name for name, host in hosts_of(config).items() if host == lost]
    planned = [master.name for master in config.masters]
    planned += config.etcd.names if config.etcd and is_placed_by_planner(config) else []
    # The planner uses only hosts with slaves. One without keeps what its operator has put there.
    has_slaves = any(slave.host == lost for slave in config.slaves)
    vacated = [name for name in names if name in planned and has_slaves]
    zone = zone or config.zone_of(lost)
    change = Change(zones={own: zone} if zone else {}, vacant=(*(config.vacant or ()), *vacated))
    roster = roster.changed(config, {name: own for name in names if name not in vacated}, change)
    roster = roster.without(lost)
    return replace(roster, desired=roster.desired.with_joining(own))


def _checked_address(folder: Path, config: ClusterConfig, lost: str, new: NewHost) -> str:
    """Return this machine's address, if it may replace `lost`. Raises InvalidInput, Rejected, OSError."""
    hosts = hosts_of(config)
    names = [name for name, host in hosts.items() if host == lost]
    if not names:
        known = ", ".join(dict.fromkeys(hosts.values()))
        raise InvalidInput(f"{lost} is not a host of this cluster; its hosts are {known}")
    own = own_address(config, new.address)
    _check_ports_closed(config, lost)
    asyncio.run(_check_is_disconnected(folder, config, lost, names))
    return own


def _warnings(folder: Path, follower: RosterFollower, lost: str, zone: str | None) -> list[str]:
    """Return the forecast's warnings for this machine's disk and `zone`. Errors are ignored, because a degraded
    cluster must still be repairable."""
    with suppress(QuarkparsecError):
        view = ask_status(folder)
        loads = [*map(ShardUsage.read, ask_admin(folder, "admin_getLoad"))]
        cluster = cluster_of(follower.config, follower.roster, view, loads)
        forecast = forecast_replacement(cluster, lost, zone, free_bytes(folder))
        return [line.replace(lost, "this machine") for line in warnings(forecast)]
    return []


def _already_a_host(config: ClusterConfig) -> Rejected:
    """Return the error for a machine that is already a host."""
    return Rejected(
        f"this machine already has {', '.join(processes_here(config))}; replace a host by a new machine"
    )


def _check_ports_closed(config: ClusterConfig, lost: str) -> None:
    """Raise Rejected if an etcd or slave port of `lost` still accepts connections: two processes must not share a
    name."""
    members = config.etcd.endpoints if config.etcd else ()
    ports = [member.port for member in members if member.host == lost]
    for port in ports + [slave.port for slave in config.slaves if slave.host == lost]:
        if answers(lost, port):
            raise Rejected(f"{lost} still answers at port {port}; stop it before you replace it")


async def _check_is_disconnected(
    folder: Path, config: ClusterConfig, lost: str, names: Collection[str]
) -> None:
    """Raise Rejected if any of the processes `names` stays connected to the leading master for NOTICED_MS."""
    deadline_ms = now_ms() + NOTICED_MS
    async with aiohttp.ClientSession() as session:
        urls = [
            public_url(folder, config, gateway)
            for gateway in config.gateways
            if gateway.host != lost
        ]
        gateways = [RpcClient(session, url) for url in urls]
        while connected := await _connected_among(gateways, names):
            if now_ms() > deadline_ms:
                raise Rejected(
                    f"{lost} still runs: the other hosts are connected to {', '.join(connected)}. "
                    "Stop it before you replace it"
                )
            await asyncio.sleep(REPORT_MS / 1000)


async def _connected_among(gateways: Iterable[RpcClient], names: Collection[str]) -> list[str]:
    """Return those of `names` that are connected, according to the first healthy gateway. Empty if no gateway
    answers."""
    for gateway in gateways:
        with suppress(QuarkparsecError, TimeoutError):
            async with asyncio.timeout(SILENCE_MS / 1000):
                view = ClusterState.read(await gateway.call("qp_getCluster"))
            if not view.trouble:
                running = (process.name for process in view.processes if not process.away_since)
                return [name for name in running if name in names]
    return []
