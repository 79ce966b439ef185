"""Starvation detection: how long the transactions of a pool have waited although a block could have included them.

A transaction *could run* if it is its sender's next one, is pending, and pays the base fee. Its wait counts from
then, not from its arrival. So a nonce gap, a fee cap below the base fee, or a long queue that moves is no starvation.
Nor is a long call that gets one escalation after another: its wait counts from the last one.

The pool is sampled, about once a second. That costs admissions and commits nothing, and needs no blocks: a chain that
has stalled is noticed, too.
"""

from collections import deque
from typing import Final

from quarkparsec.shard.txpool.pool import Pool
from quarkparsec.types import Wei
from quarkparsec.wire.health import Starving

STARVING_MS: Final = 30_000
"""A transaction starves once it has waited this long. That is hundreds of epochs, and several failovers."""


class StarvationDetector:
    """Watches one pool."""

    def __init__(self, pool: Pool) -> None:
        self._pool: Final = pool
        self._samples: Final = deque[tuple[int, int]]()
        """For each sample that has seen new waits: the highest wait number at that time, and the time from which
        those waits count."""
        self.longest_ms = 0
        """The longest wait at the last sample."""

    def poll(self, now_ms: int, base_fee: Wei, next_block_ms: int) -> Starving | None:
        """Sample the pool, and update `longest_ms`. Return the runnable transaction that has waited longest, if that
        is at least STARVING_MS.

        `next_block_ms`: the chain's settings allow no block before this time, so no wait begins earlier.
        """
        samples, found = self._samples, self._pool.longest_runnable(base_fee)
        if found is None:
            self.longest_ms = 0
            return None
        longest, number, last_number = found
        if not samples or samples[-1][0] < last_number:
            samples.append((last_number, max(now_ms, next_block_ms)))
        while samples[0][0] < number:
            samples.popleft()
        self.longest_ms = max(0, now_ms - samples[0][1])
        if self.longest_ms < STARVING_MS:
            return None
        is_stalled = now_ms - next_block_ms >= STARVING_MS
        return Starving(longest, self.longest_ms // 1000, is_stalled)
