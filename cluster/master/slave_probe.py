"""A standby's connections to all slaves. They carry nothing, and only show which slaves it would reach as leader."""

from __future__ import annotations

from typing import Final

from cluster.bus.connection import Credentials
from cluster.bus.links import SlaveLinks
from cluster.driver import now_ms
from cluster.limits import REPORT_MS
from quarkparsec.root.failover.leader_transfer import Reach, reach_of
from quarkparsec.root.store import RootStore
from quarkparsec.root.topology import Topology
from quarkparsec.store import Store


class SlaveProbe:
    """The connections are made when the reach is first asked for."""

    def __init__(self, credentials: Credentials, database: Store) -> None:
        self._links: Final = SlaveLinks(credentials)
        self._chain: Final = RootStore(database)
        self._topology: Topology | None = None
        self._lossy: frozenset[str] = frozenset()
        self._looked_ms = 0

    def reach(self) -> Reach:
        """The present reach. The database must have a complete root chain."""
        if self._topology is None or now_ms() >= self._looked_ms + REPORT_MS:
            self._topology, self._looked_ms = self._chain.topology(), now_ms()
            self._links.follow(self._topology)
            self._lossy = frozenset(self._links.look_for_losses())
        names = (each.name for each in self._topology.slaves)
        return reach_of(self._topology, set(filter(self._links.is_connected, names)), self._lossy)

    def close(self) -> None:
        """Close all connections."""
        self._links.close()
