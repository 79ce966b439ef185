"""Leader election with a lease in etcd: at most one master leads, and the others notice when it stops.

The leading master has a key in etcd that is bound to a lease of two seconds. It renews the lease
all the time, in a thread of its own, so that nothing delays that.

A renewal writes nothing, but etcd first applies what it has committed, and that waits for two syncs of its database.
So slow disks end such a lease. A master that finds etcd slow when it takes over binds its key to a long lease, and
moves it to a usual one once etcd is quick again.

If the lease isn't renewed, etcd deletes the key, and another master may create its own. The old master can't ask etcd
about that, because etcd may be what it lost. So it counts the time itself, from before each renewal was sent: by its
own clock, its leadership ends before etcd's lease does.

It also lets its lease end if a standby reaches more slaves (quarkparsec/root/failover/leader_transfer.py).
"""

import asyncio
import contextlib
import logging
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Final, NamedTuple, Self

from cluster.limits import ETCD_ATTEMPT_MS, LEASE_RENEWAL_MS
from cluster.master.consensus.etcd_client import (
    SLOWEST_ANSWER_S,
    Access,
    Etcd,
    delete,
    get,
    put,
    was_created,
)
from cluster.master.consensus.etcd_log import Claim, Deposed
from cluster.runtime.driver import boot_time_ms, now_ms
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.root.failover.leader_transfer import (
    REACH,
    TRANSFEREE,
    LeaderTransfer,
    Reach,
    Transferee,
)

LEASE_S: Final = 2
"""etcd deletes the leader key if its lease isn't renewed for this long. It is etcd's minimum by default."""

SLOW_MS: Final = 300
"""An answer of etcd that takes longer is slow. A usual lease has to last for two renewals and a read, which is too
short once a sync takes about this long."""

SLOW_LEASES: Final = 10
"""A long lease lasts for so many usual ones: enough for a takeover, or an election in etcd, if a sync takes 1 s."""

STEADY_MS: Final = 20_000
"""A lease stays long until etcd has been quick for this time, because the next slow spell may cost a failover."""

GRACE_MS: Final = 500
"""A master whose lease has run out answers nobody, but waits this long for etcd before it steps down. etcd may be
electing a leader, which prolongs all leases. It looks for ended leases only this often, so this costs little."""

_MARGIN_MS: Final = 100
"""A master stops this much before its lease ends, in case its clock is slower than etcd's."""

log = logging.getLogger("master")


class _Grant(NamedTuple):
    """A granted lease, with the time of its request and the latency of the grant."""

    id: str
    lease_s: int
    began_ms: int
    taken_ms: int


