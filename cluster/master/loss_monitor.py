"""Packet loss monitoring in a master, whether it leads or not. It moves etcd's leader off this host if that is lossy.

A leader of etcd on such a host can end a master's lease before three seconds have shown the loss. So the count
outlives the terms. Afterwards, no master may lead for long enough to move that leader, and the others reach it badly.
So the master beside it does that, even as a standby.
"""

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

TRANSFER_PAUSE_MS: Final = 60_000
"""After its etcd member has stepped down, a master starts no transfer for this long. All hosts may be losing packets.
"""

log = logging.getLogger("master")


class PacketLossMonitor:
    """The packet loss on one master's links to the slaves. It is updated in both roles, as a standby and as the
    leader.
    """

    def __init__(self) -> None:
        self.loss: Final = PacketLoss()
        self.topology: Topology | None = None
        """The last topology that this master has seen."""
        self.has_etcd_leader = False
        """Whether the etcd member on this host leads the others."""

    def lossy(self) -> frozenset[str]:
        """Return the slaves behind lossy links, including those that are disconnected now."""
        self.loss.age(now_ms())
        return frozenset(self.loss.lossy)

    def has_own_loss(self) -> bool:
        """Return whether the packet loss is due to this host, rather than to the slaves' hosts."""
        return self.topology is not None and is_own_loss(self.topology, self.lossy())

    async def run(self, access: Access, host: str) -> None:
        """Watch the etcd member on this master's host, if there is one, until the task is cancelled."""
        own = tuple(endpoint for endpoint in access.endpoints if endpoint.host == host)
        if len(own) != 1:
            await asyncio.Event().wait()
        etcd, thread = Etcd(access.only(own)), ThreadPoolExecutor(1, "own-etcd")
        try:
            await self._watch(etcd, thread)
        finally:
            thread.submit(etcd.close)
            thread.shutdown(wait=False)

    async def _watch(self, etcd: Etcd, thread: ThreadPoolExecutor) -> None:
        loop, attempts, paused_until_ms = asyncio.get_running_loop(), 0, 0
        while True:
            await asyncio.sleep(REPORT_MS / 1000)
            with suppress(Rejected, Unavailable):  # the next iteration retries
                _, self.has_etcd_leader = await loop.run_in_executor(thread, etcd.identify)
                if attempts and not self.has_etcd_leader:
                    log.info(
                        "this host loses packets, so its etcd member has handed over the leadership"
                    )
                    attempts, paused_until_ms = 0, now_ms() + TRANSFER_PAUSE_MS
                elif self.has_etcd_leader and self.has_own_loss() and now_ms() >= paused_until_ms:
                    attempts += 1
                    await loop.run_in_executor(thread, _transfer_leadership, etcd, attempts)


def _transfer_leadership(etcd: Etcd, attempt: int) -> None:
    """Transfer etcd's leadership to another member. Each `attempt` chooses the next member, because one may be
    down."""
    if others := etcd.other_members():
        etcd.move_leader(others[attempt % len(others)])
