"""Shard registry: a slave's topology, and the shards that it leads. cluster/slave/replicas.py opens and closes them.

The shards of a new chain are created from the genesis file, and only when the slave receives its first topology. If a
folder is missing later, it was lost. The folder of a shard that comes from a split or a move is complete from the
start.
"""

import asyncio
import contextlib
import logging
from collections import Counter
from collections.abc import Callable, Iterator
from typing import Final

from cluster.bus.identity import Identity
from cluster.disk.durable import make_folder
from cluster.disk.leveldb import LevelDBStore, MemoryShare
from cluster.disk.shard_folders import ShardFolders
from cluster.disk.topology_file import TOPOLOGY_FILE, load_topology, save_topology
from cluster.metrics.slave_meter import SlaveMeter
from cluster.slave.leader_shard import LeaderShard
from cluster.slave.open_shard import OpenShard
from cluster.slave.replicas import Peers, Replicas
from cluster.slave.shard_copy import SendRequest
from cluster.slave.txpool_driver import TxpoolDriver
from quarkparsec.errors import Corrupt, Elsewhere, InvalidInput, Unavailable
from quarkparsec.limits import CATCH_UP_TIMEOUT_MS
from quarkparsec.replication.leader import SecondaryReported
from quarkparsec.replication.lifecycle import HalfMade
from quarkparsec.replication.stream import ToReplica
from quarkparsec.root.topology import ShardGroup, Topology
from quarkparsec.shard.events import SplitPool
from quarkparsec.shard.head_log import HeadLog
from quarkparsec.types import ShardId
from quarkparsec.wire.epoch import Down, FromShard, HeadAdvanced
from quarkparsec.wire.health import (
    Measurements,
    ReplicaReport,
)
from quarkparsec.wire.lanes import LaneMessages
from quarkparsec.wire.replication import StreamReport

log = logging.getLogger("slave")


