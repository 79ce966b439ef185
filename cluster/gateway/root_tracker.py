"""What the leading master tells a gateway: root blocks, the topology, and current problems.

The gateway caches recent root blocks, and asks the master for older ones.

It calls a block the latest only while its master's lease holds (cluster/bus/lease_tracker.py).

A client may get a receipt from one gateway process, and then ask another that hasn't heard of the block yet.
Processes that serve one port note their heads on a scoreboard, and a request first waits for the highest one there.
If there are gateways with other ports, a request first waits for the master's next answer. So it does after
this process has stood still.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import Callable, Collection, Iterable, Sequence
from typing import Final, NamedTuple

from msgspec.structs import replace

from cluster.bus.address_book import Place
from cluster.bus.connection import Connection, Credentials
from cluster.bus.lease_tracker import LeaseTracker
from cluster.bus.masters import LeadingMaster
from cluster.bus.upkeep import tell_upkeep
from cluster.disk.monitor import disk_monitor
from cluster.gateway.port.scoreboard import Scoreboard
from cluster.limits import MASTER_RESTART_MS, ROOT_BLOCK_CACHE_MAX
from cluster.runtime.driver import awake_or_asleep_ms, now_ms
from quarkparsec.chain.block import RootBlock
from quarkparsec.errors import InvalidInput, Unavailable, answer_of
from quarkparsec.jsonrpc.gateway.resubmission import that_returned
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

_LEADERLESS: Final = (
    "no master leads the chain at present; "
    "if that lasts, start the masters and the etcd members that are away, and check their disks"
)


class RootNotices(NamedTuple):
    """What a tracker calls when its master reports something."""

    on_block: Callable[[RootBlock], None] = lambda _: None
    on_topology: Callable[[Topology], None] = lambda _: None
    on_return: Callable[[list[ShardId]], None] = lambda _: None
    """Gets the shards that take part in the epochs again."""
    on_way_back: Callable[[RootBlock, Sequence[RemovedLogs]], None] = lambda *_: None
    """Gets the last block and the removed logs, if a development chain has gone back there."""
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
        """What asks the last master for notices and leases. asyncio itself doesn't keep its tasks."""
        self._trouble = TroubleChanged("", {})
        self._away: Collection[ShardId] | None = None
        """The shards that are away, if the master has said so since it was connected."""
        self.network = NetworkStatus()
        """The cluster's role and sources, according to the master's last report."""
        self._cluster_health = NOBODY
        self._upkeep = Upkeep()
        self._is_connected: Final = asyncio.Event()
        self._lease: Final = LeaseTracker(has_single_master=len(masters) == 1)
        self._head: RootBlock | None = None
        self._has_new_head = asyncio.Event()
        """Set and replaced for each new head."""
        self._missed = 0
        """A block that another process has, and for which this one has waited in vain."""
        self.first_kept = Epoch(0)
        """Earlier blocks are pruned."""
        self.backlog_ms = 0
        """By how much a backlog lengthens the epoch after the head."""
        self._lingers = False
        """Whether the master puts that epoch off, because it knows of nobody who waits."""
        self._by_number: Cache[int, RootBlock] = Cache(ROOT_BLOCK_CACHE_MAX)
        self._by_hash: Cache[Hash32, RootBlock] = Cache(ROOT_BLOCK_CACHE_MAX)
        self.upheaval: Final = asyncio.Event()
        """Set when the trouble or the topology changes."""
        self.heard_ms: Final[Cache[Epoch, int]] = Cache(ROOT_BLOCK_CACHE_MAX)
        """When the latest blocks arrived. The first one is left out, because it may be old."""

    @property
    def cluster_health(self) -> ClusterHealth:
        """Who is there, according to the master's last report. This process knows its own upkeep better."""
        own = self._credentials.me.name
        processes = [
            replace(process, upkeep=self._upkeep) if process.name == own else process
            for process in self._cluster_health.processes
        ]
        return replace(self._cluster_health, processes=processes)

    def report(self, upkeep: Upkeep) -> None:
        """Tell the master what an operator must look after here."""
        self._upkeep = upkeep
        tell_upkeep(self._connection, upkeep)

    async def run(self) -> None:
        """Stay connected to the leading master until the task is cancelled."""
        watching = asyncio.create_task(self._lease.watch_for_pauses())
        try:
            await LeadingMaster(self).follow(self._masters, self._credentials)
        finally:
            watching.cancel()
            if self._following is not None:
                self._following.cancel()

    def check_led(self) -> None:
        """Raise Unavailable if a master may have committed blocks that this gateway hasn't heard of."""
        if not self._lease.holds():
            raise Unavailable(
                "the master can't be reached, so the chain's latest block isn't known"
                if len(self._masters) == 1
                else "no master leads the chain at present, so its latest block isn't known"
            )
        if self._missed and self._lacks(self._missed):
            raise Unavailable(f"the master hasn't told this gateway of block {self._missed} yet")

    async def until_led(self) -> None:
        """Wait until the latest block is known. If it hasn't been for a while, don't wait any longer."""
        if self._has_other_gateways() or not self._lease.holds() or self._lease.is_outdated:
            await self.refresh()
        if self.scoreboard is not None and self._lacks(shown := self.scoreboard.head):
            await self._catch_up(shown)

    def head(self) -> RootBlock:
        """The last committed root block. Raises Unavailable before the first connection."""
        if self._head is None:
            # A single master shares this process, and can't begin on a faulty disk.
            raise Unavailable(
                disk_monitor.state.fault or "the gateway has not reached the master yet"
            )
        return self._head

    @property
    def knows_head(self) -> bool:
        """Whether a master that surely leads has named the latest block."""
        return self._head is not None and self._lease.holds()

    def has_just_resumed(self) -> bool:
        """Whether this process has stood still until a moment ago, so that its peers may have dropped it."""
        return self._lease.has_just_resumed

    async def refresh(self) -> None:
        """Hear of all blocks that the master has committed by now, unless none has answered for a while."""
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
        return TroubleChanged(reason, self._trouble.shards)

    async def by_number(self, number: Epoch, *, or_earlier: bool = False) -> RootBlock | None:
        """The root block of an epoch, or None if it doesn't exist yet. Raises PrunedHistory."""
        found = self._by_number.get(number)
        if found is not None or number > self.head().number:
            return found
        return await self._fetch(ReadRootBlock(number, b"", or_earlier))

    def has_seen(self, block_hash: Hash32) -> bool:
        """Whether the block with this hash is a recent one, up to the head. Nobody is asked."""
        found = self._by_hash.get(block_hash)
        return found is not None and not self._lacks(found.number)

    async def by_hash(self, block_hash: Hash32) -> RootBlock | None:
        """The root block with this hash."""
        found = self._by_hash.get(block_hash)
        return found or await self._fetch(ReadRootBlock(None, block_hash))

    async def hash_of(self, number: Epoch) -> Hash32:
        """The hash of a committed block, which may be pruned. Raises Unavailable."""
        return (await self.hashes(number, number))[0]

    async def hashes(self, first: Epoch, last: Epoch) -> list[Hash32]:
        """The hashes of the committed blocks first … last. Raises Unavailable."""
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
        """Ask the master something that changes nothing. If it ceases to lead meanwhile, ask the next one.

        Raises the master's error, or Unavailable if there is none for too long.
        """
        patience_ends_ms = awake_or_asleep_ms() + MASTER_RESTART_MS
        while True:
            master = await self._leading()
            try:
                return await master.request(query)
            except Unavailable:
                still_leads = self._lease.holds() and not master.lost.is_set()
                if still_leads or awake_or_asleep_ms() > patience_ends_ms:
                    raise
            await asyncio.sleep(SUCCESSOR_POLL_MS / 1000)

    def hurry(self) -> None:
        """Let the next epoch open without lingering, because a client may be waiting for it."""
        if self._lingers and self._connection is not None:
            self._lingers = False
            self._connection.notify(Hurry())

    async def order(self, order: Message) -> Message:
        """Let the master do something. It may have been done even if this raises Unavailable."""
        return await (await self._leading()).request(order)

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
        self.hear(message)

    def hear(self, message: Message) -> None:
        """Take a notice of the master."""
        if isinstance(message, RootCommitted):
            self.first_kept, self.backlog_ms = (Epoch(message.first_kept), message.backlog_ms)
            self._lingers = message.lingers
            self._take(self._new_head(message.block))
        elif isinstance(message, WentBack):
            self._go_back(self._new_head(message.block), message.removed)
        elif isinstance(message, TopologyChanged):
            self._notices.on_topology(Topology.decode(message.topology))
            self.upheaval.set()
        elif isinstance(message, TroubleChanged):
            self._take_trouble(message)
            self.upheaval.set()
        elif isinstance(message, ClusterHealth):
            self._cluster_health = message
        elif isinstance(message, PoolsCleared):
            self._notices.on_cleared(message)
        elif isinstance(message, NetworkStatus):
            before, self.network = self.network, message
            if before.follows != message.follows:
                self.upheaval.set()
                self._notices.on_new_role()

    def lost(self, master: Connection) -> None:
        self._connection = self._away = None
        self._is_connected.clear()

    # --- within

    async def _leading(self) -> Connection:
        """The leading master. Waits for a moment if it is restarting. Raises Unavailable."""
        try:
            async with asyncio.timeout(MASTER_RESTART_MS / 1000):
                while self._connection is None:
                    await self._is_connected.wait()
                return self._connection
        except TimeoutError as error:
            raise Unavailable("the master can't be reached") from error

    def _has_other_gateways(self) -> bool:
        """Whether a gateway with another port may have heard of a block first."""
        own_processes = 1 if self.scoreboard is None else self.scoreboard.processes
        return self._expects_other_gateways or self._lease.gateways > own_processes

    def _lacks(self, number: int) -> bool:
        return number > (0 if self._head is None else self._head.number)

    async def _catch_up(self, number: int) -> None:
        """Wait for a block that another process has heard of, unless an earlier one is already overdue."""
        if self._lacks(self._missed):
            self._missed = max(self._missed, number)
            return
        try:
            async with asyncio.timeout(MASTER_RESTART_MS / 1000):
                while self._lacks(number):
                    await self._has_new_head.wait()
        except TimeoutError:
            if self._lease.is_outdated:  # the time has passed while this process stood still
                await self.refresh()
            self._missed = max(self._missed, number)

    async def _follow(self, master: Connection) -> None:
        """Ask for all notices, and then for leases. In that order, the head is known before a lease holds."""
        with contextlib.suppress(Unavailable):
            await master.request(Follow())
        await self._lease.keep_asking(master)

    def _new_head(self, encoded: bytes) -> RootBlock:
        return RootBlock.decode(encoded)

    def _take(self, block: RootBlock) -> None:
        self._keep(block)
        if self._head is None or block.number > self._head.number:
            if self._head is not None:
                self.heard_ms.put(block.number, now_ms())
            self._head = block
            if self.scoreboard is not None:
                self.scoreboard.hear_of(block.number)
                self._has_new_head.set()
                self._has_new_head = asyncio.Event()
            self._notices.on_block(block)

    def _go_back(self, block: RootBlock, removed: Sequence[RemovedLogs]) -> None:
        """Forget everything after `block`. Answers that are still on their way end up in the old caches."""
        undone = range(block.number + 1, self._head.number + 1 if self._head else 0)
        is_near = self._head is not None and len(undone) <= ROOT_BLOCK_CACHE_MAX
        self._by_number = self._by_number.copy() if is_near else Cache(ROOT_BLOCK_CACHE_MAX)
        for number in undone if is_near else ():
            self._by_number.pop(Epoch(number))
        self._by_hash = Cache(ROOT_BLOCK_CACHE_MAX)
        self._head = block
        self._keep(block)
        self._notices.on_way_back(block, removed)

    def _take_trouble(self, message: TroubleChanged) -> None:
        before, self._trouble, self._away = self._away, message, message.shards
        returned = that_returned(before, message.shards, self.head().shard_count)
        if returned:
            self._notices.on_return(returned)

    def _keep(self, block: RootBlock) -> None:
        self._by_number.put(block.number, block)
        self._by_hash.put(block.hash, block)

    async def _fetch(self, query: ReadRootBlock) -> RootBlock | None:
        by_number, by_hash = self._by_number, self._by_hash
        answer = await self.request(query)
        if isinstance(answer, Nothing):
            return None
        answer = answer_of("the master", answer, Encoded)
        block = RootBlock.decode(answer.value)
        by_number.put(block.number, block)
        by_hash.put(block.hash, block)
        return block
