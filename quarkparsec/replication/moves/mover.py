"""The master's state machine for live migration of one shard at a time: step(now, event) → effects.

The states are in `states`, the messages in `wire.moves`. Rules:

1. The topology decides which slave holds a shard. The write of a new topology is the move, and nothing else is.
2. Any failure before that write ends the move: a slave disconnects or reports an error, or a stage is silent or
   makes no progress for too long. The shard is released, and both slaves are told.
3. While the topology is being written, the master tells the slaves nothing: either answer could turn out wrong.
4. A slave that reports on a move that isn't under way is told that the move has ended. If the topology says that the
   move took place, the slave learns the topology, and that is its answer.
5. Reports on the current move's copy count only from its target.
   If `Arrived` counted from any other slave, the source would delete the only copy.
6. The master changes leaders by itself, so that is no failure. A move waits while the root machine refuses its hold.
   If its own shard gets another leader, it restarts with a copy from that one.

A slave that is to leave is drained: its shards move one after the other to the slave that holds the fewest. When the
last one has moved, the slave is removed. If a move fails, the drain ends, and can be requested again.
"""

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
    NoMove,
    Rearrange,
    RejectedByRoot,
    ReleaseShard,
    Reported,
    SendOrder,
    SlaveDown,
    SlaveUp,
    State,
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
)
from quarkparsec.wire.operations import DrainView, Moves

MOVE_SILENCE_MS: Final = 15_000
"""A slave that copies a shard reports every second. After this long without a report, the move fails."""

MOVE_STALL_MS: Final = 600_000
"""A move fails if its target reports the same progress for this long, as it would with a hanging disk. A sound copy
may wait for others of its slave, and catches up for at most half as long."""

VERIFIED_BYTES_PER_MS: Final = 100
"""Verifying reports no progress, so it gets further time by the size of the copy. This rate is far below that of a
busy machine."""

MOVE_DELAY_MS: Final = 60_000
"""After so long without progress, the status names the move."""

MOVE_CUTOVER_MS: Final = 10_000
"""A shard doesn't work during the cutover. If that takes longer, the shard stays where it was."""

MOVE_DEFERRAL_MS: Final = 20_000
"""How long a move keeps asking to pause its shard for the cutover (the *hold*).

Only one shard is paused at a time. A leader transfer may have the hold for 5 s, and the join may take as long.
"""

MOVE_RETRY_MS: Final = 250
"""The pause before a move asks again for its hold, or for a copy from a new leader."""

MOVE_LEADERS_MAX: Final = 5
"""A move fails if its shard gets more new leaders than this meanwhile."""

MOVES_REMEMBERED: Final = 16
"""The number of finished moves that are kept for operators to see."""


