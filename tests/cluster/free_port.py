"""Finds free ports on loopback.

All of them are below the range from which outgoing connections get their ports, so they stay free until a server
listens. A port is reserved by binding an abstract socket with its number, which only one process can. So no two of
pytest's workers get the same one, nor do two runs side by side.
"""

import atexit
import secrets
import socket
from collections import deque
from typing import Final

from cluster.local.directory.shape import BUS_PORT_OFFSET


class Reservations:
    """Hands out the ports of a range, and keeps the last `kept` of them from everybody else."""

    def __init__(self, ports: range, kept: int, offsets: tuple[int, ...] = (0,)) -> None:
        """`offsets` lead from a port to all that must be free with it."""
        self._ports, self._kept, self._offsets = deque(ports), kept, offsets
        self._ports.rotate(secrets.randbelow(len(ports)))
        self._held: deque[socket.socket] = deque()
        atexit.register(self.release)

    def take(self) -> int:
        for _ in range(len(self._ports)):
            self._ports.rotate(-1)
            port = self._ports[0]
            # In this order, because a probe would count among the connections of another test's server.
            if self._reserve(port) and all(_is_free(port + each) for each in self._offsets):
                return port
        raise OSError("all ports of the tests are taken")

    def release(self, keeping: int = 0) -> None:
        while len(self._held) > keeping:
            self._held.popleft().close()

    def _reserve(self, port: int) -> bool:
        holder = socket.socket(socket.AF_UNIX)
        try:
            holder.bind(f"\0quarkparsec-test-port-{port}")
        except OSError:
            holder.close()
            return False
        self._held.append(holder)
        self.release(keeping=self._kept)
        return True


_SINGLE: Final = Reservations(range(7_000, 8_500), 100)
_FOR_CLUSTERS: Final = Reservations(
    range(10_200, 18_500, 20), 30, (0, 1, *range(BUS_PORT_OFFSET, BUS_PORT_OFFSET + 3))
)
"""Ports for clusters. Their bus ports are neither the default ones, from 18545 on, nor those of the chains in
tests/releases."""


def free_port() -> int:
    """A port on which nobody listens."""
    return _SINGLE.take()


def free_cluster_port() -> int:
    """A free RPC port. The next port, for the admin API, and the bus ports are free, too."""
    return _FOR_CLUSTERS.take()


def _is_free(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) != 0
