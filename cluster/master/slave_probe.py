"""A standby's connections to all slaves. They carry nothing, and only show which slaves it would reach as leader."""

from __future__ import annotations

import asyncio
from typing import Final

from cluster.bus.connection import Credentials
from cluster.bus.links import SlaveLinks
from cluster.limits import REPORT_MS
from cluster.master.loss_watch import LossWatch
from cluster.runtime.driver import now_ms
from quarkparsec.interfaces.store import Store
from quarkparsec.root.failover.leader_transfer import Reach, reach_of
from quarkparsec.root.store import RootStore
from quarkparsec.root.topology import Topology

CLOSE_BEATS: Final = 10
"""Packets between two looks on the host of etcd's leader. If a fifth is lost, nine of ten looks then see that.
With the bus's own beats, only one of three would."""


class SlaveProbe:
    """The connections are made at the first question. For each, the database must have a complete root chain."""

    def __init__(self, credentials: Credentials, database: Store, watch: LossWatch) -> None:
        self._links: Final = SlaveLinks(credentials, loss=watch.loss)
        self._watch: Final = watch
        self._chain: Final = RootStore(database)
        self._topology: Topology | None = None
        self._read_ms = 0
        self._looking: asyncio.Task[None] | None = None

    def reach(self) -> Reach:
        """The present reach."""
        topology = self._follow()
        names = (each.name for each in topology.slaves)
        connected = set(filter(self._links.is_connected, names))
        return reach_of(topology, connected, self._watch.lossy())

    def has_own_loss(self) -> bool:
        """Whether this host loses packets."""
        self._follow()
        return self._watch.has_own_loss()

    def close(self) -> None:
        """Close all connections."""
        if self._looking is not None:
            self._looking.cancel()
        self._links.close()

    def _follow(self) -> Topology:
        if self._topology is None or now_ms() >= self._read_ms + REPORT_MS:
            self._topology, self._read_ms = self._chain.topology(), now_ms()
            self._links.follow(self._topology)
            self._watch.topology = self._topology
        if self._looking is None:
            self._looking = asyncio.get_running_loop().create_task(self._keep_looking())
        return self._topology

    async def _keep_looking(self) -> None:
        """This has a task of its own, because a standby waits for etcd just when packets are lost."""
        while True:
            if self._watch.has_etcd_leader:
                for _ in range(CLOSE_BEATS):
                    self._links.beat()
                    await asyncio.sleep(REPORT_MS / CLOSE_BEATS / 1000)
            else:
                await asyncio.sleep(REPORT_MS / 1000)
            self._links.look_for_losses()
