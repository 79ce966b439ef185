"""The connection of a slave or a gateway to the leading master.

Each process tries the addresses of all masters. Only the leading one listens, and its first notice says its term. But
one that was paused or cut off may still act as leader. So only the master with the highest term is followed, and
messages of the others are ignored.
"""

import asyncio
import logging
from collections.abc import Collection
from typing import Final, Protocol

from cluster.bus.address_book import Place
from cluster.bus.connection import Connection, Credentials, stay_connected
from cluster.limits import REPORT_MS
from cluster.runtime.driver import now_ms
from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.root_queries import Leading
from quarkparsec.wire.session import Role

MOVED_MASTER_MS: Final = 15_000
"""How long a leading master is still followed after cluster.json has moved it to another host, unless its launcher
stops it sooner. If its slaves left it one by one, it would treat them as failed, and keep its lease meanwhile."""

log = logging.getLogger("bus")


class MasterHandler(Protocol):
    """Handles the messages of the leading master, one master after the other."""

    def met(self, master: Connection) -> None:
        """Handle a new leading `master`. `lost` has been called for the previous one."""

    async def handle(self, connection: Connection, message: Message) -> Message:
        """Answer a request. A QuarkparsecError is sent to the master."""

    def notice(self, connection: Connection, message: Message) -> None:
        """Handle a message that needs no answer."""

    def lost(self, master: Connection) -> None:
        """Handle the loss of the connection to `master`, or its replacement by another leader."""


class LeadingMaster:
    """Finds the leading master; a `PeerHandler` of the bus."""

    def __init__(self, handler: MasterHandler) -> None:
        self._handler: Final = handler
        self._term = 0
        """The highest term that any master has announced. It never decreases."""
        self._connection: Connection | None = None

    async def follow(self, masters: Collection[Place], credentials: Credentials) -> None:
        """Stay connected to the leading master until the task is cancelled. A master's host may change meanwhile."""
        links: dict[tuple[str, int], asyncio.Task[None]] = {}
        unchanged_ms = now_ms()
        async with asyncio.TaskGroup() as tasks:
            while True:
                wanted = [(master.host, master.port) for master in masters]
                if not (former := links.keys() - wanted):
                    unchanged_ms = now_ms()
                elif self._connection is None or now_ms() >= unchanged_ms + MOVED_MASTER_MS:
                    for place in former:
                        links.pop(place).cancel()
                for place in wanted:
                    if place not in links:
                        links[place] = tasks.create_task(stay_connected(*place, credentials, self))
                await asyncio.sleep(REPORT_MS / 1000)

    # --- what the bus calls

    async def opened(self, connection: Connection) -> None:
        if connection.peer.role is not Role.MASTER:
            raise InvalidInput(f"expected a master, but {connection.peer.name} answered")

    async def handle(self, connection: Connection, message: Message) -> Message:
        if connection is not self._connection:
            raise Rejected(f"{connection.peer.name} doesn't lead")
        return await self._handler.handle(connection, message)

    def notice(self, connection: Connection, message: Message) -> None:
        if isinstance(message, Leading):
            self._follow_if_current(connection, message.term)
        elif connection is self._connection:
            self._handler.notice(connection, message)

    def closed(self, connection: Connection) -> None:
        if connection is self._connection:
            self._connection = None
            self._handler.lost(connection)

    # --- internals

    def _follow_if_current(self, connection: Connection, term: int) -> None:
        """Follow the master behind `connection`, unless a higher term than its `term` is known."""
        if term < self._term:
            log.warning(
                "%s leads in term %d, but term %d has begun; restart it unless it steps down",
                connection.peer.name,
                term,
                self._term,
            )
            connection.close()
            return
        before = self._connection
        if before is not None:
            self.closed(before)
            before.close()
        self._term, self._connection = term, connection
        self._handler.met(connection)
