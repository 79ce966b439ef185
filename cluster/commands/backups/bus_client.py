"""Queries to the leading master and to the slaves, from a command that waits for each answer.

The connections live in a thread of their own. So they keep showing that they are alive while the command executes
blocks or waits for its disk.
"""

from __future__ import annotations

import asyncio
import threading
from typing import Final, TypeVar

from cluster.bus.connection import Connection, connect
from cluster.bus.identity import Identity
from cluster.configuration.cluster_file import MasterConfig
from quarkparsec.errors import InvalidInput, Unavailable, answer_of
from quarkparsec.root.topology import SlavePlace, Topology
from quarkparsec.types import ShardId
from quarkparsec.wire.copies import CopyQuery
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.queries import QueryRequest
from quarkparsec.wire.root_queries import ReadRootChain, RootChain
from quarkparsec.wire.session import Role

Response = TypeVar("Response")

NAME: Final = "backup"


class BusClient:
    """Connects when it first asks; a `PeerHandler` of the bus, whose deadlines bound every query."""

    def __init__(self, identity: Identity) -> None:
        self._identity: Final = identity
        self._masters: Final = list(identity.config.masters)
        """The one that answered last comes first."""
        self._connections: Final[dict[tuple[str, Role], Connection]] = {}
        self._runner: Final = asyncio.Runner(loop_factory=asyncio.new_event_loop)
        self._loop: Final = self._runner.get_loop()
        self._is_over: Final = asyncio.Event()
        self._thread: Final = threading.Thread(target=self._run, name="bus", daemon=True)
        self._thread.start()

    def close(self) -> None:
        """Close all connections."""
        self._loop.call_soon_threadsafe(self._is_over.set)
        self._thread.join()

    def root_chain_after(self, epoch: int) -> RootChain:
        """A part of the leading master's chain, as a standby reads it. Raises Unavailable, Rejected."""
        reasons = []
        for _ in range(len(self._masters)):
            try:
                return self._ask(self._masters[0], Role.MASTER, ReadRootChain(epoch), RootChain)
            except Unavailable as error:
                reasons.append(str(error))
                self._masters.append(self._masters.pop(0))
        raise Unavailable(f"no master answers: {reasons[0]}")

    def request_master(self, name: str, query: Message, kind: type[Response]) -> Response:
        """Ask one master, as a gateway does. Raises Unavailable, also if it doesn't lead, and its own errors."""
        return self._ask(self._identity.config.master(name), Role.GATEWAY, query, kind)

    def request_leader(
        self, topology: Topology, query: CopyQuery | QueryRequest, kind: type[Response]
    ) -> Response:
        """Ask the slave that leads a shard. Raises Unavailable, Rejected."""
        name = topology.holder(ShardId(query.shard_id))
        (slave,) = (each for each in topology.slaves if each.name == name)
        try:
            return self._ask(slave, Role.GATEWAY, query, kind)
        except (Unavailable, InvalidInput) as error:  # the latter from one that only follows now
            raise Unavailable(
                f"shard {query.shard_id} can't be read from {name}: {error}"
            ) from error

    # --- what the bus calls

    async def opened(self, connection: Connection) -> None:
        """Whoever knows the secret may answer."""

    async def handle(self, connection: Connection, message: Message) -> Message:
        raise InvalidInput(f"a backup answers no requests, but got {type(message).__name__}")

    def notice(self, connection: Connection, message: Message) -> None:
        """A master announces its term. That doesn't matter here, because it answers only while it leads."""

    def closed(self, connection: Connection) -> None:
        """The next query connects again."""

    # --- within

    def _ask(
        self, place: MasterConfig | SlavePlace, role: Role, query: Message, kind: type[Response]
    ) -> Response:
        asking = self._request(place, role, query)
        answer = asyncio.run_coroutine_threadsafe(asking, self._loop).result()
        return answer_of(place.name, answer, kind, Unavailable)

    async def _request(
        self, place: MasterConfig | SlavePlace, role: Role, query: Message
    ) -> Message:
        connection = self._connections.get((place.name, role))
        if connection is None or connection.lost.is_set():
            credentials = self._identity.credentials(role, NAME)
            connection = await connect(place.host, place.port, credentials, self)
            self._connections[place.name, role] = connection
        return await connection.request(query)

    def _run(self) -> None:
        with self._runner:
            self._runner.run(self._close_at_the_end())

    async def _close_at_the_end(self) -> None:
        await self._is_over.wait()
        for connection in self._connections.values():
            connection.close()
            await connection.lost.wait()  # in the next iteration of the event loop