class Mover:
    """The state machine of the current move or drain, with the results of the last moves."""

    def __init__(
        self,
        term: int,
        topology: Topology,
        lacking_room: LackingRoom | None = None,
        last_number: int = 0,
    ) -> None:
        """Initialize without a move. Moves are numbered from `last_number` + 1 within the master's `term`.

        `lacking_room` returns the slaves that have no disk space for a shard.
        """
        self._lacking_room: Final = lacking_room
        self._term: Final = term
        self._topology = topology
        self._connected: Final[set[str]] = set()
        self._number = last_number
        self._state: State = NoMove()
        self._drain: Drain | None = None
        self._status: MoveStatus | None = None
        """The status of the current move; None exactly if the state is `NoMove`."""
        self._past: Final[deque[MoveStatus]] = deque(maxlen=MOVES_REMEMBERED)
        self._deadline_ms = 0
        """When the current state times out or retries. It only has a meaning in the states `BeforeTheWrite`."""
        self._deferral_ends_ms = 0
        """When the current move stops retrying to get its hold."""
        self._advanced_ms = 0
        """When the current copy began, or last got further."""
        self._new_leaders = 0
        """The number of leader changes of the shard during the current move."""
        self._opens_by_ms: Final[dict[ShardId, int]] = {}
        """For shards with a new leader: until when a failed copy is retried, because the leader may still be opening.
        """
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
        """Return the recent moves and the last drain, as operators see them."""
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
        """A description of the current move or drain; "" if there is none."""
        if self._drain is not None and self.is_draining:
            return f"{self._drain.name} is being drained"
        if isinstance(self._state, NoMove):
            return ""
        return f"shard {self._state.move.shard_id} is moving to {self._state.move.target}"

    def delay(self, now_ms: int) -> str | None:
        """Return what the current move waits for, if its copy has reported no progress for `MOVE_DELAY_MS`."""
        state, status = self._state, self._status
        if not (status and isinstance(state, AwaitingCopy)):
            return None
        if now_ms < self._advanced_ms + MOVE_DELAY_MS:
            return None
        left_s = max(0, self._stalls_at_ms(status) - now_ms) // 1_000
        return (
            f"{state.move.target} is still {status.stage.value} shard {state.move.shard_id}; "
            f"without progress, that move fails in {left_s} s"
        )

    def begin(self, now_ms: int, move: Move) -> list[Effect]:
        """Start `move`. Raises Rejected if it is impossible, or if this mover is busy."""
        self._check_idle()
        check_move(self.fleet, move)
        if not (move.instead_of or move.is_more):
            move = move_to_lead(self.fleet.topology, move.shard_id, move.slave)
        self._now_ms = now_ms
        self._state = self._fetch(move)
        return self._take_effects()

    def resume(self, now_ms: int, move: Underway) -> list[Effect]:
        """Wait for the copy of a move that an earlier master has begun."""
        self._check_idle()
        self._now_ms = now_ms
        self._state = self._await_copy(move)
        return self._take_effects()

    def dismiss(self, now_ms: int, name: str, host_leaves: bool = False) -> list[Effect]:
        """Start to drain slave `name`: move all its shards elsewhere, then remove it. Raises Rejected.

        If `host_leaves`, no shard goes to another slave of the same host.
        """
        self._check_idle()
        check_drain(self.fleet, name, host_leaves)
        self._now_ms = now_ms
        self._drain = Drain(name, False, "", host_leaves)
        self._state = self._continue_drain(self._drain)
        return self._take_effects()

    def cancel(self, now_ms: int, reason: str) -> list[Effect]:
        """Fail the current move with `reason`, unless it is too late because the new topology is being written."""
        self._now_ms = now_ms
        if isinstance(self._state, BeforeTheWrite):
            self._state = self._fail(self._state, reason)
        return self._take_effects()

    def step(self, now_ms: int, event: Event) -> list[Effect]:
        """Handle one event."""
        self._now_ms = now_ms
        if isinstance(event, Rearranged):
            self._adopt_topology(event.topology)
        elif isinstance(event, SlaveUp) and event.name not in self._connected:
            self._connected.add(event.name)
            return []  # only a resumed move can be waiting for this slave, and it has sent no order
        elif isinstance(event, SlaveDown):
            self._connected.discard(event.name)
        if isinstance(event, Reported):
            self._state = self._handle_report(self._state, event)
        else:
            transition = TRANSITIONS[type(event)].get(type(self._state))
            if transition is not None:
                self._state = transition(self, self._state, event)
        return self._take_effects()

    def _adopt_topology(self, topology: Topology) -> None:
        """Store `topology`, and give each new leader some time to open its shard before a failed copy counts."""
        if not isinstance(self._state, WritingTopology):
            pairs = zip(self._topology.groups, topology.groups, strict=False)
            for shard_id, (before, group) in enumerate(pairs):
                if group.leader != before.leader:
                    self._opens_by_ms[ShardId(shard_id)] = self._now_ms + REJOIN_MS
        self._topology = topology

    # --- the stages of a move

    def _fetch(self, move: Move) -> State:
        """Start an attempt at `move` under a new id: order the target to copy the shard from its leader."""
        self._number += 1
        move_id = MoveId(self._term, self._number)
        source = self._topology.holder(move.shard_id)
        self._send(move.slave, FetchShard(move.shard_id, move_id, source))
        return self._await_copy(Underway(move_id, move.shard_id, source, move.slave, move))

    def _await_copy(self, move: Underway) -> State:
        now_ms = self._now_ms
        began_ms = self._status.began_ms if self._status else now_ms
        self._status = MoveStatus(move, MoveStage.COPYING, "", 0, 0, 0, began_ms, now_ms)
        self._advanced_ms = now_ms
        self._set_deadline(MOVE_SILENCE_MS)
        return AwaitingCopy(move)

    def _handle_report(self, state: State, event: Reported) -> State:
        """Handle a slave's report on the current move, or tell the slave that its move has ended (rule 4)."""
        report = event.report
        if not isinstance(state, NoMove) and report.move == state.move.id:
            move = REPORTS[type(report)].get(type(state))
            if move is None or event.name not in _senders(state.move, report):
                return state
            return move(self, state, report)
        if not isinstance(report, MoveFailed) and not self._is_completed(event):
            self._send(event.name, EndMove(report.shard_id, report.move))
        return state

    def _is_completed(self, event: Reported) -> bool:
        """Return whether the topology shows that the move in the report has been completed."""
        report = event.report
        if report.shard_id >= self._topology.shard_count:
            return False
        return event.name in self._topology.groups[report.shard_id].replicas

    def _note_progress(self, state: AwaitingCopy, report: CopyProgress) -> State:
        """Record the target's `report`, or fail the move if its reports have stayed the same for too long."""
        status = self._status
        if status is None or (status.stage, status.rows) != (report.stage, report.rows):
            self._advanced_ms = self._now_ms
        elif self._now_ms >= self._stalls_at_ms(status):
            return self._fail(
                state, f"{state.move.target} has made no progress in {status.stage.value}"
            )
        self._set_deadline(MOVE_SILENCE_MS)
        self._update_status(
            stage=report.stage,
            rows=report.rows,
            size_bytes=report.size_bytes,
            total_bytes=report.total_bytes,
        )
        return state

    def _stalls_at_ms(self, status: MoveStatus) -> int:
        """Return when the copy with this `status` counts as stalled, unless it gets further."""
        unverified_bytes = status.size_bytes if status.stage is MoveStage.VERIFYING else 0
        return self._advanced_ms + MOVE_STALL_MS + unverified_bytes // VERIFIED_BYTES_PER_MS

    def _hold(self, state: AwaitingCopy, _: CopyCaughtUp) -> State:
        """Begin the cutover, now that the copy has caught up: ask the root machine to pause the shard."""
        self._update_status(stage=MoveStage.CUTOVER)
        self._deferral_ends_ms = self._now_ms + MOVE_DEFERRAL_MS
        return self._request_hold(state.move)

    def _request_hold(self, move: Underway) -> State:
        """Ask the root machine to pause the shard of `move`, and start the timeout of the cutover."""
        # The timer comes first, because a refusal is handled synchronously, and sets an earlier deadline.
        self._set_deadline(MOVE_CUTOVER_MS)
        self._effects.append(HoldShard(move.shard_id))
        return AwaitingHold(move)

    def _complete(self, state: AwaitingHold, event: Held) -> State:
        """Order the target to bring its copy up to the last block of the shard, which is paused now."""
        move = state.move
        if event.shard_id != move.shard_id:
            return state
        self._send(move.target, CompleteCopy(move.shard_id, move.id, event.block_hash))
        return AwaitingArrival(move)

    def _write_topology(self, state: AwaitingArrival, _: Arrived) -> State:
        """Commit the move by requesting the new topology, now that the target's copy is complete and durable."""
        self._effects.append(Rearrange(state.move.change))
        return WritingTopology(state.move)

    def _finish_move(self, state: WritingTopology, event: Rearranged) -> State:
        """Finish the move, whose topology is durable now (rule 1), and continue a drain."""
        move = state.move
        group = event.topology.groups[move.shard_id]
        if move.target not in group.replicas:
            return state
        # The source keeps the shard, so only this tells it to drop its snapshot.
        if group.leader == move.source:
            self._send(move.source, EndMove(move.shard_id, move.id))
        self._end(MoveStage.DONE, "")
        if self._drain is None or self._drain.is_over:
            return NoMove()
        return self._continue_drain(self._drain)

    # --- leaders that change; rule 6

    def _defer(self, state: AwaitingHold, event: RejectedByRoot) -> State:
        """Schedule another request to pause the shard after a refusal, or fail the move after `MOVE_DEFERRAL_MS`."""
        waiting = Deferred(state.move)
        if self._now_ms >= self._deferral_ends_ms:
            return self._fail(waiting, event.reason)
        self._set_deadline(MOVE_RETRY_MS)
        return waiting

    def _follow_leader(self, state: BeforeTheWrite, event: Rearranged) -> State:
        """Restart the move with a copy from the new leader, if the shard's leader has changed."""
        move = state.move
        leader = event.topology.holder(move.shard_id)
        if leader == move.source:
            return state
        self._new_leaders += 1
        if self._new_leaders > MOVE_LEADERS_MAX:
            return self._fail(state, "the shard's leader keeps changing")
        self._end_attempt(state)
        # The replica that was to leave is still the one that does.
        change = move.change._replace(instead_of=move.change.instead_of or move.source)
        self._set_deadline(MOVE_RETRY_MS)
        return AwaitingLeader(move._replace(source=leader, change=change))

    def _fail_resumed(self, state: AwaitingCopy, _: Arrived) -> State:
        """Fail a resumed move whose cutover the previous master had begun: the shard is no longer paused."""
        return self._fail(state, "the master has changed during the cutover")

    def _fail_unless_opening(self, state: AwaitingCopy, report: MoveFailed) -> State:
        """Fail the move, unless the copy may have failed only because a new leader is still opening the shard."""
        if self._now_ms >= self._opens_by_ms.get(state.move.shard_id, 0):
            return self._fail(state, report.reason)
        self._end_attempt(state)
        self._set_deadline(MOVE_RETRY_MS)
        return AwaitingLeader(state.move)

    def _retry(self, state: Deferred | AwaitingLeader) -> State:
        """After a delay, ask again to pause the shard, or restart the copy if the move is still valid."""
        if isinstance(state, Deferred):
            return self._request_hold(state.move)
        try:
            check_move(self.fleet, state.move.change)
        except Rejected as refusal:
            return self._fail(state, str(refusal))
        return self._fetch(state.move.change)

    # --- failures

    def _end_attempt(self, state: BeforeTheWrite | WritingTopology) -> None:
        """Tell source and target that this attempt has ended, and resume the shard if the move paused it."""
        move = state.move
        for name in (move.source, move.target):
            self._send(name, EndMove(move.shard_id, move.id))
        # In these states this move hasn't paused the shard, and a release could end a leader transfer's pause.
        if not isinstance(state, AwaitingCopy | Deferred | AwaitingLeader):
            self._effects.append(ReleaseShard(move.shard_id))

    def _fail(self, state: BeforeTheWrite | WritingTopology, reason: str) -> State:
        """End the move, and any drain, as a failure. The shard stays where it is (rule 2)."""
        self._end_attempt(state)
        self._end(MoveStage.FAILED, reason)
        if self._drain is not None and not self._drain.is_over:
            self._drain = Drain(self._drain.name, True, reason)
        return NoMove()

    def _handle_disconnect(self, state: BeforeTheWrite, event: SlaveUp | SlaveDown) -> State:
        """Fail the move if its source or target has disconnected or reconnected: that slave may have missed an
        order."""
        if event.name not in (state.move.source, state.move.target):
            return state
        return self._fail(state, f"the connection to {event.name} was lost")

    def _fail_with_reason(
        self, state: BeforeTheWrite | WritingTopology, event: RejectedByRoot | MoveFailed
    ) -> State:
        return self._fail(state, event.reason)

    def _check_deadline(self, state: BeforeTheWrite, _: Tick) -> State:
        """Handle the timer: once the deadline has passed, retry if `state` waits for that, or else fail the move."""
        if self._now_ms < self._deadline_ms:
            self._effects.append(WakeAt(self._deadline_ms))
            return state
        if isinstance(state, Deferred | AwaitingLeader):
            return self._retry(state)
        reason = (
            "timed out waiting for the shard to pause for the cutover"
            if isinstance(state, AwaitingHold)
            else f"{state.move.target} didn't report in time"
        )
        return self._fail(state, reason)

    # --- draining

    def _continue_drain(self, drain: Drain) -> State:
        """Start the next move of `drain`, or remove its slave if that has no replicas left."""
        try:
            move = next_of_drain(self.fleet, drain.name, drain.host_leaves)
        except Rejected as refusal:
            self._drain = Drain(drain.name, True, str(refusal))
            return NoMove()
        if move is not None:
            return self._fetch(move)
        self._effects.append(Dismiss(drain.name))
        return NoMove()

    def _finish_drain(self, state: NoMove, event: Rearranged) -> State:
        if self._drain is not None and event.topology.slave(self._drain.name) is None:
            self._drain = Drain(self._drain.name, True, "")
        return state

    def _abandon_drain(self, state: NoMove, event: RejectedByRoot) -> State:
        if self._drain is not None:
            self._drain = Drain(self._drain.name, True, event.reason)
        return state

    # --- within

    @property
    def fleet(self) -> Fleet:
        """The topology, and the slaves that are connected."""
        return Fleet(self._topology, frozenset(self._connected), self._lacking_room)

    def _check_idle(self) -> None:
        if self.under_way:
            raise Rejected(f"{self.under_way}; wait until that is done")

    def _send(self, name: str, order: MoveOrder) -> None:
        self._effects.append(SendOrder(name, order))

    def _set_deadline(self, longest_ms: int) -> None:
        self._deadline_ms = self._now_ms + longest_ms
        self._effects.append(WakeAt(self._deadline_ms))

    def _update_status(self, **changes: Any) -> None:
        if self._status is not None:
            self._status = self._status._replace(changed_ms=self._now_ms, **changes)

    def _end(self, stage: MoveStage, reason: str) -> None:
        """Give the current move its final `stage` and `reason`, and add it to the history that operators see."""
        self._update_status(stage=stage, reason=reason)
        if self._status is not None:
            self._past.append(self._status)
        self._status, self._new_leaders = None, 0

    def _take_effects(self) -> list[Effect]:
        taken, self._effects = self._effects, []
        return taken


