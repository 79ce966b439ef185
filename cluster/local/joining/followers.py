"""`--clusters`: further clusters on this machine, which follow the first one.

Each has a data directory inside the first one's, one replica, and ports that are ten higher than those before it.
"""

from __future__ import annotations

from contextlib import ExitStack
from typing import Final

from cluster.config import ClusterConfig
from cluster.genesis_file import load_genesis
from cluster.local.joining.chain import Joining, check_followable
from cluster.local.layout import DataDirectory, Options
from cluster.local.ports import PortReservations, reserve_ports
from quarkparsec.errors import InvalidInput

PORT_STEP: Final = 10
"""A cluster with five replicas has ten ports for clients."""


def prepare_followers(
    first: DataDirectory,
    config: ClusterConfig,
    options: Options,
    count: int,
    ports: PortReservations,
    locks: ExitStack,
) -> list[tuple[DataDirectory, ClusterConfig]]:
    """The data directories and configurations. They stay locked in `locks`. Raises InvalidInput, Rejected,
    OSError."""
    if count:
        check_followable(load_genesis(first.genesis), config.trusted)
    if max(options.rpc_ports) + PORT_STEP * count > 65_535:
        raise InvalidInput(
            "the ports of the followers would be above 65535; choose a lower --port"
        )
    joining, found = Joining((config.gateways[0].url,), config.trusted, is_local=True), []
    for number in range(1, count + 1):
        directory = DataDirectory(first.path / f"follower-{number}")
        lock = locks.enter_context(directory.lock())
        lock.take_alone()
        rpc_port, admin_port = (port and port + PORT_STEP * number for port in options.rpc_ports)
        own = options._replace(
            genesis=first.genesis,
            shards=None,
            slaves=None,
            gateways=None,
            replicas=None,
            rpc_port=rpc_port,
            admin_port=admin_port,
            joining=joining,
        )
        found.append((directory, directory.prepare(own, ports)))
        reserve_ports(found[-1][1], ports)
        lock.share()
    return found
