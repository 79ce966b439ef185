"""A slave whose address was changed in cluster.json is reached at the new one."""

import asyncio
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from msgspec.structs import replace

from cluster.bus.connection import listen
from cluster.bus.identity import Identity, load_identity
from cluster.configuration.cluster_file import CONFIG_FILE, save_config
from cluster.development.disks import FolderDisks
from cluster.development.service import ChainService
from cluster.local.directory.layout import DataDirectory
from cluster.master.addresses import SlaveAddresses
from quarkparsec.root.topology import SlavePlace, first_topology
from quarkparsec.wire.session import Role
from tests.cluster.devnet import ORDINARY
from tests.cluster.free_port import free_port
from tests.cluster.one_loop import ALICE, BOB, admit, make_identity, running, settled, transfer
from tests.cluster.steady_loop import run_steadily
from tests.patience import PATIENCE_S

HOST = "127.0.0.1"


def with_ports(identity: Identity, *ports: int) -> Identity:
    slaves = [
        replace(one, port=port) for one, port in zip(identity.config.slaves, ports, strict=True)
    ]
    save_config(identity.folder / CONFIG_FILE, replace(identity.config, slaves=slaves))
    return load_identity(identity.folder / CONFIG_FILE)


def test_the_chain_goes_on_after_one_slave_has_taken_the_port_of_another(tmp_path: Path) -> None:
    async def pay(identity: Identity, nonce: int) -> tuple[SlavePlace, ...]:
        async with running(identity) as (router, admission):
            await admit(admission, transfer(ALICE, BOB, nonce))
            return router.slaves.topology.slaves

    identity = make_identity(tmp_path)
    run_steadily(pay(identity, 0))
    moved = with_ports(identity, free_port(), identity.config.slaves[0].port)
    assert run_steadily(pay(moved, 1)) == moved.config.places()


class Port:
    """A slave that only lets others connect."""

    async def opened(self, connection: object) -> None:
        pass

    def closed(self, connection: object) -> None:
        pass


@pytest.mark.parametrize(
    ("answers_at_old", "host", "moves"),
    [(False, HOST, True), (False, "0.0.0.0", True), (True, HOST, False)],  # noqa: S104 - only reported
    ids=["moved", "listens on all addresses", "the old port is forwarded"],
)
def test_an_address_is_only_replaced_if_it_no_longer_works(
    tmp_path: Path, answers_at_old: bool, host: str, moves: bool
) -> None:
    identity, old, new = make_identity(tmp_path), free_port(), free_port()
    recorded: list[SlavePlace] = []
    machine: Any = SimpleNamespace(
        topology=first_topology((SlavePlace("slave-0", HOST, old),), 1),
        readdress=lambda _, place: recorded.append(place),
    )
    driver: Any = SimpleNamespace(run=lambda step: step())

    async def scene() -> None:
        slave = identity.credentials(Role.SLAVE, "slave-0")
        ports = (old, new) if answers_at_old else (new,)
        servers = [await listen(HOST, port, slave, Port()) for port in ports]
        addresses = SlaveAddresses(machine, driver, identity.credentials(Role.GATEWAY, "master-0"))
        before = asyncio.all_tasks()
        addresses.handle_report("slave-0", host, new)
        addresses.handle_report("slave-0", host, new)
        await asyncio.wait_for(asyncio.gather(*asyncio.all_tasks() - before), PATIENCE_S)
        await settled()
        for server in servers:
            server.close()

    run_steadily(scene())
    assert recorded == ([SlavePlace("slave-0", HOST, new)] if moves else [])


def test_a_development_chain_takes_the_addresses_of_the_file(tmp_path: Path) -> None:
    async def open_chain(identity: Identity) -> tuple[SlavePlace, ...]:
        with (
            closing(FolderDisks(tmp_path, "master-0")) as disks,
            closing(ChainService(identity, disks, print)) as host,
        ):
            return host.topology.slaves

    DataDirectory(tmp_path).prepare(ORDINARY._replace(dev=True))
    identity = load_identity(tmp_path / CONFIG_FILE)
    run_steadily(open_chain(identity))
    moved = with_ports(identity, *(free_port() for _ in identity.config.slaves))
    assert run_steadily(open_chain(moved)) == moved.config.places()
