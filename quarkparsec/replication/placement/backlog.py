"""Backlog detection: whether transactions have kept waiting for a minute, and whether a split would divide them.

A split can't be undone, so what hasn't been seen to divide counts as if it didn't. Two things must divide:

- *The senders.* Each leader says which half of its shard would have the waiting transactions.
- *The calls.* Those that change one slot run one after another, however many shards there are (`root.load`).

A minute that has first one sender's payments and then many senders' calls of one pool passes both tests on average.
So the senders must divide in every fifth of it.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Mapping
from typing import Final, NamedTuple

from quarkparsec.root.load.divisibility import WORK_PER_RUN, find_bottleneck
from quarkparsec.root.load.minute import BUCKET_MS, PAYMENT_US, WINDOW_MS, Period
from quarkparsec.types import ShardId

LASTING_SHARE: Final = 0.8
"""What holds in this share of a minute's seconds is lasting."""

BACKLOG_BLOCKS: Final = 2
"""Without a backlog, no more transactions wait than the block that is being made and the next one take."""

RECENT_BLOCKS: Final = 8
"""The largest of so many blocks shows what a block can take."""

SATURATED_CORES: Final = 0.8
"""A slave that uses this much of a core can't do more, even if its clients wait before they send on."""

HALF_SHARE_MAX: Final = 0.75
"""Senders divide if no half would have more than this share of the longest backlog."""


class _Second(NamedTuple):
    at_ms: int
    is_backlog: bool
    has_idle_slave: bool
    waiting: Mapping[ShardId, tuple[int, int]]
    committed: Counter[ShardId]


class Backlog:
    """The last minute, or less if the shards or their leaders have changed since."""

    def __init__(self, now_ms: int) -> None:
        self._began_ms: Final = now_ms
        self._seconds: Final = deque[_Second]()
        self._blocks: Final = deque[int](maxlen=RECENT_BLOCKS)
        self._committed = Counter[ShardId]()

    def committed(self, transactions: Mapping[ShardId, int]) -> None:
        """A block has so many transactions in each shard."""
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
        """Note what waits in the halves of each shard, and how much of a core the busiest leader uses."""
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
        return self._lasts([each.is_backlog for each in self._seconds])

    @property
    def has_idle_slave(self) -> bool:
        """Whether a slave with a core to spare has led no shard for a minute."""
        return self._lasts([each.has_idle_slave for each in self._seconds])

    def work(self, minute: Period, shard_count: int) -> list[float]:
        """The work of each shard, as a multiple of the average."""
        counts = sum((each.committed for each in self._seconds), Counter[ShardId]())
        work_us = [
            PAYMENT_US * counts[each] + WORK_PER_RUN * minute.ran_us[each]
            for each in map(ShardId, range(shard_count))
        ]
        return [shard_count * each / max(1, sum(work_us)) for each in work_us]

    def why_undivided(self, minute: Period, shard_count: int, *, calls_leave: bool) -> str:
        """Why a split wouldn't divide the load; "" if it would. `calls_leave`: whether calls may run anywhere."""
        if bottleneck := find_bottleneck(minute, 2 * shard_count, calls_leave=calls_leave):
            return bottleneck.reason
        # Second by second, because two senders that take turns don't make two shards busy.
        seconds = [
            each.waiting.values() for each in self._seconds if each.waiting and each.is_backlog
        ]
        part = max(1, round((1 - LASTING_SHARE) * len(seconds)))
        for some in (seconds[at : at + part] for at in range(len(seconds) - part + 1)):
            before = sum(max(map(sum, each)) for each in some)
            after = sum(max(map(max, each)) for each in some)
            if after > HALF_SHARE_MAX * before:
                return "most waiting transactions are from senders that would stay in one shard"
        return ""

    def _lasts(self, seconds: list[bool]) -> bool:
        is_whole = bool(seconds) and self._seconds[-1].at_ms >= self._began_ms + WINDOW_MS
        return is_whole and sum(seconds) >= LASTING_SHARE * len(seconds)
