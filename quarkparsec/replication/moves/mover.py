"""How the master moves shards between slaves: step(now, event) → effects. One mover has one shard at a time.

The states are in `states`, the messages in `wire.moves`. Rules:

1. The topology decides which slave holds a shard. The write of a new topology is the move, and nothing else is.
2. Any failure before that write ends the move: a slave disconnects or reports an error, or a stage is silent for too
   long. The shard is released, and both slaves are told.
3. While the topology is being written, the master tells the slaves nothing: either answer could turn out wrong.
4. A slave that reports on a move that isn't under way is told that the move has ended. If the topology says that the
   move took place, the slave learns the topology, and that is its answer.
5. Reports on the current move's copy count only from its target.
   If `Arrived` counted from any other slave, the source would delete the only copy.
6. The master changes leaders by itself, so that is no failure. A move waits while the root machine refuses its hold.
   If its own shard gets another leader, it begins again with a copy from that one.

A slave that is to leave is drained: its shards move one after the other to the slave that holds the fewest. When the
last one has moved, the slave is removed. If a move fails, the drain ends, and can be requested again.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Mapping
from typing import Any, Final, get_args

from quarkparsec.errors import Rejected
from quarkparsec.primitives.effects import Tick, WakeAt
from quarkparsec.replication.moves.plan import (
    Fleet,
    LackingRoom,
    check_drain,
    check_move,
    move_to_lead,
    next_of_drain,
)
from quarkparsec.replication.moves.states import (
    AwaitingArrival,
    AwaitingCopy,
    AwaitingHold,
    AwaitingLeader,
    BeforeTheWrite,
    Deferred,
    Dismiss,
    Drain,
    Effect,
    Event,
    HoldShard,
    MoveStatus,
    Rearrange,
    RejectedByRoot,
    ReleaseShard,
    Reported,
    Resting,
    SlaveDown,
    SlaveUp,
    State,
    Tell,
    Underway,
    WritingTopology,
)
from quarkparsec.root.shard_tracker import REJOIN_MS
from quarkparsec.root.states import Held, Rearranged
from quarkparsec.root.topology import Move, Topology
from quarkparsec.types import ShardId
from quarkparsec.wire.moves import (
    Arrived,
    CompleteCopy,
    CopyCaughtUp,
    CopyProgress,
    EndMove,
    FetchShard,
    MoveFailed,
    MoveId,
    MoveOrder,
    MoveReport,
    MoveStage,
    PoolClosed,
)
from quarkparsec.wire.operations import DrainView, Moves

MOVE_SILENCE_MS: Final = 15_000
"""A slave that copies a shard reports every second. After this long without a report, it is considered lost."""

MOVE_CUTOVER_MS: Final = 10_000
"""A shard doesn't work during the cutover. If that takes longer, the shard stays where it was."""

MOVE_DEFERRAL_MS: Final = 20_000
"""How long a move waits for its hold. A leader transfer may have it for 5 s, and the join may take as long."""

MOVE_RETRY_MS: Final = 250
"""The pause before a move asks again for its hold, or for a copy from a new leader."""

MOVE_LEADERS_MAX: Final = 5
"""A move fails if its shard gets more new leaders than this meanwhile."""

MOVES_REMEMBERED: Final = 16
"""Finished moves that operators can still see."""


