"""What a master knows of lost packets, whether it leads or not. It moves etcd's leader off its own lossy host.

A leader of etcd on such a host can end a master's lease before three seconds have shown the loss. So the count
outlives the terms. Afterwards, no master may lead for long enough to move that leader, and the others reach it badly.
So the master beside it does that, even as a standby.
"""

from __future__ import annotations

import asyncio
import logging
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import Final

from cluster.limits import REPORT_MS
from cluster.master.consensus.etcd_client import Access, Etcd
from cluster.runtime.driver import now_ms
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.root.failover.leader_transfer import is_own_loss
from quarkparsec.root.failover.packet_loss import PacketLoss
from quarkparsec.root.topology import Topology

TRANSFER_REST_MS: Final = 60_000
"""How long an etcd member that has stepped down may lead if it is elected again. All hosts may lose packets."""

log = logging.getLogger("master")


class LossWatch:
    """One master's links to the slaves. The standby and the leading master look at them in turns."""

    def __init__(self) -> None:
        self.loss: Final = PacketLoss()
        self.topology: Topology | None = None
        """The last one that this master has seen."""
        self.has_etcd_leader = False
        """Whether the etcd member on this host leads the others."""

    def lossy(self) -> frozenset[str]:
        """The slaves behind lossy links, also if they aren't connected now."""
        self.loss.age(now_ms())
        return frozenset(self.loss.lossy)

    def has_own_loss(self) -> bool:
        """Whether it is this host that loses packets."""
        return self.topology is not None and is_own_loss(self.topology, self.lossy())

    async def run(self, access: Access, host: str) -> None:
        """Watch the etcd member on this master's host, if there is one, until the task is cancelled."""
        own = tuple(each for each in access.endpoints if each.host == host)
        if len(own) != 1:
            await asyncio.Event().wait()
        etcd, thread = Etcd(access.only(own)), ThreadPoolExecutor(1, "own-etcd")
        try:
            await self._watch(etcd, thread)
        finally:
            thread.submit(etcd.close)
            thread.shutdown(wait=False)

    async def _watch(self, etcd: Etcd, thread: ThreadPoolExecutor) -> None:
        loop, attempts, rests_until_ms = asyncio.get_running_loop(), 0, 0
        while True:
            await asyncio.sleep(REPORT_MS / 1000)
            with suppress(Rejected, Unavailable):  # it is asked again
                _, self.has_etcd_leader = await loop.run_in_executor(thread, etcd.identify)
                if attempts and not self.has_etcd_leader:
                    log.info("this host loses packets, so its etcd member leads no more")
                    attempts, rests_until_ms = 0, now_ms() + TRANSFER_REST_MS
                elif self.has_etcd_leader and self.has_own_loss() and now_ms() >= rests_until_ms:
                    attempts += 1
                    await loop.run_in_executor(thread, _transfer_leadership, etcd, attempts)


def _transfer_leadership(etcd: Etcd, attempt: int) -> None:
    """Each attempt is for the next member, because one may be down."""
    if others := etcd.other_members():
        etcd.move_leader(others[attempt % len(others)])
