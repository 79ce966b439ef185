"""A slave with the real `Lifecycle`, `Leader` and `Secondary`.

A leader's write is a step of its own, and so are catching up and copying. All else takes no time.
"""

from quarkparsec.errors import Corrupt, Unavailable
from quarkparsec.primitives.effects import Persist, Persisted, Send, Tick
from quarkparsec.replication.leader import Leader, Regrouped, SecondaryReported, lead
from quarkparsec.replication.lifecycle import (
    CloseReplica,
    CopyDatabase,
    DeleteDatabase,
    Done,
    Failed,
    LeaderStopped,
    Lifecycle,
    OpenReplica,
    Regroup,
    ReplayBlocks,
)
from quarkparsec.replication.secondary import FellBehind, Secondary
from quarkparsec.replication.state_sync.block_replayer import BlockReplayer
from quarkparsec.replication.stream import ToReplica
from quarkparsec.shard.states import Idle
from quarkparsec.wire.epoch import Down
from quarkparsec.wire.replication import FromLeader
from tests.serializability.violation import require
from tests.simulation.exploring.interning import MessageKey, intern
from tests.simulation.exploring.shard import GENESIS, SHARD, Database, Shard, first_rows
from tests.simulation.replicas.replica import replay_blocks

MASTER = "master"


class Slave:
    """One slave, and the `Databases` of its lifecycle."""

    def __init__(self, name):
        self.name, self.outbox = name, []
        self.topology = self.database = None
        self.whole = None
        """The complete copy of a move."""
        self.is_dead = self.was_emptied = False
        self._forget()

    def _forget(self):
        self.lifecycle = Lifecycle(self.name, self, 1)
        self._close()

    def _close(self):
        self.runner = self.shard = self.fetching = None
        self.writes = []

    @property
    def rows(self):
        return self.database.versions[-1]

    @property
    def is_idle(self):
        return self.shard is not None and self.shard.history.state is Idle

    def has_durably(self, block_hash):
        rows = self.whole or (self.database and self.database.versions[0])
        return rows is not None and block_hash in rows.replica.blocks

    # --- steps

    def learn(self, topology):
        if topology.value.held_by(self.name):
            if self.topology is None:
                self.database = Database(first_rows())
            elif self.whole:
                self.database, self.whole = Database(self.whole), None
        self.topology = topology
        self._live(topology.value)

    def hear(self, letter):
        event = letter.value
        if isinstance(event, SecondaryReported):
            is_meant = isinstance(self.runner, Leader)
        else:
            is_meant = self.runner and isinstance(event, FromLeader) == (self.shard is None)
        if is_meant:
            self._step(event)

    def pay(self, payer):
        self._step(payer)

    def tick(self):
        if self.runner is None:
            self._live(Tick())
        else:
            self._step(Tick())

    def write(self):
        effect = self.writes.pop(0).value
        self.database.write(effect.batch, sync=effect.sync)
        self._step(Persisted(effect.token))

    def fetch(self, source, root_hashes):
        """Catch up with the leader's rows, or copy them. `source` is None if the leader doesn't answer."""
        task, self.fetching = self.fetching, None
        if source is None:
            self._live(Failed(SHARD, Unavailable("the leader doesn't answer")))
            return
        database = Database(source) if isinstance(task, CopyDatabase) else self.database
        try:
            replay_blocks(BlockReplayer(GENESIS, SHARD, database), source.store, root_hashes)
        except Corrupt as error:
            self._live(Failed(SHARD, error))
        else:
            self.database = database
            self._live(Done(SHARD))

    def keep_whole(self, rows):
        self.whole = rows

    def restart(self, kept):
        """Only so many of the database's versions survive."""
        self._forget()
        self.database.versions = self.database.versions[:kept]
        self._live(self.topology.value)

    def die(self):
        self._forget()
        self.is_dead, self.topology, self.database = (
            True,
            None,
            Database(self.database.versions[0]),
        )

    def empty(self, keeps_topology):
        self._forget()
        self.database, self.was_emptied = None, True
        if keeps_topology:
            self._live(self.topology.value)
        else:
            self.topology = None

    # --- the lifecycle

    def stored(self):
        return [SHARD] if self.database else []

    def identity(self, _):
        return self.database and 1

    def location(self, _):
        return "the database"

    def has_room(self):
        return True

    def _live(self, event):
        for effect in self.lifecycle.step(0, event):
            match effect:
                case OpenReplica():
                    self._open(effect)
                case CloseReplica():
                    self._close()
                case DeleteDatabase():
                    self.database = None
                case ReplayBlocks() | CopyDatabase():
                    self.fetching = effect
                case Regroup() if isinstance(self.runner, Leader):
                    self._step(Regrouped(effect.replicas))
                case LeaderStopped():
                    self._send(MASTER, Down(SHARD, "it has stopped"))
            if isinstance(effect, OpenReplica | CloseReplica | DeleteDatabase):
                self._live(Done(SHARD))

    def _open(self, order):
        if order.leads:
            self.runner = self.shard = Shard(self.database, clock_ms=100 * self.was_emptied)
            if len(order.group.replicas) > 1:
                self.runner = lead(self.shard, self.database, order.group)
        else:
            self.runner = Secondary(SHARD, self.database, order.group.term)
        self._carry_out(self.runner.start(0))

    # --- the running replica

    def _step(self, event):
        try:
            self._carry_out(self.runner.step(0, event))
        except Corrupt as error:
            require(self.was_emptied, "a leader lacks a committed block")
            self._live(Failed(SHARD, error))
        # Neither makes a difference: time stands still, and no write of a secondary is under way.
        if isinstance(self.runner, Leader):
            self.runner._last_report_ms.clear()
        elif isinstance(self.runner, Secondary):
            self.runner._effects._numbers = 0

    def _carry_out(self, effects):
        for effect in effects:
            match effect:
                case Persist():
                    self.writes.append(intern(effect, MessageKey))
                    if self.shard is None:
                        self.write()
                case Send() if self.shard is None:
                    self._send(
                        self.topology.value.holder(SHARD),
                        SecondaryReported(self.name, effect.message),
                    )
                case Send():
                    self._send(MASTER, effect.message)
                case ToReplica():
                    self._send(*effect)
                case FellBehind():
                    self._live(effect)

    def _send(self, receiver, message):
        self.outbox.append((receiver, intern(message, MessageKey)))
