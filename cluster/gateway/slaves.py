"""A gateway's connections to the slaves, and which slave has which shard."""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Collection
from typing import Final, Protocol

from cluster.bus.lease_tracker import RECOVERY_MS
from cluster.gateway.startup import Startup
from quarkparsec.errors import Unavailable, answer_of
from quarkparsec.root.topology import ShardGroup, Topology
from quarkparsec.types import ShardId
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.queries import Admit, AtShard

_POLL_S: Final = 0.01


class Link(Protocol):
    """The connection to one slave."""

    @property
    def connected(self) -> bool: ...

    @property
    def is_older(self) -> bool: ...

    def request(self, message: Message) -> Awaitable[Message]:
        """Ask one slave. Raises its error, or Unavailable."""


class Links(Protocol):
    """The connections to all slaves of a topology."""

    def follow(self, topology: Topology) -> None: ...

    def link(self, name: str) -> Link | None: ...

    def is_connected(self, name: str) -> bool: ...

    def close(self) -> None: ...


class Slaves:
    """The slaves of the latest topology."""

    def __init__(self, links: Links, start: Startup, has_just_resumed: Callable[[], bool]) -> None:
        """`has_just_resumed` returns whether this process was paused until a moment ago."""
        self._has_just_resumed: Final = has_just_resumed
        self._start: Final = start
        self._links: Final = links
        self._topology: Topology | None = None

    def follow(self, topology: Topology) -> None:
        """Switch to a new topology."""
        self._topology = topology
        self._links.follow(topology)

    def close(self) -> None:
        """Close all connections."""
        self._links.close()

    @property
    def topology(self) -> Topology:
        """The latest topology. Raises Unavailable until the master has sent one."""
        if self._topology is None:
            raise Unavailable("the gateway has not reached the master yet")
        return self._topology

    @property
    def names(self) -> list[str]:
        """The names of all slaves."""
        return [slave.name for slave in self.topology.slaves]

    def holder(self, shard_id: ShardId) -> str:
        """Return the name of the slave that leads a shard."""
        return self.topology.holder(shard_id)

    def group(self, shard_id: ShardId) -> ShardGroup:
        """Return the replicas of a shard."""
        return self.topology.groups[shard_id]

    def is_connected(self, name: str) -> bool:
        """Return whether the slave `name` is connected at present."""
        return self._links.is_connected(name)

    def is_replicated(self, shard_id: ShardId) -> bool:
        """Return whether a shard has another replica that can replace its leader."""
        return len(self.group(shard_id).replicas) > 1

    def has_older_replica(self, shard_id: ShardId) -> bool:
        """Return whether a connected replica of a shard runs an earlier release."""
        links = map(self._links.link, self.group(shard_id).replicas)
        return any(link is not None and link.is_older for link in links)

    async def request_replica[Response](
        self, shard_id: ShardId, message: Message, kind: type[Response]
    ) -> Response:
        """Ask the leader of a shard, or another replica if the leader can't answer. Raises Unavailable."""
        if self._start.is_starting:
            await self._start.until_shards((shard_id,))
        group = self.topology.groups[shard_id]
        last = group.leader
        for following in group.replicas:
            if following != group.leader:
                with contextlib.suppress(Unavailable):
                    return await self._ask(last, message, kind)
                last = following
        try:
            return await self._ask(last, message, kind)
        except Unavailable:
            if self.group(shard_id).term != group.term:
                # A failover closes all replicas for a moment, and only the new leader lets requests wait.
                return await self._ask(self.holder(shard_id), message, kind)
            if not self._has_just_resumed():
                raise
        return await self._ask(last, message, kind)  # the pause may have broken the connection

    async def request[Response](
        self, name: str, message: Message, kind: type[Response]
    ) -> Response:
        """Ask a slave for an answer of this type. Raises Unavailable if the slave can't be reached."""
        if self._start.is_starting and self._topology is not None:
            await self._start.until_shards(self._shards_needed(name, message))
        return await self._ask(name, message, kind)

    def _shards_needed(self, name: str, message: Message) -> Collection[ShardId]:
        """Return the shards that must have started before the slave `name` can answer `message`."""
        if isinstance(message, AtShard):
            return (ShardId(message.shard_id),)
        if isinstance(message, Admit):
            return {ShardId(submission.shard_id) for submission in message.submissions}
        return self.topology.shards_of(name)

    async def _ask[Response](self, name: str, message: Message, kind: type[Response]) -> Response:
        link = self._links.link(name)
        if link is None or not link.connected:
            await self._until_reconnected(name)
            link = self._links.link(name)
        if link is None:
            raise Unavailable(f"there is no slave {name} any more")
        return answer_of(name, await link.request(message), kind)

    async def _until_reconnected(self, name: str) -> None:
        """Wait up to RECOVERY_MS for the slave `name` to reconnect, if this process has just been paused."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(RECOVERY_MS / 1000):
                while self._has_just_resumed() and not self.is_connected(name):  # noqa: ASYNC110 - links are polled
                    await asyncio.sleep(_POLL_S)
