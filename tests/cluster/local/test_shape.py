"""A cluster on one machine has as many masters as replicas, and every process has ports of its own."""

from __future__ import annotations

import msgspec
import pytest

from cluster.config import ClusterConfig
from cluster.genesis_file import read_genesis
from cluster.local.etcd_member import member_names
from cluster.local.ports import check_ports
from cluster.local.shape import Replicas, RpcPorts, new_config, with_replicas, with_rpc_ports
from quarkparsec.chain.genesis import parse_genesis
from quarkparsec.errors import InvalidInput
from tests.cluster.free_port import free_port
from tests.cluster.local.test_layout import DEVNET

GENESIS = parse_genesis(read_genesis(DEVNET))


def rpc_ports() -> RpcPorts:
    return RpcPorts(free_port(), free_port())


def ports(config: ClusterConfig) -> list[int]:
    """All ports that its processes need."""
    found = [one.port for one in config.masters] + [one.port for one in config.slaves]
    for gateway in config.gateways:
        found += [gateway.port, gateway.admin.port]
    for member in config.etcd.endpoints if config.etcd else ():
        found += [member.port, member.port + 1]
    return found


@pytest.mark.parametrize(("replicas", "slaves"), [(1, 2), (3, 3)])
def test_there_are_as_many_masters_gateways_and_members_of_etcd_as_replicas(
    replicas: Replicas, slaves: int
) -> None:
    config = new_config(GENESIS, replicas, None, rpc_ports())
    assert [len(config.masters), len(config.gateways)] == [replicas, replicas]
    assert len(config.slaves) == slaves
    assert len(member_names(config)) == (replicas if replicas > 1 else 0)
    assert len(config.own_gateways) == (replicas if replicas > 1 else 0)
    assert len(set(ports(config))) == len(ports(config))
    check_ports(config)


def test_replicas_need_as_many_slaves() -> None:
    with pytest.raises(InvalidInput, match="3 replicas need at least 3 slaves"):
        new_config(GENESIS, 3, 2, rpc_ports())


def test_the_first_gateway_has_the_ports_that_were_asked_for() -> None:
    asked = rpc_ports()
    gateway = new_config(GENESIS, 3, None, asked).gateways[0]
    assert (gateway.port, gateway.admin.port) == asked


def test_one_master_becomes_three_and_one_again_where_it_was() -> None:
    asked = rpc_ports()
    one = new_config(GENESIS, 1, None, asked)
    three = with_rpc_ports(with_replicas(one, 3, asked), asked)
    assert three.masters[0] == one.masters[0]
    assert three.slaves[:2] == one.slaves
    assert len(three.slaves) == 3
    assert len(set(ports(three))) == len(ports(three))
    again = with_rpc_ports(with_replicas(three, 1, asked), asked)
    assert msgspec.structs.replace(again, slaves=one.slaves) == one


def test_a_later_start_moves_only_the_ports_for_clients() -> None:
    first = new_config(GENESIS, 3, None, rpc_ports())
    second = with_rpc_ports(first, rpc_ports())
    assert (second.masters, second.slaves, second.etcd) == (
        first.masters,
        first.slaves,
        first.etcd,
    )
