"""Connection limiter: when a port is full, evicts an idle connection of the network that has the most.

Each port takes a limited number of connections. A new one is always admitted, so nobody can lock others out by
filling the port. If that is one too many, a connection has to leave:

- It belongs to the network with the most connections, so clients with few connections keep them.
- Among those, a connection that waits for its client leaves before one whose request is in progress.
- Among those, the one that has been in that state for the longest time leaves.

The new connection is judged by the same rules. It leaves only if its own network has the most connections, and all
the others of that network have requests in progress.
"""

from collections.abc import Hashable, Iterator
from functools import lru_cache
from ipaddress import IPv6Address, IPv6Network, ip_address
from typing import Final, NamedTuple

_SITE_BITS: Final = 64
"""The IPv6 prefix of one household or machine, which may use all addresses in it."""


class ConnectionLimiter[Connection: Hashable]:
    """The connections of one port, at most `connections_max`."""

    def __init__(self, connections_max: int) -> None:
        self._connections_max: Final = connections_max
        self._networks: Final[dict[Connection, str]] = {}
        self._taken: Final[dict[str, _NetworkConnections[Connection]]] = {}

    def __len__(self) -> int:
        return len(self._networks)

    def __iter__(self) -> Iterator[Connection]:
        return iter(self._networks)

    def admit(self, newcomer: Connection, network: str, now_ms: float) -> Connection | None:
        """Admit a new connection. Returns the connection that is evicted for it, if any."""
        self._networks[newcomer] = network
        self._taken.setdefault(network, _NetworkConnections({}, {})).waiting[newcomer] = now_ms
        if len(self) <= self._connections_max:
            return None
        leaving = self._next_to_leave()
        self.leave(leaving)
        return leaving

    def move(self, connection: Connection, network: str, now_ms: float) -> None:
        """Count a connection for another network from now on. Ignored if it is closed."""
        if self._networks.get(connection, network) != network:
            self.leave(connection)
            self.admit(connection, network, now_ms)

    def begin_work(self, connection: Connection, now_ms: float) -> None:
        """Record that the client has sent a request."""
        if (network := self._networks.get(connection)) is not None:
            taken = self._taken[network]
            taken.waiting.pop(connection, None)
            taken.working[connection] = now_ms

    def end_work(self, connection: Connection, now_ms: float) -> None:
        """Record that the answer is ready, so that the client has to act next."""
        if (network := self._networks.get(connection)) is not None:
            taken = self._taken[network]
            taken.working.pop(connection, None)
            taken.waiting[connection] = now_ms

    def leave(self, connection: Connection) -> None:
        """Forget a closed connection. Do nothing if it was evicted."""
        network = self._networks.pop(connection, None)
        if network is None:
            return
        taken = self._taken[network]
        taken.waiting.pop(connection, None)
        taken.working.pop(connection, None)
        if not taken.size:
            del self._taken[network]

    def _next_to_leave(self) -> Connection:
        most = max(taken.size for taken in self._taken.values())
        longest = [taken.longest() for taken in self._taken.values() if taken.size == most]
        return min(
            longest, key=lambda candidate: (candidate.is_working, candidate.since_ms)
        ).connection


class _Candidate[Connection: Hashable](NamedTuple):
    """A connection that could be evicted: whether its request is in progress, and since when it has been in that
    state."""

    is_working: bool
    since_ms: float
    connection: Connection


class _NetworkConnections[Connection: Hashable](NamedTuple):
    """The connections of one network and the time of their last change, the earliest first."""

    waiting: dict[Connection, float]
    """Connections whose client has to act: to send a request, or to read an answer."""
    working: dict[Connection, float]
    """Connections with a request in progress."""

    @property
    def size(self) -> int:
        return len(self.waiting) + len(self.working)

    def longest(self) -> _Candidate[Connection]:
        """Return the next connection to leave."""
        is_working = not self.waiting
        connection, since_ms = next(iter((self.waiting or self.working).items()))
        return _Candidate(is_working, since_ms, connection)


@lru_cache(maxsize=4_096)  # parsing takes as long as a cheap request
def network_of(address: str) -> str:
    """Return the network of an address: the address itself, or for IPv6 its 64-bit prefix."""
    try:
        parsed = ip_address(address.partition("%")[0])
    except ValueError:
        return address
    if not isinstance(parsed, IPv6Address):
        return address
    if parsed.ipv4_mapped is not None:
        return str(parsed.ipv4_mapped)
    return str(IPv6Network((parsed, _SITE_BITS), strict=False))