def _senders(move: Underway, report: MoveReport) -> tuple[str, ...]:
    """Return the slaves from which a report of this type is accepted (rule 5)."""
    if isinstance(report, MoveFailed):
        return move.source, move.target
    return (move.target,)


_Transition = Callable[[Mover, Any, Any], State]


def _before_the_write(transition: _Transition) -> dict[type, _Transition]:
    return dict.fromkeys(get_args(BeforeTheWrite), transition)


TRANSITIONS: Final[Mapping[type, Mapping[type, _Transition]]] = {
    SlaveUp: _before_the_write(Mover._handle_disconnect),
    SlaveDown: _before_the_write(Mover._handle_disconnect),
    Held: {AwaitingHold: Mover._complete},
    RejectedByRoot: {
        AwaitingHold: Mover._defer,
        WritingTopology: Mover._fail_with_reason,
        NoMove: Mover._abandon_drain,
    },
    Rearranged: {
        **_before_the_write(Mover._follow_leader),
        WritingTopology: Mover._finish_move,
        NoMove: Mover._finish_drain,
    },
    Tick: _before_the_write(Mover._check_deadline),
}
"""The handler for each type of event, by state. Any other combination is ignored."""

REPORTS: Final[Mapping[type, Mapping[type, _Transition]]] = {
    CopyProgress: {AwaitingCopy: Mover._note_progress},
    CopyCaughtUp: {AwaitingCopy: Mover._hold},
    Arrived: {
        AwaitingArrival: Mover._write_topology,
        AwaitingCopy: Mover._fail_resumed,  # type: ignore[dict-item]  # mypy takes the first entry's type
    },
    MoveFailed: {
        AwaitingCopy: Mover._fail_unless_opening,
        **dict.fromkeys((AwaitingHold, Deferred, AwaitingArrival), Mover._fail_with_reason),
    },
}
"""The handler for each type of report on the current move, by state."""
