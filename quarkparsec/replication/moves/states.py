"""The states of a move as the master sees it, the events that it handles, and its effects.

    NoMove ──> AwaitingCopy ──> AwaitingHold ──> AwaitingArrival ──> WritingTopology
     ^   ^           │                │                  │                   │
     │   └─ failed ──┴────────────────┴──────────────────┘                   │
     └──────────────────────────────── moved ────────────────────────────────┘

- *AwaitingCopy*: the target copies the shard, which keeps working.
- *AwaitingHold*: the copy has caught up; the shard is to leave the epochs.
- *AwaitingArrival*: the shard makes no more blocks; the target completes its copy and makes it durable.
- *WritingTopology*: the new topology may be durable already, so the move can't be cancelled.
- *Deferred*: a detour from AwaitingHold, and back. Another shard is held, or this one is unreachable.
- *AwaitingLeader*: a detour from any state before the write, back to AwaitingCopy. The shard has got another leader.

Until WritingTopology, any other failure ends the move: the shard stays where it is, and keeps working.
"""

from typing import NamedTuple

from quarkparsec.primitives.effects import Tick, WakeAt
from quarkparsec.root.states import Held, Rearranged
from quarkparsec.root.topology import Move
from quarkparsec.types import ShardId
from quarkparsec.wire.moves import MoveId, MoveOrder, MoveReport, MoveStage
from quarkparsec.wire.operations import MoveView


class Underway(NamedTuple):
    """A move that is in progress."""

    id: MoveId
    shard_id: ShardId
    source: str
    """The slave that leads the shard."""
    target: str
    change: Move
    """The change of the topology that completes the move."""


class NoMove(NamedTuple):
    """No shard is moving."""


class AwaitingCopy(NamedTuple):
    move: Underway


class AwaitingHold(NamedTuple):
    move: Underway


class Deferred(NamedTuple):
    move: Underway


class AwaitingLeader(NamedTuple):
    move: Underway
    """The next attempt, with the id of the one that has ended."""


class AwaitingArrival(NamedTuple):
    move: Underway


class WritingTopology(NamedTuple):
    move: Underway


BeforeTheWrite = AwaitingCopy | AwaitingHold | Deferred | AwaitingLeader | AwaitingArrival
State = NoMove | BeforeTheWrite | WritingTopology


class MoveStatus(NamedTuple):
    """A move as operators see it."""

    move: Underway
    stage: MoveStage
    reason: str
    """Why the move failed, if it did."""
    rows: int
    size_bytes: int
    total_bytes: int
    began_ms: int
    changed_ms: int
    """When the last report arrived, or when the move ended."""

    def view(self) -> MoveView:
        """Return this status as a message for operators."""
        return MoveView(self.move.shard_id, self.move.source, self.move.target, *self[1:])


class Drain(NamedTuple):
    """A slave that is to leave: its shards move elsewhere, one after the other."""

    name: str
    is_over: bool
    reason: str
    """Why the drain has failed; "" unless it has."""
    host_leaves: bool = False


# --- events


class SlaveUp(NamedTuple):
    """A slave is connected."""

    name: str


class SlaveDown(NamedTuple):
    """The connection to a slave broke."""

    name: str


class Reported(NamedTuple):
    """A slave sent a report on a move."""

    name: str
    report: MoveReport


class RejectedByRoot(NamedTuple):
    """The root machine refused a hold or a new topology."""

    reason: str
    shard_id: ShardId | None = None
    """The shard of the refused request; None if the request was to remove a slave."""


Event = SlaveUp | SlaveDown | Reported | Held | RejectedByRoot | Rearranged | Tick


# --- effects


class SendOrder(NamedTuple):
    """Send an order to a slave."""

    name: str
    order: MoveOrder


class HoldShard(NamedTuple):
    """Keep the shard out of the epochs. Answer with `Held` once it has left them."""

    shard_id: ShardId


class ReleaseShard(NamedTuple):
    """Let the shard take part again."""

    shard_id: ShardId


class Rearrange(NamedTuple):
    """Write the topology with this move, which also ends the hold. Answer with `Rearranged`."""

    move: Move


class Dismiss(NamedTuple):
    """Write the topology without this slave. Answer with `Rearranged`."""

    name: str


Effect = SendOrder | HoldShard | ReleaseShard | Rearrange | Dismiss | WakeAt
