"""Port reservations: a launcher binds the ports of its cluster before it starts any process.

It binds the UDP port of each number, and holds it as a lock until it ends. So two clusters that start together never
choose the same port, and none takes that of a process that is being restarted. The TCP port stays free for the
process itself. It can't be handed over instead: etcd takes no socket, and the port of a master that doesn't lead, or
of a process that is down, must refuse connections.

The two ports for clients are chosen at each start. The ports between the processes are written into the topology of a
new chain, and stay the same from then on.
"""

import errno
import itertools
import socket
from collections.abc import Collection, Iterator
from typing import Final, Self

from cluster.configuration.cluster_file import ClusterConfig, ProcessConfig
from quarkparsec.errors import InvalidInput, Rejected

BUS_PORTS: Final = range(1_024, 32_768 - 65)
"""Ports that need no privilege, below the range that Linux uses for outgoing connections. Such a connection would
keep a process from listening on its port."""

_LOOPBACK_OF: Final = {"": "127.0.0.1", "0.0.0.0": "127.0.0.1", "::": "::1"}  # noqa: S104 - to avoid it
"""The reservation for all addresses is made on loopback, where the other clusters of this machine make theirs."""


class PortReservations:
    """The ports that this process has reserved, as a context. They are free again when it or the process ends."""

    def __init__(self) -> None:
        self._held: Final[dict[tuple[str, int], socket.socket]] = {}

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        for lock in self._held.values():
            lock.close()
        self._held.clear()

    def reserve(self, host: str, port: int) -> bool:
        """Reserve a port, unless another cluster or a server has it. Raises OSError if nobody could listen there."""
        address = _lock_address(host, port)
        if address in self._held:
            return True
        try:
            _try_server(host, port)
            self._held[address] = _bind_lock(address)
        except OSError as error:
            if error.errno != errno.EADDRINUSE:
                raise
            return False
        return True

    def next_free(self, host: str, first: int, count: int, others: Collection[int]) -> list[int]:
        """Reserve the next `count` free ports from `first` on, except `others`. Raises Rejected."""
        found = list(itertools.islice(self._reserving(host, first, others), count))
        if len(found) < count:
            raise Rejected("no free ports are left on this machine")
        return found

    def next_row(self, host: str, first: int, count: int, others: Collection[int]) -> range:
        """Reserve the next `count` free ports in a row from `first` on, except `others`. Raises Rejected."""
        row = range(first, first)
        for port in self._reserving(host, first, others):
            if port != row.stop:
                for passed in row:
                    self._held.pop(_lock_address(host, passed)).close()
                row = range(port, port)
            row = range(row.start, port + 1)
            if len(row) == count:
                return row
        raise Rejected(f"no {count} free ports in a row are left on this machine")

    def _reserving(self, host: str, first: int, others: Collection[int]) -> Iterator[int]:
        """Reserve and yield the free ports from `first` on, wrapping around in BUS_PORTS, and skipping `others`."""
        start = (first - BUS_PORTS.start) % len(BUS_PORTS)
        for port in itertools.chain(BUS_PORTS[start:], BUS_PORTS[:start]):
            is_ours = port in others or _lock_address(host, port) in self._held
            if not is_ours and self.reserve(host, port):
                yield port


def _lock_address(host: str, port: int) -> tuple[str, int]:
    return _LOOPBACK_OF.get(host, host), port


def _new_socket(host: str, kind: socket.SocketKind) -> socket.socket:
    return socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET, kind)


def _try_server(host: str, port: int) -> None:
    with _new_socket(host, socket.SOCK_STREAM) as server:
        server.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)  # as servers do
        server.bind((host, port))


def _bind_lock(address: tuple[str, int]) -> socket.socket:
    lock = _new_socket(address[0], socket.SOCK_DGRAM)
    try:
        lock.bind(address)
    except OSError:
        lock.close()
        raise
    return lock


def check_can_listen(process: ProcessConfig) -> None:
    """Raise Rejected if the port of `process` is in use, or its address can't be bound.

    A reservation doesn't count: a launcher keeps that of a slave which was removed, and may be added again.
    """
    try:
        _try_server(process.host, process.port)
    except OSError as error:
        raise Rejected(
            f"{process.name} can't listen on {process.host}:{process.port}: {error.strerror}; "
            "choose another --host or --port"
        ) from error


def reserve_client_ports(
    ports: PortReservations, host: str, rpc_port: int, admin_host: str, admin_port: int
) -> None:
    """Reserve the two ports for clients, except one that is 0. Raises Rejected if one is taken."""
    if rpc_port:
        _reserve_for_clients(ports, host, rpc_port, "--rpc-port")
    if admin_port:
        _reserve_for_clients(ports, admin_host, admin_port, "--admin-port")


def reserve_ports(config: ClusterConfig, ports: PortReservations) -> None:
    """Reserve all ports of a cluster. Raises Rejected if one is taken, and says what to do."""
    gateway, *others = config.gateways
    if gateway.port == gateway.admin.port:
        raise InvalidInput("--rpc-port and --admin-port must differ")
    reserve_client_ports(ports, gateway.host, gateway.port, gateway.admin.host, gateway.admin.port)
    for other in others:
        _reserve_own(ports, other.name, other.host, other.port)
        _reserve_own(ports, other.name, other.admin.host, other.admin.port)
    processes: list[ProcessConfig] = [*config.masters, *config.slaves]
    for process in processes:
        _reserve_own(ports, process.name, process.host, process.port)
    for index, member in enumerate(config.etcd.endpoints if config.etcd else ()):
        for port in (member.port, member.port + 1):
            _reserve_own(ports, f"etcd-{index}", member.host, port)


def _reserve_for_clients(ports: PortReservations, host: str, port: int, option: str) -> None:
    """Reserve a port for clients."""
    try:
        if ports.reserve(host, port):
            return
    except PermissionError as error:
        raise Rejected(
            f"port {port} needs root privileges; choose a port above 1023 with {option}"
        ) from error
    raise Rejected(f"port {port} is already in use; choose another one with {option}")


def _reserve_own(ports: PortReservations, name: str, host: str, port: int) -> None:
    """Reserve a port between the processes."""
    if not ports.reserve(host, port):
        raise Rejected(
            f"port {port}, which {name} needs, is already in use; stop the program that uses it "
            f"(`ss -ltunp sport = :{port}` shows which one)"
        )
