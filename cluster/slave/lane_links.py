"""Messages between the shards of a cluster within an epoch.

Each slave opens a connection to every other slave, and sends its shards' messages over it. So two slaves have two
connections, one for each direction. Messages that can't be sent are dropped: the shards repeat them, and none of them
matters after its round. Messages that are too large for one frame are sent in parts.

Two slaves may know different versions of the topology. So a slave accepts messages for any shard that is open here,
and the shard itself checks whether they belong to the current round.
"""

import asyncio
from collections.abc import Callable, Iterator
from typing import Final

import msgspec

from cluster.bus.connection import Credentials
from cluster.bus.links import SlaveLinks
from cluster.limits import RECONNECT_DELAY_MS
from quarkparsec.errors import InvalidInput, Unavailable
from quarkparsec.limits import CATCH_UP_TIMEOUT_MS
from quarkparsec.root.topology import Topology
from quarkparsec.types import ShardId
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.lanes import LaneMessages
from quarkparsec.wire.session import Peer, Role

LANE_ITEMS_MAX: Final = 128
"""Messages between shards in one frame. This many of the largest transactions fill half of a frame."""


class LaneLinks:
    """The connections of one slave to all shards, including its own."""

    def __init__(self, credentials: Credentials, deliver: Callable[[LaneMessages], None]) -> None:
        self._name: Final = credentials.me.name
        self._deliver: Final = deliver
        self._links: Final = SlaveLinks(credentials)
        self._holders: tuple[str, ...] = ()

    def follow(self, topology: Topology) -> None:
        """Route messages by `topology`, and connect to its slaves."""
        self._holders = topology.holders
        self._links.follow(topology)

    def close(self) -> None:
        """Close all connections."""
        self._links.close()

    def unreachable(self) -> tuple[str, ...]:
        """Return the other slaves that aren't connected."""
        return self._links.unreachable()

    def connected(self) -> tuple[str, ...]:
        """Return the names of the connected slaves."""
        return self._links.connected()

    def detect_lossy_links(self) -> tuple[str, ...]:
        """Return the other slaves whose links lose packets. Call this about once a second."""
        return self._links.detect_lossy_links()

    def send(self, message: LaneMessages) -> None:
        """Send a message. If its shard is on this slave, it arrives after the current step."""
        holder = self._holders[message.shard_id]
        if holder == self._name:
            asyncio.get_running_loop().call_soon(self._deliver, message)
            return
        link = self._links.link(holder)
        if link is not None:
            for part in _parts(message):
                link.notify(part)

    def holder(self, shard_id: ShardId) -> str:
        """Return the slave that leads `shard_id`. Raises Unavailable if a split has only just created that shard."""
        if shard_id >= len(self._holders):
            raise Unavailable(f"shard {shard_id} is being created, try again in a moment")
        return self._holders[shard_id]

    async def request(self, name: str, query: Message) -> Message:
        """Send `query` to slave `name`, and return its response. Waits a while for a connection. Raises
        Unavailable."""
        link = self._links.link(name)
        if link is None:
            raise Unavailable(f"there is no slave {name}")
        attempts = CATCH_UP_TIMEOUT_MS // RECONNECT_DELAY_MS
        while not link.connected and attempts:
            attempts -= 1
            await asyncio.sleep(RECONNECT_DELAY_MS / 1000)
        return await link.request(query)

    def notify(self, name: str, message: Message) -> None:
        """Send slave `name` a one-way message. It is dropped if that slave is disconnected."""
        link = self._links.link(name)
        if link is not None:
            link.notify(message)

    def take(self, peer: Peer, message: LaneMessages) -> None:
        """Deliver another slave's message. Raises InvalidInput if the peer isn't a slave."""
        if peer.role is not Role.SLAVE:
            raise InvalidInput(f"{peer.name} may not send {type(message).__name__}")
        self._deliver(message)


def _parts(message: LaneMessages) -> Iterator[LaneMessages]:
    """Divide a message into parts that fit in a frame, even with the largest transactions."""
    items = message.items
    for start in range(0, len(items) or 1, LANE_ITEMS_MAX):  # an accusation has none
        yield msgspec.structs.replace(message, items=items[start : start + LANE_ITEMS_MAX])
