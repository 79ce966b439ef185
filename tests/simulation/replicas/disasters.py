"""What happens to whole machines: they die, lose their disks, or stop for a while, and etcd loses its majority.

Of each shard's disks, one may be lost at a time. Until it has been filled again, the others must do.
"""

from collections.abc import Iterable
from random import Random
from typing import TYPE_CHECKING, Final

from quarkparsec.types import ShardId
from tests.simulation.faults import Faults

if TYPE_CHECKING:
    from tests.simulation.replicas.replica import Replica
    from tests.simulation.replicas.slave import Slave
    from tests.simulation.replicas.world import ReplicatedWorld


class Disasters:
    """All disasters of one run."""

    def __init__(self, world: ReplicatedWorld, random: Random) -> None:
        self._world: Final = world
        self._random: Final = random
        self._interval_ms: Final = random.choice((0, 1_000, 4_000, 4_000))
        """0 if there are none."""
        self._lost: Final[dict[ShardId, Slave]] = {}
        """The slave that has lost its replica of a shard."""

    def load(self) -> None:
        """Schedule the next one."""
        if self._interval_ms:
            later_ms = self._world.now_ms + self._random.randint(1, 2 * self._interval_ms)
            self._world.watch(later_ms, self._strike)

    def is_lost(self, shard_id: ShardId) -> bool:
        """Whether one of a shard's disks is lost."""
        return shard_id in self._lost

    def note_filled(self, shard_id: ShardId, replicas: Iterable[Replica]) -> None:
        """Note the replicas that have a block which was just committed."""
        if any(replica.slave is self._lost.get(shard_id) for replica in replicas):
            del self._lost[shard_id]

    def _strike(self) -> None:
        world, random = self._world, self._random
        if world.faults == Faults():
            return
        slave = random.choice(list(world.slaves.values()))
        match random.randrange(6):
            case 0:
                world.crash(slave)
            case 1:
                world.crash(random.choice(world.masters))
            case 2:
                master = random.choice((world.master, random.choice(world.masters)))
                master.paused_until_ms = world.now_ms + random.randint(500, 8_000)
            case 3:
                self._lose_disk(slave)
            case 4:
                world.is_etcd_down = True
                world.watch(world.now_ms + random.randint(100, 5_000), self._repair_etcd)
            case 5:
                world.network.cut(slave.name, random.choice([*world.slaves, *world.master_names]))
        self.load()

    def _repair_etcd(self) -> None:
        self._world.is_etcd_down = False

    def _lose_disk(self, slave: Slave) -> None:
        """Lose one database, or the whole disk with the topology."""
        shards = sorted(self._world.shards)
        is_all = self._random.random() < 0.5
        lost = shards if is_all else [self._random.choice(shards)]
        if self._lost.keys() & set(lost):
            return
        self._world.crash(slave)
        if is_all:
            slave.lose_disk()
        for shard_id in lost:
            slave.replica(shard_id).lose_disk()
            self._lost[shard_id] = slave
