"""The numbered rules of the shard's machine (`machine`), as checks after every step.

The checks look only at what the step has done, not at how. A violation stops the shard before its effects are carried
out. Rule 6 is about liveness, so only the simulator can check it.
"""

from collections.abc import Sequence

from quarkparsec.errors import invariant
from quarkparsec.primitives.effects import Persisted, Send
from quarkparsec.shard.events import Effect, Event
from quarkparsec.shard.shard_chain import ShardChain
from quarkparsec.shard.states import (
    Absent,
    Committing,
    Idle,
    InDoubt,
    InRound,
    Joining,
    Replaying,
    Settling,
    State,
    Storing,
)
from quarkparsec.wire.epoch import Commit, Sealed, Welcome


def check_place(state: State, chain: ShardChain, term: int) -> None:
    """Check rules 1 and 5: an open round belongs to `term` and the next epoch, and no split is unfinished."""
    if isinstance(state, InRound):
        round_ = state.open_round.round
        invariant(
            round_.term == term and chain.is_next(round_),
            "shard rule 1: an open round belongs to this term and to the next epoch",
            round=round_,
            term=term,
        )
    elif not isinstance(state, Idle):
        return
    invariant(not chain.must_split, "shard rule 5: a split shard waits for its other half")


def check_promises(before: State, event: Event, after: State, effects: Sequence[Effect]) -> None:
    """Check rule 2: the shard sends Join and Sealed only after the synced write that they depend on."""
    if isinstance(before, Absent | Storing) and isinstance(after, Joining | InDoubt):
        is_durable = isinstance(event, Persisted) and event.token == before.token
        is_dropped = isinstance(before, Storing) and isinstance(after, Joining)
        invariant(is_durable or is_dropped, "shard rule 2: a shard waits for its synced write")
    if Sealed in [type(effect.message) for effect in effects if type(effect) is Send]:
        invariant(
            isinstance(before, Storing | InDoubt) and isinstance(after, InDoubt),
            "shard rule 2: only a durable block is reported as sealed",
        )


def check_commit(before: State, event: Event, after: State) -> None:
    """Check rule 3: the shard commits its block only if the master's Commit or Welcome has named that
    block's hash.
    """
    if isinstance(after, Committing) and after is not before and after.built is not None:
        is_named = isinstance(event, Commit | Welcome) and event.block_hash == after.built.hash
        invariant(
            is_named or isinstance(before, Replaying),
            "shard rule 3: only the master commits a block",
        )


def check_pool(before: State, removed: int) -> None:
    """Check rule 4: transactions leave the pool only in a commit or a split.

    `removed` is how many have left in this step, not counting expired transactions.
    """
    invariant(
        removed <= 0 or isinstance(before, Committing | Settling),
        "shard rule 4: transactions leave the pool when a block commits",
    )
