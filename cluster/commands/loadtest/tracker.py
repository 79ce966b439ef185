"""The state of every transaction of a load."""

import asyncio
import re
from collections import Counter
from typing import Final

_HEX: Final = re.compile(r"0x[0-9a-fA-F]+")
_NUMBER: Final = re.compile(r"\d+")


class LoadTracker:
    """The state of every transaction of the load, shared by the tasks that send and that follow the chain."""

    def __init__(self, total: int, backlog_max: int) -> None:
        self.total: Final = total
        self.accepted = 0
        self.unsent = total
        """The number not sent yet.

        At the end, those that follow a refusal of the same sender, or missed the timeout.
        """
        self.errors: Final[Counter[str]] = Counter()
        self.pending: Final[dict[str, float]] = {}
        """The send time of each transaction that is in no block yet, by hash."""
        self.waits_ms: Final[list[float]] = []
        """The time from sending each transaction to seeing it in a block."""
        self.committed: Final[set[str]] = set()
        self.in_doubt: Final[set[str]] = set()
        """The transactions whose request got no answer, so that the node may have them, and that are in no block yet.
        """
        self.retries = 0
        """The wallets' reads that were repeated."""
        self.sending_done = False
        self.last_sent = self.last_committed = 0.0
        """When the last transaction was accepted, and when the last was committed, by `time.perf_counter`."""
        self._backlog_max: Final = backlog_max
        self._has_capacity: Final = asyncio.Condition()

    async def wait_for_capacity(self) -> None:
        """Wait until the backlog is below its limit."""
        async with self._has_capacity:
            await self._has_capacity.wait_for(lambda: len(self.pending) < self._backlog_max)

    def record_sent(self, transaction_hash: str, now: float) -> None:
        """Record that a transaction is about to be sent."""
        self.unsent -= 1
        self.pending[transaction_hash] = now

    def record_accepted(self, now: float) -> None:
        """Record that the node has accepted a transaction."""
        self.accepted += 1
        self.last_sent = now

    def record_refused(self, transaction_hash: str, reason: str) -> None:
        """Record that the node has refused a transaction for this `reason`."""
        self.pending.pop(transaction_hash, None)
        self.errors[error_kind(reason)] += 1

    def record_unanswered(self, transaction_hash: str, reason: str) -> None:
        """Record that a transaction's request got no answer.

        It isn't waited for, but counts if it appears in a block.
        """
        self.record_refused(transaction_hash, reason)
        if transaction_hash in self.committed:
            self.accepted += 1
        else:
            self.in_doubt.add(transaction_hash)

    def record_error(self, step: str, error: Exception) -> None:
        """Record the `error` of a `step` other than sending the load."""
        self.errors[f"{step}: {error_kind(str(error))}"] += 1

    async def record_block(self, hashes: list[str], now: float) -> None:
        """Record that a new block contains the transactions `hashes`, which needn't belong to the load."""
        if taken := self.in_doubt and self.in_doubt.intersection(hashes):
            self.in_doubt.difference_update(taken)
            self.committed.update(taken)
            self.accepted += len(taken)
        ours = self.pending.keys() & hashes
        if ours:
            self.waits_ms.extend(
                (now - self.pending.pop(transaction_hash)) * 1_000 for transaction_hash in ours
            )
            self.committed.update(ours)
            self.last_committed = now
            async with self._has_capacity:
                self._has_capacity.notify_all()

    @property
    def is_done(self) -> bool:
        return self.sending_done and not self.pending


def error_kind(reason: str) -> str:
    """Return `reason` with its numbers masked, so that similar errors are counted together."""
    return _NUMBER.sub("N", _HEX.sub("0x…", reason))[:200]
