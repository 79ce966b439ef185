"""The connections of one process to all slaves, as the topology changes.

A slave that joins gets a link, and a slave that leaves loses its link. A slave with a new address gets a new link. A
link reconnects whenever its connection is lost. While its slave is away, requests fail and notices are dropped. A
slave only answers over such a link. Its own messages to other processes go over links that it opened itself.
"""

from __future__ import annotations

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
from quarkparsec.wire.envelope import Beat, Message
from quarkparsec.wire.session import Peer, Role

TimeoutOf = Callable[[Message], int]
"""The milliseconds that the answer to a request may take."""


def _usual_timeout_ms(_: Message) -> int:
    return REQUEST_TIMEOUT_MS


def timeout_ms_of(limits: Limits, message: Message) -> int:
    """How long a slave may take for its answer. The operator may allow calls and traces more than usual."""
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

    def request(self, message: Message) -> Coroutine[Any, Any, Message]:
        """Ask the slave. Raises Unavailable while it is away."""
        if self._connection is None:
            raise Unavailable(f"{self.name} can't be reached")
        return self._connection.request(message, self._timeout_ms(message))

    def notify(self, message: Message) -> None:
        """Send the slave a notice. It is dropped while the slave is away."""
        if self._connection is not None:
            self._connection.notify(message)

    def take_packets(self) -> Packets:
        """What was sent and lost since the last call."""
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


class _Reach(NamedTuple):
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
        """`loss` has what this process has seen on earlier connections."""
        self._timeout_ms: Final = timeout_ms
        self._credentials: Final = credentials
        self._reached: Final[dict[str, _Reach]] = {}
        self._loss: Final = loss or PacketLoss()

    def follow(self, topology: Topology) -> None:
        """Add and remove links to match this topology."""
        wanted = {place.name: place for place in topology.slaves}
        wanted.pop(self._credentials.me.name, None)
        for name, reach in list(self._reached.items()):
            if wanted.get(name) != reach.place:
                reach.task.cancel()
                del self._reached[name]
        for name, place in wanted.items():
            if name not in self._reached:
                self._reached[name] = self._reach(place)

    def link(self, name: str) -> PeerLink | None:
        """The link to a slave, or None if there is no such slave."""
        reach = self._reached.get(name)
        return None if reach is None else reach.link

    def unreachable(self) -> tuple[str, ...]:
        """The slaves that aren't connected now."""
        return tuple(name for name, reach in self._reached.items() if not reach.link.connected)

    def connected(self) -> tuple[str, ...]:
        """Return the names of the connected slaves."""
        return tuple(name for name, reach in self._reached.items() if reach.link.connected)

    def beat(self) -> None:
        """Send each slave a packet that means nothing, but can be lost."""
        for reach in self._reached.values():
            reach.link.notify(Beat())

    def look_for_losses(self) -> tuple[str, ...]:
        """The slaves behind lossy links. Call it about once a second."""
        for name, reach in self._reached.items():
            self._loss.hear(now_ms(), name, reach.link.take_packets())
        return tuple(name for name in self._reached if name in self._loss.lossy)

    def is_connected(self, name: str) -> bool:
        """Whether there is a connection to a slave now."""
        link = self.link(name)
        return link is not None and link.connected

    def close(self) -> None:
        """Close all links."""
        for reach in self._reached.values():
            reach.task.cancel()
        self._reached.clear()

    def _reach(self, place: SlavePlace) -> _Reach:
        link = PeerLink(place.name, self._timeout_ms)
        connecting = stay_connected(place.host, place.port, self._credentials, link)
        return _Reach(place, link, asyncio.get_running_loop().create_task(connecting))
