"""Follows the leading master: a gateway's view of the root chain's head, the topology, and current problems.

The gateway caches recent root blocks, and asks the master for older ones. It treats its head as the latest block only
while its master's lease holds (cluster/bus/lease_tracker.py).

Reads are monotonic across gateways. A client may get a receipt from one gateway process, and then ask another that
hasn't received the block yet. Processes that serve one port publish their heads on a scoreboard, and a request first
waits for the highest one there. If there are gateways with other ports, or this process has just been paused, a
request first waits for the next renewal of the lease.
"""

import asyncio
import contextlib
import logging
from collections.abc import Callable, Collection, Iterable, Sequence
from typing import Final, NamedTuple

from msgspec.structs import replace

from cluster.bus.address_book import Place
from cluster.bus.connection import Connection, Credentials
from cluster.bus.lease_tracker import LeaseTracker
from cluster.bus.maintenance_report import send_maintenance_report
from cluster.bus.masters import LeadingMaster
from cluster.disk.monitor import disk_monitor
from cluster.gateway.port.scoreboard import Scoreboard
from cluster.limits import MASTER_RESTART_MS, ROOT_BLOCK_CACHE_MAX
from cluster.runtime.driver import boot_time_ms, now_ms
from quarkparsec.chain.block import RootBlock
from quarkparsec.errors import InvalidInput, Unavailable, answer_of
from quarkparsec.jsonrpc.gateway.resubmission import recovered_shards
from quarkparsec.limits import SUCCESSOR_POLL_MS
from quarkparsec.primitives.cache import Cache
from quarkparsec.root.health import NOBODY
from quarkparsec.root.topology import Topology
from quarkparsec.types import Epoch, Hash32, ShardId
from quarkparsec.wire.copies import ReadRootHashes, RootHashes
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.health import (
    ClusterHealth,
    Measurement,
    Measurements,
    ReadMeasurements,
    Upkeep,
)
from quarkparsec.wire.network import NetworkStatus
from quarkparsec.wire.operations import PoolsCleared
from quarkparsec.wire.queries import Encoded, Nothing
from quarkparsec.wire.root_queries import (
    Follow,
    Hurry,
    ReadRootBlock,
    RemovedLogs,
    RootCommitted,
    TopologyChanged,
    TroubleChanged,
    WentBack,
)

log = logging.getLogger("root")

_CHECKED_MS: Final = 5
"""How long a check of the lease serves further requests. It takes longer than the cheapest of them."""

_LEADERLESS: Final = (
    "no master leads the chain at present; "
    "if that lasts, start the masters and the etcd members that are down, and check their disks"
)


class RootNotices(NamedTuple):
    """The callbacks through which a `RootTracker` passes on its master's notices."""

    on_block: Callable[[RootBlock], None] = lambda _: None
    on_topology: Callable[[Topology], None] = lambda _: None
    on_return: Callable[[list[ShardId]], None] = lambda _: None
    """Gets the shards that have recovered, and take part in the epochs again."""
    on_rewind: Callable[[RootBlock, Sequence[RemovedLogs]], None] = lambda *_: None
    """Gets the new head and the removed logs, after a development chain has been rewound."""
    on_new_role: Callable[[], None] = lambda: None
    on_cleared: Callable[[PoolsCleared], None] = lambda _: None


