"""The simulated cluster with three of everything: masters that share one log, slaves, and replicas of each shard.

Transactions, clients, splits, changes of rules and checkers are those of `tests.simulation.world`. In addition:

- Slaves and masters die with all that they hold, and disks are emptied, but only one replica of a shard at a time.
- Masters are paused for longer than their lease lasts. Their writes reach etcd late, twice, or without an answer.
- The seed shrinks the limits, so that rare paths are common.
- A committed block must be on a majority of its shard's disks.
- In the end, all replicas of a shard have the same rows, and all masters the same chain.
"""

from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import replace
from random import Random
from typing import Any, Final, NamedTuple
from unittest.mock import patch

from cluster.master.consensus import etcd_log
from cluster.master.consensus.etcd_log import EtcdLog
from quarkparsec.chain.block import RootBlock, ShardBlock
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.replication import lifecycle, stream
from quarkparsec.replication.leader import Leader
from quarkparsec.replication.secondary import FellBehind
from quarkparsec.replication.stream import ToReplica, read_applied_position
from quarkparsec.root import root_log
from quarkparsec.root import states as root_states
from quarkparsec.root.failover import promotions, shard_failover
from quarkparsec.root.genesis import first_batch
from quarkparsec.root.log_replayer import LogReplayer
from quarkparsec.root.root_log import read_position
from quarkparsec.root.store import RootStore
from quarkparsec.root.topology import SlavePlace
from quarkparsec.shard import events as shard_events
from quarkparsec.shard.blocks import rows
from quarkparsec.state.tables import SAVED_TRIES
from quarkparsec.types import ShardId
from tests.serializability.audit import Audit, committed_block
from tests.serializability.violation import Violation, require
from tests.simulation.checker import Checker
from tests.simulation.disk import Disk
from tests.simulation.faults import Faults, draw_faults
from tests.simulation.process import Process
from tests.simulation.replicas import master as simulated_master
from tests.simulation.replicas.disasters import Disasters
from tests.simulation.replicas.etcd import NOBODY, EtcdMembers, EtcdWrite, Link
from tests.simulation.replicas.master import Master
from tests.simulation.replicas.network import ReplicaNetwork
from tests.simulation.replicas.replica import Replica
from tests.simulation.replicas.slave import Slave
from tests.simulation.scenery import contents_of
from tests.simulation.traffic import NO_SPLITS, Splits, Traffic, draw_traffic
from tests.simulation.waits import Waits
from tests.simulation.world import Machines, Outcome, World

TRANSACTIONS_PER_WALLET: Final = 4
"""Half as many as without replicas, because each event costs more."""

SAFETY_EVENTS: Final = 3_000
"""The length of the phase with faults, in events."""

OWN_ROWS: Final = (
    rows.INCARNATION,
    rows.SEALED,
    rows.BORN,
    rows.RULES,
    rows.INCLUSION,
    *SAVED_TRIES,
)
"""What may differ between replicas. Any epoch between a split and the first block afterwards will do for BORN.
A replica that has replayed a block lacks its INCLUSION; the checker compares the others with the root blocks."""

SMALL_LIMITS: Final = (
    (stream, "KEPT_WRITES_MAX", (1, 2, 4, 16)),
    (stream, "KEPT_WRITES_BYTES_MAX", (100, 20_000)),
    (stream, "UNCONFIRMED_BYTES_MAX", (1, 5_000)),
    (stream, "WRITE_PART_BYTES", (1_000, 4_000)),
    (stream, "REPLICA_SILENCE_MS", (600,)),
    (lifecycle, "REPLICA_RETRY_MS", (1,)),
    (promotions, "REPLICA_RESPONSE_MS", (100,)),
    (promotions, "TRANSFER_MS", (30, 300)),
    (shard_failover, "LEADER_GRACE_MS", (0,)),
    (shard_failover, "LEADER_STUCK_MS", (200, 1_000)),
    (root_log, "LOG_ENTRIES_MAX", (4,)),
    (root_log, "TRIM_INTERVAL", (2,)),
    (root_log, "LOG_PART_BYTES", (500,)),
    (etcd_log, "LOG_READ_MAX", (1,)),
    (simulated_master, "COPIED_BLOCKS_BYTES_MAX", (1,)),
)
"""A run has a small value for each of these limits with even odds."""


class Agreed(NamedTuple):
    """The root chain as etcd has it."""

    safe: MemoryStore


