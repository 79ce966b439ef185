"""This machine takes the place of a host that is lost for good, while the others go on.

1. It records in etcd that the lost host's processes are here now, which all hosts read (addresses.py).
2. etcd removes the lost member, and adds this machine's.
3. The processes start without data, and copy it as after the loss of a disk. The slave reports its new address, which
   the master records in the topology (cluster/master/addresses.py).

Each step may be repeated, so the same command goes on after an interruption.
"""

from __future__ import annotations

import asyncio
import socket
from collections.abc import Collection, Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final

import aiohttp

from cluster.access.rpc_client import RpcClient
from cluster.bus.address_book import hosts_of
from cluster.configuration.cluster_file import (
    ALL_ADDRESSES,
    ClusterConfig,
    check_config,
    load_config,
)
from cluster.disk.durable import delete_file
from cluster.etcd.certificates import certified_name
from cluster.hosts.addresses import Addresses, with_hosts
from cluster.hosts.own_member import own_members
from cluster.limits import REPORT_MS, SILENCE_MS
from cluster.local.directory.etcd_member import NEW_MARK, has_data
from cluster.local.directory.hosts import answers, is_ours
from cluster.local.directory.layout import DataDirectory
from cluster.local.directory.own_urls import public_url
from cluster.runtime.driver import now_ms
from quarkparsec.errors import InvalidInput, QuarkparsecError, Rejected, Unavailable
from quarkparsec.jsonrpc.policy import is_loopback

NOTICED_MS: Final = 20_000
"""By then, the masters have noticed a host that was lost just now, even if another one had to take over first."""


def take_over(directory: DataDirectory, addresses: Addresses, lost: str, own: str | None) -> None:
    """Make this machine the successor of `lost`, at the address `own`. Raises QuarkparsecError, OSError."""
    config = load_config(directory.config)
    if config.etcd is None:
        raise Rejected("this cluster has no replicas, so a lost host needs a backup")
    if any((directory.path / name).exists() for name in _here(config)):  # it has run before
        if lost in hosts_of(config).values() and not is_ours(lost):
            raise _has_processes(config)
        return
    try:
        addresses.refresh()
    except Unavailable as error:
        raise Unavailable(f"a majority of the hosts must run to replace one: {error}") from error
    config = load_config(directory.config)
    if not (here := _here(config)):
        _move(directory.path, config, addresses, lost, own)
    elif not any(lost in (host, *addresses.history.get(name, ())) for name, host in here.items()):
        raise _has_processes(config)
    for member in own_members(directory, load_config(directory.config)):
        if not has_data(member.folder):
            delete_file(member.folder / NEW_MARK)  # from a start that has reached nobody
            member.write_configuration(member.join(addresses.history.get(member.name, ())))


def _move(
    folder: Path, config: ClusterConfig, addresses: Addresses, lost: str, own: str | None
) -> None:
    hosts = hosts_of(config)
    names = [name for name, host in hosts.items() if host == lost]
    if not names:
        known = ", ".join(dict.fromkeys(hosts.values()))
        raise InvalidInput(f"{lost} is no host of this cluster; those are {known}")
    own = own or _address_towards(next(each for each in hosts.values() if each != lost))
    certified_name(own)
    if not is_ours(own) or own in ALL_ADDRESSES:
        raise InvalidInput(f"{own} is not an address of this machine; choose another --host")
    if is_loopback(own) and not all(map(is_loopback, hosts.values())):
        raise InvalidInput(f"the other hosts can't reach {own}; choose another --host")
    check_config(with_hosts(config, dict.fromkeys(names, own)), has_begun=True)
    _check_is_silent(config, lost)
    _check_others_are_a_majority(config, lost)
    asyncio.run(_check_is_away(folder, config, lost, names))
    addresses.record(names, lost, own)


def _here(config: ClusterConfig) -> dict[str, str]:
    """The hosts of this machine's processes. The name of a lost host may be unknown by now."""
    return {name: host for name, host in hosts_of(config).items() if is_ours(host)}


def _has_processes(config: ClusterConfig) -> Rejected:
    return Rejected(
        f"this machine already has {', '.join(_here(config))}; replace a host by a new machine"
    )


def _check_is_silent(config: ClusterConfig, lost: str) -> None:
    """Raise Rejected if a host still runs: two processes must not have one name."""
    members = config.etcd.endpoints if config.etcd else ()
    ports = [each.port for each in members if each.host == lost]
    for port in ports + [each.port for each in config.slaves if each.host == lost]:
        if answers(lost, port):
            raise Rejected(f"{lost} still answers at port {port}; stop it before you replace it")


def _check_others_are_a_majority(config: ClusterConfig, lost: str) -> None:
    """Raise Rejected unless etcd goes on without a host. That one may run, and be silent only to this machine."""
    members = config.etcd.endpoints if config.etcd else ()
    others = [each for each in members if each.host != lost]
    silent = [each.host for each in others if not answers(each.host, each.port)]
    if 2 * (len(others) - len(silent)) <= len(members):
        raise Rejected(
            f"a majority of the hosts must run without {lost}, but etcd doesn't answer on {', '.join(silent)}; "
            "check which host is lost, and that the firewalls let this machine in"
        )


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
            view = await asyncio.wait_for(gateway.call("qp_getCluster"), SILENCE_MS / 1000)
            if not view["trouble"]:
                there = (each["name"] for each in view["processes"] if not each["awaySince"])
                return [name for name in there if name in names]
    return []


def _address_towards(host: str) -> str:
    """The address from which this machine reaches a host. No packet is sent."""
    family, kind, _, _, address = socket.getaddrinfo(host, 1, type=socket.SOCK_DGRAM)[0]
    with socket.socket(family, kind) as probe:
        probe.connect(address)
        return str(probe.getsockname()[0])
