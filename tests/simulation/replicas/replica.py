"""One replica of a shard: it leads, follows, catches up or is copied. It stands in for `cluster/slave/replica.py` and
the two kinds of hosts there."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from cluster.slave.replica import REPLICA_RETRY_MS
from quarkparsec.errors import Corrupt, Unavailable
from quarkparsec.interfaces.effects import Persist, Persisted
from quarkparsec.interfaces.store import MemoryStore, Store
from quarkparsec.replication.backup_replica import BackupReplica
from quarkparsec.replication.leader import Leader, Regrouped, lead
from quarkparsec.root.topology import ShardGroup
from quarkparsec.shard.blocks.genesis import open_shard
from quarkparsec.shard.blocks.rows import FOLLOWED
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.failure import SHARD_RESTART_DELAY_MS, RestartPolicy, ShardFailure, judge
from quarkparsec.state.stored import read_place
from quarkparsec.sync.block_replayer import BlockReplayer
from quarkparsec.types import Epoch, Hash32, ShardId
from quarkparsec.wire.epoch import Down
from quarkparsec.wire.replication import decode_reached
from tests.serializability.violation import require
from tests.simulation.disk import Disk
from tests.simulation.replicas.host import Activity, BusyProcess

if TYPE_CHECKING:
    from tests.simulation.replicas.slave import Slave
    from tests.simulation.replicas.world import ReplicatedWorld


class Replica(BusyProcess):
    """The replica on one slave."""

    _world: ReplicatedWorld

    def __init__(
        self, world: ReplicatedWorld, slave: Slave, shard_id: ShardId, disk: Disk | None
    ) -> None:
        super().__init__(world, f"{slave.name} shard {shard_id}", Disk(MemoryStore()), _no_boot)
        self.shard_id: Final = shard_id
        self.slave: Final = slave
        self.host = slave.name
        self.has_database = disk is not None
        if disk is not None:
            self.disk = disk
        self.group: ShardGroup | None = None
        """What it knows of its group; None if it does nothing."""
        self._failure: ShardFailure | None = None
        self._term = 0
        """The last term of the group that its slave has heard of."""
        self._is_reborn = False
        """Whether the database was made from the genesis file because the slave had lost everything."""

    @property
    def leads(self) -> bool:
        """Whether it takes part in the epochs, as far as it knows."""
        return self.machine is not None

    def end(self) -> None:
        super().end()
        self.group = None

    def lose_disk(self) -> None:
        """The database is gone."""
        self.end()
        self.disk, self.has_database, self._is_reborn = Disk(MemoryStore()), False, False
        self._term = 0

    def be_reborn(self) -> None:
        """Begin with the genesis file."""
        self.has_database = self._is_reborn = True

    def play(self, group: ShardGroup) -> None:
        """Lead or follow, as the topology says."""
        require(group.term >= self._term, "a replica turns to a former leader again")
        before, self._term = self.group, group.term
        if before is not None and before.term == group.term:
            self.group = group
            if isinstance(self.runner, Leader):
                self._world.step(self, Regrouped(frozenset(group.replicas)))
            return
        self.end()
        self.group = group
        if self.has_database:
            self.live(self._open(group))
        elif group.leader == self.slave.name:
            self._say_down("its database is missing")
        else:
            self.live(self._copy(group))

    def _open(self, group: ShardGroup, delay_ms: int = 0) -> Activity:
        """Open the database, and run the machine that belongs to the role."""
        world = self._world
        yield delay_ms + world.random.randint(0, 50)
        state = open_shard(self.disk, world.genesis, self.shard_id)
        if group.leader == self.slave.name:
            machine = world.machines.shard(
                world.genesis, self.shard_id, self.disk, state, world.now_ms
            )
            runner = lead(machine, self.disk, group)
            self._begin(machine, runner)
        else:
            self._begin(None, BackupReplica(self.shard_id, self.disk, group.term))

    def step(self, event: Any) -> None:
        try:
            super().step(event)
        except (Unavailable, Corrupt) as error:
            if isinstance(error, Corrupt) and not self._is_reborn:
                raise
            self._close_for_a_while(error)

    def _write(self, effect: Persist) -> Persisted:
        row, before = effect.batch.get(FOLLOWED), self.disk.get(FOLLOWED)
        if row is not None and before is not None:
            now, last = decode_reached(row), decode_reached(before)
            is_later = now.stream != last.stream or now.number > last.number
            require(is_later, "a backup replica applies the same writes again")
        return super()._write(effect)

    def _close_for_a_while(self, error: Exception) -> None:
        """Reopen the database when the failure is over, unless that takes an operator."""
        group, now_ms = self.group, self._world.now_ms
        assert group is not None
        self.end()
        self.group = group
        self._failure = judge(self.shard_id, error, now_ms, self._failure)
        self._say_down(self._failure.reason)
        if self._failure.restart_policy is RestartPolicy.TIME:
            self.live(self._open(group, SHARD_RESTART_DELAY_MS << (self._failure.tries - 1)))

    def _say_down(self, reason: str) -> None:
        self._world.network.send(self, Down(self.shard_id, reason))

    # --- a backup replica that lacks more than its leader keeps

    def fall_behind(self) -> None:
        """Close the database, and execute the blocks that are missing."""
        group = self.group
        assert group is not None
        self.end()
        self.group = group
        self.live(self._catch_up(group))

    def _catch_up(self, group: ShardGroup) -> Activity:
        """If that isn't possible now, follow again: this replica may have to lead."""
        yield self._world.random.randint(1, 100)
        leader = self._leader(group)
        if leader is None:
            self.live(self._open(group, REPLICA_RETRY_MS))
            return
        try:
            self._follow_blocks(self.disk, leader)
        except Corrupt:
            self.live(self._copy(group))
        else:
            self.live(self._open(group))

    def _copy(self, group: ShardGroup) -> Activity:
        """Copy the leader's database, and then follow its blocks until the copy is complete."""
        while True:
            yield self._world.random.randint(1, REPLICA_RETRY_MS)
            source = self._leader(group)
            blocks = None if source is None else BlockStore(source.disk)
            if source is None or not (blocks and (blocks.last_root() or blocks.born)):
                continue
            copy = Disk(source.disk.snapshot())
            yield self._world.random.randint(1, REPLICA_RETRY_MS)
            source = self._leader(group)
            if source is None:
                continue
            try:
                self._follow_blocks(copy, source)
            except Corrupt:
                continue
            self.disk, self.has_database, self._is_reborn = copy, True, False
            self._world.copies += 1
            self.live(self._open(group))
            self.slave.reconcile()
            return

    def _leader(self, group: ShardGroup) -> Replica | None:
        """The leader, if it answers."""
        leader = self._world.slaves[group.leader].replicas.get(self.shard_id)
        is_there = leader is not None and leader.leads
        return leader if is_there and not self._is_cut_off(group.leader) else None

    def _is_cut_off(self, slave: str) -> bool:
        return self._world.network.is_lost(self.host, slave) or self.slave.master is None

    def _follow_blocks(self, store: Store, leader: Replica) -> None:
        """Execute the leader's blocks. Raises Corrupt."""
        copy = BlockReplayer(self._world.genesis, self.shard_id, store)
        copy.check_place(read_place(leader.disk).shard_count)
        blocks, roots = BlockStore(leader.disk), self._world.checker.roots

        def hashes(first: int, last: int) -> list[Hash32]:
            return [root.hash for root in roots[first : last + 1]]

        missing = [blocks.block(number) for number in blocks.epochs_after(copy.header.number)]
        assert None not in missing
        if missing:
            copy.follow_to(missing[-1].header.number, missing, hashes)
        last, _ = blocks.last_root() or (Epoch(0), b"")
        if last > copy.root.epoch:
            copy.reach(last, hashes(copy.first_missing(last), last))
        copy.settle()


def _no_boot(_: Disk) -> None:
    """A replica opens its database when it knows its role."""
