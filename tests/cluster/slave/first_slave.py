"""The first slave of a new chain, and a gateway that asks it."""

from typing import Any, NamedTuple

from cluster.bus.identity import Identity
from cluster.slave.process import Slave
from quarkparsec.root.topology import first_topology
from quarkparsec.wire.session import Peer, Role


class Asker(NamedTuple):
    """The part of a connection that a slave uses."""

    peer: Peer


GATEWAY: Any = Asker(Peer(Role.GATEWAY, "gateway"))


def open_slave(identity: Identity) -> Slave:
    """The first slave of a new chain, after it has received the topology."""
    slave = Slave(identity, "slave-0")
    slave.follow(first_topology(identity.config.places(), identity.genesis.shard_count))
    return slave
