"""This machine takes the place of a host that is lost for good, while the others go on.

1. It records in etcd that the lost host's processes are here now, which all hosts read (roster.py).
2. etcd removes the lost member, and adds this machine's.
3. The processes start without data, and copy it as after the loss of a disk. The slave reports its new address, which
   the master records in the topology (cluster/master/addresses.py).

Each step may be repeated, so the same command goes on after an interruption.
"""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final

import aiohttp

from cluster.access.rpc_client import RpcClient
from cluster.bus.address_book import hosts_of
from cluster.configuration.cluster_file import (
    ClusterConfig,
    load_config,
)
from cluster.hosts.control_plane import check_others_are_a_majority
from cluster.hosts.joining import NewHost
from cluster.hosts.own_address import own_address, processes_here
from cluster.hosts.roster import Change, Roster
from cluster.limits import REPORT_MS, SILENCE_MS
from cluster.local.directory.hosts import answers, is_ours
from cluster.local.directory.layout import DataDirectory
from cluster.local.directory.own_urls import public_url
from cluster.runtime.driver import now_ms
from quarkparsec.errors import InvalidInput, QuarkparsecError, Rejected, Unavailable

NOTICED_MS: Final = 20_000
"""By then, the masters have noticed a host that was lost just now, even if another one had to take over first."""


def take_over(directory: DataDirectory, roster: Roster, lost: str, new: NewHost) -> None:
    """Make this machine the successor of `lost`. Raises QuarkparsecError, OSError."""
    config = load_config(directory.config)
    if config.etcd is None:
        raise Rejected("this cluster has no replicas, so a lost host needs a backup")
    if any(
        (directory.path / name).exists() for name in processes_here(config)
    ):  # it has run before
        if lost in hosts_of(config).values() and not is_ours(lost):
            raise _has_processes(config)
        return
    try:
        roster.refresh()
    except Unavailable as error:
        raise Unavailable(f"a majority of the hosts must run to replace one: {error}") from error
    config = load_config(directory.config)
    if not (here := processes_here(config)):
        _move(directory.path, config, roster, lost, new)
    elif not any(lost in (host, *roster.history.get(name, ())) for name, host in here.items()):
        raise _has_processes(config)


def _move(folder: Path, config: ClusterConfig, roster: Roster, lost: str, new: NewHost) -> None:
    hosts = hosts_of(config)
    names = [name for name, host in hosts.items() if host == lost]
    if not names:
        known = ", ".join(dict.fromkeys(hosts.values()))
        raise InvalidInput(f"{lost} is no host of this cluster; those are {known}")
    own = own_address(config, new.address)
    _check_is_silent(config, lost)
    check_others_are_a_majority(config, lost)
    asyncio.run(_check_is_away(folder, config, lost, names))
    zone = new.zone or (config.zones or {}).get(lost)
    roster.record(dict.fromkeys(names, own), Change(zones={own: zone}) if zone else None)
    roster.save()


def _has_processes(config: ClusterConfig) -> Rejected:
    return Rejected(
        f"this machine already has {', '.join(processes_here(config))}; replace a host by a new machine"
    )


def _check_is_silent(config: ClusterConfig, lost: str) -> None:
    """Raise Rejected if a host still runs: two processes must not have one name."""
    members = config.etcd.endpoints if config.etcd else ()
    ports = [each.port for each in members if each.host == lost]
    for port in ports + [each.port for each in config.slaves if each.host == lost]:
        if answers(lost, port):
            raise Rejected(f"{lost} still answers at port {port}; stop it before you replace it")


async def _check_is_away(
    folder: Path, config: ClusterConfig, lost: str, names: Collection[str]
) -> None:
    """Raise Rejected if the leading master keeps hearing a host. Gateways that don't tell are passed over."""
    deadline_ms = now_ms() + NOTICED_MS
    async with aiohttp.ClientSession() as session:
        urls = [public_url(folder, config, each) for each in config.gateways if each.host != lost]
        gateways = [RpcClient(session, url) for url in urls]
        while heard := await _heard(gateways, names):
            if now_ms() > deadline_ms:
                raise Rejected(
                    f"{lost} still runs: the other hosts hear {', '.join(heard)}. Stop it before you replace it"
                )
            await asyncio.sleep(REPORT_MS / 1000)


async def _heard(gateways: Iterable[RpcClient], names: Collection[str]) -> list[str]:
    for gateway in gateways:
        with suppress(QuarkparsecError, TimeoutError):
            async with asyncio.timeout(SILENCE_MS / 1000):
                view = await gateway.call("qp_getCluster")
            if not view["trouble"]:
                there = (each["name"] for each in view["processes"] if not each["awaySince"])
                return [name for name in there if name in names]
    return []
