"""Concurrent moves, each run by its own `Mover`: step(now, event) → effects.

Only the copies overlap. The root machine holds one shard at a time, so the cutovers take turns (`Deferred`).

A copy survives a master failover. The standbys are told which copies are under way, and the next leading master waits
for their reports instead of ordering them again.
"""

from collections.abc import Iterable
from typing import Final

from quarkparsec.errors import Rejected
from quarkparsec.primitives.effects import WakeAt
from quarkparsec.replication.moves.mover import MOVES_REMEMBERED, Mover
from quarkparsec.replication.moves.plan import Fleet, LackingRoom
from quarkparsec.replication.moves.states import (
    AwaitingCopy,
    AwaitingHold,
    Deferred,
    Effect,
    Event,
    MoveStatus,
    NoMove,
    RejectedByRoot,
    Reported,
    Underway,
)
from quarkparsec.root.topology import Move, Topology
from quarkparsec.types import ShardId
from quarkparsec.wire.autopilot import CopyView
from quarkparsec.wire.operations import Moves

MOVES_MAX: Final = 8
"""The maximum of concurrent moves. Each pauses its shard for a cutover, and cutovers run one at a time."""

_NUMBERS_PER_MOVER: Final = 2**24
"""Each mover numbers its moves within a range of its own, so that no two moves of a term have one id."""


class Movers:
    """A pool of `Mover`s. A drain always uses the first mover, and excludes all other moves."""

    def __init__(
        self, term: int, topology: Topology, lacking_room: LackingRoom | None = None
    ) -> None:
        self._movers: Final = [
            Mover(term, topology, lacking_room, index * _NUMBERS_PER_MOVER)
            for index in range(MOVES_MAX)
        ]

    @property
    def fleet(self) -> Fleet:
        """The topology, and the slaves that are connected."""
        return self._movers[0].fleet

    @property
    def under_way(self) -> str:
        """A description of one of the current moves or drains; "" if there is none."""
        return next(filter(None, (mover.under_way for mover in self._movers)), "")

    @property
    def is_draining(self) -> bool:
        """Whether a slave is being drained."""
        return self._movers[0].is_draining

    @property
    def moves(self) -> dict[ShardId, Underway]:
        """The moves that are under way, by their shards."""
        states = (mover.state for mover in self._movers)
        return {
            state.move.shard_id: state.move for state in states if not isinstance(state, NoMove)
        }

    @property
    def statuses(self) -> list[MoveStatus]:
        """The last moves in the order in which they ended, and then those that are under way."""
        current = self.moves.keys()
        last = [mover.statuses[-1] for mover in self._movers if self._shard_of(mover) in current]
        every = (status for mover in self._movers for status in mover.statuses)
        ended = sorted(
            (status for status in every if status not in last),
            key=lambda status: status.changed_ms,
        )
        return [*ended[-MOVES_REMEMBERED:], *last]

    @property
    def copies(self) -> tuple[CopyView, ...]:
        """The moves that another master could resume: their cutovers haven't begun."""
        states = (mover.state for mover in self._movers)
        return tuple(
            CopyView(state.move.id, state.move.source, *state.move.change)
            for state in states
            if isinstance(state, AwaitingCopy | AwaitingHold | Deferred)
        )

    def view(self) -> Moves:
        """Return the recent moves and the last drain, as operators see them."""
        return Moves([status.view() for status in self.statuses], self._movers[0].view().drain)

    def delay(self, now_ms: int) -> str | None:
        """Return what one of the moves has waited for unusually long, or None."""
        return next(filter(None, (mover.delay(now_ms) for mover in self._movers)), None)

    def begin(self, now_ms: int, move: Move, *, is_alone: bool = True) -> list[Effect]:
        """Start `move`. Raises Rejected if the move can't run beside those under way.

        With `is_alone`, any other move is a conflict. Otherwise only one of the same shard or to the same slave is.
        """
        busy = self.moves.values()
        has_clash = any(
            other.shard_id == move.shard_id or other.target == move.slave for other in busy
        )
        if is_alone or has_clash or len(busy) == MOVES_MAX or self.is_draining:
            self._check_idle()
        return self._with_single_timer(self._idle_mover().begin(now_ms, move))

    def resume(self, now_ms: int, copies: Iterable[CopyView]) -> list[Effect]:
        """Resume the previous leading master's `copies`, except those that the topology has made obsolete."""
        effects: list[Effect] = []
        for copy in copies:
            move, groups = move_of(copy), self.fleet.topology.groups
            replicas = groups[move.shard_id].replicas
            is_open = move.slave not in replicas and (move.instead_of or copy.source) in replicas
            if is_open and groups[move.shard_id].leader == copy.source:
                under_way = Underway(copy.id, move.shard_id, copy.source, move.slave, move)
                effects += self._idle_mover().resume(now_ms, under_way)
        return self._with_single_timer(effects)

    def dismiss(self, now_ms: int, name: str, host_leaves: bool = False) -> list[Effect]:
        """Start to drain slave `name`: move all its shards elsewhere, then remove it. Raises Rejected."""
        self._check_idle()
        return self._with_single_timer(self._movers[0].dismiss(now_ms, name, host_leaves))

    def cancel(self, now_ms: int, shard_id: ShardId, reason: str) -> list[Effect]:
        """Fail the move of `shard_id` with `reason`, unless its topology is already being written."""
        mover = self._mover_of(shard_id)
        return self._with_single_timer(mover.cancel(now_ms, reason)) if mover else []

    def step(self, now_ms: int, event: Event) -> list[Effect]:
        """Pass `event` to the mover of its shard, or to all movers if it isn't a report or a refusal."""
        concerned = self._movers
        if isinstance(event, Reported):  # any mover can answer a report on a move that has ended
            concerned = [self._mover_of(event.report.shard_id) or self._movers[0]]
        elif isinstance(event, RejectedByRoot):
            mover = self._movers[0] if event.shard_id is None else self._mover_of(event.shard_id)
            concerned = [mover] if mover else []
        return self._with_single_timer(
            [effect for mover in concerned for effect in mover.step(now_ms, event)]
        )

    # --- within

    def _check_idle(self) -> None:
        if self.under_way:
            raise Rejected(f"{self.under_way}; wait until that is done")

    def _idle_mover(self) -> Mover:
        return next(mover for mover in self._movers if not mover.under_way)

    def _mover_of(self, shard_id: ShardId) -> Mover | None:
        return next((mover for mover in self._movers if self._shard_of(mover) == shard_id), None)

    @staticmethod
    def _shard_of(mover: Mover) -> ShardId | None:
        return None if isinstance(mover.state, NoMove) else mover.state.move.shard_id

    def _with_single_timer(self, effects: list[Effect]) -> list[Effect]:
        """Replace the timers in `effects` by one for the earliest deadline of all movers. The driver has only one
        timer.
        """
        others: list[Effect] = [effect for effect in effects if not isinstance(effect, WakeAt)]
        deadlines = [mover.deadline_ms for mover in self._movers if mover.deadline_ms is not None]
        # The timer comes first, because carrying out another effect may set an earlier one.
        return [WakeAt(min(deadlines)), *others] if deadlines else others


def move_of(copy: CopyView) -> Move:
    """Return the change of the topology that `copy` prepares."""
    return Move(copy.shard_id, copy.slave, copy.instead_of, copy.is_more, copy.is_preferred)
