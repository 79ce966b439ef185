"""Shard registry: the shards that a slave leads. It opens and closes them as the topology changes.

A replica whose leader is elsewhere belongs to cluster/slave/replicas.py. When a replica begins or ceases to lead, its
database is closed by one and opened by the other.

The shards of a new chain are created from the genesis file, and only when the slave receives its first topology. If a
folder is missing later, it was lost. The folder of a shard that comes from a split or a move is complete from the
start. A new half is opened once the old half has also handed over its waiting transactions.

If a shard fails or can't be opened, the slave's other shards continue. The shard stays down until it is reopened (see
cluster/slave/down_shards.py).
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections import Counter
from collections.abc import Callable, Coroutine, Iterator
from functools import partial
from typing import Any, Final

from cluster.bus.identity import Identity
from cluster.disk.durable import make_folder
from cluster.disk.leveldb import LevelDBStore
from cluster.disk.shard_folders import ShardFolders
from cluster.disk.topology_file import TOPOLOGY_FILE, load_topology, save_topology
from cluster.metrics.slave_meter import SlaveMeter
from cluster.slave.down_shards import DownShards
from cluster.slave.first_state import open_filled, takes_long
from cluster.slave.leader_shard import LeaderShard
from cluster.slave.open_shard import OpenShard
from cluster.slave.pool_keeper import PoolKeeper
from cluster.slave.replicas import Peers, Replicas
from cluster.slave.shard_copy import SendRequest
from quarkparsec.errors import Corrupt, Elsewhere, InvalidInput, Unavailable
from quarkparsec.limits import CATCH_UP_TIMEOUT_MS
from quarkparsec.replication.leader import ReplicaSaid
from quarkparsec.replication.stream import ToReplica
from quarkparsec.root.topology import Topology
from quarkparsec.shard.events import HandOver
from quarkparsec.shard.head_log import HeadLog
from quarkparsec.shard.txpool.stranded import Stranded
from quarkparsec.types import ShardId
from quarkparsec.wire.epoch import Down, FromShard, HeadAdvanced
from quarkparsec.wire.lanes import LaneMessages
from quarkparsec.wire.member_status import (
    Measurements,
    ReplicaReport,
    ReplicaStage,
)
from quarkparsec.wire.replication import AwaitPool, StreamReport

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
        """The requests that wait for a root block, by shard."""
        self.active: Final[dict[ShardId, None]] = {}
        """The shards that have had transactions, the latest one last."""
        self._identity: Final = identity
        self._limits: Final = identity.config.limits_in_force
        self._name: Final = name
        self._send: Final = send
        self.folders: Final = ShardFolders(identity.folder / name)
        self._meter: Final = SlaveMeter(self.folders.path)
        self._peers: Final = peers
        self.replicas: Final = Replicas(
            identity.genesis,
            self.folders,
            peers,
            request_master,
            self.half_created,
            self.reconcile,
        )
        """The shards that this slave follows."""
        self._topology_path: Final = identity.folder / name / TOPOLOGY_FILE
        self._topology: Topology | None = None
        self._retiring: Final[dict[ShardId, asyncio.Task[None]]] = {}
        """Tasks that close shards which have moved away or failed."""
        self._down_shards: Final = DownShards(
            self.folders, self._reopen, self._stop_missing, self._report_down
        )
        self.pools: Final = PoolKeeper(
            identity.genesis,
            name,
            self.folders.path,
            self.led,
            lambda: self._topology,
            peers,
            self._limits,
        )
        self._opening: Final[set[ShardId]] = set()
        """Shards that a thread is opening."""
        self._opened = asyncio.Event()
        self._is_closed = False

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
        """Whether a slave belongs to the cluster. Before the first topology, every slave is accepted."""
        return self._topology is None or self._topology.slave(name) is not None

    @property
    def version(self) -> int:
        """The version of the last known topology, or 0."""
        return 0 if self._topology is None else self._topology.version

    def remembered(self) -> Topology | None:
        """The topology that this slave saved last, for the time until the master sends one."""
        try:
            return load_topology(self._topology_path)
        except Corrupt as damage:
            log.warning("%s; the master will send it again, so there is nothing to do", damage)
            return None

    def learn(self, topology: Topology) -> None:
        """Adopt and save a topology. Raises InvalidInput if it is older than the known one."""
        known = self._topology
        if known is not None and topology.is_older(known):
            raise InvalidInput(
                f"topology {topology.version} is older than the known version, {known.version}"
            )
        if known is None and not self._topology_path.exists():
            self._make_first_folders(topology)
        if topology != (known or self.remembered()):
            save_topology(self._topology_path, topology)
        self._topology = topology
        if known is not None:
            self._expect_pools(known, topology)

    def _expect_pools(self, before: Topology, now: Topology) -> None:
        """A backup replica that begins to lead lacks the pool. A shard that moves here brings its own."""
        for shard_id in set(before.followed_by(self._name)) & set(now.shards_of(self._name)):
            self.pools.expect(before.holder(shard_id), AwaitPool(shard_id, now.version))

    def expects_pool(self, shard_id: ShardId) -> bool:
        return shard_id in self.pools.expected

    def reconcile(self) -> None:
        """Open the shards that this slave leads or follows now. Close all others, and delete what it doesn't hold."""
        led, followed = set(self.shards), set(self._known.followed_by(self._name))
        self._close_former(led, followed)
        for shard_id in self._left_over():
            self._start_retiring(shard_id, self._delete(shard_id))
        for shard_id in followed - set(self._retiring) - self._opening:
            if not self._is_being_created(shard_id):
                self.replicas.keep(shard_id, self._known.groups[shard_id])
        for shard_id in self.shards:
            if (
                self._is_up(shard_id)
                or shard_id in self._retiring
                or shard_id in self._down_shards
                or self._is_being_split_off(shard_id)
            ):
                continue
            folder = self.folders.shard(shard_id)
            if not folder.exists():
                if not self._is_being_created(shard_id):
                    self._set_back(shard_id, self._missing(shard_id))
            elif takes_long(folder, self._identity):
                self._open_in_thread(shard_id)
            else:
                self._bring_up(shard_id, partial(self._open, shard_id))
        for shard in self.led.values():
            shard.state.share_memory(self._sharers)
        self.pools.deliver()

    def _close_former(self, led: set[ShardId], followed: set[ShardId]) -> None:
        """Close the shards that this slave no longer leads, and those whose leader has changed."""
        groups = self._known.groups
        for shard_id, shard in list(self.led.items()):
            if shard_id not in led or not shard.regroup(groups[shard_id]):
                self.pools.take_pool(shard)
                self._down_shards.forget(shard_id)
                self._start_retiring(shard_id, self._retire(self.led.pop(shard_id)))
        for shard_id in self._down_shards.shards - led:
            self._down_shards.forget(shard_id)
        for shard_id, term in self.replicas.terms().items():
            if shard_id not in followed or term != groups[shard_id].term:
                self._start_retiring(shard_id, self.replicas.end(shard_id))

    # --- shards

    async def retired(self, shard_id: ShardId) -> None:
        """Wait until a shard that was open here is closed, and deleted if it has moved away."""
        retirement = self._retiring.get(shard_id)
        if retirement is not None:
            await asyncio.wait((retirement,))

    async def all_retired(self) -> None:
        """Wait until all shards that were open here are closed, and deleted if they have moved away."""
        while self._retiring:
            await asyncio.wait(self._retiring.values())

    async def reader(self, shard_id: ShardId) -> OpenShard:
        """Any open replica that is here. Raises Elsewhere, Unavailable."""
        if shard_id not in self.replicas.terms():
            return await self.led_shard(shard_id)
        backup = self.replicas.shard(shard_id)
        if backup is None:
            raise Unavailable(f"{self._name} is still copying shard {shard_id}")
        return backup

    def open_shards(self) -> list[OpenShard]:
        """The shards whose databases are open."""
        return [*self.led.values(), *self.replicas.open()]

    def replicated(self) -> list[OpenShard]:
        """The open shards that have other replicas."""
        led = [shard for shard in self.led.values() if shard.leader is not None]
        return [*led, *self.replicas.open()]

    async def led_shard(self, shard_id: ShardId) -> LeaderShard:
        """An open shard that this slave leads. Waits for one that is about to open. Raises Elsewhere, Unavailable."""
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
        """Write the databases' logs to tables. Then a split can copy them quickly."""
        for shard in list(self.led.values()):
            await shard.in_thread(shard.store.flush)

    def report(self) -> list[ReplicaReport]:
        """What all replicas here do."""
        held = () if self._topology is None else self._topology.held_by(self._name)
        return [self._report(shard_id) for shard_id in held]

    def measure(self) -> Measurements:
        """The metrics of this slave."""
        replicas: list[OpenShard] = [*self.led.values(), *self.replicas.open()]
        sizes_bytes = {each.shard_id: each.store.size_bytes() for each in replicas}
        pools = {shard_id: shard.machine.pool for shard_id, shard in self.led.items()}
        waits_ms = {shard_id: shard.starvation.longest_ms for shard_id, shard in self.led.items()}
        return Measurements(list(self._meter.measure(sizes_bytes, pools, waits_ms)))

    def report_if_down(self, shard_id: ShardId) -> None:
        """Answer a message from the master to a shard that isn't open: if the shard is down, report it again."""
        reason = self._down_shards.reason(shard_id)
        if reason:
            self._report_down(shard_id, reason)

    def close(self) -> None:
        """Save the pools, stop all shards and close their databases."""
        self._is_closed = True
        self.pools.close()
        self._down_shards.close()
        self.replicas.close()
        for shard in self.led.values():
            shard.close()

    # --- dormant shards

    def advance_head(self, news: HeadAdvanced) -> None:
        """Keep a root block for the dormant shards. A gateway may have heard of it first, and asked one of them."""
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
        if shard_id in self._known.followed_by(self._name):
            self.reconcile()
        else:
            self._open_half(shard_id)

    def tell_replica(self, order: ToReplica) -> None:
        self._peers.tell(order.slave, order.message)

    def hear_replica(self, slave: str, report: StreamReport) -> None:
        """A backup replica reports to the leader here."""
        shard = self.led.get(report.shard_id)
        if shard is not None and shard.leader is not None:
            shard.driver.step(ReplicaSaid(slave, report))

    def hand_over(self, effect: HandOver) -> None:
        self.pools.take(map(Stranded, effect.candidates, effect.arrived_ms))
        if effect.shard_id in self.shards:
            self._open_half(effect.shard_id)

    def _open_half(self, shard_id: ShardId) -> None:
        if not self._is_up(shard_id) and not self._is_being_split_off(shard_id):
            self._open_in_thread(shard_id)

    def _is_being_split_off(self, shard_id: ShardId) -> bool:
        """Whether the shard is a new half whose waiting transactions are still in the old half's pool."""
        return any(shard.coming_half == shard_id for shard in self.led.values())

    # --- within

    def _left_over(self) -> list[ShardId]:
        """Shards that had moved away, and weren't deleted before the last process ended."""
        if self._topology is None:
            return []
        known = range(self._topology.shard_count)
        held = set(self._topology.held_by(self._name))
        here = set(self.folders.shards()) - held - set(self._retiring)
        return sorted(here & set(map(ShardId, known)))

    def _start_retiring(self, shard_id: ShardId, work: Coroutine[Any, Any, None]) -> None:
        retirement = asyncio.get_running_loop().create_task(work)
        self._retiring[shard_id] = retirement
        retirement.add_done_callback(lambda _: self._be_retired(shard_id))

    def _be_retired(self, shard_id: ShardId) -> None:
        """The database is closed. This slave may hold another replica of the shard now."""
        self._retiring.pop(shard_id, None)
        if not self._is_closed:
            self.reconcile()

    async def _retire(self, shard: LeaderShard) -> None:
        await shard.retire(Elsewhere(f"shard {shard.shard_id} has moved"))

    async def _delete(self, shard_id: ShardId) -> None:
        log.info("shard %d has moved away; deleting its database", shard_id)
        await asyncio.to_thread(self.folders.discard, shard_id)

    def _is_up(self, shard_id: ShardId) -> bool:
        return shard_id in self.led or shard_id in self._opening

    def _open(self, shard_id: ShardId) -> LevelDBStore:
        folder = self.folders.shard(shard_id)
        return open_filled(folder, self._identity.genesis, shard_id, self._sharers)

    def _open_in_thread(self, shard_id: ShardId) -> None:
        """Open a shard without blocking the others."""
        self._opening.add(shard_id)
        loop = asyncio.get_running_loop()
        opening = loop.run_in_executor(None, self._open, shard_id)
        opening.add_done_callback(partial(self._finish_opening, shard_id))

    def _finish_opening(self, shard_id: ShardId, opening: asyncio.Future[LevelDBStore]) -> None:
        self._opening.discard(shard_id)
        if not self._is_closed and shard_id not in self._known.followed_by(self._name):
            self._bring_up(shard_id, opening.result)
            self.pools.deliver()
            return
        if opening.exception() is None:
            opening.result().close()
        if not self._is_closed:  # another replica has taken the lead meanwhile
            self.reconcile()

    @property
    def _sharers(self) -> int:
        return self._limits.cache_sharers(len(self.shards))

    def _bring_up(self, shard_id: ShardId, open_store: Callable[[], LevelDBStore]) -> None:
        try:
            shard = self._leader_shard(shard_id, open_store())
        except Exception as error:  # noqa: BLE001 - the other shards must continue
            self._set_back(shard_id, error)
        else:
            self.led[shard_id] = shard
            self._down_shards.note_open(shard_id)
            shard.state.share_memory(self._sharers)
            shard.driver.failed.add_done_callback(partial(self._note_failure, shard))
            with contextlib.suppress(Unavailable):
                # it has already stopped; `failed` has the reason
                shard.driver.start()
        self._opened.set()
        self._opened = asyncio.Event()

    def _leader_shard(self, shard_id: ShardId, store: LevelDBStore) -> LeaderShard:
        """Start a shard from its open database. If that fails, close the database, so that it can be reopened."""
        with contextlib.ExitStack() as on_failure:
            on_failure.callback(store.close)
            group = self._known.groups[shard_id]
            shard = LeaderShard(
                self._identity.genesis,
                shard_id,
                store,
                group,
                self._send,
                self,
                self._meter,
                self._limits,
            )
            on_failure.pop_all()
        return shard

    def _report(self, shard_id: ShardId) -> ReplicaReport:
        shard, reason = self.led.get(shard_id), self._down_shards.reason(shard_id)
        if shard is not None:
            return shard.report()
        if reason:
            return ReplicaReport(shard_id, ReplicaStage.STOPPED, 0, reason)
        return self.replicas.report(shard_id)

    # --- shards that are down

    def _note_failure(self, shard: LeaderShard, failed: asyncio.Future[None]) -> None:
        """A shard has stopped. Close it, and continue with the others."""
        if failed.cancelled() or self.led.get(shard.shard_id) is not shard:
            return
        del self.led[shard.shard_id]
        error = failed.exception() or Unavailable("it was stopped")
        self.pools.take_pool(shard, error)
        self._set_back(shard.shard_id, error)
        self._start_retiring(shard.shard_id, shard.retire(self._down_error(shard.shard_id)))

    def _set_back(self, shard_id: ShardId, error: BaseException) -> None:
        self._meter.count_stop(error)
        groups = self._known.groups
        # a new half may not be known yet
        has_others = len(groups[shard_id % len(groups)].replicas) > 1
        self._down_shards.record(shard_id, error, has_others=has_others)

    def _stop_missing(self, shard_id: ShardId) -> None:
        """Stop an open shard whose folder was moved or deleted, because everything it writes now would be lost."""
        if shard_id in self.led:
            self.led[shard_id].driver.fail(self._missing(shard_id))

    def _missing(self, shard_id: ShardId) -> Corrupt:
        return Corrupt(f"{self.folders.shard(shard_id)} is missing")

    def _reopen(self, shard_id: ShardId) -> None:
        retirement = self._retiring.get(shard_id)
        if retirement is not None:
            retirement.add_done_callback(lambda _: self._reopen(shard_id))
        elif not self._is_closed and shard_id in self.shards and not self._is_up(shard_id):
            self._open_in_thread(shard_id)

    def _report_down(self, shard_id: ShardId, reason: str) -> None:
        self._send(Down(shard_id, reason))

    def _down_error(self, shard_id: ShardId) -> Unavailable:
        return Unavailable(f"shard {shard_id} is down: {self._down_shards.reason(shard_id)}")

    def _make_first_folders(self, topology: Topology) -> None:
        """Create the folders of a new chain's shards. The shards are then created from the genesis file."""
        for shard_id in topology.held_by(self._name):
            if shard_id < self._identity.genesis.shard_count:
                make_folder(self.folders.shard(shard_id))

    def _is_being_created(self, shard_id: ShardId) -> bool:
        """Whether the shard is the new half of one that is here, and its folder doesn't exist yet."""
        if shard_id < self._identity.genesis.shard_count or self.folders.shard(shard_id).exists():
            return False
        whole_id = ShardId(shard_id % (self._known.shard_count // 2))
        whole = self.led.get(whole_id) or self.replicas.shard(whole_id)
        if whole is None:
            return whole_id in self._opening or whole_id in self._down_shards
        return whole.shard_count <= shard_id

    def _check_will_open(self, shard_id: ShardId) -> None:
        if shard_id in self._down_shards:
            raise self._down_error(shard_id)
        if self._topology is not None and shard_id not in self.shards:
            raise Elsewhere(f"{self._name} doesn't lead shard {shard_id}")