class LeaderLease:
    """The lease and leader key of one attempt to lead. One thread uses it, but any thread may read the remaining
    time.
    """

    def __init__(self, etcd: Etcd, leader_key: str, name: str, now_ms: Callable[[], int]) -> None:
        """`now_ms` must keep counting while the machine is suspended."""
        self._etcd: Final = etcd
        self._leader_key: Final = leader_key
        self._name: Final = name
        self._now_ms: Final = now_ms
        self._id = ""
        self._revision = 0
        self.is_long = False
        self._slow_ms = 0
        """When the last slow answer came."""
        self.renewed_ms = 0
        """When the last successful renewal was sent."""
        self._until_ms = 0
        """When the leadership ends by this master's clock; 0 unless it leads. It is always before the lease ends in
        etcd.
        """
        self._published_reach: bytes | None = b""
        """The encoded reach that is stored in etcd; None after a write with an unknown outcome."""

    @property
    def claim(self) -> Claim:
        """The fencing token for this master's transactions."""
        return Claim(self._revision, self.patience_ms)

    def left_ms(self) -> int:
        """Return how long it is certain that no other master can lead."""
        return max(0, self._until_ms - self._now_ms())

    def promise_ms(self) -> int:
        """Return how long a gateway may rely on this master. That never exceeds a usual lease, which `shorten`
        depends on.
        """
        return min(self.left_ms(), LEASE_S * 1000 - _MARGIN_MS)

    def patience_ms(self) -> int:
        """Return how long this master still waits for etcd. Its writes are fenced, so this may exceed the lease."""
        return max(0, self._until_ms + GRACE_MS - self._now_ms()) if self._until_ms else 0

    def end(self) -> None:
        """Stop leading locally. The lease in etcd stays until it expires or is revoked."""
        self._until_ms = 0

    def win(self) -> bool:
        """Create the leader key. Returns False if another master has one. Raises Unavailable."""
        self._id, lease_s, began_ms, _ = self._choose_lease()
        self.is_long = lease_s > LEASE_S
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
        """Renew the lease. Raises Deposed if it has ended, or if etcd doesn't answer in time."""
        began_ms = self._now_ms()
        try:
            answer = self._etcd.request("lease/keepalive", {"ID": self._id}, self.patience_ms())
        except Unavailable as error:
            raise Deposed(f"the lease of this master couldn't be renewed: {error}") from error
        left_s = int(answer.get("TTL", 0))
        if not left_s:
            raise Deposed("the lease of this master has ended")
        self._set_end(began_ms, left_s)

    def shorten(self) -> None:
        """Move the leader key from a long lease to a usual one, if etcd is quick again. Raises Deposed.

        The key keeps the revision that created it, so the claim stays the same.
        """
        if not self.is_long or self._now_ms() < self._slow_ms + STEADY_MS:
            return
        # While nothing is written, renewals are quick on any disk. A grant is a write.
        self._slow_ms = self._now_ms()
        try:
            usual = self._grant(LEASE_S, ETCD_ATTEMPT_MS)
        except Unavailable:
            return
        # Until the move is confirmed, the key may have either lease. So both must outlast every promise.
        now_ms = self._now_ms()
        if usual.taken_ms > SLOW_MS or self._until_ms < now_ms + 3 * LEASE_S * 1000:
            return
        self._set_end(now_ms, LEASE_S)
        self._id, self.is_long = usual.id, False
        self.renew()
        key, reach = self._leader_key, self._leader_key + REACH
        move = [put(key, self._name.encode(), self._id), delete(reach, reach + "~")]
        try:
            leads, _ = self._etcd.commit(
                [was_created(key, self._revision)], move, [], self.left_ms()
            )
        except Unavailable as error:
            raise Deposed(
                f"this master steps down, because etcd didn't renew its long lease as a short one: {error}"
            ) from error
        if not leads:
            raise Deposed("another master leads")
        self._published_reach = b""
        log.info("etcd's latency is normal again, so this master's lease is %d s", LEASE_S)

    def show(self, reach: Reach | None) -> Transferee | None:
        """Publish this master's `reach`, or delete it if None. Return the standby that requests the leadership, if
        any.

        This queries etcd even if there is nothing to publish. A leader of etcd whose disk hangs still renews leases,
        although the other members have replaced it. It can't answer a read, so the client then turns to another.
        """
        key, value = self._leader_key + REACH, reach.encode() if reach else b""
        change = put(key, value, self._id) if value else delete(key, key + "~")
        operations = [
            *([] if value == self._published_reach else [change]),
            get(self._leader_key + TRANSFEREE),
        ]
        if value != self._published_reach:
            self._published_reach = None
        leads = was_created(self._leader_key, self._revision)
        began_ms, timeout_ms = self._now_ms(), max(ETCD_ATTEMPT_MS, self.left_ms() // 4)
        try:
            is_done, read = self._etcd.commit([leads], operations, [], timeout_ms)
        except Unavailable:
            return None
        finally:
            self._record_latency(began_ms)
        self._published_reach = value
        return Transferee.decode(read[-1][0].value) if reach and is_done and read[-1] else None

    def revoke(self) -> None:
        """Revoke the lease, so that another master can lead at once."""
        self.end()
        self.is_long = False
        if self._id:
            with contextlib.suppress(Unavailable, Rejected):
                self._etcd.request("lease/revoke", {"ID": self._id}, ETCD_ATTEMPT_MS)

    def _choose_lease(self) -> _Grant:
        """Return a usual lease, unless etcd is slow to grant two. The other one ends unused. Raises Unavailable.

        The long one comes first, so that the slowest disks have to write only one.
        """
        # A grant that is sent again begins anew, so this waits for the member that has just answered a read.
        self._etcd.expect(SLOWEST_ANSWER_S)
        long = self._grant(SLOW_LEASES * LEASE_S, self._etcd.patience_ms)
        if long.taken_ms >= LEASE_S * 1000:
            return long
        usual = self._grant(LEASE_S, self._etcd.patience_ms)
        if min(long.taken_ms, usual.taken_ms) > SLOW_MS:
            return long
        self._etcd.expect(usual.taken_ms / 1000)
        return usual

    def _grant(self, lease_s: int, timeout_ms: float) -> _Grant:
        began_ms = self._now_ms()
        answer = self._etcd.request("lease/grant", {"TTL": lease_s}, timeout_ms)
        return _Grant(answer["ID"], lease_s, began_ms, self._now_ms() - began_ms)

    def _record_latency(self, began_ms: int) -> None:
        if self._now_ms() - began_ms > SLOW_MS:
            self._slow_ms = self._now_ms()

    def _set_end(self, began_ms: int, left_s: int) -> None:
        self._record_latency(began_ms)
        self.renewed_ms = began_ms
        self._until_ms = began_ms + left_s * 1000 - _MARGIN_MS


class Leadership:
    """The asynchronous interface of a `LeaderLease`, which it renews in a thread of its own."""

    def __init__(self, access: Access, leader_key: str, name: str) -> None:
        self._etcd: Final = Etcd(access)
        self._lease: Final = LeaderLease(self._etcd, leader_key, name, boot_time_ms)
        self._thread: Final = ThreadPoolExecutor(1, "lease")

    @classmethod
    async def win(cls, access: Access, leader_key: str, name: str) -> Self | None:
        """Become the leading master, or return None if another one leads. Raises Unavailable."""
        leadership = cls(access, leader_key, name)
        is_won = False
        try:
            # On a busy machine, the handshake and the login would use up much of the lease.
            await leadership._in_thread(
                partial(leadership._etcd.read, [get(leader_key)], leadership._etcd.patience_ms)
            )
            is_won = await leadership._in_thread(leadership._lease.win)
        finally:
            if not is_won:
                await leadership.resign()
        if is_won and leadership.is_long:
            log.warning(
                "etcd is slow, so this master's lease is %d s, and so is its failover; check etcd's disks",
                SLOW_LEASES * LEASE_S,
            )
        return leadership if is_won else None

    @property
    def claim(self) -> Claim:
        """The fencing token for this master's transactions."""
        return self._lease.claim

    def left_ms(self) -> int:
        """Return how long it is certain that no other master can lead."""
        return self._lease.left_ms()

    def promise_ms(self) -> int:
        """Return how long a gateway may rely on this master."""
        return self._lease.promise_ms()

    @property
    def is_long(self) -> bool:
        """Whether the lease is one for slow disks."""
        return self._lease.is_long

    async def renew(self) -> None:
        """Renew the lease once. Raises Deposed."""
        try:
            async with asyncio.timeout(self._lease.patience_ms() / 1000):
                await self._in_thread(self._lease.renew)
        except TimeoutError as error:
            raise Deposed("the lease of this master couldn't be renewed in time") from error

    async def keep(self, transfer: LeaderTransfer, shown: Callable[[], Reach | None]) -> None:
        """Renew the lease until the leadership is lost or given away, then raise Deposed.

        `shown` returns the reach to publish, if any.
        """
        transfer.begin(now_ms())
        while True:
            due_ms = self._lease.renewed_ms + LEASE_RENEWAL_MS
            await asyncio.sleep((due_ms - boot_time_ms()) / 1000)
            await self.renew()
            await self._in_thread(self._lease.shorten)
            transferee = await self._in_thread(partial(self._lease.show, shown()))
            if transferee and transfer.yields_leadership(now_ms(), shown(), transferee):
                await asyncio.sleep(self.promise_ms() / 1000)  # nobody else could lead meanwhile
                raise Deposed(f"{transferee.name} has a better network")

    async def resign(self) -> None:
        """Revoke the lease, and close. Only call this before any gateway was answered, because gateways rely on the
        lease.
        """
        self._lease.end()
        await self._in_thread(self._lease.revoke)
        self.close()

    def close(self) -> None:
        """Stop leading. A usual lease ends by itself, and a long one is revoked once no gateway relies on it."""
        self._lease.end()
        if self.is_long:
            self._thread.submit(time.sleep, LEASE_S)
            self._thread.submit(self._lease.revoke)
        self._thread.submit(self._etcd.close)
        self._thread.shutdown(wait=False)

    async def _in_thread[Result](self, work: Callable[[], Result]) -> Result:
        return await asyncio.get_running_loop().run_in_executor(self._thread, work)
