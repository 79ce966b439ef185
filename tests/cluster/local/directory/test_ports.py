"""A start reserves its ports first. If one is taken, the error says which one and what to do."""

import socket
from collections.abc import Iterator
from pathlib import Path

import msgspec
import pytest

from cluster.configuration.cluster_file import ClusterConfig
from cluster.local.directory.layout import DataDirectory
from cluster.local.directory.ports import BUS_PORTS, PortReservations, reserve_ports
from quarkparsec.errors import InvalidInput, Rejected
from tests.cluster.devnet import ORDINARY
from tests.cluster.free_port import free_port

HOST = "127.0.0.1"


@pytest.fixture
def taken() -> Iterator[int]:
    """A port that another server uses."""
    with socket.create_server((HOST, 0)) as server:
        yield server.getsockname()[1]


@pytest.fixture
def config(tmp_path: Path, reserved: PortReservations) -> ClusterConfig:
    """The configuration of a new cluster, on free ports."""
    options = ORDINARY._replace(rpc_port=free_port(), admin_port=free_port())
    return DataDirectory(tmp_path).prepare(options, reserved)


def test_a_port_with_a_server_is_not_free(reserved: PortReservations, taken: int) -> None:
    assert not reserved.reserve(HOST, taken)
    assert reserved.reserve(HOST, free_port())


def test_taken_ports_are_skipped(reserved: PortReservations) -> None:
    with PortReservations() as briefly:
        (first,) = briefly.next_free(HOST, 20_000, 1, ())
        server = socket.create_server((HOST, first))
    with server:
        found = reserved.next_free(HOST, first, 3, (first + 1,))
    assert len(set(found)) == 3
    assert not {first, first + 1} & set(found)
    assert all(port in BUS_PORTS for port in found)


def test_the_search_wraps_around(reserved: PortReservations) -> None:
    assert reserved.next_free(HOST, BUS_PORTS.stop - 1, 2, ())[1] < BUS_PORTS.stop - 1


def test_free_ports_are_accepted(reserved: PortReservations, config: ClusterConfig) -> None:
    reserve_ports(config, reserved)


@pytest.mark.parametrize(("is_admin", "option"), [(False, "--rpc-port"), (True, "--admin-port")])
def test_the_error_for_a_taken_client_port_names_the_option(
    reserved: PortReservations, config: ClusterConfig, taken: int, is_admin: bool, option: str
) -> None:
    gateway = config.gateways[0]
    admin = msgspec.structs.replace(gateway.admin, port=taken)
    moved = msgspec.structs.replace(gateway, **{"admin": admin} if is_admin else {"port": taken})
    with pytest.raises(Rejected, match=f"port {taken} is already in use.* with {option}"):
        reserve_ports(msgspec.structs.replace(config, gateways=[moved]), reserved)


def test_the_error_for_a_taken_internal_port_names_the_process(
    reserved: PortReservations, config: ClusterConfig, taken: int
) -> None:
    slaves = [config.slaves[0], msgspec.structs.replace(config.slaves[1], port=taken)]
    with pytest.raises(Rejected, match=f"port {taken}, which slave-1 needs, is already in use"):
        reserve_ports(msgspec.structs.replace(config, slaves=slaves), reserved)


def test_the_rpc_port_and_the_admin_port_must_differ(
    reserved: PortReservations, config: ClusterConfig
) -> None:
    gateway = config.gateways[0]
    admin = msgspec.structs.replace(gateway.admin, port=gateway.port)
    gateways = [msgspec.structs.replace(gateway, admin=admin)]
    with pytest.raises(InvalidInput, match="must differ"):
        reserve_ports(msgspec.structs.replace(config, gateways=gateways), reserved)


def test_a_reserved_port_is_free_for_its_server_but_for_no_other_cluster(
    reserved: PortReservations,
) -> None:
    with PortReservations() as first:
        (port,) = first.next_free(HOST, 21_000, 1, ())
        for _ in range(2):  # a process that is restarted
            socket.create_server((HOST, port)).close()
            assert not reserved.reserve(HOST, port)


def test_a_row_passes_over_a_gap_that_is_too_small(reserved: PortReservations) -> None:
    with PortReservations() as other:
        (port,) = other.next_free(HOST, 22_000, 1, ())
        row = reserved.next_row(HOST, port - 2, 3, ())
        assert (len(row), row.start > port) == (3, True)
        assert not any(other.reserve(HOST, each) for each in row)
