"""A shard that is moving away from this slave: step(event) → effects. At most one at a time.

    Staying ──ClosePool──> Closing ──> Closed ──topology──> Staying, without it
       ^                      │           │
       └──────── EndMove ─────┴───────────┘

While the shard is being copied, this slave only answers queries. At the end, the shard is held out of the epochs and
its pool is closed. From then on nothing in it changes, so the target can copy all of it. The master decides whether
the shard moves, and the topology or an EndMove brings its decision. Until then the pool stays closed, even if the
connection breaks.

If this process restarts, the pool is open again. That does no harm, because the next leader collects it.
"""

from __future__ import annotations

from typing import NamedTuple, Union

from quarkparsec.replication.moves.arrival import Given, HasFailed, MasterUp, Say
from quarkparsec.types import Hash32, ShardId
from quarkparsec.wire.moves import ClosePool, EndMove, MoveFailed, MoveId, PoolClosed

# --- states


class Staying(NamedTuple):
    pass


class Closing(NamedTuple):
    shard_id: ShardId
    move: MoveId


class Closed(NamedTuple):
    shard_id: ShardId
    move: MoveId


State = Staying | Closing | Closed


# --- events, besides the master's orders and those of an arrival


class IsClosed(NamedTuple):
    """The shard has stopped at its last block, and its pool is closed."""

    move: MoveId


Event = Union[ClosePool, EndMove, MasterUp, IsClosed, HasFailed, Given]


# --- effects


class Shut(NamedTuple):
    """Close the pool, with this block as the last. Answer with `IsClosed`."""

    shard_id: ShardId
    move: MoveId
    block_hash: Hash32


class Reopen(NamedTuple):
    """Open the pool again."""

    shard_id: ShardId


Effect = Union[Say, Shut, Reopen]


class Departure:
    """The shard that is moving away."""

    def __init__(self) -> None:
        self._state: State = Staying()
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
        match now, event:
            case _, ClosePool():
                return self._close(now, event)
            case Closing(), IsClosed() if event.move == now.move:
                self._effects.append(Say(PoolClosed(now.shard_id, now.move)))
                return Closed(now.shard_id, now.move)
            case Closing(), HasFailed() if event.move == now.move:
                self._effects.append(Say(MoveFailed(now.shard_id, now.move, event.reason)))
                return self._reopen(now)
            case Closed(), MasterUp():
                self._effects.append(Say(PoolClosed(now.shard_id, now.move)))
            case Closing() | Closed(), EndMove() if event.move == now.move:
                return self._reopen(now)
            case Closing() | Closed(), Given() if now.shard_id not in event.shards:
                return Staying()
        return now

    def _close(self, now: State, event: ClosePool) -> State:
        """Close a pool. One that is already closed belongs to a move that the master has ended or forgotten."""
        self._reopen(now)
        self._effects.append(Shut(event.shard_id, event.move, Hash32(event.block_hash)))
        return Closing(event.shard_id, event.move)

    def _reopen(self, now: State) -> State:
        if not isinstance(now, Staying):
            self._effects.append(Reopen(now.shard_id))
        return Staying()