class ReplicatedWorld(World):
    """One run."""

    replicas = 3
    """How many there are of everything."""
    network_class, slave_class, master_class = ReplicaNetwork, Slave, Master
    small_limits = SMALL_LIMITS
    has_lookups = False
    sends_every_ms = (300, 1_000)
    checker: GroupChecker
    network: ReplicaNetwork
    master: Master
    shards: dict[ShardId, Replica]  # type: ignore[assignment]
    """The replicas that lead according to the log, whether they know it or not."""

    def __init__(
        self,
        seed: int,
        machines: Machines | None = None,
        faults: Faults | None = None,
        splits: Splits | None = None,
        *,
        may_change_rules: bool = True,
        traffic: Traffic | None = None,
    ) -> None:
        """Arguments that are missing are drawn."""
        self.machines: Final = machines or Machines()
        self.chance: Final = Random(f"replicas {seed}")
        self.is_etcd_down = False
        self.depositions = self.promotions = self.copies = 0
        """What has happened, for those who wonder whether a run was hard enough."""
        splits = splits or self.chance.choice((NO_SPLITS, NO_SPLITS, Splits(1, 1), Splits(2, 1)))
        drawn = faults or _softened(draw_faults(self.chance))
        self.disasters: Final = Disasters(self, self.chance)
        traffic = traffic or _short(seed, splits)
        super().__init__(seed, self.machines, drawn, traffic, may_change_rules=may_change_rules)
        self._safety_events = SAFETY_EVENTS * (1 + splits.times)

    def run(self) -> Outcome:
        with ExitStack() as patches:
            for module, name, values in self.small_limits:
                if self.chance.random() < 0.5:
                    patches.enter_context(patch.object(module, name, self.chance.choice(values)))
            return super().run()

    def _build(self, traffic: Traffic) -> None:
        _, contents = contents_of(traffic.shard_count, traffic.groups, self.genesis.shuffle)
        beginnings = {ShardId(index): store for index, store in enumerate(contents)}
        places = [SlavePlace(f"slave-{n}", f"host-{n}", 7001) for n in range(self.replicas)]
        chain = MemoryStore()
        chain.write(first_batch(self.genesis, places, self.replicas), sync=True)
        chain = self._changer.first_disk(chain)
        self.agreed = Agreed(chain.snapshot())
        self.etcd_members = EtcdMembers(lambda: self.now_ms, self._log_written)
        reader = EtcdLog(Link(self, self.etcd_members, NOBODY), self.genesis.hash)
        self._copy = LogReplayer(
            self.genesis, "the checker", self.agreed.safe, reader, is_first=False
        )
        self.network = self.network_class(self)
        names = [f"master-{n}" for n in range(self.replicas)]
        self.masters = [
            self.master_class(self, name, Disk(chain), Link(self, self.etcd_members, name))
            for name in names
        ]
        self.master = self.masters[0]
        topology = RootStore(chain).topology()
        self.slaves = {
            place.name: self.slave_class(self, place.name, topology, beginnings)
            for place in places
        }
        self.shards = {}
        self._follow_leaders()
        audit = Audit(self.genesis, RootStore(chain).head(), beginnings, is_plain=traffic.is_plain)
        self.checker = GroupChecker(self, audit)
        self._applied = {}
        self._waits = Waits()

    def _log_written(self) -> None:
        """Something was added to the log, so the disks must have what it names."""
        self._copy.follow()
        self._follow_leaders()
        self.checker.follow_log()

    def _follow_leaders(self) -> None:
        topology = RootStore(self.agreed.safe).topology()
        for shard_id, group in enumerate(topology.groups):
            leader = self.slaves[group.leader].replica(ShardId(shard_id))
            self.shards[ShardId(shard_id)] = leader

    def reaches_etcd(self, write: EtcdWrite, carry_out: Callable[[], Any]) -> bool:
        """Whether a request is on its way now. Only a script keeps one back."""
        return True

    def has_etcd(self, master: str) -> bool:
        """Whether etcd answers a master."""
        return not self.is_etcd_down

    def task_ms(self, replica: Replica) -> int:
        """How long it takes to open or close a database, or to ask the leader for blocks."""
        return self.random.randint(0, 25)

    # --- processes

    @property
    def master_names(self) -> list[str]:
        """The names of all masters."""
        return [master.name for master in self.masters]

    @property
    def processes(self) -> tuple[Master | Slave, ...]:
        """What can die."""
        return (*self.masters, *self.slaves.values())

    def replicas_of(self, shard_id: ShardId) -> list[Replica]:
        """All replicas that have a database."""
        replicas = (slave.replicas.get(shard_id) for slave in self.slaves.values())
        return [replica for replica in replicas if replica is not None and replica.has_database]

    def _start(self) -> None:
        for process in self.processes:
            self.at(self.now_ms + self.random.randint(0, 50), process.start)
        self.disasters.load()

    def _crash(self, process: Process) -> None:
        """A replica dies with its slave."""
        self.crash(process.slave if isinstance(process, Replica) else process)

    def crash(self, process: Process) -> None:
        """A process dies, and comes back later."""
        self.crashes += 1
        process.crash(power_cut=self.random.random() < self.faults.power_cut)
        away_ms = self.random.choice((20, 1_000, 20_000))
        self.at(self.now_ms + self.random.randint(1, away_ms), lambda: self._restart(process))

    def _restart(self, process: Process) -> None:
        assert isinstance(process, Master | Slave)
        if not process.is_up:
            process.start()

    def _heal(self) -> None:
        self.faults, self.is_etcd_down = Faults(), False
        self.network.heal()
        for process in self.processes:
            process.paused_until_ms = 0
            self._restart(process)
            if isinstance(process, Slave):
                for replica in process.replicas.values():
                    replica.paused_until_ms = 0

    @property
    def _is_calm(self) -> bool:
        return False  # leaders may always change

    # --- what machines announce

    def announced(self, process: Process, effect: Any) -> None:
        match effect:
            case ToReplica():
                assert isinstance(process, Replica)
                self.network.to_replica(process, effect)
            case FellBehind():
                assert isinstance(process, Replica)
                process.slave.hear(effect)
            case shard_events.SplitDatabase():
                assert isinstance(process, Replica)
                process.slave.divide(process, effect)
            case root_states.Rearranged():
                assert isinstance(process, Master)
                process.tell_all(effect.topology)
            case _:
                super().announced(process, effect)

    def stepped(self, process: Process) -> None:
        """Only the true leader has to be up to date."""
        if isinstance(process, Replica) and self.shards[process.shard_id] is process:
            super().stepped(process)

    def _shard_id(self, process: Process) -> ShardId:
        assert isinstance(process, Replica)
        return process.shard_id

    # --- the end

    def _is_done(self) -> bool:
        return super()._is_done() and self._are_equal()

    def _are_equal(self) -> bool:
        """Whether every replica has everything, and every master, too."""
        last = read_position(self.agreed.safe)
        return all(read_position(master.disk) == last for master in self.masters) and all(
            map(self._is_complete, self.shards)
        )

    def _is_complete(self, shard_id: ShardId) -> bool:
        """Whether the group of a shard works, and all its disks are at the same place.

        What the leader knows isn't enough: a secondary may just have lost its disk, or its last writes.
        """
        leader = self.shards[shard_id].runner
        open_ones = [each for each in self.replicas_of(shard_id) if each.runner is not None]
        return (
            isinstance(leader, Leader)
            and len(leader.secondaries) == self.replicas - 1
            and all(
                secondary.confirmed == leader.next for secondary in leader.secondaries.values()
            )
            and [read_applied_position(each.disk) for each in open_ones]
            == [leader.applied_position] * self.replicas
        )

    def _check_end(self) -> None:
        super()._check_end()
        for shard_id in self.shards:
            for replica in self.replicas_of(shard_id):
                self.checker.receipts_are_there(shard_id, replica.disk)
            first, *others = [rows_of(replica) for replica in self.replicas_of(shard_id)]
            require(len(others) == self.replicas - 1, "a replica is missing")
            require(all(other == first for other in others), "the replicas of a shard differ")