class Mover:
    """The current move, and how the last ones ended."""

    def __init__(
        self,
        term: int,
        topology: Topology,
        lacking_room: LackingRoom | None = None,
        last_number: int = 0,
    ) -> None:
        """`last_number`: the moves are numbered from the next one on."""
        self._lacking_room: Final = lacking_room
        self._term: Final = term
        self._topology = topology
        self._connected: Final[set[str]] = set()
        self._number = last_number
        self._state: State = Resting()
        self._drain: Drain | None = None
        self._status: MoveStatus | None = None
        """The status of the current move."""
        self._past: Final[deque[MoveStatus]] = deque(maxlen=MOVES_REMEMBERED)
        self._deadline_ms = 0
        self._deferral_ends_ms = 0
        self._new_leaders = 0
        """How many the shard has got during the current move."""
        self._opens_by_ms: Final[dict[ShardId, int]] = {}
        """Until when a shard's new leader may still be opening it."""
        self._now_ms = 0
        self._effects: list[Effect] = []

    # --- what can be read and requested

    @property
    def state(self) -> State:
        """The current state."""
        return self._state

    @property
    def statuses(self) -> tuple[MoveStatus, ...]:
        """The last moves; the current one comes last."""
        return (*self._past, *((self._status,) if self._status else ()))

    @property
    def drain(self) -> Drain | None:
        """The last drain, which may still be under way."""
        return self._drain

    def view(self) -> Moves:
        """What operators see."""
        drain = None if self._drain is None else DrainView(*self._drain[:3])
        return Moves([status.view() for status in self.statuses], drain)

    @property
    def is_draining(self) -> bool:
        """Whether a slave is being drained."""
        return self._drain is not None and not self._drain.is_over

    @property
    def deadline_ms(self) -> int | None:
        """When the current move needs a `Tick`, if it does."""
        return self._deadline_ms if isinstance(self._state, BeforeTheWrite) else None

    @property
    def under_way(self) -> str:
        """The current activity as text; "" if there is none."""
        if self._drain is not None and self.is_draining:
            return f"{self._drain.name} is being drained"
        if isinstance(self._state, Resting):
            return ""
        return f"shard {self._state.move.shard_id} is moving to {self._state.move.target}"

    def begin(self, now_ms: int, move: Move) -> list[Effect]:
        """Move a shard. Raises Rejected."""
        self._check_rest()
        check_move(self.fleet, move)
        if not (move.instead_of or move.is_more):
            move = move_to_lead(self.fleet.topology, move.shard_id, move.slave)
        self._now_ms = now_ms
        self._state = self._fetch(move)
        return self._take_effects()

    def resume(self, now_ms: int, move: Underway) -> list[Effect]:
        """Wait for the copy of a move that an earlier master has begun."""
        self._check_rest()
        self._now_ms = now_ms
        self._state = self._await_copy(move)
        return self._take_effects()

    def dismiss(self, now_ms: int, name: str, host_leaves: bool = False) -> list[Effect]:
        """Move all shards of a slave elsewhere, then remove it. Raises Rejected."""
        self._check_rest()
        check_drain(self.fleet, name, host_leaves)
        self._now_ms = now_ms
        self._drain = Drain(name, False, "", host_leaves)
        self._state = self._go_on_draining(self._drain)
        return self._take_effects()

    def cancel(self, now_ms: int, reason: str) -> list[Effect]:
        """End the current move as a failure, unless its topology is being written; rule 3."""
        self._now_ms = now_ms
        if isinstance(self._state, BeforeTheWrite):
            self._state = self._fail(self._state, reason)
        return self._take_effects()

    def step(self, now_ms: int, event: Event) -> list[Effect]:
        """Handle one event."""
        self._now_ms = now_ms
        if isinstance(event, Rearranged):
            self._take_topology(event.topology)
        elif isinstance(event, SlaveUp) and event.name not in self._connected:
            self._connected.add(event.name)
            return []  # only a resumed move can be waiting for this slave, and it has sent no order
        elif isinstance(event, SlaveDown):
            self._connected.discard(event.name)
        if isinstance(event, Reported):
            self._state = self._hear(self._state, event)
        else:
            transition = TRANSITIONS[type(event)].get(type(self._state))
            if transition is not None:
                self._state = transition(self, self._state, event)
        return self._take_effects()

    def _take_topology(self, topology: Topology) -> None:
        if not isinstance(self._state, WritingTopology):
            pairs = zip(self._topology.groups, topology.groups, strict=False)
            for shard_id, (was, group) in enumerate(pairs):
                if group.leader != was.leader:
                    self._opens_by_ms[ShardId(shard_id)] = self._now_ms + REJOIN_MS
        self._topology = topology

    # --- the stages of a move

    def _fetch(self, move: Move) -> State:
        self._number += 1
        move_id = MoveId(self._term, self._number)
        source = self._topology.holder(move.shard_id)
        self._tell(move.slave, FetchShard(move.shard_id, move_id, source))
        return self._await_copy(Underway(move_id, move.shard_id, source, move.slave, move))

    def _await_copy(self, move: Underway) -> State:
        now_ms = self._now_ms
        began_ms = self._status.began_ms if self._status else now_ms
        self._status = MoveStatus(move, MoveStage.COPYING, "", 0, 0, 0, began_ms, now_ms)
        self._wait(MOVE_SILENCE_MS)
        return AwaitingCopy(move)

    def _hear(self, now: State, event: Reported) -> State:
        """Handle the report of a slave, on the current move or on another one; rule 4."""
        report = event.report
        if not isinstance(now, Resting) and report.move == now.move.id:
            move = REPORTS[type(report)].get(type(now))
            if move is None or event.name not in _senders(now.move, report):
                return now
            return move(self, now, report)
        if not isinstance(report, MoveFailed) and not self._took_place(event):
            self._tell(event.name, EndMove(report.shard_id, report.move))
        return now

    def _took_place(self, event: Reported) -> bool:
        report = event.report
        if report.shard_id >= self._topology.shard_count:
            return False
        group = self._topology.groups[report.shard_id]
        if isinstance(report, PoolClosed):
            return group.leader != event.name
        return event.name in group.replicas

    def _note_progress(self, now: AwaitingCopy, report: CopyProgress) -> State:
        self._wait(MOVE_SILENCE_MS)
        self._show(
            stage=report.stage,
            rows=report.rows,
            size_bytes=report.size_bytes,
            total_bytes=report.total_bytes,
        )
        return now

    def _hold(self, now: AwaitingCopy, _: CopyCaughtUp) -> State:
        self._show(stage=MoveStage.CUTOVER)
        self._deferral_ends_ms = self._now_ms + MOVE_DEFERRAL_MS
        return self._ask_for_hold(now.move)

    def _ask_for_hold(self, move: Underway) -> State:
        # first, because a refusal comes at once, and sets an earlier time
        self._wait(MOVE_CUTOVER_MS)
        self._effects.append(HoldShard(move.shard_id))
        return AwaitingHold(move)

    def _complete(self, now: AwaitingHold, event: Held) -> State:
        move = now.move
        if event.shard_id != move.shard_id:
            return now
        self._tell(move.target, CompleteCopy(move.shard_id, move.id, event.block_hash))
        return AwaitingArrival(move)

    def _store(self, now: AwaitingArrival, _: Arrived) -> State:
        self._effects.append(Rearrange(now.move.change))
        return WritingTopology(now.move)

    def _arrive(self, now: WritingTopology, event: Rearranged) -> State:
        """The topology is durable: the shard has moved; rule 1."""
        move = now.move
        group = event.topology.groups[move.shard_id]
        if move.target not in group.replicas:
            return now
        if (
            group.leader == move.source
        ):  # it still leads; a slave of 0.10.0 may have closed its pool
            self._tell(move.source, EndMove(move.shard_id, move.id))
        self._end(MoveStage.DONE, "")
        if self._drain is None or self._drain.is_over:
            return Resting()
        return self._go_on_draining(self._drain)

    # --- leaders that change; rule 6

    def _defer(self, now: AwaitingHold, event: RejectedByRoot) -> State:
        waiting = Deferred(now.move)
        if self._now_ms >= self._deferral_ends_ms:
            return self._fail(waiting, event.reason)
        self._wait(MOVE_RETRY_MS)
        return waiting

    def _follow_leader(self, now: BeforeTheWrite, event: Rearranged) -> State:
        move = now.move
        leader = event.topology.holder(move.shard_id)
        if leader == move.source:
            return now
        self._new_leaders += 1
        if self._new_leaders > MOVE_LEADERS_MAX:
            return self._fail(now, "the shard's leader keeps changing")
        self._end_attempt(now)
        # The replica that was to leave is still the one that does.
        change = move.change._replace(instead_of=move.change.instead_of or move.source)
        self._wait(MOVE_RETRY_MS)
        return AwaitingLeader(move._replace(source=leader, change=change))

    def _fail_resumed(self, now: AwaitingCopy, _: PoolClosed | Arrived) -> State:
        """The last master had begun the cutover, and its hold is forgotten."""
        return self._fail(now, "the master has changed during the cutover")

    def _fail_unless_opening(self, now: AwaitingCopy, report: MoveFailed) -> State:
        if self._now_ms >= self._opens_by_ms.get(now.move.shard_id, 0):
            return self._fail(now, report.reason)
        self._end_attempt(now)
        self._wait(MOVE_RETRY_MS)
        return AwaitingLeader(now.move)

    def _try_again(self, now: Deferred | AwaitingLeader) -> State:
        if isinstance(now, Deferred):
            return self._ask_for_hold(now.move)
        try:
            check_move(self.fleet, now.move.change)
        except Rejected as refusal:
            return self._fail(now, str(refusal))
        return self._fetch(now.move.change)

    # --- failures

    def _end_attempt(self, now: BeforeTheWrite | WritingTopology) -> None:
        move = now.move
        for name in (move.source, move.target):
            self._tell(name, EndMove(move.shard_id, move.id))
        # Without a hold of its own, it would release that of a leader transfer.
        if not isinstance(now, AwaitingCopy | Deferred | AwaitingLeader):
            self._effects.append(ReleaseShard(move.shard_id))

    def _fail(self, now: BeforeTheWrite | WritingTopology, reason: str) -> State:
        """The shard stays where it is; rule 2."""
        self._end_attempt(now)
        self._end(MoveStage.FAILED, reason)
        if self._drain is not None and not self._drain.is_over:
            self._drain = Drain(self._drain.name, True, reason)
        return Resting()

    def _lose_slave(self, now: BeforeTheWrite, event: SlaveUp | SlaveDown) -> State:
        """Handle a slave whose connection broke, or was replaced by a new one: it may have missed an order."""
        if event.name not in (now.move.source, now.move.target):
            return now
        return self._fail(now, f"the connection to {event.name} was lost")

    def _fail_as_told(
        self, now: BeforeTheWrite | WritingTopology, event: RejectedByRoot | MoveFailed
    ) -> State:
        return self._fail(now, event.reason)

    def _check_deadline(self, now: BeforeTheWrite, _: Tick) -> State:
        if self._now_ms < self._deadline_ms:
            self._effects.append(WakeAt(self._deadline_ms))
            return now
        if isinstance(now, Deferred | AwaitingLeader):
            return self._try_again(now)
        reason = (
            "the shard didn't leave the epochs in time"
            if isinstance(now, AwaitingHold)
            else f"{now.move.target} didn't report in time"
        )
        return self._fail(now, reason)

    # --- draining

    def _go_on_draining(self, drain: Drain) -> State:
        try:
            move = next_of_drain(self.fleet, drain.name, drain.host_leaves)
        except Rejected as refusal:
            self._drain = Drain(drain.name, True, str(refusal))
            return Resting()
        if move is not None:
            return self._fetch(move)
        self._effects.append(Dismiss(drain.name))
        return Resting()

    def _finish_drain(self, now: Resting, event: Rearranged) -> State:
        if self._drain is not None and event.topology.slave(self._drain.name) is None:
            self._drain = Drain(self._drain.name, True, "")
        return now

    def _abandon_drain(self, now: Resting, event: RejectedByRoot) -> State:
        if self._drain is not None:
            self._drain = Drain(self._drain.name, True, event.reason)
        return now

    # --- within

    @property
    def fleet(self) -> Fleet:
        """The topology, and the slaves that are connected."""
        return Fleet(self._topology, frozenset(self._connected), self._lacking_room)

    def _check_rest(self) -> None:
        if self.under_way:
            raise Rejected(f"{self.under_way}; wait until that is done")

    def _tell(self, name: str, order: MoveOrder) -> None:
        self._effects.append(Tell(name, order))

    def _wait(self, longest_ms: int) -> None:
        self._deadline_ms = self._now_ms + longest_ms
        self._effects.append(WakeAt(self._deadline_ms))

    def _show(self, **changes: Any) -> None:
        if self._status is not None:
            self._status = self._status._replace(changed_ms=self._now_ms, **changes)

    def _end(self, stage: MoveStage, reason: str) -> None:
        self._show(stage=stage, reason=reason)
        if self._status is not None:
            self._past.append(self._status)
        self._status, self._new_leaders = None, 0

    def _take_effects(self) -> list[Effect]:
        taken, self._effects = self._effects, []
        return taken


