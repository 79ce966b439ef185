"""Finds free ports on loopback.

All of them are below the range from which outgoing connections get their ports, so they stay free until a server
listens. Each of pytest's workers has its own part of a range, so that two can't choose the same port. `random` won't
do: the shuffling gives all workers the same seed.
"""

from __future__ import annotations

import os
import secrets
import socket
from collections.abc import Iterator
from itertools import chain, cycle
from typing import Final

from cluster.local.directory.shape import BUS_PORT_OFFSET


def _own(ports: range) -> Iterator[int]:
    """This worker's part of the ports, round and round, from some place on."""
    worker = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw"))
    workers = int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1"))
    share = len(ports) // workers
    own = ports[worker % workers * share :][:share]
    return chain(own[secrets.randbelow(share) :], cycle(own))


_SINGLE: Final = _own(range(7_000, 8_500))
_FOR_CLUSTERS: Final = _own(range(10_200, 18_500, 20))
"""Ports for clusters. Their bus ports are neither the default ones, from 18545 on, nor those of the chains in
tests/releases."""


def free_port() -> int:
    """A port on which nobody listens."""
    return next(filter(_is_free, _SINGLE))


def free_cluster_port() -> int:
    """A free RPC port. The next port, for the admin API, and the bus ports are free, too."""
    return next(
        port
        for port in _FOR_CLUSTERS
        if all(map(_is_free, (port, port + 1, *(port + BUS_PORT_OFFSET + n for n in range(3)))))
    )


def _is_free(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) != 0
