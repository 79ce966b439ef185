"""Peers on the bus for tests: their credentials, a handler that records, and a port that it serves."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from typing import Final

from cluster.bus.connection import Connection, Credentials, listen
from quarkparsec.errors import QuarkparsecError
from quarkparsec.types import Hash32
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.session import Peer, Role
from tests.patience import PATIENCE_S

LOOPBACK = "127.0.0.1"
SECRET = b"s" * 32
GENESIS = Hash32(b"g" * 32)
MASTER = Peer(Role.MASTER, "master")
SLAVE = Peer(Role.SLAVE, "slave-0")

Response = Callable[[Message], Awaitable[Message]]


class Recorder:
    """A handler with prepared answers. It records connections and notices."""

    def __init__(self, answer: Response | None = None) -> None:
        self.connections: Final[list[Connection]] = []
        self.heard: Final[list[Message]] = []
        self.gone: Final[list[Connection]] = []
        self.refusal: QuarkparsecError | None = None
        self._changed: Final = asyncio.Event()
        self._answer: Final = answer or echo

    async def opened(self, connection: Connection) -> None:
        self.connections.append(connection)
        self._changed.set()
        if self.refusal is not None:
            raise self.refusal

    async def handle(self, connection: Connection, message: Message) -> Message:
        return await self._answer(message)

    def notice(self, connection: Connection, message: Message) -> None:
        self.heard.append(message)
        self._changed.set()

    def closed(self, connection: Connection) -> None:
        self.gone.append(connection)
        self._changed.set()

    async def met(self, peers: int = 1) -> None:
        """Wait until this many peers have connected."""
        await self._until(lambda: len(self.connections) == peers)

    async def noticed(self, messages: int) -> None:
        """Wait until this many notices have arrived."""
        await self._until(lambda: len(self.heard) == messages)

    async def _until(self, condition: Callable[[], bool]) -> None:
        async with asyncio.timeout(PATIENCE_S):
            while not condition():
                self._changed.clear()
                await self._changed.wait()


async def echo(message: Message) -> Message:
    return message


def credentials(me: Peer, secret: bytes = SECRET, genesis: Hash32 = GENESIS) -> Credentials:
    return Credentials(me, secret, genesis)


@asynccontextmanager
async def listening(
    service: Recorder, me: Peer = MASTER, at_once=None, host: str = LOOPBACK
) -> AsyncIterator[int]:
    """A port on loopback that `service` handles."""
    server = await listen(host, 0, credentials(me), service, at_once)
    try:
        yield server.port
    finally:
        server.close()
        for connection in service.connections:
            connection.close()


async def read_until_cut(reader: asyncio.StreamReader) -> None:
    """Read until the peer disconnects."""
    try:
        while await reader.read(1024):
            pass
    except ConnectionResetError:
        pass


ELSEWHERE = "127.1"
"""This machine, under a name that the bus takes for another host."""
