"""A master that only names its latest block and its lease, for tests of a gateway's root tracker."""

import asyncio

from cluster.bus.connection import Connection
from cluster.gateway.root_tracker import RootTracker
from quarkparsec.errors import InvalidInput, Unavailable
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.queries import Nothing
from quarkparsec.wire.root_queries import Follow, Leading, Lease, ReadLease, RootCommitted
from quarkparsec.wire.session import Peer, Role
from tests.chain.blocks import root_block, summary

GATEWAY = Peer(Role.GATEWAY, "gateway")


class Master:
    """A master whose lease a test decides."""

    def __init__(self) -> None:
        self.left_ms = 60_000
        self.gateways = 1
        self.head = 7
        """A gateway hears of it only with the next lease, as if the notice were on its way."""
        self.questions = 0
        self.answers = asyncio.Event()
        """While it isn't set, the answers are on their way."""
        self.answers.set()

    async def opened(self, connection: Connection) -> None:
        connection.notify(Leading(1))

    async def handle(self, connection: Connection, message: Message) -> Message:
        if isinstance(message, ReadLease):
            self.questions += 1
            head = self.head
            await self.answers.wait()
            connection.notify(RootCommitted(root_block(head, summary(0)).encode(), backlog_ms=40))
            return Lease(self.left_ms, self.gateways)
        if isinstance(message, Follow):
            connection.notify(RootCommitted(root_block(7, summary(0)).encode(), backlog_ms=40))
            return Nothing()
        raise InvalidInput("not asked for")

    def notice(self, connection: Connection, message: Message) -> None:
        raise AssertionError("a gateway tells nothing")

    def closed(self, connection: Connection) -> None:
        """Gateways come and go."""


def loop_ms() -> int:
    return int(asyncio.get_running_loop().time() * 1_000)


def is_led(tracker: RootTracker) -> bool:
    try:
        tracker.check_head_known()
    except Unavailable:
        return False
    return True
