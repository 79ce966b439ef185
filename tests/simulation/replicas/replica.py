"""One replica. It carries out the tasks of its slave's `Lifecycle`, as `cluster/slave/replicas.py` does."""

from typing import TYPE_CHECKING, Any, Final

from quarkparsec.errors import Corrupt, DiskFault, Unavailable
from quarkparsec.primitives.effects import Persist, Persisted
from quarkparsec.primitives.store import MemoryStore, Store
from quarkparsec.replication.leader import lead
from quarkparsec.replication.lifecycle import (
    CloseReplica,
    CopyDatabase,
    DeleteDatabase,
    Done,
    Failed,
    OpenReplica,
    ReplayBlocks,
    Task,
)
from quarkparsec.replication.secondary import Secondary
from quarkparsec.replication.state_sync.block_replayer import BlockReplayer
from quarkparsec.root.topology import ShardGroup
from quarkparsec.shard.blocks.genesis import open_shard
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.state.stored import read_place
from quarkparsec.types import Epoch, Hash32, ShardId
from tests.serializability.violation import require
from tests.simulation.disk import Disk
from tests.simulation.replicas.host import Activity, BusyProcess

if TYPE_CHECKING:
    from tests.simulation.replicas.slave import Slave
    from tests.simulation.replicas.world import ReplicatedWorld

COPY_MS_MAX: Final = 1_000


class Replica(BusyProcess):
    """The replica on one slave."""

    _world: ReplicatedWorld

    def __init__(
        self, world: ReplicatedWorld, slave: Slave, shard_id: ShardId, disk: Disk | None
    ) -> None:
        super().__init__(world, f"{slave.name} shard {shard_id}", Disk(MemoryStore()), _no_boot)
        self.shard_id: Final = shard_id
        self.slave: Final = slave
        self.host, self.volume = slave.name, slave.volume
        self.database: int | None = None
        """The identity of its database."""
        self._databases = 0
        self.group: ShardGroup | None = None
        """The group in which it was opened last."""
        self._term = 0
        """The last term of the group that its slave has heard of."""
        self._is_reborn = False
        """Whether the database was made from the genesis file because the slave had lost everything."""
        if disk is not None:
            self.install(disk)

    @property
    def has_database(self) -> bool:
        return self.database is not None

    @property
    def leads(self) -> bool:
        """Whether it takes part in the epochs, as far as it knows."""
        return self.machine is not None

    def install(self, disk: Disk) -> None:
        """Make a disk the replica's database."""
        self._databases += 1
        self.disk, self.database, self._is_reborn = disk, self._databases, False

    def lose_disk(self) -> None:
        """The database is gone."""
        self.disk, self.database, self._term = Disk(MemoryStore()), None, 0

    def be_reborn(self) -> None:
        """Begin with the genesis file."""
        self.install(self.disk)
        self._is_reborn = True

    def _write(self, effect: Persist) -> Persisted | None:
        if not self.volume.error:
            return super()._write(effect)
        self.slave.hear(Failed(self.shard_id, DiskFault(self.volume.error)))
        return None

    def _feed(self, event: Any) -> None:
        if event is not None:
            super()._feed(event)

    def step(self, event: Any) -> None:
        try:
            super().step(event)
        except (Unavailable, Corrupt) as error:
            if isinstance(error, Corrupt) and not self._is_reborn:
                raise
            self.slave.hear(Failed(self.shard_id, error))

    def begin(self, task: Task) -> None:
        """Carry out a task, and answer it."""
        if isinstance(task, CloseReplica):
            self.end()
        self.live(self._work(task))

    def _work(self, task: Task) -> Activity:
        yield self._world.task_ms(self)
        try:
            if not isinstance(task, CloseReplica):
                self.volume.check_writable()
            match task:
                case OpenReplica():
                    self._open(task)
                case ReplayBlocks():
                    self._follow_blocks(self.disk, task.group)
                case CopyDatabase():
                    yield from self._copy(task)
                case DeleteDatabase():
                    self.lose_disk()
        except (Unavailable, Corrupt) as error:
            self.slave.hear(Failed(self.shard_id, error))
        else:
            self.slave.hear(Done(self.shard_id))

    def _open(self, task: OpenReplica) -> None:
        world, group = self._world, task.group
        require(group.term >= self._term, "a replica turns to a former leader again")
        self.group, self._term = group, group.term
        state = open_shard(self.disk, world.genesis, self.shard_id)
        if task.leads:
            machine = world.machines.shard(
                world.genesis, self.shard_id, self.disk, state, world.now_ms
            )
            self._begin(machine, lead(machine, self.disk, group))
        else:
            self._begin(None, Secondary(self.shard_id, self.disk, group.term))

    def _copy(self, task: CopyDatabase) -> Activity:
        copy = Disk(self._leader(task.group).disk.snapshot())
        yield self._world.random.randint(1, COPY_MS_MAX)
        self._follow_blocks(copy, task.group)
        if self.database in (None, task.replaces):
            self.install(copy)
            self._world.copies += 1

    def _leader(self, group: ShardGroup) -> Replica:
        """Raises Unavailable unless it answers."""
        leader = self._world.slaves[group.leader].replica(self.shard_id)
        if not leader.leads or self._is_cut_off(group.leader):
            raise Unavailable("the leader doesn't answer")
        return leader

    def _is_cut_off(self, slave: str) -> bool:
        return self._world.network.is_lost(self.host, slave) or self.slave.master is None

    def _follow_blocks(self, store: Store, group: ShardGroup) -> None:
        world, source = self._world, self._leader(group).disk
        hashes = [root.hash for root in world.checker.roots]
        replay_blocks(BlockReplayer(world.genesis, self.shard_id, store), source, hashes)


def replay_blocks(copy: BlockReplayer, source: Store, root_hashes: list[Hash32]) -> None:
    """Execute the blocks of another replica. Raises Corrupt."""
    copy.check_place(read_place(source).shard_count)
    blocks = BlockStore(source)
    for number in blocks.epochs_after(copy.header.number):
        copy.follow(blocks.block(number), root_hashes[copy.first_missing(number) : number + 1])
    last, _ = blocks.last_root() or (Epoch(0), b"")
    if last > copy.root.epoch:
        copy.reach(last, root_hashes[copy.first_missing(last) : last + 1])
    copy.settle()


def _no_boot(_: Disk) -> None:
    """A replica opens its database when it knows its role."""
