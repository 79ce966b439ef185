"""Shard failover: when a shard needs another leader (`FailureDetector`), and which replica leads next.

A replica can lead if it has the block that the root chain's head names for the shard, applied or sealed. A majority
has it, because otherwise the root chain wouldn't name it. Of those replicas, the best one leads:

1. It reaches a quorum of replicas that aren't ahead of it. Only those can follow it, as in Raft's elections.
2. Its slave is able to lead (`eligibility`). If none is, another one leads until an able one has caught up with it.
3. It has the latest applied position: it has the most unsynced writes, which the others would have to make again.

The present leader stays if it is as good as any other, even if it hasn't joined yet. It may just have restarted. But
if it doesn't join for long, another one gets its turn: perhaps the leader can't reach its secondaries.

A leader that has joined but is unable is deposed at once, with the epoch that it is in: that epoch may never end.
"""

from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from typing import Final

from quarkparsec.root.shard_tracker import DOUBLINGS_MAX, TrackedShard
from quarkparsec.root.topology import ShardGroup
from quarkparsec.types import Epoch, Hash32, ShardId
from quarkparsec.wire.replication import ReplicaState

CLOSE_EPOCHS: Final = 2
"""A replica that follows its leader is hardly ever further behind."""

LEADER_GRACE_MS: Final = 300
"""A leader may be absent for this long: a connection that broke is back by then."""

LEADER_STUCK_MS: Final = 5_000
"""A leader that is connected, and hasn't joined after this time, is replaced if another replica is as good."""

SYNCS_TO_JOIN: Final = 16
"""The most consecutive disk syncs that a new leader needs to join: to save the topology, reopen its database, and
write."""

FIRST_LEADER_GRACE_MS: Final = 1_500
"""How long a leader may be absent after the start of the master, when all slaves connect."""

CALM_MS: Final = 3_000
"""Once no shard has been absent for this long, leadership returns to the preferred replicas."""


def next_leader(
    group: ShardGroup,
    block_hash: Hash32,
    replicas: Mapping[str, ReplicaState],
    able: Container[str],
    *,
    are_linked: Callable[[str, str], bool] = lambda *_: True,
    is_stuck: bool = False,
) -> str | None:
    """Return the slave that should lead `group`, or None if the current leader is as good or no replica qualifies.

    A candidate must have `block_hash`, the shard's last block on the root chain. Candidates rank by whether a
    majority could follow them, then by being in `able` (eligible), then by progress. `replicas` are the states that
    were reported, by slave. `is_stuck` rules out the current leader, which has had enough time to join.
    """
    progress = {name: (replica.epoch, replica.shard_count) for name, replica in replicas.items()}

    def rank(name: str) -> tuple[bool, bool, tuple[int, int]]:
        own = progress[name]
        followers = sum(
            theirs <= own and are_linked(name, other) for other, theirs in progress.items()
        )
        return 2 * followers > len(group.replicas), name in able, own

    having = [name for name in group.replicas if has_block(replicas.get(name), block_hash)]
    if is_stuck:
        having = [name for name in having if name != group.leader]
    best = max(having, key=lambda name: (rank(name), name == group.leader), default=None)
    return None if best == group.leader else best


def has_block(replica: ReplicaState | None, block_hash: Hash32) -> bool:
    """Return whether a replica has a block, applied or sealed."""
    return replica is not None and block_hash in replica.blocks


def is_close(replica: ReplicaState | None, head: Epoch) -> bool:
    """Return whether `replica` is within CLOSE_EPOCHS of block `head`, so that a transfer to it pauses the shard only
    briefly."""
    return replica is not None and replica.epoch + CLOSE_EPOCHS >= head


def with_unable_leaders(groups: Sequence[ShardGroup], able: Container[str]) -> list[ShardId]:
    """Return the shards whose leader isn't among the eligible slaves `able`, while another of their replicas is."""
    return [
        ShardId(shard_id)
        for shard_id, group in enumerate(groups)
        if group.leader not in able and any(name in able for name in group.replicas)
    ]


