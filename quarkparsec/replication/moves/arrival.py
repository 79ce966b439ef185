"""The target slave's state machine for a shard that is moving to it: step(event) → effects. One move at a time.

    Empty ──FetchShard──> Copying ──> Following ──CompleteCopy──> Completing ──> Whole ──topology──> Empty
      ^                      │            │                           │            │
      └── EndMove, or a failure ──────────────────────────────────────┘            │
      └── EndMove only ────────────────────────────────────────────────────────────┘

A copy that isn't *whole* is worthless. After any failure it is deleted, and the shard stays where it is. A whole copy
is durable, and may become the only one at any moment, or be so already. So it is kept, even if the process restarts,
until the master decides: either the topology assigns the shard to this slave, and the copy becomes the shard, or the
move has ended, and the copy is deleted.

Until the cutover, copying continues without a master. The next master resumes the move, or ends it.
"""

from typing import NamedTuple

from quarkparsec.types import Hash32, ShardId
from quarkparsec.wire.moves import (
    Arrived,
    CompleteCopy,
    CopyCaughtUp,
    EndMove,
    FetchShard,
    MoveFailed,
    MoveId,
    MoveReport,
)

# --- states


class Empty(NamedTuple):
    """No shard is moving to this slave."""


class Copying(NamedTuple):
    """The shard's snapshot is being fetched, verified and brought up to date."""

    shard_id: ShardId
    move: MoveId


class Following(NamedTuple):
    """The copy follows the shard, a few blocks behind."""

    shard_id: ShardId
    move: MoveId


class Completing(NamedTuple):
    """The shard is paused, and the copy replays its last blocks."""

    shard_id: ShardId
    move: MoveId


class Whole(NamedTuple):
    """The copy is complete and durable, and waits for the master's decision."""

    shard_id: ShardId
    move: MoveId


Partial = Copying | Following | Completing
State = Empty | Partial | Whole


# --- events, besides the master's orders


class MasterUp(NamedTuple):
    """The master can be reached (again); it may be a new one."""


class MasterDown(NamedTuple):
    """The connection to the master broke."""


class CopyIsClose(NamedTuple):
    """The copy is verified, and lags only slightly behind the shard."""

    move: MoveId


class CopyIsComplete(NamedTuple):
    """The copy is complete and durable."""

    move: MoveId


class CopyHasFailed(NamedTuple):
    """The copy can't be made."""

    move: MoveId
    reason: str


class ShardsAssigned(NamedTuple):
    """The topology assigns these shards to this slave."""

    shards: frozenset[ShardId]


Event = (
    FetchShard
    | CompleteCopy
    | EndMove
    | MasterUp
    | MasterDown
    | CopyIsClose
    | CopyIsComplete
    | CopyHasFailed
    | ShardsAssigned
)


# --- effects


class SendReport(NamedTuple):
    """Send a report to the master. The report is dropped if no master is connected."""

    report: MoveReport


class Copy(NamedTuple):
    """Copy a shard and keep the copy up to date. Answer with `CopyIsClose` once it is close behind."""

    shard_id: ShardId
    move: MoveId
    source: str


class Complete(NamedTuple):
    """Follow the shard to this block, and make the copy durable. Answer with `CopyIsComplete`."""

    shard_id: ShardId
    move: MoveId
    block_hash: Hash32


class Discard(NamedTuple):
    """Stop working on a copy, and delete it."""

    shard_id: ShardId
    move: MoveId


class Adopt(NamedTuple):
    """Open the copy as the shard."""

    shard_id: ShardId
    move: MoveId


Effect = SendReport | Copy | Complete | Discard | Adopt


class Arrival:
    """The state machine for the shard that is moving to this slave."""

    def __init__(self, found: Whole | None = None) -> None:
        """`found`: a complete copy that an earlier run of this process has left on the disk."""
        self._state: State = found or Empty()
        self._effects: list[Effect] = []

    @property
    def state(self) -> State:
        """The current state."""
        return self._state

    def step(self, event: Event) -> list[Effect]:
        """Handle one event."""
        self._state = self._next(self._state, event)
        taken, self._effects = self._effects, []
        return taken

    def _next(self, state: State, event: Event) -> State:
        match event:
            case FetchShard():
                return self._fetch(state, event)
            case MasterUp():
                return self._repeat_report(state)
            case MasterDown():
                return self._discard(state) if isinstance(state, Completing) else state
            case ShardsAssigned():
                return self._adopt(state, event)
        if isinstance(state, Empty) or event.move != state.move:
            return state
        return self._handle_move_event(state, event)

    def _handle_move_event(
        self,
        state: Partial | Whole,
        event: CompleteCopy | EndMove | CopyIsClose | CopyIsComplete | CopyHasFailed,
    ) -> State:
        """Return the state after `event`, which concerns the current move, and report any progress to the master."""
        match state, event:
            case _, EndMove():
                return self._discard(state)
            case Copying() | Following() | Completing(), CopyHasFailed():
                self._report(MoveFailed(state.shard_id, state.move, event.reason))
                return self._discard(state)
            case Copying(), CopyIsClose():
                self._report(CopyCaughtUp(state.shard_id, state.move))
                return Following(state.shard_id, state.move)
            case Following(), CompleteCopy():
                block_hash = Hash32(event.block_hash)
                self._effects.append(Complete(state.shard_id, state.move, block_hash))
                return Completing(state.shard_id, state.move)
            case Completing(), CopyIsComplete():
                self._report(Arrived(state.shard_id, state.move))
                return Whole(state.shard_id, state.move)
        return state

    def _fetch(self, state: State, event: FetchShard) -> State:
        """Start copying a shard. An earlier copy is discarded, because the master has ended or forgotten its move."""
        self._discard(state)
        self._effects.append(Copy(event.shard_id, event.move, event.source))
        return Copying(event.shard_id, event.move)

    def _repeat_report(self, state: State) -> State:
        """Repeat the last report, which a newly connected master may not have received."""
        if isinstance(state, Whole):
            self._report(Arrived(state.shard_id, state.move))
        elif isinstance(state, Following):
            self._report(CopyCaughtUp(state.shard_id, state.move))
        return state

    def _adopt(self, state: State, event: ShardsAssigned) -> State:
        """Make a complete copy this slave's replica, once the topology in `event` assigns its shard to this slave."""
        if not isinstance(state, Whole) or state.shard_id not in event.shards:
            return state
        self._effects.append(Adopt(state.shard_id, state.move))
        return Empty()

    def _discard(self, state: State) -> State:
        if not isinstance(state, Empty):
            self._effects.append(Discard(state.shard_id, state.move))
        return Empty()

    def _report(self, report: MoveReport) -> None:
        self._effects.append(SendReport(report))
