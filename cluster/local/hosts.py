"""The shape of a cluster on several hosts, and which of its processes run on this one.

Every host has a slave and a gateway, and as many of the first ones have a master as there are replicas. All hosts use
the same ports, and the same files.
"""

from __future__ import annotations

import errno
import socket
from collections.abc import Sequence
from typing import Final

from cluster.config import (
    ClusterConfig,
    Endpoint,
    EtcdConfig,
    GatewayConfig,
    MasterConfig,
    ProcessConfig,
    SlaveConfig,
)
from cluster.local.shape import BUS_PORT_OFFSET, Replicas, RpcPorts
from quarkparsec.errors import InvalidInput

ETCD_PORT: Final = 2379


def config_of_hosts(
    hosts: Sequence[str], replicas: Replicas, rpc_ports: RpcPorts
) -> ClusterConfig:
    """The configuration of a new cluster on these hosts. Raises InvalidInput."""
    if len(set(hosts)) != len(hosts):
        raise InvalidInput("each host may be named only once")
    if len(hosts) < replicas:
        raise InvalidInput(f"{replicas} replicas need at least {replicas} hosts")
    bus_port = rpc_ports.rpc_port + BUS_PORT_OFFSET
    numbered = list(enumerate(hosts))
    return ClusterConfig(
        genesis="genesis.json",
        secret="secret",  # noqa: S106 - a file's name
        token="jwt.hex",  # noqa: S106 - likewise
        masters=[MasterConfig(f"master-{i}", host, bus_port) for i, host in numbered[:replicas]],
        slaves=[SlaveConfig(f"slave-{i}", host, bus_port + 1) for i, host in numbered],
        gateways=[
            GatewayConfig(
                f"gateway-{i}", host, rpc_ports.rpc_port, Endpoint(host, rpc_ports.admin_port)
            )
            for i, host in numbered
        ],
        etcd=_etcd(hosts[:replicas]) if replicas > 1 else None,
        replicas=replicas,
    )


def names_here(config: ClusterConfig) -> set[str]:
    """The processes whose address belongs to this machine. Raises InvalidInput for a name that is unknown."""
    processes: list[ProcessConfig] = [*config.masters, *config.slaves, *config.gateways]
    ours = {host for host in {process.host for process in processes} if _is_ours(host)}
    sharing = {name for one in config.gateways if one.host in ours for name in one.process_names}
    return sharing | {process.name for process in processes if process.host in ours}


def _etcd(hosts: Sequence[str]) -> EtcdConfig:
    return EtcdConfig(
        endpoints=tuple(Endpoint(host, ETCD_PORT) for host in hosts),
        ca="etcd/cert.pem",
        cert="etcd/cert.pem",
        key="etcd/key.pem",
        user="root",
        password="etcd/password",  # noqa: S106 - a file's name
    )


def _is_ours(host: str) -> bool:
    """Whether a server on this machine can listen at an address."""
    try:
        found = socket.getaddrinfo(host, 0, type=socket.SOCK_STREAM)
    except OSError as error:
        raise InvalidInput(f"the host {host} is unknown: {error.strerror}") from error
    family, kind, _, _, address = found[0]
    with socket.socket(family, kind) as probe:
        try:
            probe.bind(address)
        except OSError as error:
            if error.errno != errno.EADDRNOTAVAIL:
                raise
            return False
    return True