def _senders(move: Underway, report: MoveReport) -> tuple[str, ...]:
    """The slaves whose report of this kind counts; rule 5."""
    if isinstance(report, MoveFailed):
        return move.source, move.target
    return (move.source,) if isinstance(report, PoolClosed) else (move.target,)


_Transition = Callable[[Mover, Any, Any], State]


def _before_the_write(transition: _Transition) -> dict[type, _Transition]:
    return dict.fromkeys(get_args(BeforeTheWrite), transition)


TRANSITIONS: Final[Mapping[type, Mapping[type, _Transition]]] = {
    SlaveUp: _before_the_write(Mover._lose_slave),
    SlaveDown: _before_the_write(Mover._lose_slave),
    Held: {AwaitingHold: Mover._complete},
    RejectedByRoot: {
        AwaitingHold: Mover._defer,
        WritingTopology: Mover._fail_as_told,
        Resting: Mover._abandon_drain,
    },
    Rearranged: {
        **_before_the_write(Mover._follow_leader),
        WritingTopology: Mover._arrive,
        Resting: Mover._finish_drain,
    },
    Tick: _before_the_write(Mover._check_deadline),
}

REPORTS: Final[Mapping[type, Mapping[type, _Transition]]] = {
    CopyProgress: {AwaitingCopy: Mover._note_progress},
    CopyCaughtUp: {AwaitingCopy: Mover._hold},
    PoolClosed: {AwaitingCopy: Mover._fail_resumed},
    Arrived: {AwaitingArrival: Mover._store, AwaitingCopy: Mover._fail_resumed},
    MoveFailed: {
        AwaitingCopy: Mover._fail_unless_opening,
        **dict.fromkeys((AwaitingHold, Deferred, AwaitingArrival), Mover._fail_as_told),
    },
}
"""What each report does in the states that wait for it."""
