"""Shard failover: which replica leads a shard next.

A replica can lead if it has the block that the root chain's head names for the shard, applied or sealed. A majority
has it, because otherwise the root chain wouldn't name it. Of those replicas, the best one leads:

1. It reaches a quorum of replicas that aren't ahead of it. Only those can follow it, as in Raft's elections.
2. Its slave is able to lead (`eligibility`). If none is, another one leads until an able one has caught up with it.
3. It has the latest applied position: it has the most unsynced writes, which the others would have to make again.

The present leader stays if it is as good as any other, even if it hasn't joined yet. It may just have restarted. But
if it doesn't join for long, another one gets its turn: perhaps the leader can't reach its secondaries.

A leader that has joined but is unable is deposed at once, with the epoch that it is in: that epoch may never end.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Mapping, Sequence
from typing import Final

from quarkparsec.root.topology import ShardGroup
from quarkparsec.types import Epoch, Hash32, ShardId
from quarkparsec.wire.replication import ReplicaState

CLOSE_EPOCHS: Final = 2
"""A replica that follows its leader is hardly ever further behind."""


def next_leader(
    group: ShardGroup,
    block_hash: Hash32,
    replicas: Mapping[str, ReplicaState],
    able: Container[str],
    *,
    are_linked: Callable[[str, str], bool] = lambda *_: True,
    is_stuck: bool = False,
) -> str | None:
    """The slave that should lead, or None if nothing is gained by a change.

    `block_hash`: the shard's last block on the root chain. `replicas`: those that have answered, by slave.
    `is_stuck`: the leader has had enough time.
    """
    progress = {name: (each.epoch, each.shard_count) for name, each in replicas.items()}

    def rank(name: str) -> tuple[bool, bool, tuple[int, int]]:
        own = progress[name]
        followers = sum(
            each <= own and are_linked(name, other) for other, each in progress.items()
        )
        return 2 * followers > len(group.replicas), name in able, own

    having = [name for name in group.replicas if has_block(replicas.get(name), block_hash)]
    if is_stuck:
        having = [name for name in having if name != group.leader]
    best = max(having, key=lambda name: (rank(name), name == group.leader), default=None)
    return None if best == group.leader else best


def has_block(replica: ReplicaState | None, block_hash: Hash32) -> bool:
    """Whether a replica has a block, applied or sealed."""
    return replica is not None and block_hash in replica.blocks


def is_close(replica: ReplicaState | None, head: Epoch) -> bool:
    """Whether a replica will have the last block within moments, so that its shard needn't pause for long."""
    return replica is not None and replica.epoch + CLOSE_EPOCHS >= head


def with_unable_leaders(groups: Sequence[ShardGroup], able: Container[str]) -> list[ShardId]:
    """The shards whose leaders are unable, although another replica is able."""
    return [
        ShardId(shard_id)
        for shard_id, group in enumerate(groups)
        if group.leader not in able and any(name in able for name in group.replicas)
    ]


def misplaced(
    groups: Sequence[ShardGroup], able: Container[str], start: int = 0
) -> tuple[ShardId, str] | None:
    """The next shard from `start` on whose first replica is able but doesn't lead, with that replica's slave."""
    numbered = list(enumerate(groups))
    for shard_id, group in numbered[start:] + numbered[:start]:
        if (first := group.replicas[0]) != group.leader and first in able:
            return ShardId(shard_id), first
    return None
