"""Leader election: one master leads, and the others know when it doesn't any more.

The leading master has a key in etcd that is bound to a lease of two seconds. It renews the lease
all the time, in a thread of its own, so that nothing delays that. A renewal waits for etcd's disks, though. So a
master that finds those slow takes a longer lease, or the masters would lose theirs one after the other.

If the lease isn't renewed, etcd deletes the key, and another master may create its own. The old master can't ask etcd
about that, because etcd may be what it lost. So it counts the time itself, from before each renewal was sent: by its
own clock, its leadership ends before etcd's lease does.

It also lets its lease end if a standby reaches more slaves (quarkparsec/root/failover/leader_transfer.py).
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Final, Self, TypeVar

from cluster.limits import ETCD_ATTEMPT_MS, LEASE_RENEWAL_MS
from cluster.master.etcd import Access, Etcd, delete, get, put, was_created
from cluster.master.etcd_log import Claim, Deposed
from cluster.runtime.driver import awake_or_asleep_ms, now_ms
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.root.failover.leader_transfer import (
    REACH,
    TRANSFEREE,
    LeaderTransfer,
    Reach,
    Transferee,
)

LEASE_S: Final = 2
"""etcd forgets a master that hasn't renewed its lease for this long. The least that etcd grants by default."""

SLOW_WRITE_MS: Final = 300
"""If etcd needs longer for each of two writes in a row, its disks are too slow for the usual lease."""

SLOW_LEASES: Final = 5
"""On such disks, a lease is as long as so many usual ones. A master's failover takes that much longer."""

_MARGIN_MS: Final = 100
"""A master stops this much before its lease ends, in case its clock is slower than etcd's."""


class LeaderLease:
    """One master's attempt to lead, used by one thread. Any thread may ask how long it lasts."""

    def __init__(self, etcd: Etcd, leader_key: str, name: str, now_ms: Callable[[], int]) -> None:
        """`now_ms` must go on while the machine is suspended."""
        self._etcd: Final = etcd
        self._leader_key: Final = leader_key
        self._name: Final = name
        self._now_ms: Final = now_ms
        self._id = ""
        self._revision = 0
        self.renewed_ms = 0
        """When the last successful renewal was sent."""
        self._until_ms = 0
        self._shown: bytes | None = b""
        """The reach that etcd has; None if nobody knows."""

    @property
    def claim(self) -> Claim:
        """What this master's transactions depend on."""
        return Claim(self._revision, self.left_ms)

    def left_ms(self) -> int:
        """For how long no other master can lead."""
        return max(0, self._until_ms - self._now_ms())

    def end(self) -> None:
        """Stop leading, before etcd knows."""
        self._until_ms = 0

    def win(self, *, is_overdue: bool = False) -> bool:
        """Create the leader key. Returns False if another master has one. Raises Unavailable.

        `is_overdue`: no master has succeeded for a while. Only then may slow writes lead to a longer lease.
        """
        leases_s = (LEASE_S, LEASE_S, SLOW_LEASES * LEASE_S) if is_overdue else (LEASE_S,)
        for lease_s in leases_s:
            began_ms = self._now_ms()
            self._id = self._etcd.request("lease/grant", {"TTL": lease_s}, self._etcd.patience_ms)[
                "ID"
            ]
            if self._now_ms() - began_ms <= SLOW_WRITE_MS:
                break
        mine = put(self._leader_key, self._name.encode(), self._id)
        _, read = self._etcd.commit(
            [was_created(self._leader_key, 0)],
            [mine, get(self._leader_key)],
            [get(self._leader_key)],
            lease_s * 1000,
        )
        (leader,) = read[-1]
        self._revision = leader.created
        self._set_end(began_ms, lease_s)
        return leader.lease == self._id

    def renew(self) -> None:
        """Make the lease last longer. Raises Deposed if it has ended, or if nobody knows."""
        began_ms = self._now_ms()
        try:
            answer = self._etcd.request("lease/keepalive", {"ID": self._id}, self.left_ms())
        except Unavailable as error:
            raise Deposed(f"the lease of this master couldn't be renewed: {error}") from error
        left_s = int(answer.get("TTL", 0))
        if not left_s:
            raise Deposed("the lease of this master has ended")
        self._set_end(began_ms, left_s)

    def show(self, reach: Reach | None) -> Transferee | None:
        """Show this master's reach, or none. Returns the standby that asks to lead, if etcd tells that at once.

        This asks etcd even if there is nothing to show. A leader of etcd whose disk hangs still renews leases,
        although the other members have replaced it. It can't answer a read, so the client then turns to another.
        """
        key, value = self._leader_key + REACH, reach.encode() if reach else b""
        change = put(key, value, self._id) if value else delete(key, key + "~")
        operations = [
            *([] if value == self._shown else [change]),
            get(self._leader_key + TRANSFEREE),
        ]
        leads, self._shown = was_created(self._leader_key, self._revision), None
        try:
            is_done, read = self._etcd.commit([leads], operations, [], ETCD_ATTEMPT_MS)
        except Unavailable:
            return None
        self._shown = value
        return Transferee.decode(read[-1][0].value) if reach and is_done and read[-1] else None

    def revoke(self) -> None:
        """Let another master lead at once."""
        self.end()
        if self._id:
            with contextlib.suppress(Unavailable, Rejected):
                self._etcd.request("lease/revoke", {"ID": self._id}, ETCD_ATTEMPT_MS)

    def _set_end(self, began_ms: int, left_s: int) -> None:
        self.renewed_ms = began_ms
        self._until_ms = began_ms + left_s * 1000 - _MARGIN_MS


Result = TypeVar("Result")


class Leadership:
    """A lease that is renewed."""

    def __init__(self, access: Access, leader_key: str, name: str) -> None:
        self._etcd: Final = Etcd(access)
        self._lease: Final = LeaderLease(self._etcd, leader_key, name, awake_or_asleep_ms)
        self._thread: Final = ThreadPoolExecutor(1, "lease")

    @classmethod
    async def win(
        cls, access: Access, leader_key: str, name: str, *, is_overdue: bool = False
    ) -> Self | None:
        """Become the leading master, or return None if another one leads. Raises Unavailable."""
        leadership = cls(access, leader_key, name)
        is_won = False
        try:
            # On a busy machine, the handshake and the login would use up much of the lease.
            await leadership._do(
                partial(leadership._etcd.read, [get(leader_key)], leadership._etcd.patience_ms)
            )
            is_won = await leadership._do(partial(leadership._lease.win, is_overdue=is_overdue))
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

    async def renew(self) -> None:
        """Renew the lease once. Raises Deposed."""
        try:
            async with asyncio.timeout(self.left_ms() / 1000):
                await self._do(self._lease.renew)
        except TimeoutError as error:
            raise Deposed("the lease of this master couldn't be renewed in time") from error

    async def keep(self, transfer: LeaderTransfer, shown: Callable[[], Reach | None]) -> None:
        """Renew the lease until the leadership is lost or given away, then raise Deposed.

        `shown` tells what this master shows of its reach.
        """
        transfer.begin(now_ms())
        while True:
            due_ms = self._lease.renewed_ms + LEASE_RENEWAL_MS
            await asyncio.sleep((due_ms - awake_or_asleep_ms()) / 1000)
            await self.renew()
            transferee = await self._do(partial(self._lease.show, shown()))
            if transferee and transfer.gives_way(now_ms(), shown(), transferee):
                await asyncio.sleep(self.left_ms() / 1000)  # no other master could lead meanwhile
                raise Deposed(f"{transferee.name} has a better network")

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
