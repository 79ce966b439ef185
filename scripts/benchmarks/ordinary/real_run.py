"""An ordinary load on a new node of real processes. All is signed before the first transaction is sent."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final, NamedTuple

import uvloop

from benchmarks.anvil.program import running_anvil
from benchmarks.local_cluster import Node, running_cluster
from benchmarks.ordinary.deployed import DeployedTraffic
from benchmarks.ordinary.flood import Flood
from benchmarks.ordinary.keys import sign_orders
from benchmarks.ordinary.loads import Traffic

SHARD_BACKLOG_MAX: Final = 12_000
"""A shard's txpool refuses transactions above 16,384. One shard alone can't take the backlog of a large cluster."""


class RealRun(NamedTuple):
    """A node that is set up, and what is to be sent to it."""

    node: Node
    flood: Flood

    def send(self, is_over: Callable[[], bool]) -> None:
        """Send until `is_over`, or until the transactions are used up. Raises Rejected, Unavailable."""
        uvloop.run(self.flood.run([self.node.url], self.node.url, is_over))


class SignedLoad:
    """Transactions that any number of nodes can get. There are `count`, unless a best case has fewer users."""

    def __init__(self, traffic: Traffic | DeployedTraffic, count: int, backlog: int) -> None:
        orders = traffic.orders(count)
        self._traffic: Final = traffic
        self._kinds: Final = [order.kind for order in orders]
        self._signed: Final = sign_orders(orders)
        self._backlog: Final = backlog

    @contextmanager
    def on_cluster(self, shards: int, slaves: int) -> Iterator[RealRun]:
        """Start a cluster, and set it up. Raises Rejected, Unavailable."""
        with running_cluster(None, slaves, genesis=self._traffic.genesis(shards)) as local:
            yield self._set_up(local, min(self._backlog, shards * SHARD_BACKLOG_MAX))

    @contextmanager
    def on_anvil(self, program: Path) -> Iterator[RealRun]:
        """Start anvil with the same accounts, and set it up. Raises Rejected, Unavailable."""
        with running_anvil(program, self._traffic.genesis(1)) as anvil:
            yield self._set_up(anvil, min(self._backlog, SHARD_BACKLOG_MAX))

    def _set_up(self, node: Node, backlog: int) -> RealRun:
        node.run(self._traffic.set_up)
        unsent = zip(self._kinds, self._signed, strict=True)
        return RealRun(
            node, Flood(unsent, self._traffic.load.shares, backlog, len(self._traffic.users))
        )
