"""The steps of a whole cluster. A step is the name of a method of `Cluster`, with its arguments.

The master and a connected leader hear each other at once. A slave gets a topology at any time, but before any later
message of the master. The slaves' part in a move is modelled: the target's copy is whole in one step.
"""

from collections import deque

from quarkparsec.primitives.effects import Tick
from quarkparsec.replication.leader import Leader
from quarkparsec.replication.moves import states as moving
from quarkparsec.replication.secondary import Secondary
from quarkparsec.root.failover.promotions import AskReplica
from quarkparsec.shard.states import Absent, Joining
from quarkparsec.wire.moves import Arrived, CopyCaughtUp, EndMove
from quarkparsec.wire.replication import Write
from tests.serializability.violation import require
from tests.simulation.exploring.shard import SHARD
from tests.simulation.exploring.slave import MASTER

NAMES = ("ann", "bob", "cat", "dan", "eve")
"""The slaves. At first, the first one leads."""

PLACES = {name: place for place, name in enumerate((MASTER, *NAMES), start=1)}


class Cluster:
    """A state while a step changes it: the answers on their way to the master, the master, and the slaves."""

    __slots__ = ("_mail", "_parts", "_scope", "sent")

    def __init__(self, scope, state):
        self._scope, self._parts, self._mail = scope, list(state), deque()
        self.sent = []
        """What replicas have sent each other."""

    def __getitem__(self, name):
        return self._parts[PLACES[name]].value

    @property
    def slaves(self):
        return [each.value for each in self._parts[2:] if not each.value.is_dead]

    def after(self, step):
        getattr(self, step[0])(*step[1:])
        self._deliver()
        return tuple(self._parts)

    # --- checks

    def check(self):
        """An emptied disk is one of the failures that the majority is for, so it counts."""
        master = self[MASTER]
        replicas = [self[name] for name in master.group.replicas]
        require(
            any(it.has_durably(master.block_hash) for it in replicas), "a committed block is lost"
        )
        copies = sum(it.was_emptied or it.has_durably(master.block_hash) for it in replicas)
        require(2 * copies > len(replicas), "a committed block is on a minority of its replicas")

    def is_whole(self):
        """Whether the shard takes part, and each living replica is attached and has all writes."""
        master = self[MASTER]
        leader, root = self[master.group.leader], master.root
        if (
            master.writes
            or leader.writes
            or not leader.is_idle
            or not root.shards[SHARD].is_caught_up(root.head.number)
        ):
            return False
        secondaries = leader.runner.secondaries if isinstance(leader.runner, Leader) else {}
        return all(
            isinstance(each.runner, Secondary)
            and each.runner.is_attached
            and each.rows.position == leader.rows.position
            and each.name in secondaries
            and secondaries[each.name].confirmed == leader.runner.next
            for each in self.slaves
            if each is not leader and each.name in master.group.replicas
        )

    # --- what happens by itself

    def steps(self, *, exchanges, slow=""):
        """`exchanges`: a secondary's report and the answer are one step, and other messages are lost."""
        master = self[MASTER]
        if master.writes:
            yield "do", MASTER, "write"
        for slave in self.slaves:
            if slave.name != slow or slave.shard:
                yield from self._steps_of(slave, master, exchanges)
        if not isinstance(master.mover.state, moving.NoMove):
            yield ("go_on_moving",)
        yield ("answer",) if self._parts[0] else ("look_around",)

    def _steps_of(self, slave, master, exchanges):
        name = slave.name
        if name not in master.connected:
            yield "connect", name
        elif slave.topology is not master.topology:
            yield "learn", name
        if slave.writes:
            yield "do", name, "write"
        if slave.fetching:
            yield "fetch", name
        elif exchanges and isinstance(slave.runner, Secondary):
            yield "exchange", name
        elif slave.shard is None or slave.shard.history.state is Joining:
            yield "do", name, "tick"

    def do(self, name, *call):
        place = PLACES[name]
        self._parts[place], sent = self._parts[place].after(*call)
        for each in sent:
            if MASTER in (name, each[0]):
                self._mail.append((name, *each))
            else:
                self.sent.append(each)

    def connect(self, name):
        self.learn(name)
        self.do(MASTER, "meet", name)

    def learn(self, name):
        if self[name].topology is not self[MASTER].topology:
            self.do(name, "learn", self[MASTER].topology)

    def exchange(self, name):
        """The secondary gets at most one write further, and says so in the next exchange."""
        self.do(name, "tick")
        leader, report = self.sent.pop()
        self.do(leader, "hear", report)
        for letter in [letter for receiver, letter in self.sent if receiver == name]:
            before = self[name]
            self.do(name, "hear", letter)
            if isinstance(letter.value, Write) and self[name] is not before:
                break

    def fetch(self, name):
        leader = self[self[name].fetching.group.leader]
        self.do(name, "fetch", leader.shard and leader.rows, self[MASTER].root_hashes)

    def look_around(self):
        self.do(MASTER, "look_around", self._scope.has_transfers)
        self._deliver()
        if not self._scope.has_late_answers:
            self.answer()

    def answer(self):
        answers, self._parts[0] = self._parts[0], ()
        if answers:
            self.do(MASTER, "hear_answers", answers)

    def go_on_moving(self):
        now = self[MASTER].mover.state
        move, event = now.move, Tick()
        source = self[move.source]
        if isinstance(now, moving.AwaitingCopy):
            event = moving.Reported(move.target, CopyCaughtUp(SHARD, move.id))
        elif isinstance(now, moving.AwaitingArrival):
            self.learn(move.target)
            self.do(move.target, "keep_whole", source.rows)
            event = moving.Reported(move.target, Arrived(SHARD, move.id))
        self.do(MASTER, "hear_of_move", event)

    def cut(self, name, *call):
        """A slave loses its connection to the master, perhaps because of what happens to it."""
        if name in self[MASTER].connected:
            self.do(MASTER, "lose", name)
        if call:
            self.do(name, *call)

    def time_out(self):
        """The master excludes a leader that has started again unnoticed, and stays silent."""
        leader = self[self[MASTER].group.leader]
        if (
            leader.shard
            and leader.shard.history.state is Absent
            and not self[MASTER].root.shards.away
        ):
            self.cut(leader.name)

    def replace_master(self):
        self._parts[0] = ()
        self.do(MASTER, "restart")

    # --- between the master and the slaves

    def _deliver(self):
        while self._mail:
            sender, receiver, message = self._mail.popleft()
            master = self[MASTER]
            if isinstance(message, AskReplica):
                self._parts[0] += ((message, self._replica_state(receiver)),)
            elif receiver in master.connected:
                self._tell(receiver, message)
            elif sender in master.connected and sender == master.group.leader:
                self.do(MASTER, "hear", message)

    def _tell(self, name, message):
        self._learn_first(name)
        if isinstance(message, EndMove):
            self.do(name, "keep_whole", None)
        else:
            self.do(name, "hear", message)

    def _replica_state(self, name):
        if name not in self[MASTER].connected:
            return None
        self._learn_first(name)
        return self[name].runner and self[name].rows.replica

    def _learn_first(self, name):
        """A connection keeps the order of its messages."""
        self.learn(name)