class ShardRegistry:
    """The shards of one slave: those that it should hold, and those that are open."""

    def __init__(
        self,
        identity: Identity,
        name: str,
        send: Callable[[FromShard | LaneMessages], None],
        peers: Peers,
        request_master: SendRequest,
    ) -> None:
        self.led: Final[dict[ShardId, LeaderShard]] = {}
        """The open shards that this slave leads."""
        self.head_log: Final = HeadLog()
        self._awaited: Final = Counter[LeaderShard]()
        """For each shard, the number of requests that wait for it to apply a root block."""
        self.active: Final[dict[ShardId, None]] = {}
        """The shards that have had transactions, the latest one last."""
        self._identity: Final = identity
        self._limits: Final = identity.config.limits_in_force
        self._name: Final = name
        self._send: Final = send
        self.folders: Final = ShardFolders(identity.folder / name)
        self._meter: Final = SlaveMeter(self.folders.path)
        self._peers: Final = peers
        self.replicas: Final = Replicas(identity, name, self.folders, self, peers, request_master)
        self._topology_path: Final = identity.folder / name / TOPOLOGY_FILE
        self._topology: Topology | None = None
        self._saved: Topology | None = None
        self.pools: Final = TxpoolDriver(
            identity.genesis,
            name,
            self.folders.path,
            self.led,
            peers,
        )
        self._opened = asyncio.Event()

    # --- the topology

    @property
    def shards(self) -> tuple[ShardId, ...]:
        """The shards that this slave should lead. Raises Unavailable before the first topology."""
        return self._known.shards_of(self._name)

    @property
    def _known(self) -> Topology:
        if self._topology is None:
            raise Unavailable(f"{self._name} doesn't know its shards yet, try again in a moment")
        return self._topology

    @property
    def belongs(self) -> bool:
        """Whether the last known topology includes this slave."""
        return self._topology is not None and self.knows(self._name)

    def knows(self, name: str) -> bool:
        """Return whether slave `name` is in the topology. Before the first topology, every slave is accepted."""
        return self._topology is None or self._topology.slave(name) is not None

    @property
    def version(self) -> int:
        """The version of the last known topology, or 0."""
        return 0 if self._topology is None else self._topology.version

    def remembered(self) -> Topology | None:
        """Return the topology that this slave saved last, or None. It is used until the master sends one."""
        try:
            return load_topology(self._topology_path)
        except Corrupt as damage:
            log.warning("%s; the master will send it again, so there is nothing to do", damage)
            return None

    def check_is_current(self, topology: Topology) -> None:
        """Raise InvalidInput if `topology` is older than the known one."""
        known = self._topology
        if known is not None and topology.is_older(known):
            raise InvalidInput(
                f"topology {topology.version} is older than the known version, {known.version}"
            )

    def save(self, topology: Topology) -> None:
        """Make `topology` durable, unless it is. Any thread may call this. Raises OSError."""
        if self._saved is None and not self._topology_path.exists():
            self._make_first_folders(topology)
        if topology != (self._saved or self.remembered()):
            save_topology(self._topology_path, topology)
        self._saved = topology

    def learn(self, topology: Topology) -> None:
        """Save and adopt a topology. Raises InvalidInput if it is older than the known one."""
        self.check_is_current(topology)
        self.save(topology)
        self._topology = topology
        self.pools.follow(topology)

    def note_joined(self) -> None:
        asyncio.get_running_loop().call_soon(self.pools.deliver)

    def reconcile(self) -> None:
        """Open the shards that this slave leads or follows now. Close all others, and delete what it doesn't hold."""
        self.replicas.step(self._known, may_block=not self.replicated())
        for shard in self.led.values():
            self._limit_caches(shard)
        self.serve()

    # --- shards

    async def retired(self, shard_id: ShardId) -> None:
        """Wait until a shard that was open here is closed, and deleted if it has moved away."""
        await self.replicas.settled(shard_id)

    async def all_retired(self) -> None:
        """Wait until all shards that were open here are closed, and deleted if they have moved away."""
        for shard_id in range(self._known.shard_count):
            await self.retired(ShardId(shard_id))

    async def reader(self, shard_id: ShardId) -> OpenShard:
        """Return the local replica of `shard_id`, be it the leader or a secondary. Raises Elsewhere, Unavailable."""
        if not self.replicas.lifecycle.follows(shard_id):
            return await self.led_shard(shard_id)
        secondary = self.replicas.shard(shard_id)
        if secondary is None:
            raise Unavailable(f"{self._name} is still copying shard {shard_id}")
        return secondary

    def open_shards(self) -> list[OpenShard]:
        """Return the shards whose databases are open."""
        return [*self.led.values(), *self.replicas.open()]

    def replicated(self) -> list[OpenShard]:
        """Return the open shards that have other replicas."""
        led = [shard for shard in self.led.values() if shard.leader is not None]
        return [*led, *self.replicas.open()]

    async def led_shard(self, shard_id: ShardId) -> LeaderShard:
        """Return a shard that this slave leads, waiting for it if it is about to open. Raises Elsewhere,
        Unavailable."""
        if shard_id in self.led:
            return self.led[shard_id]
        try:
            async with asyncio.timeout(CATCH_UP_TIMEOUT_MS / 1000):
                while shard_id not in self.led:
                    self._check_will_open(shard_id)
                    await self._opened.wait()
        except TimeoutError as error:
            raise Unavailable(f"shard {shard_id} is not open yet") from error
        return self.led[shard_id]

    async def make_ready(self) -> None:
        """Flush the databases' logs to tables, so that a split can copy them quickly."""
        for shard in list(self.led.values()):
            await shard.in_thread(shard.store.flush)

    def report(self) -> list[ReplicaReport]:
        """Return the status of each replica that the topology assigns to this slave."""
        held = () if self._topology is None else self._topology.held_by(self._name)
        return [self.replicas.report(shard_id) for shard_id in held]

    def measure(self) -> Measurements:
        """Return the metrics of this slave."""
        replicas: list[OpenShard] = [*self.led.values(), *self.replicas.open()]
        sizes_bytes = {shard.shard_id: shard.store.size_bytes() for shard in replicas}
        pools = {shard_id: shard.machine.pool for shard_id, shard in self.led.items()}
        waits_ms = {shard_id: shard.starvation.longest_ms for shard_id, shard in self.led.items()}
        return Measurements(list(self._meter.measure(sizes_bytes, pools, waits_ms)))

    def report_if_down(self, shard_id: ShardId) -> None:
        """Tell the master if the leader of `shard_id` has stopped on this slave."""
        if self.replicas.lifecycle.is_down(shard_id):
            self._send(Down(shard_id, self.replicas.reason(shard_id)))

    def close(self) -> None:
        """Save the pools, stop all shards and close their databases."""
        self.pools.close()
        self.replicas.close()

    # --- dormant shards

    def advance_head(self, news: HeadAdvanced) -> None:
        """Store a new root block for the dormant shards, and wake those with waiting requests.

        A gateway may have received the block first, and queried one of them.
        """
        self.head_log.take(news)
        for shard in self._awaited:
            shard.serve_waiting()

    @contextlib.contextmanager
    def awaiting(self, shard: LeaderShard) -> Iterator[None]:
        self._awaited[shard] += 1
        try:
            yield
        finally:
            self._awaited[shard] -= 1
            if not self._awaited[shard]:
                del self._awaited[shard]

    def note_activity(self, shard_id: ShardId) -> None:
        self.active[shard_id] = self.active.pop(shard_id, None)

    # --- splits

    def is_elsewhere(self, shard_id: ShardId) -> bool:
        known = self._topology
        is_known = known is not None and shard_id < known.shard_count
        return is_known and shard_id not in self._known.held_by(self._name)

    def half_created(self, shard_id: ShardId) -> None:
        self.replicas.step(HalfMade(shard_id))

    def notify_replica(self, order: ToReplica) -> None:
        self._peers.notify(order.slave, order.message)

    def handle_secondary_report(self, slave: str, report: StreamReport) -> None:
        """Pass the `report` of the secondary on `slave` to the shard's leader, if that is open here."""
        shard = self.led.get(report.shard_id)
        if shard is not None and shard.leader is not None:
            shard.driver.step(SecondaryReported(slave, report))

    def split_pool(self, effect: SplitPool) -> None:
        self.pools.take(effect.waiting)
        self.half_created(effect.shard_id)

    # --- leaders come and go

    @property
    def sharers(self) -> MemoryShare:
        return MemoryShare(len(self._known.held_by(self._name)), self._limits)

    def _limit_caches(self, shard: LeaderShard) -> None:
        sharers = self._limits.cache_sharers(len(self.shards))  # secondaries have no such caches
        shard.state.share_memory(sharers)
        shard.machine.caches.share_memory(sharers)

    def bring_up(self, shard_id: ShardId, store: LevelDBStore, group: ShardGroup) -> LeaderShard:
        shard = self.led[shard_id] = LeaderShard(
            self._identity.genesis,
            shard_id,
            store,
            group,
            self._send,
            self,
            self._meter,
            self._limits,
        )
        self._limit_caches(shard)
        with contextlib.suppress(Unavailable):  # it has already stopped; `failed` has the reason
            shard.driver.start()
        return shard

    def serve(self) -> None:
        self.pools.deliver()
        self._wake_waiting()

    def take_down(self, shard: LeaderShard, error: BaseException | None) -> Unavailable:
        del self.led[shard.shard_id]
        self.pools.take_pool(shard, error)
        if error is None:
            return Elsewhere(f"shard {shard.shard_id} has moved")
        return self._down_error(shard.shard_id)

    def note_stop(self, shard_id: ShardId, error: BaseException) -> None:
        self._meter.count_stop(error)
        log.error("shard %d is down: %s", shard_id, self.replicas.reason(shard_id))
        self.report_if_down(shard_id)
        self._wake_waiting()

    # --- within

    def _wake_waiting(self) -> None:
        """Wake the requests that wait for a shard to open."""
        self._opened.set()
        self._opened = asyncio.Event()

    def _down_error(self, shard_id: ShardId) -> Unavailable:
        return Unavailable(f"shard {shard_id} is down: {self.replicas.reason(shard_id)}")

    def _make_first_folders(self, topology: Topology) -> None:
        """Create the folders of a new chain's shards. The shards are then created from the genesis file."""
        for shard_id in topology.held_by(self._name):
            if shard_id < self._identity.genesis.shard_count:
                make_folder(self.folders.shard(shard_id))

    def _check_will_open(self, shard_id: ShardId) -> None:
        if self.replicas.lifecycle.is_down(shard_id):
            raise self._down_error(shard_id)
        if self._topology is not None and shard_id not in self.shards:
            raise Elsewhere(f"{self._name} doesn't lead shard {shard_id}")
