"""A process follows the master with the highest term, and ignores all others."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from cluster.bus import masters as following_masters
from cluster.bus.connection import Connection, listen
from cluster.bus.masters import LeadingMaster
from cluster.configuration.cluster_file import MasterConfig
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.operations import MakeReady
from quarkparsec.wire.queries import Encoded, Nothing
from quarkparsec.wire.root_queries import Leading
from quarkparsec.wire.session import Peer, Role
from tests.cluster.bus.peers import SLAVE, credentials
from tests.cluster.free_port import free_port
from tests.cluster.steady_loop import run_steadily
from tests.patience import PATIENCE_S


class Master:
    """A master that says its term, and then what a test wants."""

    def __init__(self, name: str) -> None:
        self.config = MasterConfig(name, "127.0.0.1", free_port())
        self.term = 0
        self.connections: list[Connection] = []
        self.visits = 0

    async def opened(self, connection: Connection) -> None:
        self.connections.append(connection)
        self.visits += 1
        connection.notify(Leading(self.term))
        connection.notify(Encoded(self.config.name.encode()))

    async def handle(self, connection: Connection, message: Message) -> Message:
        raise AssertionError("nobody asks")

    def notice(self, connection: Connection, message: Message) -> None:
        raise AssertionError("nobody tells")

    def closed(self, connection: Connection) -> None:
        self.connections.remove(connection)

    @asynccontextmanager
    async def leading(self, term: int) -> AsyncIterator[None]:
        """Listen, as a master does while it believes that it leads."""
        self.term = term
        me = credentials(Peer(Role.MASTER, self.config.name))
        server = await listen(self.config.host, self.config.port, me, self)
        yield
        server.close()
        for connection in list(self.connections):
            connection.close()


class Listener:
    """Records what it hears, and from whom."""

    def __init__(self) -> None:
        self.heard: list[str] = []

    def met(self, master: Connection) -> None:
        self.heard.append(f"met {master.peer.name}")

    async def handle(self, connection: Connection, message: Message) -> Message:
        return Nothing()

    def notice(self, connection: Connection, message: Message) -> None:
        assert isinstance(message, Encoded)
        self.heard.append(message.value.decode())

    def lost(self, master: Connection) -> None:
        self.heard.append(f"lost {master.peer.name}")

    async def until(self, *heard: str) -> None:
        async with asyncio.timeout(PATIENCE_S):
            while tuple(self.heard[-len(heard) :]) != heard:  # noqa: ASYNC110 - nobody tells
                await asyncio.sleep(0.01)


def test_the_highest_term_counts_however_often_others_are_found() -> None:
    async def scene() -> None:
        old, new, listener = Master("old"), Master("new"), Listener()
        masters = LeadingMaster(listener).follow((old.config, new.config), credentials(SLAVE))
        following = asyncio.create_task(masters)
        async with old.leading(3):
            await listener.until("met old", "old")
            async with new.leading(4):
                await listener.until("lost old", "met new", "new")
                async with asyncio.timeout(PATIENCE_S):
                    while old.visits < 3:  # noqa: ASYNC110 - nobody tells
                        await asyncio.sleep(0.01)
                assert listener.heard[-1] == "new"
                (connection,) = new.connections
                assert await connection.request(MakeReady()) == Nothing()
            await listener.until("lost new")
        async with old.leading(5):
            await listener.until("met old", "old")
        following.cancel()
        await asyncio.gather(following, return_exceptions=True)

    run_steadily(scene())


def test_a_leading_master_that_has_got_another_host_is_left_only_after_a_while(monkeypatch):
    monkeypatch.setattr(following_masters, "REPORT_MS", 10)

    async def scene():
        old, listener = Master("old"), Listener()
        places = [old.config]
        following = asyncio.create_task(LeadingMaster(listener).follow(places, credentials(SLAVE)))
        async with old.leading(3):
            await listener.until("met old", "old")
            monkeypatch.setattr(following_masters, "MOVED_MASTER_MS", 10**9)
            places[0] = Master("old").config
            await asyncio.sleep(0.1)
            assert listener.heard[-1] == "old"
            monkeypatch.setattr(following_masters, "MOVED_MASTER_MS", 0)
            await listener.until("lost old")
        following.cancel()
        await asyncio.gather(following, return_exceptions=True)

    run_steadily(scene())
