"""A slave with replicas of several shards. The real `Lifecycle` decides what they do.

It remembers the last topology, and all its replicas live and die with it.
"""

from collections.abc import Mapping
from functools import partial
from typing import TYPE_CHECKING, Final

from cluster.limits import DISK_CHECK_MS, RECONNECT_DELAY_MS, REPORT_MS
from quarkparsec.primitives.effects import Tick
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.replication.leader import Regrouped
from quarkparsec.replication.lifecycle import (
    Event,
    HalfMade,
    LeaderStopped,
    Lifecycle,
    Regroup,
    Task,
)
from quarkparsec.replication.stream import read_replica
from quarkparsec.root.topology import Topology
from quarkparsec.shard.blocks.splitting import half_batch
from quarkparsec.shard.events import DatabaseSplit, SplitDatabase
from quarkparsec.state.stored import read_place
from quarkparsec.types import ShardId
from quarkparsec.wire.epoch import Down
from quarkparsec.wire.health import Condition
from quarkparsec.wire.replication import ReplicaState
from tests.simulation.disk import Disk
from tests.simulation.replicas.host import Activity, BusyProcess
from tests.simulation.replicas.replica import Replica

if TYPE_CHECKING:
    from tests.simulation.replicas.master import Master
    from tests.simulation.replicas.world import ReplicatedWorld


