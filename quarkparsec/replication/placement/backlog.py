"""Backlog detection: whether transactions have kept waiting for a minute, and whether a split would relieve that.

A split can't be undone, so load counts as serial unless it was seen to be parallel. Two things must divide between
shards:

- *The senders.* Each leader says which half of its shard would have the waiting transactions.
- *The calls.* Those that change one slot run one after another, however many shards there are (`root.load`).

A minute that has first one sender's payments and then many senders' calls of one pool passes both tests on average.
So the senders must divide in every fifth of it.
"""

from collections import Counter, deque
from collections.abc import Mapping
from typing import Final, NamedTuple

from quarkparsec.root.load.divisibility import WORK_PER_RUN, find_bottleneck
from quarkparsec.root.load.minute import BUCKET_MS, PAYMENT_US, WINDOW_MS, Period
from quarkparsec.types import ShardId

LASTING_SHARE: Final = 0.8
"""A condition counts as lasting if it holds in this share of a minute's samples."""

BACKLOG_BLOCKS: Final = 2
"""There is a backlog if more transactions wait than fit into so many blocks: the current one and the next."""

RECENT_BLOCKS: Final = 8
"""The capacity of a block is estimated as the largest of so many recent blocks."""

SATURATED_CORES: Final = 0.8
"""A slave that uses this much of a core is saturated, even if its clients throttle themselves and few transactions
wait.
"""

HALF_SHARE_MAX: Final = 0.75
"""The senders divide well enough if, after a split, the longest backlog would be at most this share of what it is."""


class _Second(NamedTuple):
    at_ms: int
    is_backlog: bool
    has_idle_slave: bool
    waiting: Mapping[ShardId, tuple[int, int]]
    committed: Counter[ShardId]


class Backlog:
    """A sliding window of one sample per second. It covers the last minute, or the time since the leaders changed."""

    def __init__(self, now_ms: int) -> None:
        self._began_ms: Final = now_ms
        self._seconds: Final = deque[_Second]()
        self._blocks: Final = deque[int](maxlen=RECENT_BLOCKS)
        self._committed = Counter[ShardId]()

    def committed(self, transactions: Mapping[ShardId, int]) -> None:
        """Record the number of `transactions` of each shard in a new root block."""
        self._committed.update(transactions)
        self._blocks.append(sum(transactions.values()))

    def sample(
        self,
        now_ms: int,
        waiting: Mapping[ShardId, tuple[int, int]],
        busiest_cores: float,
        *,
        has_idle_slave: bool,
    ) -> None:
        """Take a sample, at most once a second.

        `waiting` has the number of pending transactions in each half of each shard. `busiest_cores` is the CPU use of
        the busiest slave that leads a shard.
        """
        if self._seconds and now_ms < self._seconds[-1].at_ms + BUCKET_MS:
            return
        count, taken = sum(map(sum, waiting.values())), max(self._blocks, default=0)
        usual = 0 if busiest_cores >= SATURATED_CORES else BACKLOG_BLOCKS * taken
        is_backlog = taken > 0 and count > usual
        self._seconds.append(_Second(now_ms, is_backlog, has_idle_slave, waiting, self._committed))
        self._committed = Counter()
        while self._seconds[0].at_ms <= now_ms - WINDOW_MS:
            self._seconds.popleft()

    @property
    def is_present(self) -> bool:
        """Whether there was a backlog in the last second."""
        return bool(self._seconds) and self._seconds[-1].is_backlog

    @property
    def is_lasting(self) -> bool:
        """Whether there has been a backlog for a minute."""
        return self._is_lasting([second.is_backlog for second in self._seconds])

    @property
    def has_idle_slave(self) -> bool:
        """Whether, for a minute, there has been a slave that leads no shard and has free CPU time."""
        return self._is_lasting([second.has_idle_slave for second in self._seconds])

    def work(self, minute: Period, shard_count: int) -> list[float]:
        """Return the work of each shard in `minute`, as a multiple of the average."""
        counts = sum((second.committed for second in self._seconds), Counter[ShardId]())
        work_us = [
            PAYMENT_US * counts[shard_id] + WORK_PER_RUN * minute.ran_us[shard_id]
            for shard_id in map(ShardId, range(shard_count))
        ]
        return [shard_count * shard_us / max(1, sum(work_us)) for shard_us in work_us]

    def why_undivided(self, minute: Period, shard_count: int, *, calls_leave: bool) -> str | None:
        """Return why doubling the shards wouldn't relieve the last minute's backlog, or None if it would.

        It wouldn't if the calls must run one after another, or if most waiting senders would stay in one shard.
        `calls_leave` is whether calls may run outside their contracts' shards.
        """
        if bottleneck := find_bottleneck(minute, 2 * shard_count, calls_leave=calls_leave):
            return bottleneck.reason
        # Second by second, because two senders that take turns don't make two shards busy.
        seconds = [
            second.waiting.values()
            for second in self._seconds
            if second.waiting and second.is_backlog
        ]
        window_size = max(1, round((1 - LASTING_SHARE) * len(seconds)))
        for window in (
            seconds[at : at + window_size] for at in range(len(seconds) - window_size + 1)
        ):
            before = sum(max(map(sum, halves)) for halves in window)
            after = sum(max(map(max, halves)) for halves in window)
            if after > HALF_SHARE_MAX * before:
                return "most waiting transactions are from senders that would stay in one shard"
        return None

    def _is_lasting(self, seconds: list[bool]) -> bool:
        """Return whether the window is a full minute long, and at least `LASTING_SHARE` of `seconds` are true."""
        is_full_minute = bool(seconds) and self._seconds[-1].at_ms >= self._began_ms + WINDOW_MS
        return is_full_minute and sum(seconds) >= LASTING_SHARE * len(seconds)
