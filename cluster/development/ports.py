"""The bus ports of the master and of all slaves, for gateways in other processes."""

from __future__ import annotations

import asyncio
import logging
from typing import Final

from cluster.bus.connection import Connection, Listener, listen
from cluster.bus.identity import Identity
from cluster.development.service import ChainService
from quarkparsec.errors import InvalidInput, Rejected, Unavailable
from quarkparsec.root.topology import SlavePlace
from quarkparsec.versions import ONLY_UPGRADED
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.queries import Nothing
from quarkparsec.wire.root_queries import Follow, Leading, Lease, ReadLease, TopologyChanged
from quarkparsec.wire.session import Role

log = logging.getLogger("master")

_FOREVER_MS: Final = 2**31


async def keep_listening(identity: Identity, service: ChainService) -> None:
    """Listen wherever the topology says, until the task is cancelled."""
    master, changed = identity.config.masters[0], asyncio.Event()
    service.subscribe(
        lambda message: changed.set() if isinstance(message, TopologyChanged) else None
    )
    listeners: dict[SlavePlace, Listener | None] = {}
    try:
        while await changed.wait():
            changed.clear()
            roles = dict.fromkeys(service.topology.slaves, Role.SLAVE)
            roles[SlavePlace(master.name, master.host, master.port)] = Role.MASTER
            for gone in filter(None, map(listeners.pop, listeners.keys() - roles.keys())):
                gone.close()
            for place in roles.keys() - listeners.keys():
                listeners[place] = await _listen(identity, service, roles[place], place)
    finally:
        for listener in filter(None, listeners.values()):
            listener.close()


async def _listen(
    identity: Identity, service: ChainService, role: Role, place: SlavePlace
) -> Listener | None:
    credentials = identity.credentials(role, place.name)
    credentials.versions = ONLY_UPGRADED
    try:
        return await listen(place.host, place.port, credentials, _Port(service, role, place.name))
    except Unavailable as error:
        log.warning("%s; further gateways need that port", error)
        return None


class _Port:
    """A `PeerHandler` in the name of the master or of one slave."""

    def __init__(self, service: ChainService, role: Role, name: str) -> None:
        self._service, self._role, self._name = service, role, name

    async def opened(self, connection: Connection) -> None:
        if connection.peer.role is not Role.GATEWAY:
            raise Rejected("a development chain is one process, and only gateways connect to it")
        if self._role is Role.MASTER:
            connection.notify(Leading(1))

    async def handle(self, connection: Connection, message: Message) -> Message:
        if isinstance(message, Follow):
            self._service.subscribe(connection.notify)
            return Nothing()
        if isinstance(message, ReadLease):
            return Lease(_FOREVER_MS)
        return await self._service.ask(self._name, message)

    def notice(self, connection: Connection, message: Message) -> None:
        raise InvalidInput(f"{connection.peer.name} may not send {type(message).__name__}")

    def closed(self, connection: Connection) -> None:
        if connection.notify in self._service.subscribers:
            self._service.subscribers.remove(connection.notify)
