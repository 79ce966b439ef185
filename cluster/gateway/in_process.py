"""A gateway's way to a master and to slaves in its own process: function calls instead of connections."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final, NamedTuple, Protocol

from cluster.gateway.root_tracker import RootTracker
from quarkparsec.chain.block import RootBlock
from quarkparsec.root.topology import Topology
from quarkparsec.wire.envelope import Message


class LocalCluster(Protocol):
    """Answers for the master and all slaves."""

    @property
    def head(self) -> RootBlock:
        """The block that the latest notice has named."""

    def subscribe(self, subscriber: Callable[[Message], None]) -> None:
        """Pass on the master's notices."""

    async def ask(self, name: str, message: Message) -> Message:
        """What the process with this name answers. Raises its errors."""


class LocalRoot(RootTracker):
    """Follows a master that is never away."""

    def attach(self, cluster: LocalCluster, master: str) -> None:
        """Begin to follow. The head is known at once."""
        self._cluster, self.master = cluster, master
        cluster.subscribe(self.hear)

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
    cluster: LocalCluster
    name: str
    connected: bool = True

    async def request(self, message: Message) -> Message:
        return await self.cluster.ask(self.name, message)


class LocalLinks:
    """`Links` to slaves that are never away."""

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