def misplaced(
    groups: Sequence[ShardGroup], able: Container[str], start: int = 0
) -> tuple[ShardId, str] | None:
    """Return the first shard from `start` on, wrapping around, whose preferred replica is eligible but doesn't
    lead, and that replica's slave."""
    numbered = list(enumerate(groups))
    for shard_id, group in numbered[start:] + numbered[:start]:
        if (first := group.replicas[0]) != group.leader and first in able:
            return ShardId(shard_id), first
    return None


class FailureDetector:
    """Measures how long shards have been absent, and decides when one needs another leader.

    A broken connection usually recovers at once, so a leader gets a grace period. It is longer when the master
    starts, because all slaves have to connect first. A leader that doesn't join for long counts as stuck: perhaps
    it can't reach its secondaries.

    No fixed timeout suits every host, and leaders that are always a little too late would replace each other for
    ever. So the time to join doubles with each promotion, until the shard has joined.
    """

    def __init__(self, now_ms: int, shards: Iterable[TrackedShard]) -> None:
        at_first_ms = now_ms + FIRST_LEADER_GRACE_MS - LEADER_GRACE_MS
        self._since = {shard.shard_id: at_first_ms for shard in shards}
        """Since when each shard has been absent."""
        self._could_join_ms: Final[dict[ShardId, int]] = {}
        """When the leader of each shard that is absent first had a quorum of open replicas."""
        self._promotions: Final[dict[ShardId, int]] = {}
        """The number of promotions in each shard since it was last joined."""
        self._calm_since_ms = now_ms
        """Since when no shard has been absent."""

    def tick(self, now_ms: int, shards: Iterable[TrackedShard]) -> list[ShardId]:
        """Record which `shards` are absent. Return those whose grace period is over, so that they may get another
        leader."""
        absent = {shard.shard_id: shard for shard in shards if not shard.joined}
        for shard_id in self._promotions.keys() - absent.keys():
            del self._promotions[shard_id]
        for shard_id in self._could_join_ms.keys() - absent.keys():
            del self._could_join_ms[shard_id]
        away = [shard_id for shard_id, shard in absent.items() if not shard.is_held]
        self._since = {shard_id: self._since.get(shard_id, now_ms) for shard_id in away}
        if away:
            self._calm_since_ms = now_ms
        return [shard_id for shard_id in away if now_ms >= self._since[shard_id] + LEADER_GRACE_MS]

    def is_stuck(self, now_ms: int, shard_id: ShardId, latency_ms: int = 0) -> bool:
        """Return whether the leader of the absent shard `shard_id` has exceeded its time to join. That time starts
        with `note_quorum`, grows with `latency_ms`, the duration of a disk sync, and doubles with each promotion."""
        since_ms = self._could_join_ms.get(shard_id, now_ms) + SYNCS_TO_JOIN * latency_ms
        doublings = min(self._promotions.get(shard_id, 0), DOUBLINGS_MAX)
        return now_ms >= since_ms + (LEADER_STUCK_MS << doublings)

    def note_quorum(self, now_ms: int, shard_id: ShardId) -> None:
        """Start the leader's time to join, unless it is running: a quorum of the replicas of `shard_id` is open.
        Without a quorum, no other leader could join either."""
        self._could_join_ms.setdefault(shard_id, now_ms)

    def promote(self, now_ms: int, shard_id: ShardId) -> None:
        """Record that the shard has a new leader, and restart its timers."""
        self._could_join_ms.pop(shard_id, None)
        self._promotions[shard_id] = self._promotions.get(shard_id, 0) + 1
        self._since[shard_id] = self._calm_since_ms = now_ms

    def is_calm(self, now_ms: int) -> bool:
        """Return whether all shards have been present for long enough to allow optional changes of leaders."""
        return now_ms - self._calm_since_ms >= CALM_MS

    def disturb(self, now_ms: int) -> None:
        """Postpone the next optional change by `CALM_MS`, because one has just failed."""
        self._calm_since_ms = now_ms
