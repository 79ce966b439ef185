"""An ordinary load on a new cluster of real processes. All is signed before the first transaction is sent."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import NamedTuple

import uvloop

from benchmarks.local_cluster import LocalCluster, running_cluster
from benchmarks.ordinary.flood import Flood
from benchmarks.ordinary.keys import addresses, sign_orders
from benchmarks.ordinary.loads import Load, Traffic


class RealRun(NamedTuple):
    """A cluster at rest, and what is to be sent to it."""

    local: LocalCluster
    flood: Flood

    def send(self, is_over: Callable[[], bool]) -> None:
        """Send until `is_over`, or until every user has sent once. Raises Rejected, Unavailable."""
        uvloop.run(self.flood.run([self.local.url], self.local.url, is_over))


@contextmanager
def prepared(load: Load, shards: int, slaves: int, users: int, backlog: int) -> Iterator[RealRun]:
    """Start a cluster with so many users, and sign one transaction for each. Raises Unavailable."""
    traffic = Traffic(load, shards, addresses(users))
    orders = list(traffic.once_each())
    unsent = zip([each.kind for each in orders], sign_orders(orders), strict=True)
    genesis = traffic.allocation.genesis()
    del traffic, orders
    with running_cluster(None, slaves, genesis=genesis) as local:
        yield RealRun(local, Flood(unsent, load.shares, backlog))
