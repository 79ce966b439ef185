"""In-process transport: a gateway reaches a master and slaves in its own process by function calls."""

import asyncio
from collections.abc import Callable
from typing import Final, NamedTuple, Protocol

from cluster.gateway.root_tracker import RootTracker
from quarkparsec.chain.block import RootBlock
from quarkparsec.root.topology import Topology
from quarkparsec.wire.envelope import Message


class LocalCluster(Protocol):
    """A master and its slaves that run in the gateway's process."""

    @property
    def head(self) -> RootBlock:
        """The root block of the master's latest notice."""

    def subscribe(self, subscriber: Callable[[Message], None]) -> None:
        """Call `subscriber` with every future notice of the master."""

    async def ask(self, name: str, message: Message) -> Message:
        """Send `message` to the master or slave called `name`, and return its answer. Raises its errors."""


class LocalRoot(RootTracker):
    """A `RootTracker` for a master in the same process, which is always connected."""

    def attach(self, cluster: LocalCluster, master: str) -> None:
        """Subscribe to the notices of `cluster`, whose master is called `master`. The head is known at once."""
        self._cluster, self.master = cluster, master
        cluster.subscribe(self.apply_notice)

    @property
    def is_connected(self) -> bool:
        return True

    async def run(self) -> None:
        await asyncio.Event().wait()

    async def refresh(self) -> None:
        """Do nothing: each notice arrives when it is sent."""

    async def request(self, query: Message) -> Message:
        return await self._cluster.ask(self.master, query)

    async def order(self, order: Message) -> Message:
        return await self._cluster.ask(self.master, order)

    def _new_head(self, encoded: bytes) -> RootBlock:
        return self._cluster.head


class _Link(NamedTuple):
    """A `Link` to the in-process slave called `name`."""

    cluster: LocalCluster
    name: str
    connected: bool = True
    is_older: bool = False

    async def request(self, message: Message) -> Message:
        return await self.cluster.ask(self.name, message)


class LocalLinks:
    """`Links` to slaves in the same process, which are always connected."""

    def __init__(self, cluster: LocalCluster) -> None:
        self._cluster: Final = cluster
        self._links: dict[str, _Link] = {}

    def follow(self, topology: Topology) -> None:
        self._links = {slave.name: _Link(self._cluster, slave.name) for slave in topology.slaves}

    def link(self, name: str) -> _Link | None:
        return self._links.get(name)

    def is_connected(self, name: str) -> bool:
        return name in self._links

    def close(self) -> None:
        """Do nothing: no connection is open."""
