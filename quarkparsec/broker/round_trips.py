"""Round-trip times to other shards, from which lane 2 takes its deadlines.

An answer also waits for locks and for jobs, which clients can prolong. So, as in TCP's BBR, the shortest of the last
few times counts.
"""

from collections import defaultdict, deque
from typing import Final

from quarkparsec.types import ShardId

SAMPLES: Final = 4
"""Round trips that are kept for each shard: those of about two batches."""

SAMPLE_LIFETIME_MS: Final = 60_000
"""A shard that hasn't answered for this long doesn't count."""


class RoundTrips:
    """The latest round-trip times from one shard to each other shard."""

    def __init__(self) -> None:
        self._times_ms: Final = defaultdict[ShardId, deque[int]](lambda: deque(maxlen=SAMPLES))
        self._last_answer_ms: Final[dict[ShardId, int]] = {}

    def note(self, now_ms: int, shard_id: ShardId, took_ms: int) -> None:
        """Record that `shard_id` has answered a request after `took_ms`."""
        self._times_ms[shard_id].append(took_ms)
        self._last_answer_ms[shard_id] = now_ms

    def longest_ms(self, now_ms: int) -> int:
        """Return the slowest round trip among the shards that answered lately, each by its best sample, or 0."""
        last_answers = self._last_answer_ms.items()
        recent = [
            shard_id
            for shard_id, answer_ms in last_answers
            if now_ms - answer_ms < SAMPLE_LIFETIME_MS
        ]
        return max([min(self._times_ms[shard_id]) for shard_id in recent], default=0)
