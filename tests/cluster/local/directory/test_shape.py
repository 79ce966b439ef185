"""A cluster on one machine has as many masters as replicas, and every process has ports of its own."""

import msgspec
import pytest

from cluster.configuration.cluster_file import ClusterConfig, ReplicaCount
from cluster.local.directory.etcd_member import etcd_member_names
from cluster.local.directory.ports import PortReservations, reserve_ports
from cluster.local.directory.shape import (
    RpcPorts,
    chosen_rpc_ports,
    new_config,
    with_replicas,
    with_rpc_ports,
)
from quarkparsec.errors import InvalidInput
from tests.cluster.devnet import GENESIS
from tests.cluster.free_port import free_port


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
    replicas: ReplicaCount, slaves: int, reserved: PortReservations
) -> None:
    config = new_config(GENESIS, replicas, None, rpc_ports(), reserved)
    assert [len(config.masters), len(config.gateways)] == [replicas, replicas]
    assert len(config.slaves) == slaves
    assert len(etcd_member_names(config)) == (replicas if replicas > 1 else 0)
    assert config.masters_gateway == (None if replicas > 1 else config.gateways[0])
    assert len(set(ports(config))) == len(ports(config))
    reserve_ports(config, reserved)


def test_replicas_need_as_many_slaves(reserved: PortReservations) -> None:
    with pytest.raises(InvalidInput, match="3 replicas need at least 3 slaves"):
        new_config(GENESIS, 3, 2, rpc_ports(), reserved)


def test_the_first_gateway_has_the_ports_that_were_asked_for(reserved: PortReservations) -> None:
    asked = rpc_ports()
    gateway = new_config(GENESIS, 3, None, asked, reserved).gateways[0]
    assert (gateway.port, gateway.admin.port) == asked


def test_one_master_becomes_three_and_one_again_where_it_was(reserved: PortReservations) -> None:
    asked = rpc_ports()
    one = new_config(GENESIS, 1, None, asked, reserved)
    three = with_rpc_ports(with_replicas(one, 3, asked, reserved), asked, reserved)
    assert three.masters[0] == one.masters[0]
    assert three.slaves[:2] == one.slaves
    assert len(three.slaves) == 3
    assert len(set(ports(three))) == len(ports(three))
    again = with_rpc_ports(with_replicas(three, 1, asked, reserved), asked, reserved)
    assert msgspec.structs.replace(again, slaves=one.slaves) == one


def test_a_later_start_moves_only_the_ports_for_clients(reserved: PortReservations) -> None:
    first = new_config(GENESIS, 3, None, rpc_ports(), reserved)
    second = with_rpc_ports(first, rpc_ports(), reserved)
    assert (second.masters, second.slaves, second.etcd) == (
        first.masters,
        first.slaves,
        first.etcd,
    )


@pytest.mark.parametrize(
    ("shards", "replicas", "slaves"), [(1, 1, 1), (2, 1, 2), (1, 3, 3), (4, 5, 5)]
)
def test_the_usual_number_of_slaves_fits_the_shards(
    shards: int, replicas: ReplicaCount, slaves: int, reserved: PortReservations
) -> None:
    genesis = msgspec.structs.replace(GENESIS, shard_count=shards)
    assert len(new_config(genesis, replicas, None, rpc_ports(), reserved).slaves) == slaves


def test_clusters_that_start_together_share_no_port(reserved: PortReservations) -> None:
    """The clusters' searches begin at the same port, and no process listens yet."""
    asked = rpc_ports()
    with PortReservations() as others:
        first, second = (new_config(GENESIS, 3, None, asked, each) for each in (reserved, others))
    assert set(ports(first)) & set(ports(second)) == set(asked)


def test_port_0_becomes_a_free_port_that_is_none_of_the_clusters_own(
    monkeypatch: pytest.MonkeyPatch, reserved: PortReservations
) -> None:
    with PortReservations() as earlier:
        held = new_config(GENESIS, 3, None, rpc_ports(), earlier)
    monkeypatch.setattr("secrets.choice", lambda _: held.masters[0].port)
    chosen = chosen_rpc_ports(RpcPorts(0, 0), "127.0.0.1", held, reserved)
    config = with_rpc_ports(held, chosen, reserved)
    assert len(set(ports(config)) - {0}) == len(ports(config))
    assert chosen_rpc_ports(RpcPorts(0, 8546), "127.0.0.1", None, reserved).admin_port == 8546
