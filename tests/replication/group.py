"""A group of three replicas under a small master, with crashes, power cuts, and messages that are lost, repeated and
late. The master commits a number only after the leader has sealed it."""

from random import Random
from typing import Any, Final

from quarkparsec.errors import Unavailable
from quarkparsec.primitives.effects import Persist, Persisted, Send, Tick, WakeAt
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.replication.leader import Leader, SecondaryReported
from quarkparsec.replication.secondary import FellBehind, Secondary
from quarkparsec.replication.stream import ToReplica, read_applied_position
from quarkparsec.shard.blocks import rows
from quarkparsec.state.place import Place
from quarkparsec.state.tables import PLACE_KEY
from quarkparsec.types import ShardId
from quarkparsec.wire.replication import StreamId, StreamReport
from tests.replication.scribe import (
    CommitNumber,
    Ready,
    Scribe,
    SealedNumber,
    SealNumber,
    committed,
    sealed,
)
from tests.serializability.violation import require
from tests.simulation.disk import Disk

SHARD: Final = ShardId(0)
NAMES: Final = ("ann", "bob", "cat")
STEPS: Final = 3_000
"""The length of each phase of a run."""
ATTEMPT_MS: Final = 5_000
"""How long the master waits for a sealed number."""


class Replica:
    """One process with its disk."""

    def __init__(self, name: str) -> None:
        self.name: Final = name
        self.disk = Disk(MemoryStore({PLACE_KEY: Place(SHARD, 1).encode()}))
        self.machine: Leader | Secondary | None = None
        self.scribe: Scribe | None = None
        """The machine of a leader."""
        self.term, self.leader = 1, "ann"
        """What it has heard last of the topology."""
        self.life = 0
        self.writes: list[tuple[int, Persist]] = []
        """Writes that haven't reached the disk, with the life in which they were made."""


