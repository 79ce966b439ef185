"""A shard that is moving to this slave: step(event) → effects. At most one at a time.

    Empty ──FetchShard──> Copying ──> Following ──CompleteCopy──> Completing ──> Whole ──topology──> Empty
      ^                      │            │                           │            │
      └── EndMove, or a failure ──────────────────────────────────────┘            │
      └── EndMove only ────────────────────────────────────────────────────────────┘

A copy that isn't *whole* is worthless. After any failure it is deleted, and the shard stays where it is. A whole copy
is durable, and may become the only one at any moment, or be so already. So it is kept, even if the process restarts,
until the master decides: either the topology assigns the shard to this slave, and the copy becomes the shard, or the
move has ended, and the copy is deleted.

Until the cutover, a copy goes on without a master. The next master resumes the move, or ends it.
"""

from __future__ import annotations

from typing import NamedTuple, Union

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
    pass


class Copying(NamedTuple):
    shard_id: ShardId
    move: MoveId


class Following(NamedTuple):
    """The copy follows the shard, a few blocks behind."""

    shard_id: ShardId
    move: MoveId


class Completing(NamedTuple):
    shard_id: ShardId
    move: MoveId


class Whole(NamedTuple):
    shard_id: ShardId
    move: MoveId


Partial = Copying | Following | Completing
State = Empty | Partial | Whole


# --- events, besides the master's orders


class MasterUp(NamedTuple):
    """The master can be reached (again); it may be a new one."""


class MasterDown(NamedTuple):
    """The connection to the master broke."""


class HasCome(NamedTuple):
    """The copy is correct so far, and close behind the shard."""

    move: MoveId


class IsWhole(NamedTuple):
    """The copy is complete and durable."""

    move: MoveId


class HasFailed(NamedTuple):
    """The copy can't be made."""

    move: MoveId
    reason: str


class Given(NamedTuple):
    """The topology assigns these shards to this slave."""

    shards: frozenset[ShardId]


Event = Union[
    FetchShard, CompleteCopy, EndMove, MasterUp, MasterDown, HasCome, IsWhole, HasFailed, Given
]


# --- effects


class Say(NamedTuple):
    """Send a report to the master. If it is away, the report is dropped."""

    report: MoveReport


class Copy(NamedTuple):
    """Copy a shard and keep the copy up to date. Answer with `HasCome` once it is close behind."""

    shard_id: ShardId
    move: MoveId
    source: str


class Complete(NamedTuple):
    """Follow the shard to this block, and make the copy durable. Answer with `IsWhole`."""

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


Effect = Union[Say, Copy, Complete, Discard, Adopt]


class Arrival:
    """The shard that is moving here."""

    def __init__(self, found: Whole | None = None) -> None:
        """`found`: a whole copy that an earlier run of this process left."""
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

    def _next(self, now: State, event: Event) -> State:
        match event:
            case FetchShard():
                return self._fetch(now, event)
            case MasterUp():
                return self._ask(now)
            case MasterDown():
                return self._discard(now) if isinstance(now, Completing) else now
            case Given():
                return self._adopt(now, event)
        if isinstance(now, Empty) or event.move != now.move:
            return now
        return self._go_on(now, event)

    def _go_on(
        self, now: Partial | Whole, event: CompleteCopy | EndMove | HasCome | IsWhole | HasFailed
    ) -> State:
        """Handle an event of the current move."""
        match now, event:
            case _, EndMove():
                return self._discard(now)
            case Copying() | Following() | Completing(), HasFailed():
                self._say(MoveFailed(now.shard_id, now.move, event.reason))
                return self._discard(now)
            case Copying(), HasCome():
                self._say(CopyCaughtUp(now.shard_id, now.move))
                return Following(now.shard_id, now.move)
            case Following(), CompleteCopy():
                block_hash = Hash32(event.block_hash)
                self._effects.append(Complete(now.shard_id, now.move, block_hash))
                return Completing(now.shard_id, now.move)
            case Completing(), IsWhole():
                self._say(Arrived(now.shard_id, now.move))
                return Whole(now.shard_id, now.move)
        return now

    def _fetch(self, now: State, event: FetchShard) -> State:
        """Start a copy. An earlier one belongs to a move that the master has ended or forgotten."""
        self._discard(now)
        self._effects.append(Copy(event.shard_id, event.move, event.source))
        return Copying(event.shard_id, event.move)

    def _ask(self, now: State) -> State:
        """Repeat the last report, which this master may not have heard."""
        if isinstance(now, Whole):
            self._say(Arrived(now.shard_id, now.move))
        elif isinstance(now, Following):
            self._say(CopyCaughtUp(now.shard_id, now.move))
        return now

    def _adopt(self, now: State, event: Given) -> State:
        if not isinstance(now, Whole) or now.shard_id not in event.shards:
            return now
        self._effects.append(Adopt(now.shard_id, now.move))
        return Empty()

    def _discard(self, now: State) -> State:
        if not isinstance(now, Empty):
            self._effects.append(Discard(now.shard_id, now.move))
        return Empty()

    def _say(self, report: MoveReport) -> None:
        self._effects.append(Say(report))