class RootTracker:
    """Follows the leading master; a `MasterHandler`."""

    def __init__(
        self,
        masters: Collection[Place],
        credentials: Credentials,
        notices: RootNotices,
        *,
        measure: Callable[[], Iterable[Measurement]] = tuple,
        scoreboard: Scoreboard | None = None,
        expects_other_gateways: bool = False,
    ) -> None:
        """`measure` returns this gateway's metrics, which the master passes on to the others. There is a `scoreboard`
        if other processes serve the same port. `expects_other_gateways`: the configuration has other ports.
        """
        self._notices: Final = notices
        self._measure: Final = measure
        self._expects_other_gateways: Final = expects_other_gateways
        self.scoreboard: Final = scoreboard
        self._masters: Final = masters
        self._credentials: Final = credentials
        self._connection: Connection | None = None
        self.master = ""
        """The name of the last master that led."""
        self._following: asyncio.Task[None] | None = None
        """The task that subscribes to the master's notices and renews the lease. asyncio keeps only a weak reference.
        """
        self._trouble = TroubleChanged("", {})
        self._unavailable_shards: Collection[ShardId] | None = None
        """The unavailable shards in the master's last report; None if it hasn't reported on this connection."""
        self.network = NetworkStatus()
        """The cluster's role and sources, according to the master's last report."""
        self._cluster_health = NOBODY
        self._upkeep = Upkeep()
        self._is_connected: Final = asyncio.Event()
        self._lease: Final = LeaseTracker(has_single_master=len(masters) == 1)
        self._head: RootBlock | None = None
        """The latest block received. Its number only falls when a development chain is rewound."""
        self._checked_until_ms = 0.0
        """Until when the last check of the lease counts."""
        self._has_new_head = asyncio.Event()
        """Set and replaced for each new head."""
        self._overdue_block = 0
        """The highest block of another process for which this one has timed out, or 0. While the head is below it,
        requests fail instead of waiting.
        """
        self.first_kept = Epoch(0)
        """The oldest block that isn't pruned."""
        self.backlog_ms = 0
        """How much longer than usual the master plans the next epoch to take, because of a backlog."""
        self._lingers = False
        """Whether the master delays the next epoch, because it knows of no waiting client."""
        self._by_number: Cache[int, RootBlock] = Cache(ROOT_BLOCK_CACHE_MAX)
        self._by_hash: Cache[Hash32, RootBlock] = Cache(ROOT_BLOCK_CACHE_MAX)
        self.cluster_changed: Final = asyncio.Event()
        """Set when the reported problems, the topology or the cluster's role change."""
        self.received_ms: Final[Cache[Epoch, int]] = Cache(ROOT_BLOCK_CACHE_MAX)
        """When each recent block arrived. The first one is left out, because it may be old."""

    @property
    def cluster_health(self) -> ClusterHealth:
        """The master's last report on all processes, with this process's own, newer maintenance report."""
        own = self._credentials.me.name
        processes = [
            replace(process, upkeep=self._upkeep) if process.name == own else process
            for process in self._cluster_health.processes
        ]
        return replace(self._cluster_health, processes=processes)

    def report(self, upkeep: Upkeep) -> None:
        """Send the master this process's maintenance report, `upkeep`."""
        self._upkeep = upkeep
        send_maintenance_report(self._connection, upkeep)

    async def run(self) -> None:
        """Stay connected to the leading master until the task is cancelled."""
        watching = asyncio.create_task(self._lease.watch_for_pauses())
        try:
            await LeadingMaster(self).follow(self._masters, self._credentials)
        finally:
            watching.cancel()
            if self._following is not None:
                self._following.cancel()

    def check_head_known(self) -> None:
        """Raise Unavailable if a master may have committed blocks that this gateway hasn't received."""
        if not self._lease.holds():
            raise Unavailable(
                "the master can't be reached, so the chain's latest block isn't known"
                if len(self._masters) == 1
                else "no master leads the chain at present, so its latest block isn't known"
            )
        if self._overdue_block and self._is_after_head(self._overdue_block):
            raise Unavailable(
                f"this gateway hasn't received block {self._overdue_block} from the master yet"
            )

    def is_head_known(self) -> bool:
        """Return whether `until_head_known` would return at once."""
        if (time_ms := boot_time_ms()) >= self._checked_until_ms:
            if self._has_other_gateways() or not self._lease.holds() or self._lease.is_outdated:
                return False
            self._checked_until_ms = min(time_ms + _CHECKED_MS, self._lease.end_ms)
        return self.scoreboard is None or not self._is_after_head(self.scoreboard.head)

    async def until_head_known(self) -> None:
        """Wait until the head is known to be the latest block. After a timeout, later calls return at once until it
        is.
        """
        if self._has_other_gateways() or not self._lease.holds() or self._lease.is_outdated:
            await self.refresh()
        if self.scoreboard is not None and self._is_after_head(shown := self.scoreboard.head):
            await self._catch_up(shown)

    def head(self) -> RootBlock:
        """Return the last root block received. Raises Unavailable before the first connection."""
        if self._head is None:
            # A single master can't start on a faulty disk, which its first gateway watches.
            raise Unavailable(
                disk_monitor.state.fault or "the gateway has not reached the master yet"
            )
        return self._head

    @property
    def knows_head(self) -> bool:
        """Whether a head has been received, and the master's lease holds."""
        return self._head is not None and self._lease.holds()

    def has_just_resumed(self) -> bool:
        """Return whether this process was paused until a moment ago, so that its peers may have disconnected it."""
        return self._lease.has_just_resumed

    async def refresh(self) -> None:
        """Wait until all blocks that the master has committed by now have arrived, unless it has long been silent."""
        await self._lease.until_renewed()

    @property
    def is_connected(self) -> bool:
        return self._connection is not None

    @property
    def trouble(self) -> TroubleChanged:
        """What stops the chain or some of its shards, according to the master's last report."""
        if self._trouble.chain or (self.is_connected and self._lease.holds()):
            return self._trouble
        reason = "the master can't be reached" if len(self._masters) == 1 else _LEADERLESS
        return TroubleChanged(disk_monitor.state.fault or reason, self._trouble.shards)

    @property
    def has_lagging_shards(self) -> bool:
        """Whether the master's last report names shards that take no part in the epochs."""
        return bool(self._trouble.shards)

    async def by_number(self, number: Epoch, *, or_earlier: bool = False) -> RootBlock | None:
        """Return root block `number`, or None if it doesn't exist yet. If it is pruned, raise PrunedHistory, or with
        `or_earlier` return an earlier one.
        """
        found = self._by_number.get(number)
        if found is not None or number > self.head().number:
            return found
        return await self._fetch(ReadRootBlock(number, b"", or_earlier))

    def cached(self, number: Epoch) -> RootBlock | None:
        """Return root block `number` if it is cached. The master isn't asked."""
        return self._by_number.get(number)

    def has_seen(self, block_hash: Hash32) -> bool:
        """Return whether `block_hash` is that of a cached block up to the head. The master isn't asked."""
        found = self._by_hash.get(block_hash)
        return found is not None and not self._is_after_head(found.number)

    async def by_hash(self, block_hash: Hash32) -> RootBlock | None:
        """Return the root block with `block_hash`, or None if the master knows none."""
        found = self._by_hash.get(block_hash)
        return found or await self._fetch(ReadRootBlock(None, block_hash))

    async def hash_of(self, number: Epoch) -> Hash32:
        """Return the hash of the committed block `number`, which may be pruned. Raises Unavailable."""
        return (await self.hashes(number, number))[0]

    async def hashes(self, first: Epoch, last: Epoch) -> list[Hash32]:
        """Return the hashes of the committed blocks `first` … `last`. Raises Unavailable."""
        hashes: list[Hash32] = []
        while (number := first + len(hashes)) <= last:
            if (found := self._by_number.get(number)) is not None:
                hashes.append(found.hash)
                continue
            answer = await self.request(ReadRootHashes(number, last))
            if not isinstance(answer, RootHashes) or not answer.hashes:
                raise Unavailable(f"the hash of block {number} isn't available")
            hashes += map(Hash32, answer.hashes)
        return hashes

    async def request(self, query: Message) -> Message:
        """Send the master a read-only `query`, and return its answer. After a failover, retry with the new leader.

        Raises the master's error, or Unavailable if no master leads for too long.
        """
        deadline_ms = boot_time_ms() + MASTER_RESTART_MS
        while True:
            master = await self._leader_connection()
            try:
                return await master.request(query)
            except Unavailable:
                still_leads = self._lease.holds() and not master.lost.is_set()
                if still_leads or boot_time_ms() > deadline_ms:
                    raise
            await asyncio.sleep(SUCCESSOR_POLL_MS / 1000)

    def hurry(self) -> None:
        """Ask the master to stop delaying the next epoch, because a client may be waiting for it."""
        if self._lingers and self._connection is not None:
            self._lingers = False
            self._connection.notify(Hurry())

    async def order(self, order: Message) -> Message:
        """Send the master an `order`, once, and return its answer. It may have taken effect even if this raises
        Unavailable.
        """
        return await (await self._leader_connection()).request(order)

    # --- what the bus calls

    def met(self, master: Connection) -> None:
        self._connection, self.master = master, master.peer.name
        self._is_connected.set()
        self._lease.meet(master)
        if self._following is not None:
            self._following.cancel()
        self._following = asyncio.get_running_loop().create_task(self._follow(master))

    async def handle(self, connection: Connection, message: Message) -> Message:
        if isinstance(message, ReadMeasurements):
            return Measurements(list(self._measure()))
        raise InvalidInput(f"a gateway doesn't answer {type(message).__name__}")

    def notice(self, connection: Connection, message: Message) -> None:
        self.apply_notice(message)

    def apply_notice(self, message: Message) -> None:
        """Update this view from the master's notice `message`, and call the callbacks."""
        if isinstance(message, RootCommitted):
            self.first_kept, self.backlog_ms = (Epoch(message.first_kept), message.backlog_ms)
            self._lingers = message.lingers
            self._advance_head(self._new_head(message.block))
        elif isinstance(message, WentBack):
            self._rewind(self._new_head(message.block), message.removed)
        elif isinstance(message, TopologyChanged):
            self._notices.on_topology(Topology.decode(message.topology))
            self.cluster_changed.set()
        elif isinstance(message, TroubleChanged):
            self._record_trouble(message)
            self.cluster_changed.set()
        elif isinstance(message, ClusterHealth):
            self._cluster_health = message
        elif isinstance(message, PoolsCleared):
            self._notices.on_cleared(message)
        elif isinstance(message, NetworkStatus):
            before, self.network = self.network, message
            if before.follows != message.follows:
                self.cluster_changed.set()
                self._notices.on_new_role()

    def lost(self, master: Connection) -> None:
        self._connection = self._unavailable_shards = None
        self._is_connected.clear()

    # --- internals

    async def _leader_connection(self) -> Connection:
        """Return the connection to the leading master, waiting up to MASTER_RESTART_MS for one. Raises
        Unavailable.
        """
        try:
            async with asyncio.timeout(MASTER_RESTART_MS / 1000):
                while self._connection is None:
                    await self._is_connected.wait()
                return self._connection
        except TimeoutError as error:
            raise Unavailable("the master can't be reached") from error

    def _has_other_gateways(self) -> bool:
        """Return whether a gateway with another port exists, which may have received a block first."""
        own_processes = 1 if self.scoreboard is None else self.scoreboard.processes
        return self._expects_other_gateways or self._lease.gateways > own_processes

    def _is_after_head(self, number: int) -> bool:
        """Return whether block `number` is after this process's head."""
        return number > (0 if self._head is None else self._head.number)

    async def _catch_up(self, number: int) -> None:
        """Wait for block `number`, which another process has received, unless an earlier wait has already timed
        out.
        """
        if self._is_after_head(self._overdue_block):
            self._overdue_block = max(self._overdue_block, number)
            return
        try:
            async with asyncio.timeout(MASTER_RESTART_MS / 1000):
                while self._is_after_head(number):
                    await self._has_new_head.wait()
        except TimeoutError:
            if self._lease.is_outdated:  # the timeout passed while this process was paused
                await self.refresh()
            self._overdue_block = max(self._overdue_block, number)

    async def _follow(self, master: Connection) -> None:
        """Subscribe to the notices of `master`, and then keep renewing the lease. So the head is known before a lease
        holds.

        A master refuses requests while etcd is late in renewing its own lease, and may then go on leading. Without
        the subscription, this gateway would call an old block the latest for good.
        """
        while not master.lost.is_set():
            with contextlib.suppress(Unavailable):
                await master.request(Follow())
                break
            await asyncio.sleep(SUCCESSOR_POLL_MS / 1000)
        await self._lease.poll_lease(master)

    def _new_head(self, encoded: bytes) -> RootBlock:
        return RootBlock.decode(encoded)

    def _advance_head(self, block: RootBlock) -> None:
        """Cache a committed `block`, and make it the head if it is newer."""
        self._cache(block)
        if self._head is None or block.number > self._head.number:
            if self._head is not None:
                self.received_ms.put(block.number, now_ms())
            self._head = block
            if self.scoreboard is not None:
                self.scoreboard.publish_head(block.number)
                self._has_new_head.set()
                self._has_new_head = asyncio.Event()
            self._notices.on_block(block)

    def _rewind(self, block: RootBlock, removed: Sequence[RemovedLogs]) -> None:
        """Rewind to `block`. The caches are replaced, so that answers in flight end up in the old ones."""
        undone = range(block.number + 1, self._head.number + 1 if self._head else 0)
        is_near = self._head is not None and len(undone) <= ROOT_BLOCK_CACHE_MAX
        self._by_number = self._by_number.copy() if is_near else Cache(ROOT_BLOCK_CACHE_MAX)
        for number in undone if is_near else ():
            self._by_number.pop(Epoch(number))
        self._by_hash = Cache(ROOT_BLOCK_CACHE_MAX)
        self._head = block
        self._cache(block)
        self._notices.on_rewind(block, removed)

    def _record_trouble(self, message: TroubleChanged) -> None:
        """Record the master's report of problems, and announce the shards that have recovered."""
        before, self._trouble, self._unavailable_shards = (
            self._unavailable_shards,
            message,
            message.shards,
        )
        returned = recovered_shards(before, message.shards, self.head().shard_count)
        if returned:
            self._notices.on_return(returned)

    def _cache(self, block: RootBlock) -> None:
        self._by_number.put(block.number, block)
        self._by_hash.put(block.hash, block)

    async def _fetch(self, query: ReadRootBlock) -> RootBlock | None:
        """Read a root block from the master, and cache it. Return None if there is none."""
        by_number, by_hash = self._by_number, self._by_hash
        answer = await self.request(query)
        if isinstance(answer, Nothing):
            return None
        answer = answer_of("the master", answer, Encoded)
        block = RootBlock.decode(answer.value)
        by_number.put(block.number, block)
        by_hash.put(block.hash, block)
        return block
