"""Ports of this machine: which are free, and what to do about the others.

If another program had a port of the cluster, clients would talk to that program. So the launcher checks all ports
before it starts anything. The two ports for clients are chosen at each start. The ports between the processes are
written into the topology of a new chain, and stay the same from then on.
"""

from __future__ import annotations

import errno
import itertools
import socket
from collections.abc import Collection
from typing import Final

from cluster.config import ClusterConfig, ProcessConfig
from quarkparsec.errors import InvalidInput, Rejected

BUS_PORTS: Final = range(1_024, 32_768 - 65)
"""Ports that need no privilege, below the range that Linux uses for outgoing connections. Such a connection would
keep a process from listening on its port."""

ROW_GAPS_MAX: Final = 1_000
"""Free ports that are passed over in search of a row."""


def is_free(host: str, port: int) -> bool:
    """Whether a server could listen there now. Raises OSError if it never could."""
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)  # as servers do
        try:
            probe.bind((host, port))
        except OSError as error:
            if error.errno != errno.EADDRINUSE:
                raise
            return False
    return True


def free_bus_ports(host: str, first: int, count: int, others: Collection[int]) -> list[int]:
    """The next `count` free ports from `first` on, except `others`. Raises Rejected if there are too few."""
    start = (first - BUS_PORTS.start) % len(BUS_PORTS)
    candidates = itertools.chain(BUS_PORTS[start:], BUS_PORTS[:start])
    free = (port for port in candidates if port not in others and is_free(host, port))
    found = list(itertools.islice(free, count))
    if len(found) < count:
        raise Rejected("no free ports are left on this machine")
    return found


def free_row(host: str, first: int, count: int, others: Collection[int]) -> range:
    """The next `count` free ports in a row from `first` on, except `others`. Raises Rejected if there are none."""
    row = range(first, first)
    for port in free_bus_ports(host, first, count + ROW_GAPS_MAX, others):
        row = range(row.start if port == row.stop else port, port + 1)
        if len(row) == count:
            return row
    raise Rejected(f"no {count} free ports in a row are left on this machine")


def check_ports(config: ClusterConfig) -> None:
    """Raise Rejected if a process of the cluster could not listen on its port, and say what to do."""
    gateway, *others = config.gateways
    if gateway.port == gateway.admin.port:
        raise InvalidInput("--rpc-port and --admin-port must differ")
    _check_policy(gateway.host, gateway.port, "--rpc-port")
    _check_policy(gateway.admin.host, gateway.admin.port, "--admin-port")
    for other in others:
        _check_own(other.name, other.host, other.port)
        _check_own(other.name, other.admin.host, other.admin.port)
    processes: list[ProcessConfig] = [*config.masters, *config.slaves]
    for process in processes:
        _check_own(process.name, process.host, process.port)
    for index, member in enumerate(config.etcd.endpoints if config.etcd else ()):
        for port in (member.port, member.port + 1):
            _check_own(f"etcd-{index}", member.host, port)


def _check_policy(host: str, port: int, option: str) -> None:
    """Check a port for clients."""
    try:
        if is_free(host, port):
            return
    except PermissionError as error:
        raise Rejected(
            f"port {port} needs root privileges; choose a port above 1023 with {option}"
        ) from error
    raise Rejected(f"port {port} is already in use; choose another one with {option}")


def _check_own(name: str, host: str, port: int) -> None:
    """Check a port between the processes."""
    if not is_free(host, port):
        raise Rejected(
            f"port {port}, which {name} needs, is already in use; stop the program that uses it "
            f"(`ss -ltnp sport = :{port}` shows which one)"
        )