class Slave(BusyProcess):
    """One slave, and the `Databases` of its lifecycle."""

    _world: ReplicatedWorld

    def __init__(
        self,
        world: ReplicatedWorld,
        name: str,
        topology: Topology,
        beginnings: Mapping[ShardId, MemoryStore],
    ) -> None:
        super().__init__(world, name, Disk(MemoryStore()), lambda _: None)
        self.topology = topology
        """The last one that it heard of. It is stored durably before it is used."""
        self.replicas: Final[dict[ShardId, Replica]] = {}
        self.master: Master | None = None
        """The master whose connection counts."""
        self.is_up = False
        self.lifecycle = Lifecycle(name, self, world.genesis.shard_count)
        self._is_new = False
        """Whether it has lost its whole disk, and with it the topology."""
        self._term = 0
        """The highest term that a master has named since the start."""
        for shard_id in topology.held_by(name):
            self.replicas[shard_id] = Replica(world, self, shard_id, Disk(beginnings[shard_id]))

    def start(self) -> None:
        self.end()
        self.is_up = True
        self.live(self._stay_connected())
        self.live(self._keep_reporting())
        self.live(self._keep_looking())
        if not self._is_new:
            self.hear(self.topology)

    def end(self) -> None:
        super().end()
        self.is_up, self._term = False, 0
        self.lifecycle = Lifecycle(self.name, self, self._world.genesis.shard_count)
        for replica in self.replicas.values():
            replica.end()
        master, self.master = self.master, None
        if master is not None:
            master.lose(self)

    def crash(self, *, power_cut: bool) -> None:
        self.end()
        if power_cut:
            for replica in self.replicas.values():
                replica.disk.cut_power(self._world.random)

    # --- the masters

    def _stay_connected(self) -> Activity:
        """Try all masters. The one with the highest term counts."""
        world = self._world
        while True:
            yield world.random.randint(1, RECONNECT_DELAY_MS)
            if (lost := self.master) and not world.network.is_connected(self.name, lost.name):
                self.master = None
                lost.lose(self)
            for master in world.masters:
                if master is self.master or master.paused_until_ms > world.now_ms:
                    continue
                if not master.leads or world.network.is_lost(self.name, master.name):
                    continue
                if not self.reaches(master.name) or not world.network.answers(
                    self.name, master.name
                ):
                    continue
                assert master.machine is not None
                if master.machine.term >= self._term:
                    self._meet(master, master.machine.term)

    def _meet(self, master: Master, term: int) -> None:
        before, self.master, self._term = self.master, master, term
        if before is not None:
            before.lose(self)
        self._report(master)
        master.meet(self)

    def _keep_reporting(self) -> Activity:
        while True:
            yield REPORT_MS
            if self.master and not self._world.network.is_lost(self.name, self.master.name):
                self._report(self.master)

    def _report(self, master: Master) -> None:
        master.eligibility.record_report(self._world.now_ms, self.name, self.condition())

    def condition(self) -> Condition:
        others = self._world.slaves.values()
        unreachable = tuple(each.name for each in others if not each.reaches(self.name))
        return Condition("", unreachable)

    def reaches(self, name: str) -> bool:
        """Whether it has a connection with another process, if that one runs."""
        return self.is_up and self._world.network.is_connected(self.name, name)

    def lose(self, master: Master) -> None:
        """The connection to a master broke."""
        if self.master is master:
            self.master = None

    # --- the topology

    def learn(self, topology: Topology) -> None:
        """Take a topology, unless a newer one is known."""
        if not self.is_up or (not self._is_new and topology.is_older(self.topology)):
            return
        self.topology = topology
        if self._is_new:
            self._is_new = False
            self._make_first_databases()
        self.hear(self.topology)

    def lose_disk(self) -> None:
        """Everything is gone. The slave is down."""
        self._is_new = True
        for replica in self.replicas.values():
            replica.lose_disk()

    def _make_first_databases(self) -> None:
        """A slave without a topology takes its shards for those of a new chain."""
        for shard_id in self.topology.held_by(self.name):
            if shard_id < self._world.genesis.shard_count:
                self.replica(shard_id).be_reborn()

    def replica(self, shard_id: ShardId) -> Replica:
        """The replica of a shard, with or without a database."""
        if shard_id not in self.replicas:
            self.replicas[shard_id] = Replica(self._world, self, shard_id, None)
        return self.replicas[shard_id]

    # --- the replicas

    def hear(self, event: Event) -> None:
        """Feed the lifecycle an event, and carry out its effects."""
        for effect in self.lifecycle.step(self._world.now_ms, event):
            replica = self.replica(effect.shard_id)
            if isinstance(effect, Task):
                replica.begin(effect)
            elif isinstance(effect, Regroup):
                replica.step(Regrouped(effect.replicas))
            elif isinstance(effect, LeaderStopped):
                _, reason = self.lifecycle.status(effect.shard_id)
                self._world.network.send(replica, Down(effect.shard_id, reason))

    def _keep_looking(self) -> Activity:
        while True:
            yield DISK_CHECK_MS
            self.hear(Tick())

    def stored(self) -> list[ShardId]:
        return [shard_id for shard_id, each in self.replicas.items() if each.has_database]

    def identity(self, shard_id: ShardId) -> int | None:
        return self.replica(shard_id).database

    def location(self, shard_id: ShardId) -> str:
        return self.replica(shard_id).name

    def shard_count(self, shard_id: ShardId) -> int:
        return read_place(self.replica(shard_id).disk).shard_count

    def has_room(self) -> bool:
        return True

    def opens(self, shard_id: ShardId) -> bool:
        """Whether it is about to lead a shard."""
        is_closed = self.replica(shard_id).runner is None and not self.lifecycle.is_down(shard_id)
        return is_closed and self.topology.is_led_by(shard_id, self.name)

    def replica_state(self, shard_id: ShardId) -> ReplicaState | None:
        """What a replica has, if it is open."""
        replica = self.replicas.get(shard_id)
        if not self.is_up or replica is None or replica.runner is None:
            return None
        return read_replica(replica.disk)

    # --- a split

    def divide(self, whole: Replica, effect: SplitDatabase) -> None:
        """Make the database of the new half, unless it exists or has moved to other slaves."""
        child, known = effect.shard_id, self.topology
        is_elsewhere = child < known.shard_count and child not in known.held_by(self.name)
        if whole.leads and is_elsewhere:
            whole.in_turn(lambda: DatabaseSplit(child))
        else:
            whole.in_turn(partial(self._make_half, whole, effect))

    def _make_half(self, whole: Replica, effect: SplitDatabase) -> DatabaseSplit:
        child = self.replica(effect.shard_id)
        if not child.has_database:
            contents = whole.disk.snapshot()
            contents.write(half_batch(contents, effect.born), sync=True)
            child.install(Disk(contents))
            self.hear(HalfMade(effect.shard_id))
        return DatabaseSplit(effect.shard_id)
