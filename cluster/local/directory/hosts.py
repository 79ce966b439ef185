"""The shape of a cluster on several hosts, and which of its processes run on this one.

Every host has slaves and a gateway, and as many of the first ones have a master as there are replicas. All hosts use
the same ports, and the same files.
"""

import errno
import socket
from collections.abc import Sequence
from contextlib import suppress
from ipaddress import ip_address
from pathlib import Path
from typing import Final

from cluster.configuration.cluster_file import (
    ClusterConfig,
    Endpoint,
    EtcdConfig,
    GatewayConfig,
    MasterConfig,
    ProcessConfig,
    ReplicaCount,
    SlaveConfig,
)
from cluster.configuration.hosts_etcd import etcd_of_hosts
from cluster.disk import bounded
from cluster.local.directory.shape import BUS_PORT_OFFSET, RpcPorts
from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.policy import is_loopback

ETCD_PORT: Final = 2379

PROBE_TIMEOUT_S: Final = 1.0
"""A server that accepts no connection within this time doesn't run."""


def config_of_hosts(
    hosts: Sequence[str], replicas: ReplicaCount, rpc_ports: RpcPorts, slaves: int = 1
) -> ClusterConfig:
    """Return the configuration of a new cluster on `hosts`, with `slaves` slaves on each. Raises InvalidInput."""
    if len(set(hosts)) != len(hosts):
        raise InvalidInput("each host may be named only once")
    if len(hosts) < replicas:
        raise InvalidInput(f"{replicas} replicas need at least {replicas} hosts")
    bus_port = rpc_ports.rpc_port + BUS_PORT_OFFSET
    numbered = list(enumerate(hosts))
    members = [Endpoint(host, ETCD_PORT) for host in hosts[:replicas]]
    return ClusterConfig(
        genesis="genesis.json",
        secret="secret",  # noqa: S106 - a file's name
        token="jwt.hex",  # noqa: S106 - likewise
        masters=[MasterConfig(f"master-{i}", host, bus_port) for i, host in numbered[:replicas]],
        slaves=[
            SlaveConfig(f"slave-{turn * len(hosts) + i}", host, bus_port + 1 + turn)
            for turn in range(slaves)
            for i, host in numbered
        ],
        gateways=[
            GatewayConfig(
                f"gateway-{i}", host, rpc_ports.rpc_port, Endpoint(host, rpc_ports.admin_port)
            )
            for i, host in numbered
        ],
        etcd=etcd_of_hosts(members) if replicas > 1 else None,
        replicas=replicas,
    )


def names_here(config: ClusterConfig) -> set[str]:
    """Return the names of the processes at this machine's addresses. If there are none, raises InvalidInput for a
    host that doesn't resolve."""
    processes: list[ProcessConfig] = [*config.masters, *config.slaves, *config.gateways]
    processes = [process for process in processes if process.name not in (config.vacant or ())]
    hosts = {process.host for process in processes}
    ours = set(filter(is_ours, hosts))
    for host in () if ours else sorted(hosts):  # otherwise it may be a lost host's name
        try:
            socket.getaddrinfo(host, 0)
        except OSError as error:
            raise InvalidInput(f"the host {host} is unknown: {error.strerror}") from error
    sharing = {
        name
        for gateway in config.gateways
        if gateway.host in ours
        for name in gateway.process_names
    }
    return sharing | {process.name for process in processes if process.host in ours}


def other_hosts(config: ClusterConfig) -> list[str]:
    """Return the addresses of masters, slaves and gateways that don't belong to this machine."""
    hosts = {process.host for process in (*config.masters, *config.slaves, *config.gateways)}
    return sorted(host for host in hosts if not is_ours(host))


def etcd_members_here(config: EtcdConfig) -> list[str]:
    """Return the names of the etcd members whose address belongs to this machine."""
    members = zip(config.names, config.endpoints, strict=True)
    return [name for name, endpoint in members if is_ours(endpoint.host)]


def answers(host: str, port: int) -> bool:
    """Return whether a server accepts a TCP connection at `host` and `port`."""
    try:
        with socket.create_connection((host, port), PROBE_TIMEOUT_S):
            return True
    except OSError:
        return False


def address_of(host: str) -> str | None:
    """Resolve `host` to an IP address, preferring IPv4. Returns None if the name is unknown."""
    try:
        found = socket.getaddrinfo(host, 0, type=socket.SOCK_STREAM)
    except OSError, UnicodeError:
        return None
    *_, address = min(found, key=lambda entry: entry[0] != socket.AF_INET)
    return str(address[0])


def loopback_names(config: ClusterConfig) -> list[str]:
    """Return the host names that resolve to loopback here, although other hosts must reach them. Debian's /etc/hosts
    does that."""
    hosts = {process.host for process in (*config.masters, *config.slaves)}
    local = {host for host in hosts if is_loopback(address_of(host) or host)}
    return [] if local == hosts else sorted(host for host in local if not is_loopback(host))


def is_ours(host: str) -> bool:
    """Return whether `host` is an address of this machine, so that a server here can be reached at it."""
    try:
        found = socket.getaddrinfo(host, 0, type=socket.SOCK_STREAM)
    except OSError, UnicodeError:
        return False
    family, kind, _, _, address = found[0]
    with socket.socket(family, kind) as probe:
        try:
            probe.bind(address)
        except OSError as error:
            if error.errno != errno.EADDRNOTAVAIL:
                raise
            return False
    # Otherwise binding is the better test: it also knows addresses that only a local route gives to this machine.
    return not _binds_any_address(family) or _is_on_an_interface(family, str(address[0]))


def address_towards(host: str) -> str:
    """Return the address from which this machine reaches a host. No packet is sent. Raises OSError."""
    family, kind, _, _, address = socket.getaddrinfo(host, 1, type=socket.SOCK_DGRAM)[0]
    with socket.socket(family, kind) as probe:
        probe.connect(address)
        return str(probe.getsockname()[0])


def _binds_any_address(family: int) -> bool:
    """Return whether Linux lets servers bind non-local addresses (`ip_nonlocal_bind`), as proxies with a floating
    address need."""
    version = "ipv6" if family == socket.AF_INET6 else "ipv4"
    with suppress(OSError):
        setting = Path(f"/proc/sys/net/{version}/ip_nonlocal_bind")
        return bounded.read_file(setting, bounded.NOTE).strip() != b"0"
    return False


def _is_on_an_interface(family: int, address: str) -> bool:
    import psutil

    wanted = ip_address(address.partition("%")[0])
    assigned = {
        ip_address(entry.address.partition("%")[0])
        for entries in psutil.net_if_addrs().values()
        for entry in entries
        if entry.family == family
    }
    return wanted.is_loopback or wanted.is_unspecified or wanted in assigned