class Group:
    """The replicas, their network, and the master."""

    def __init__(self, seed: int) -> None:
        self.random: Final = Random(seed)
        self.replicas: Final = {name: Replica(name) for name in NAMES}
        self.now_ms = 0
        self.term = 1
        self.leader = "ann"
        self.is_ready = False
        self.waited = 0
        """Steps since the leader was last ready."""
        self.head = 0, 0
        """The last committed epoch, and its number."""
        self.number = 0
        """The number of the last attempt at an epoch."""
        self.opened_ms = -ATTEMPT_MS
        self.is_calm = False
        """Whether nothing fails any more."""
        self.has_work = True
        """Whether the master opens epochs."""
        self.post: list[tuple[str, Any, str]] = []
        """Messages on their way: receiver, message, sender."""
        for name in NAMES:
            self.start(name)

    def step(self) -> None:
        """Let something happen."""
        self.now_ms += 20
        chance = self.random.random()
        if not self.is_calm and chance < 0.02:
            self.crash(self.random.choice(NAMES))
        elif chance < 0.1:
            if self.has_work:
                self.act()
        elif chance < 0.2:
            self.feed(self.random.choice(NAMES), Tick())
        elif chance < 0.5:
            self.write(self.random.choice(NAMES))
        else:
            self.deliver()
        for name, replica in self.replicas.items():
            has_changed = replica.term != self.term
            if (replica.machine is None or has_changed) and self.random.random() < 0.02:
                self.start(name)

    def run(self) -> None:
        """Run with faults, then without, then without work. Raises Violation."""
        self._take_steps()
        self.is_calm, before = True, self.head[0]
        self._take_steps()
        require(self.head[0] > before + 5, "the group is stuck")
        self.has_work = False
        self._take_steps()
        applied_positions = {
            read_applied_position(replica.disk) for replica in self.replicas.values()
        }
        require(len(applied_positions) == 1, "a secondary is left behind")

    def _take_steps(self) -> None:
        for _ in range(STEPS):
            self.step()

    # --- the master

    def act(self) -> None:
        """Begin an epoch, or promote another replica if the leader isn't ready for long."""
        self.check()
        if self.is_ready:
            self.waited = 0
            if self.now_ms - self.opened_ms < ATTEMPT_MS:
                return
            self.number, self.opened_ms = self.number + 1, self.now_ms
            self.feed(self.leader, SealNumber(self.head[0] + 1, self.number))
            return
        self.waited += 1
        able = [name for name in NAMES if self.can_lead(name)]
        if self.waited > 2 and able:
            applied_positions = {name: committed(self.replicas[name].disk)[0] for name in able}
            best = [
                name for name in able if applied_positions[name] == max(applied_positions.values())
            ]
            self.promote(self.random.choice(best))

    def can_lead(self, name: str) -> bool:
        """Whether a running replica has the block that the root chain's head names."""
        replica = self.replicas[name]
        return replica.machine is not None and self.head in (
            committed(replica.disk),
            sealed(replica.disk),
        )

    def promote(self, name: str) -> None:
        if name != self.leader:
            self.term, self.leader = self.term + 1, name
        self.waited, self.is_ready = 0, False
        self.start(name)  # the others will hear of it later

    def hear(self, name: str, term: int, said: Ready | SealedNumber) -> None:
        """The master hears its leader only."""
        if (name, term) != (self.leader, self.term):
            return
        replica = self.replicas[name]
        attempt = self.head[0] + 1, self.number
        if isinstance(said, SealedNumber):
            if said == attempt:
                self.commit(attempt)
        elif replica.scribe is not None:
            self.is_ready = True
            if replica.scribe.head == self.head[0] - 1:
                require(
                    sealed(replica.disk) == self.head, "the leader has lost a committed number"
                )
                self.feed(name, CommitNumber(*self.head))
            if sealed(replica.disk) == attempt and self.opened_ms >= 0:
                self.commit(attempt)  # it had sealed the number before it restarted

    def commit(self, head: tuple[int, int]) -> None:
        self.head, self.opened_ms = head, -ATTEMPT_MS
        self.check()
        self.feed(self.leader, CommitNumber(*self.head))

    def check(self) -> None:
        """The head is safe on a majority of the disks."""
        if not self.head[0]:
            return
        safe = [replica.disk.safe for replica in self.replicas.values()]
        having = sum(self.head in (committed(disk), sealed(disk)) for disk in safe)
        require(having >= 2, f"epoch {self.head[0]} is on {having} disks")

    # --- processes

    def start(self, name: str) -> None:
        """Start a replica from its disk, in the role that the topology gives it."""
        replica = self.replicas[name]
        self.finish_writes(replica)
        replica.life += 1
        replica.term, replica.leader = self.term, self.leader
        applied_position = read_applied_position(replica.disk)
        if name == self.leader:
            self.is_ready = False
            replica.scribe = Scribe(replica.disk)
            kept = {rows.SEALED: replica.disk.get(rows.SEALED)}
            stream = StreamId(self.term, replica.life)
            replica.machine = Leader(
                replica.scribe, SHARD, stream, applied_position, kept, frozenset(NAMES)
            )
        else:
            replica.machine, replica.scribe = Secondary(SHARD, replica.disk, self.term), None
        self.carry_out(replica, replica.machine.start(self.now_ms))

    def crash(self, name: str) -> None:
        replica = self.replicas[name]
        replica.machine = None
        replica.writes.clear()
        if name == self.leader:
            self.is_ready = False
        if self.random.random() < 0.5:
            replica.disk.cut_power(self.random)

    def feed(self, name: str, event: Any) -> None:
        replica = self.replicas[name]
        if replica.machine is None:
            return
        try:
            self.carry_out(replica, replica.machine.step(self.now_ms, event))
        except Unavailable:
            self.start(name)

    def carry_out(self, replica: Replica, effects: list[Any]) -> None:
        for effect in effects:
            match effect:
                case Persist():
                    replica.writes.append((replica.life, effect))
                case ToReplica():
                    self.post.append((effect.slave, effect.message, replica.name))
                case Send():
                    self.post.append((replica.leader, effect.message, replica.name))
                case FellBehind():
                    self.copy(replica)
                case Ready() | SealedNumber():
                    self.hear(replica.name, replica.term, effect)
                case WakeAt():
                    pass

    def copy(self, replica: Replica) -> None:
        """Make the replica a copy of its leader's disk."""
        source = self.replicas[self.leader]
        if source.machine is not None and not source.writes:
            replica.disk = Disk(source.disk.snapshot())
            self.start(replica.name)

    def write(self, name: str) -> None:
        """The next write of a replica reaches its disk."""
        replica = self.replicas[name]
        if replica.writes:
            life, effect = replica.writes.pop(0)
            replica.disk.write(effect.batch, sync=effect.sync)
            if life == replica.life:
                self.feed(name, Persisted(effect.token))

    def finish_writes(self, replica: Replica) -> None:
        """A process ends only after its writes."""
        for _, effect in replica.writes:
            replica.disk.write(effect.batch, sync=effect.sync)
        replica.writes.clear()

    def deliver(self) -> None:
        """Deliver a message, lose it, or deliver it and keep it for another time."""
        if not self.post:
            return
        index = (
            0
            if self.is_calm or self.random.random() < 0.8
            else self.random.randrange(len(self.post))
        )
        receiver, message, sender = self.post[index]
        if self.is_calm or self.random.random() < 0.9:
            del self.post[index]
        if not self.is_calm and self.random.random() < 0.05:
            return
        machine = self.replicas[receiver].machine
        if isinstance(message, StreamReport):
            if isinstance(machine, Leader):
                self.feed(receiver, SecondaryReported(sender, message))
        elif isinstance(machine, Secondary):
            self.feed(receiver, message)


STORE = MemoryStore({PLACE_KEY: Place(SHARD, 1).encode()})
