"""The connections of one process to all slaves, as the topology changes.

A slave that joins gets a link, and a slave that leaves loses its link. A slave with a new address gets a new link. A
link reconnects whenever its connection is lost. While its slave is disconnected, requests fail and notices are
dropped. A slave only answers over such a link. Its own messages to other processes go over links that it opened
itself.
"""

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any, Final, NamedTuple

from cluster.bus.connection import Connection, Credentials, stay_connected
from cluster.limits import CALL_TIMEOUT_MS, REQUEST_TIMEOUT_MS
from cluster.runtime.driver import now_ms
from quarkparsec.errors import InvalidInput, Unavailable
from quarkparsec.operator_limits import Limits
from quarkparsec.root.failover.packet_loss import PacketLoss, Packets
from quarkparsec.root.topology import SlavePlace, Topology
from quarkparsec.shard.calls.messages import SandboxQuery
from quarkparsec.versions import PROTOCOL
from quarkparsec.wire.envelope import Beat, Message
from quarkparsec.wire.session import Peer, Role

TimeoutOf = Callable[[Message], int]
"""A function that returns the timeout of a request, in milliseconds."""


def _usual_timeout_ms(_: Message) -> int:
    return REQUEST_TIMEOUT_MS


def timeout_ms_of(limits: Limits, message: Message) -> int:
    """Return the timeout for a slave's answer to `message`. The operator's `limits` may extend it for calls and
    traces."""
    if isinstance(message, SandboxQuery):
        return CALL_TIMEOUT_MS + limits.extra_wait_ms
    return REQUEST_TIMEOUT_MS


class PeerLink:
    """The latest connection to one slave; a `PeerHandler` of the bus."""

    def __init__(self, name: str, timeout_ms: TimeoutOf = _usual_timeout_ms) -> None:
        self.name: Final = name
        self._timeout_ms: Final = timeout_ms
        self._connection: Connection | None = None

    @property
    def connected(self) -> bool:
        return self._connection is not None

    @property
    def is_older(self) -> bool:
        """Whether the slave is connected, and runs an earlier release, which may not know a message."""
        return self._connection is not None and self._connection.versions.protocol < PROTOCOL

    def request(self, message: Message) -> Coroutine[Any, Any, Message]:
        """Send a request to the slave. Raises Unavailable while it is disconnected."""
        if self._connection is None:
            raise Unavailable(f"{self.name} can't be reached")
        return self._connection.request(message, self._timeout_ms(message))

    def notify(self, message: Message) -> None:
        """Send the slave a notice, which is dropped while it is disconnected."""
        if self._connection is not None:
            self._connection.notify(message)

    def take_packets(self) -> Packets:
        """Return the packets sent and lost since the last call."""
        return Packets() if self._connection is None else self._connection.take_packets()

    # --- what the bus calls

    async def opened(self, connection: Connection) -> None:
        if connection.peer != Peer(Role.SLAVE, self.name):
            raise InvalidInput(f"expected {self.name}, but {connection.peer.name} answered")
        self._connection = connection

    async def handle(self, connection: Connection, message: Message) -> Message:
        raise InvalidInput(
            f"{self.name} may not send requests here, but sent {type(message).__name__}"
        )

    def notice(self, connection: Connection, message: Message) -> None:
        raise InvalidInput(
            f"{self.name} may not send notices here, but sent {type(message).__name__}"
        )

    def closed(self, connection: Connection) -> None:
        if self._connection is connection:
            self._connection = None


class _LinkEntry(NamedTuple):
    """A slave's address, its link, and the task that keeps the link connected."""

    place: SlavePlace
    link: PeerLink
    task: asyncio.Task[None]


class SlaveLinks:
    """A link to each slave, except from a slave to itself."""

    def __init__(
        self,
        credentials: Credentials,
        timeout_ms: TimeoutOf = _usual_timeout_ms,
        loss: PacketLoss | None = None,
    ) -> None:
        """`loss` holds the packet loss that this process has measured on earlier connections."""
        self._timeout_ms: Final = timeout_ms
        self._credentials: Final = credentials
        self._entries: Final[dict[str, _LinkEntry]] = {}
        self._loss: Final = loss or PacketLoss()

    def follow(self, topology: Topology) -> None:
        """Add and remove links to match this topology."""
        wanted = {place.name: place for place in topology.slaves}
        wanted.pop(self._credentials.me.name, None)
        for name, entry in list(self._entries.items()):
            if wanted.get(name) != entry.place:
                entry.task.cancel()
                del self._entries[name]
        for name, place in wanted.items():
            if name not in self._entries:
                self._entries[name] = self._start_link(place)

    def link(self, name: str) -> PeerLink | None:
        """Return the link to the slave `name`, or None if the topology has no such slave."""
        entry = self._entries.get(name)
        return None if entry is None else entry.link

    def unreachable(self) -> tuple[str, ...]:
        """Return the names of the disconnected slaves."""
        return tuple(name for name, entry in self._entries.items() if not entry.link.connected)

    def connected(self) -> tuple[str, ...]:
        """Return the names of the connected slaves."""
        return tuple(name for name, entry in self._entries.items() if entry.link.connected)

    def beat(self) -> None:
        """Send each slave a heartbeat, so that packet loss can be measured on idle links."""
        for entry in self._entries.values():
            entry.link.notify(Beat())

    def detect_lossy_links(self) -> tuple[str, ...]:
        """Sample the packet counters, and return the slaves with lossy links. Call this about once a second."""
        for name, entry in self._entries.items():
            self._loss.add_sample(now_ms(), name, entry.link.take_packets())
        return tuple(name for name in self._entries if name in self._loss.lossy)

    def is_connected(self, name: str) -> bool:
        """Return whether the slave `name` is connected."""
        link = self.link(name)
        return link is not None and link.connected

    def close(self) -> None:
        """Close all links."""
        for entry in self._entries.values():
            entry.task.cancel()
        self._entries.clear()

    def _start_link(self, place: SlavePlace) -> _LinkEntry:
        link = PeerLink(place.name, self._timeout_ms)
        connecting = stay_connected(place.host, place.port, self._credentials, link)
        return _LinkEntry(place, link, asyncio.get_running_loop().create_task(connecting))
