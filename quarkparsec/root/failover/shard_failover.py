"""Shard failover: which replica leads a shard next.

A replica can lead if it has the block that the root chain's head names for the shard, applied or sealed. A majority
has it, because otherwise the root chain wouldn't name it. Of those replicas, one with the latest applied position
leads: it has the most unsynced writes, which the others would have to make again.

The present leader stays if it is as good as any other, even if it hasn't joined yet. It may just have restarted. But
if it doesn't join for long, another one gets its turn: perhaps the leader can't reach its backup replicas.
"""

from __future__ import annotations

from collections.abc import Container, Mapping, Sequence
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
    *,
    is_stuck: bool = False,
) -> str | None:
    """The slave that should lead, or None if nothing is gained by a change.

    `block_hash`: the shard's last block on the root chain. `replicas`: those that have answered, by slave.
    `is_stuck`: the leader has had enough time.
    """
    able = [name for name in group.replicas if has_block(replicas.get(name), block_hash)]
    if not able:
        return None
    progress = {name: (replicas[name].epoch, replicas[name].shard_count) for name in able}
    best = [name for name in able if progress[name] == max(progress.values())]
    if is_stuck:
        best = [name for name in best if name != group.leader]
    return None if group.leader in best or not best else best[0]


def has_block(replica: ReplicaState | None, block_hash: Hash32) -> bool:
    """Whether a replica has a block, applied or sealed."""
    return replica is not None and block_hash in replica.blocks


def is_close(replica: ReplicaState | None, head: Epoch) -> bool:
    """Whether a replica will have the last block within moments, so that its shard needn't pause for long."""
    return replica is not None and replica.epoch + CLOSE_EPOCHS >= head


def misplaced(
    groups: Sequence[ShardGroup], able: Container[str], *, is_calm: bool = True
) -> tuple[ShardId, str] | None:
    """A shard that another replica should lead, with the slave of that replica. None if there is none.

    The first replica should lead if it is able. That can wait until it `is_calm`. Otherwise, a leader that is able
    stays.
    """
    for shard_id, group in enumerate(groups):
        first = next((name for name in group.replicas if name in able), group.leader)
        is_preferred = is_calm and first == group.replicas[0]
        if first != group.leader and (is_preferred or group.leader not in able):
            return ShardId(shard_id), first
    return None
