"""Leader election: one master leads, and the others know when it doesn't any more.

The leading master has a key in etcd that is bound to a lease of two seconds (cluster/master/lease.py). It renews the
lease all the time, in a thread of its own, so that nothing delays that.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Final, Self, TypeVar

from cluster.driver import awake_or_asleep_ms
from cluster.limits import LEASE_RENEWAL_MS
from cluster.master.etcd import Access, Etcd
from cluster.master.etcd_log import Claim, Deposed
from cluster.master.lease import LeaderLease

Result = TypeVar("Result")


class Leadership:
    """A lease that is renewed."""

    def __init__(self, access: Access, leader_key: str, name: str) -> None:
        self._etcd: Final = Etcd(access)
        self._lease: Final = LeaderLease(self._etcd, leader_key, name, awake_or_asleep_ms)
        self._thread: Final = ThreadPoolExecutor(1, "lease")

    @classmethod
    async def win(cls, access: Access, leader_key: str, name: str) -> Self | None:
        """Become the leading master, or return None if another one leads. Raises Unavailable."""
        leadership = cls(access, leader_key, name)
        is_won = False
        try:
            is_won = await leadership._do(leadership._lease.win)
        finally:
            if not is_won:
                await leadership.resign()
        return leadership if is_won else None

    @property
    def claim(self) -> Claim:
        """What this master's transactions depend on."""
        return self._lease.claim

    def left_ms(self) -> int:
        """For how long no other master can lead."""
        return self._lease.left_ms()

    async def keep(self) -> None:
        """Renew the lease until the leadership is lost, then raise Deposed."""
        while True:
            await asyncio.sleep(min(LEASE_RENEWAL_MS, self.left_ms()) / 1000)
            try:
                async with asyncio.timeout(self.left_ms() / 1000):
                    await self._do(self._lease.renew)
            except TimeoutError as error:
                raise Deposed("the lease of this master couldn't be renewed in time") from error

    async def resign(self) -> None:
        """Let another master lead at once. Only for one that hasn't answered any gateway: they rely on its lease."""
        self._lease.end()
        await self._do(self._lease.revoke)
        self.close()

    def close(self) -> None:
        """Stop leading. The lease ends by itself."""
        self._lease.end()
        self._thread.submit(self._etcd.close)
        self._thread.shutdown(wait=False)

    async def _do(self, work: Callable[[], Result]) -> Result:
        return await asyncio.get_running_loop().run_in_executor(self._thread, work)
