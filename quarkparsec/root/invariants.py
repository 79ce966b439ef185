"""The numbered rules of the master's machine (`machine`), as checks after every step.

They look only at what the step has done, not at how. A broken one stops the master before its effects are carried
out. Rule 4 is about liveness, so only the simulator can check it. Rule 6 is about disks, and raises Corrupt.
"""

from collections.abc import Sequence

from quarkparsec.chain.block import RootBlock
from quarkparsec.errors import Corrupt, invariant
from quarkparsec.primitives.effects import Persisted, Send
from quarkparsec.root.states import (
    AwaitingLane,
    AwaitingSeals,
    Effect,
    Event,
    Starting,
    State,
    WritingRootBlock,
    is_undecided,
    takes_part,
)
from quarkparsec.types import ShardId
from quarkparsec.wire.epoch import Commit, Join, Welcome


def check_new_head(before: State, event: Event) -> None:
    """Check rule 1 after the head has changed: `event` must confirm that the write of that root block is durable."""
    invariant(
        isinstance(before, WritingRootBlock)
        and isinstance(event, Persisted)
        and event.token == before.token,
        "root rule 1: only a durable root block becomes the head",
    )


def check_messages(event: Event, after: State, head: RootBlock, effects: Sequence[Effect]) -> None:
    """Check rules 1 and 3 on the messages in `effects`: none before the term is durable, no Commit beyond `head`, and
    no Welcome for a shard whose sealed block is still undecided."""
    for message in [effect.message for effect in effects if type(effect) is Send]:
        invariant(not isinstance(after, Starting), "root rule 1: the term is durable first")
        if isinstance(message, Commit):
            invariant(message.epoch <= head.number, "root rule 1: only the head is committed")
        elif isinstance(message, Welcome) and isinstance(event, Join) and event.sealed:
            invariant(
                not is_undecided(after, event.sealed),
                "root rule 3: a shard is welcomed once the fate of its sealed block is known",
            )


def check_complete(head: RootBlock, join: Join) -> None:
    """Raise Corrupt if the shard that sent `join` has applied a block beyond the root chain's `head` (rule 6)."""
    if join.head > head.number:
        raise Corrupt(
            f"shard {join.shard_id} has applied block {join.head}, but the root chain ends at block "
            f"{head.number}. Its disk, or etcd, was probably restored from an older copy"
        )


def check_answers(state: State) -> None:
    """Check rules 2 and 5 on `state`: sealing needs every participant's report, and only reports of the current round
    and lane are counted."""
    if isinstance(state, AwaitingSeals):
        invariant(
            state.tips.keys() >= set(state.plan.participants),
            "root rule 2: an epoch is sealed once every participant has ended its lanes",
        )
    elif isinstance(state, AwaitingLane) and state.ended:
        last = next(reversed(state.ended.values()))
        invariant(
            (last.round, last.lane) == (state.plan.round, state.lane),
            "root rule 5: answers count only for the current round and lane",
        )


def check_promotion(state: State, shard_id: ShardId) -> None:
    """Check rule 7 after `shard_id` has got a new leader: no open round or pending root block may include that
    shard."""
    is_written = isinstance(state, WritingRootBlock) and shard_id in state.block.participants
    invariant(
        not (is_written or takes_part(state, shard_id)),
        "root rule 7: a replica is promoted only while its shard is in no round",
    )
