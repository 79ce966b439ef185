"""The leading master with the real `RootMachine`, `Promotions` and `Mover`. Each write is a step of its own."""

from contextlib import suppress

from quarkparsec.errors import Rejected
from quarkparsec.primitives.effects import Persist, Persisted, Send
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.replication.moves.mover import Mover
from quarkparsec.replication.moves.states import (
    HoldShard,
    Rearrange,
    RejectedByRoot,
    ReleaseShard,
    SendOrder,
    SlaveDown,
    SlaveUp,
)
from quarkparsec.root.failover.eligibility import Eligibility
from quarkparsec.root.failover.promotions import (
    AskReplica,
    FailoverTick,
    Promotions,
    ReplicaAnswered,
    RootStepped,
)
from quarkparsec.root.genesis import first_batch
from quarkparsec.root.machine import RootMachine
from quarkparsec.root.states import EpochCommitted, Held, LinkDown, LinkUp, Rearranged
from quarkparsec.root.topology import SlavePlace
from quarkparsec.wire.health import Condition
from quarkparsec.wire.moves import EndMove
from tests.simulation.exploring.interning import MessageKey, intern
from tests.simulation.exploring.shard import GENESIS, SHARD, Database, rows_in


class Master:
    """One master after the other, on one root log."""

    def __init__(self, names, replicas):
        store = MemoryStore()
        store.write(
            first_batch(GENESIS, [SlavePlace(it, it, 1) for it in names], replicas), sync=True
        )
        self.outbox, self._log = [], Database(rows_in(store))
        self.restart()
        self.root_hashes = (self.root.head.hash,)
        self._note_durable()

    def _note_durable(self):
        self.topology, self.group = (
            intern(self.root.topology, MessageKey),
            self.root.topology.groups[SHARD],
        )
        self.block_hash = self.root.head.summaries[SHARD].block_hash

    # --- steps

    def restart(self):
        self.connected, self.writes, self.root = set(), [], RootMachine(GENESIS, self._log)
        self._eligibility = Eligibility(1)
        self._promotions = Promotions(0, self.root, self._eligibility)
        self.mover = Mover(self.root.term, self.root.topology)
        self._carry_out(self.root.start(0))
        while self.writes:
            self.write()

    def write(self):
        effect = self.writes.pop(0).value
        self._log.write(effect.batch, sync=True)
        self._carry_out(self.root.step(0, Persisted(effect.token)))
        self._note_durable()

    def hear(self, letter):
        self._carry_out(self.root.step(0, letter.value))

    def hear_of_disk(self, name, shortage):
        self._eligibility.record_report(0, name, Condition(shortage))

    def meet(self, name):
        self.connected.add(name)
        self.hear_of_disk(name, "")
        self._move(SlaveUp(name))
        if name == self.group.leader:
            self._carry_out(self.root.step(0, LinkUp(SHARD)))

    def lose(self, name):
        self.connected.remove(name)
        self._eligibility.lose(name)
        self._move(SlaveDown(name))
        if name == self.group.leader:
            self._carry_out(self.root.step(0, LinkDown(SHARD)))

    def look_around(self, may_transfer):
        is_moving = bool(self.mover.under_way) or not may_transfer
        self._carry_out(self._promotions.step(0, FailoverTick(is_moving)))

    def hear_answers(self, answers):
        for answer in answers:
            self._carry_out(self._promotions.step(0, ReplicaAnswered(*answer)))

    def hear_of_move(self, event):
        self._move(event)

    def obey(self, name, *arguments):
        """Do what an operator or the planner asks for, unless it is refused."""
        with suppress(Rejected):
            self._carry_out(
                getattr(self.mover if name == "begin" else self.root, name)(0, *arguments)
            )

    # --- effects

    def _move(self, event):
        self._carry_out(self.mover.step(0, event))

    def _carry_out(self, effects):
        for effect in effects:
            match effect:
                case Persist():
                    self.writes.append(intern(effect, MessageKey))
                case Send():
                    self.outbox.append(
                        (self.root.topology.holder(SHARD), intern(effect.message, MessageKey))
                    )
                case AskReplica():
                    self.outbox.append((effect.slave, effect))
                case SendOrder(order=EndMove()):
                    self.outbox.append(effect)
                case RootStepped():
                    self._carry_out(effect.effects)
                case EpochCommitted():
                    self.root_hashes += (effect.block.hash,)
                case Held() | Rearranged():
                    self._move(effect)
                case HoldShard() | ReleaseShard() | Rearrange():
                    self._ask_root(effect)

    def _ask_root(self, effect):
        requests = {
            HoldShard: self.root.hold,
            ReleaseShard: self.root.release,
            Rearrange: self.root.move,
        }
        try:
            self._carry_out(requests[type(effect)](0, *effect))
        except Rejected as refusal:
            self._move(RejectedByRoot(str(refusal)))
