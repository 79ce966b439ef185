"""The processes of a development chain. The master's process does all the work, and listens on the slaves' ports,
too."""

import asyncio
import logging
from contextlib import closing, suppress
from typing import Final

from cluster.bus.connection import Connection, Listener, listen
from cluster.bus.identity import Identity
from cluster.command_line.progress import print_at_launcher
from cluster.development.disks import FolderDisks, MemoryDisks
from cluster.development.service import ChainService
from cluster.disk.topology_file import TOPOLOGY_FILE, load_topology
from cluster.gateway.process import serve
from cluster.limits import REPORT_MS
from cluster.runtime.engine import start_engine, warn_of_fallbacks
from cluster.runtime.exit_status import Removed
from cluster.runtime.tasks import until_one_ends
from quarkparsec.errors import InvalidInput, Rejected, Unavailable
from quarkparsec.root.topology import SlavePlace
from quarkparsec.versions import ONLY_UPGRADED
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.queries import Nothing
from quarkparsec.wire.root_queries import Follow, Leading, Lease, ReadLease, TopologyChanged
from quarkparsec.wire.session import Role

log = logging.getLogger("master")


_FOREVER_MS: Final = 2**31


async def run_chain(
    identity: Identity, name: str, stop: asyncio.Event, *, in_memory: bool = False
) -> None:
    """Run the chain and its first gateway until `stop`. Raises the error that has stopped the chain."""
    config = identity.gateway_in_master
    if config is None:
        raise InvalidInput("a development chain has one master, and a gateway in its process")
    identity.config.master(name)
    start_engine()
    warn_of_fallbacks()
    disks = MemoryDisks() if in_memory else FolderDisks(identity.folder, name)
    with closing(disks), closing(ChainService(identity, disks, print_at_launcher)) as service:
        gateway = serve(identity, config, stop, has_public=not config.own_process, local=service)
        await until_one_ends(
            [gateway, serve_bus_ports(identity, service), _failure(service), service.watch_disk()]
        )


async def _failure(service: ChainService) -> None:
    await service.failed


async def run_idle_slave(identity: Identity, name: str, stop: asyncio.Event) -> None:
    """Idle as a slave of a development chain until `stop`. Raises Removed once the topology drops the slave."""
    identity.config.slave(name)
    path = identity.folder / name / TOPOLOGY_FILE

    def has_left() -> bool:
        """Return whether the slave's topology file lacks it. A slave gets that file when it joins, and keeps it."""
        topology = load_topology(path)
        return topology is not None and topology.slave(name) is None

    joins_again = has_left()
    log.info("%s has no work, because a development chain runs in its master's process", name)
    while not stop.is_set():
        if not has_left():
            joins_again = False
        elif not joins_again:
            raise Removed(f"{name} was removed from the cluster")
        with suppress(TimeoutError):
            async with asyncio.timeout(REPORT_MS / 1000):
                await stop.wait()


async def serve_bus_ports(identity: Identity, service: ChainService) -> None:
    """Serve the bus ports of the master and all slaves for gateways in other processes, until the task is
    cancelled."""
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
    """A `PeerHandler` that answers on behalf of the master or of one slave."""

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
