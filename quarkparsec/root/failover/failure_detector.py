"""Failure detector: how long shards have been away, and when one of them needs another leader.

A connection that broke is usually back at once, so a leader that is away has some time to return. If it doesn't join
for long, it counts as stuck: perhaps it can't reach its secondaries. When the master starts, all slaves have to
connect first, which takes longer.

No fixed time suits every host, and leaders that are always a little too late would replace each other for ever. So
the time to join doubles with each promotion, until the shard has joined.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from quarkparsec.root.shard_tracker import DOUBLINGS_MAX, TrackedShard
from quarkparsec.types import ShardId

LEADER_GRACE_MS: Final = 300
"""A leader may be away for this long: a connection that broke is back by then."""

LEADER_STUCK_MS: Final = 5_000
"""A leader that is connected, and hasn't joined after this time, is replaced if another replica is as good."""

SYNCS_TO_JOIN: Final = 16
"""The syncs in a row that a new leader needs at most: to save the topology, reopen its database, and write."""

FIRST_LEADER_GRACE_MS: Final = 1_500
"""How long a leader may be away after the start of the master, when all slaves connect."""

CALM_MS: Final = 3_000
"""Once all shards have taken part in the epochs for this long, the first replicas lead again."""


class FailureDetector:
    """The absences that one leading master has seen."""

    def __init__(self, now_ms: int, shards: Iterable[TrackedShard]) -> None:
        at_first_ms = now_ms + FIRST_LEADER_GRACE_MS - LEADER_GRACE_MS
        self._since = {shard.shard_id: at_first_ms for shard in shards}
        """Since when each shard has been away."""
        self._could_join_ms: Final[dict[ShardId, int]] = {}
        """When the leader of each shard that is away first had a quorum of open replicas."""
        self._promotions: Final[dict[ShardId, int]] = {}
        """The leaders that each shard has got since it last took part."""
        self._calm_since_ms = now_ms
        """Since when no shard has been away."""

    def tick(self, now_ms: int, shards: Iterable[TrackedShard]) -> list[ShardId]:
        """Note which shards are away now. Returns those that have been away for long enough to get another leader."""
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
        """Whether the leader of a shard that is away has had enough time to join, if a sync takes `latency_ms`."""
        since_ms = self._could_join_ms.get(shard_id, now_ms) + SYNCS_TO_JOIN * latency_ms
        doublings = min(self._promotions.get(shard_id, 0), DOUBLINGS_MAX)
        return now_ms >= since_ms + (LEADER_STUCK_MS << doublings)

    def note_quorum(self, now_ms: int, shard_id: ShardId) -> None:
        """Enough replicas are open for a leader to join. Until then, no other one could do better."""
        self._could_join_ms.setdefault(shard_id, now_ms)

    def promote(self, now_ms: int, shard_id: ShardId) -> None:
        """A shard has a new leader."""
        self._could_join_ms.pop(shard_id, None)
        self._promotions[shard_id] = self._promotions.get(shard_id, 0) + 1
        self._since[shard_id] = self._calm_since_ms = now_ms

    def is_calm(self, now_ms: int) -> bool:
        """Whether all shards have been there for long enough that leaders can be changed without need."""
        return now_ms - self._calm_since_ms >= CALM_MS

    def disturb(self, now_ms: int, pause_ms: int = CALM_MS) -> None:
        """Something was changed without need, or that failed. The next change has to wait."""
        self._calm_since_ms = now_ms - CALM_MS + pause_ms
