"""A blocking client of the bus, for commands that query the leading master and the slaves.

The connections live in a thread of their own. So they keep sending heartbeats while the command executes
blocks or waits for its disk.
"""

import asyncio
import threading
from typing import Final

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

NAME: Final = "backup"


class BusClient:
    """A blocking client that connects on first use.

    It is a `PeerHandler` of the bus, whose deadlines bound each query.
    """

    def __init__(self, identity: Identity) -> None:
        self._identity: Final = identity
        self._masters: Final = list(identity.config.masters)
        """The masters in the order in which they are tried; the one that answered last is first."""
        self._connections: Final[dict[tuple[str, Role], Connection]] = {}
        self._runner: Final = asyncio.Runner(loop_factory=asyncio.new_event_loop)
        self._loop: Final = self._runner.get_loop()
        self._is_closing: Final = asyncio.Event()
        self._thread: Final = threading.Thread(target=self._run, name="bus", daemon=True)
        self._thread.start()

    def close(self) -> None:
        """Close all connections."""
        self._loop.call_soon_threadsafe(self._is_closing.set)
        self._thread.join()

    def root_chain_after(self, epoch: int) -> RootChain:
        """Read the root blocks after `epoch` from the leading master, as a standby does.

        Raises Unavailable, Rejected.
        """
        reasons = []
        for _ in range(len(self._masters)):
            try:
                return self._request_blocking(
                    self._masters[0], Role.MASTER, ReadRootChain(epoch), RootChain
                )
            except Unavailable as error:
                reasons.append(str(error))
                self._masters.append(self._masters.pop(0))
        raise Unavailable(f"no master answers: {reasons[0]}")

    def request_master[Response](
        self, name: str, query: Message, kind: type[Response]
    ) -> Response:
        """Send `query` to the master `name`, as a gateway does, and return its answer of type `kind`.

        Raises Unavailable, also if that master doesn't lead, and any error that it returns.
        """
        return self._request_blocking(
            self._identity.config.master(name), Role.GATEWAY, query, kind
        )

    def request_leader[Response](
        self, topology: Topology, query: CopyQuery | QueryRequest, kind: type[Response]
    ) -> Response:
        """Send `query` to the slave that leads its shard in `topology`. Raises Unavailable, Rejected."""
        name = topology.holder(ShardId(query.shard_id))
        (slave,) = (slave for slave in topology.slaves if slave.name == name)
        try:
            return self._request_blocking(slave, Role.GATEWAY, query, kind)
        except (Unavailable, InvalidInput) as error:  # InvalidInput: the slave no longer leads
            raise Unavailable(
                f"shard {query.shard_id} can't be read from {name}: {error}"
            ) from error

    # --- PeerHandler

    async def opened(self, connection: Connection) -> None:
        """Accept any peer: the handshake has proved that it knows the secret."""

    async def handle(self, connection: Connection, message: Message) -> Message:
        raise InvalidInput(f"a backup answers no requests, but got {type(message).__name__}")

    def notice(self, connection: Connection, message: Message) -> None:
        """Ignore a master's announcement of its term, because a master answers only while it leads."""

    def closed(self, connection: Connection) -> None:
        """Do nothing: the next query reconnects."""

    # --- internals

    def _request_blocking[Response](
        self, place: MasterConfig | SlavePlace, role: Role, query: Message, kind: type[Response]
    ) -> Response:
        """Run `_request` in the connections' thread, wait for the answer, and check that it is a `kind`."""
        request = self._request(place, role, query)
        answer = asyncio.run_coroutine_threadsafe(request, self._loop).result()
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
            self._runner.run(self._wait_and_close())

    async def _wait_and_close(self) -> None:
        await self._is_closing.wait()
        for connection in self._connections.values():
            connection.close()
            await connection.lost.wait()  # in the next iteration of the event loop
