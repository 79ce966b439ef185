"""The shape of a cluster on one machine: which processes it has, and their ports.

With one replica, that is a master with a gateway inside, and slaves. With three or five, there are as many masters,
gateways and members of etcd, and at least as many slaves.

The ports for clients are chosen at each start. The first gateway has those that the user asked for, and the others
have the next free ones. All other ports stay the same.
"""

from __future__ import annotations

from typing import Final, Literal, NamedTuple

import msgspec

from cluster.config import (
    ClusterConfig,
    Endpoint,
    EtcdConfig,
    GatewayConfig,
    MasterConfig,
    SlaveConfig,
)
from cluster.local.ports import free_bus_ports, free_row
from quarkparsec.chain.genesis import Genesis
from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.policy import LOCALHOST

BUS_PORT_OFFSET: Final = 10_000
"""The processes of a new cluster listen on the first free ports from the JSON-RPC port plus this offset."""

LOOPBACK: Final = "127.0.0.1"

SLAVES: Final = 2
"""The number of slaves of a new cluster with one replica, unless --slaves says otherwise."""

Replicas = Literal[1, 3, 5]


class RpcPorts(NamedTuple):
    """The ports for clients that the user asked for."""

    rpc_port: int
    admin_port: int


def new_config(
    genesis: Genesis, replicas: Replicas, slaves: int | None, rpc_ports: RpcPorts
) -> ClusterConfig:
    """The configuration of a new cluster. Raises InvalidInput."""
    count = max(SLAVES, replicas) if slaves is None else slaves
    if count > genesis.shard_count:
        raise InvalidInput(
            f"cannot spread {genesis.shard_count} shards over {count} slaves; choose fewer slaves"
        )
    if count < replicas:
        raise InvalidInput(f"{replicas} replicas need at least {replicas} slaves")
    first = rpc_ports.rpc_port + BUS_PORT_OFFSET
    master_port, *slave_ports = free_bus_ports(LOOPBACK, first, 1 + count, rpc_ports)
    alone = ClusterConfig(
        genesis="genesis.json",
        secret="secret",  # noqa: S106 - a file's name
        token="jwt.hex",  # noqa: S106 - likewise
        masters=[MasterConfig("master-0", LOOPBACK, master_port)],
        slaves=[
            SlaveConfig(f"slave-{index}", LOOPBACK, port) for index, port in enumerate(slave_ports)
        ],
        gateways=[],
    )
    return with_rpc_ports(with_replicas(alone, replicas, rpc_ports), rpc_ports)


def with_replicas(config: ClusterConfig, replicas: Replicas, rpc_ports: RpcPorts) -> ClusterConfig:
    """The same cluster with another number of masters, and with enough slaves. It keeps those that it has."""
    first, gateways = config.masters[0], config.gateways[:replicas]
    if replicas == 1:
        return msgspec.structs.replace(
            config, masters=[first], gateways=gateways, etcd=None, replicas=1
        )
    taken = [first.port, *(slave.port for slave in config.slaves)]
    names = [f"slave-{index}" for index in range(len(config.slaves), replicas)]
    (*row,) = free_row(
        LOOPBACK, max(taken) + 1, 3 * replicas - 1 + len(names), (*taken, *rpc_ports)
    )
    slaves = [SlaveConfig(name, LOOPBACK, row.pop()) for name in names]
    masters = [
        MasterConfig(f"master-{index}", LOOPBACK, port)
        for index, port in enumerate(row[: replicas - 1], start=1)
    ]
    # Each member of etcd also has the port after this one, for the other members (etcd_member.py).
    endpoints = tuple(Endpoint(LOOPBACK, port) for port in row[replicas - 1 :: 2])
    return msgspec.structs.replace(
        config,
        masters=[first, *masters],
        slaves=[*config.slaves, *slaves],
        etcd=EtcdConfig(endpoints),
        replicas=replicas,
    )


def with_rpc_ports(config: ClusterConfig, rpc_ports: RpcPorts) -> ClusterConfig:
    """The same cluster with these ports for clients. Gateways that a user has added stay as they are."""
    added = config.gateways[config.replicas :]
    taken = [*rpc_ports, *(port for one in added for port in (one.port, one.admin.port))]
    others = free_bus_ports(LOOPBACK, rpc_ports.rpc_port + 1, 2 * config.replicas - 2, taken)
    public = [rpc_ports.rpc_port, *others[: config.replicas - 1]]
    admin = [rpc_ports.admin_port, *others[config.replicas - 1 :]]
    gateways = []
    for index, ports in enumerate(zip(public, admin, strict=True)):
        at = Endpoint(LOOPBACK, ports[1])
        if index < len(config.gateways):
            known = config.gateways[index]
            at = msgspec.structs.replace(known.admin, port=ports[1])
            gateways.append(msgspec.structs.replace(known, port=ports[0], admin=at))
        else:
            name = f"gateway-{index}"
            gateways.append(GatewayConfig(name, LOOPBACK, ports[0], at, origins=(LOCALHOST,)))
    return msgspec.structs.replace(config, gateways=[*gateways, *added])
