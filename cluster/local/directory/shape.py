"""The shape of a cluster on one machine: which processes it has, and their ports.

With one replica, that is a master, a gateway, and slaves. With three or five, there are as many masters,
gateways and etcd members, and at least as many slaves. The first gateway may have several processes.

The ports for clients are chosen at each start. The first gateway has those that the user asked for, and the others
have the next free ones. Port 0 stands for any free one. All other ports stay the same.
"""

import itertools
import secrets
from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

import msgspec

from cluster.configuration.cluster_file import (
    ClusterConfig,
    Endpoint,
    EtcdConfig,
    GatewayConfig,
    MasterConfig,
    ReplicaCount,
    SlaveConfig,
)
from cluster.local.directory.ports import PortReservations
from quarkparsec.chain.genesis import Genesis
from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.policy import LOCALHOST

BUS_PORT_OFFSET: Final = 10_000
"""The processes of a new cluster listen on the first free ports from the JSON-RPC port plus this offset."""

LOOPBACK: Final = "127.0.0.1"

SLAVES: Final = 2
"""The number of slaves of a new cluster with one replica and enough shards, on a small machine."""

ADMIN_PORT: Final = 8546

_ANY_PORT: Final = range(10_000, 18_000)
"""Where the search for any free port begins, at random. So a new cluster rarely takes the ports of one that is
stopped. The ports between the processes, which follow from it, are clear of those of the usual port 8545."""


class RpcPorts(NamedTuple):
    """The ports for clients that the user asked for."""

    rpc_port: int
    admin_port: int


def chosen_rpc_ports(
    asked: RpcPorts, host: str, held: ClusterConfig | None, ports: PortReservations
) -> RpcPorts:
    """Return the client ports `asked` for, with a free port reserved for each 0. `held` is the existing
    configuration, if any."""
    taken = [*asked, *(_inner_ports(held) if held else ())]
    first = secrets.choice(_ANY_PORT)
    rpc_port = asked.rpc_port or ports.next_free(host, first, 1, taken)[0]
    admin_port = asked.admin_port or ports.next_free(LOOPBACK, first, 1, [*taken, rpc_port])[0]
    return RpcPorts(rpc_port, admin_port)


def new_config(
    genesis: Genesis,
    replicas: ReplicaCount,
    slaves: int | None,
    rpc_ports: RpcPorts,
    ports: PortReservations,
) -> ClusterConfig:
    """Return the configuration of a new cluster on this machine, and reserve its internal ports. Raises
    InvalidInput."""
    count = slaves or max(replicas, min(SLAVES, genesis.shard_count))
    if count > max(genesis.shard_count, replicas):
        raise InvalidInput(
            f"cannot spread {genesis.shard_count} shards over {count} slaves; choose fewer slaves"
        )
    if count < replicas:
        raise InvalidInput(f"{replicas} replicas need at least {replicas} slaves")
    first = rpc_ports.rpc_port + BUS_PORT_OFFSET
    master_port, *slave_ports = ports.next_free(LOOPBACK, first, 1 + count, rpc_ports)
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
    return with_rpc_ports(with_replicas(alone, replicas, rpc_ports, ports), rpc_ports, ports)


def with_replicas(
    config: ClusterConfig,
    replicas: ReplicaCount,
    rpc_ports: RpcPorts,
    ports: PortReservations,
    used: Iterable[str] = (),
) -> ClusterConfig:
    """Return `config` with masters and etcd members for `replicas`, and with enough slaves. Existing slaves are kept.

    No new process gets a name that is `used`, for example by the folder of a slave that was removed.
    """
    first, used = config.masters[0], {*used, *_names(config)}
    if replicas == 1:
        gateways = [*config.gateways[:1], *config.gateways[config.replicas :]]
        return msgspec.structs.replace(
            config, masters=[first], gateways=gateways, etcd=None, replicas=1
        )
    taken = [first.port, *(slave.port for slave in config.slaves)]
    names = list(
        itertools.islice(_free_names("slave", used), max(0, replicas - len(config.slaves)))
    )
    (*row,) = ports.next_row(
        LOOPBACK, max(taken) + 1, 3 * replicas - 1 + len(names), (*taken, *rpc_ports)
    )
    slaves = [SlaveConfig(name, LOOPBACK, row.pop()) for name in names]
    masters = [
        MasterConfig(name, LOOPBACK, port)
        for name, port in zip(_free_names("master", used), row[: replicas - 1], strict=False)
    ]
    # Each etcd member also has the port after this one, for the other members (cluster/etcd/member.py).
    endpoints = tuple(Endpoint(LOOPBACK, port) for port in row[replicas - 1 :: 2])
    return msgspec.structs.replace(
        config,
        masters=[first, *masters],
        slaves=[*config.slaves, *slaves],
        etcd=EtcdConfig(endpoints),
        replicas=replicas,
    )


def with_rpc_ports(
    config: ClusterConfig, rpc_ports: RpcPorts, ports: PortReservations
) -> ClusterConfig:
    """Return `config` with these client ports, and a gateway for each replica. Gateways that a user has added are
    unchanged."""
    added = config.gateways[config.replicas :]
    taken = [
        *rpc_ports,
        *(port for gateway in added for port in (gateway.port, gateway.admin.port)),
    ]
    taken += _inner_ports(config)
    others = ports.next_free(LOOPBACK, rpc_ports.rpc_port + 1, 2 * config.replicas - 2, taken)
    public = [rpc_ports.rpc_port, *others[: config.replicas - 1]]
    admin = [rpc_ports.admin_port, *others[config.replicas - 1 :]]
    gateways, names = [], _free_names("gateway", _names(config))
    for index, (port, admin_port) in enumerate(zip(public, admin, strict=True)):
        at = Endpoint(LOOPBACK, admin_port)
        if index < len(config.gateways):
            known = config.gateways[index]
            at = msgspec.structs.replace(known.admin, port=admin_port)
            gateways.append(msgspec.structs.replace(known, port=port, admin=at))
        elif gateways:
            # It has the first one's restrictions, but only --host opens it to other machines.
            like = msgspec.structs.replace(
                gateways[0], own_process=msgspec.UNSET, processes=msgspec.UNSET
            )
            gateways.append(
                msgspec.structs.replace(like, name=next(names), host=LOOPBACK, port=port, admin=at)
            )
        else:
            gateways.append(GatewayConfig(next(names), LOOPBACK, port, at, origins=(LOCALHOST,)))
    return msgspec.structs.replace(config, gateways=[*gateways, *added])


def with_gateway_processes(config: ClusterConfig, count: int | None) -> ClusterConfig:
    """Return `config` with `count` processes behind its first client port. None changes nothing."""
    if count is None:
        return config
    first, *others = config.gateways
    # Without the field, earlier releases can still read the file.
    first = msgspec.structs.replace(first, processes=count if count > 1 else msgspec.UNSET)
    return msgspec.structs.replace(config, gateways=[first, *others])


def _names(config: ClusterConfig) -> set[str]:
    return {
        *(process.name for process in (*config.masters, *config.slaves)),
        *config.gateway_names,
    }


def _free_names(kind: str, used: set[str]) -> Iterator[str]:
    return (name for number in itertools.count() if (name := f"{kind}-{number}") not in used)


def _inner_ports(config: ClusterConfig) -> list[int]:
    """Return the ports of the masters, slaves and etcd members."""
    members = config.etcd.endpoints if config.etcd else ()
    found = [process.port for process in (*config.masters, *config.slaves)]
    return found + [member.port + offset for member in members for offset in (0, 1)]