def rows_of(replica: Replica) -> dict[bytes, bytes]:
    """What all replicas of a shard must have."""
    found = dict(replica.disk.scan(b"", b"\xff" * 8))
    return {key: value for key, value in found.items() if not key.startswith(OWN_ROWS)}


def _block_on(replica: Replica, root: RootBlock) -> ShardBlock | None:
    """The committed block, if it is safe on this disk."""
    try:
        return committed_block(replica.disk.safe, root, replica.shard_id)
    except Violation:
        return None


def _softened(faults: Faults) -> Faults:
    """Each epoch has more steps than without replicas."""
    return replace(faults, crash=faults.crash / 4, pause=faults.pause / 4)


def _short(seed: int, splits: Splits) -> Traffic:
    """The first transactions of each wallet. Whether they give the results of a plain chain is checked elsewhere."""
    traffic = draw_traffic(Random(seed), splits=splits)
    to_send = {sender: row[:TRANSACTIONS_PER_WALLET] for sender, row in traffic.to_send.items()}
    return traffic._replace(to_send=to_send, is_plain=False)


class GroupChecker(Checker):
    """A checker that also requires what is committed to be on a majority of the disks."""

    def __init__(self, world: ReplicatedWorld, audit: Audit) -> None:
        super().__init__(audit, world.agreed, {})
        self._world: Final = world

    def follow_roots(self) -> None:
        """There is nothing to do: each change of the log is followed at once."""

    def follow_log(self) -> None:
        """Check what was just written."""
        super().follow_roots()
        head = RootStore(self._world.agreed.safe).head()
        require(head.hash == self.roots[-1].hash, "the root chain forks")

    def _exists(self, shard_id: ShardId) -> bool:
        return self._is_majority(shard_id, len(self._world.replicas_of(shard_id)))

    def _committed_block(self, root: RootBlock, shard_id: ShardId) -> ShardBlock:
        replicas = self._world.replicas_of(shard_id)
        having = [replica for replica in replicas if _block_on(replica, root) is not None]
        self._world.disasters.note_filled(shard_id, having)
        require(
            self._is_majority(shard_id, len(having)), "a committed block is on a minority of disks"
        )
        return committed_block(having[0].disk.safe, root, shard_id)

    def _is_majority(self, shard_id: ShardId, count: int) -> bool:
        """A disk that was emptied counts until it has been filled again."""
        if self._world.disasters.is_lost(shard_id):
            count += 1
        return count > self._world.replicas // 2
