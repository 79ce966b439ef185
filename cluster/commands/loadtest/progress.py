"""The progress of a load test, which the sending and the following part share."""

from __future__ import annotations

import asyncio
import re
from collections import Counter
from typing import Final

_HEX: Final = re.compile(r"0x[0-9a-fA-F]+")
_NUMBER: Final = re.compile(r"\d+")


class Tally:
    """The transactions that were sent, committed or refused."""

    def __init__(self, total: int, backlog_max: int) -> None:
        self.total: Final = total
        self.accepted = 0
        self.unsent = total
        """In the end, those that follow a refused one of the same sender, or for which the time was up."""
        self.errors: Final[Counter[str]] = Counter()
        self.waiting: Final[dict[str, float]] = {}
        """When each transaction was sent that is in no block yet, by hash."""
        self.waits_ms: Final[list[float]] = []
        """The time from sending each transaction to seeing it in a block."""
        self.committed: Final[set[str]] = set()
        self.doubtful: Final[set[str]] = set()
        """Transactions that the node may have taken without saying so, and that are in no block yet."""
        self.sending_done = False
        self.last_sent = self.last_committed = 0.0
        """Seconds of time.perf_counter."""
        self._backlog_max: Final = backlog_max
        self._room: Final = asyncio.Condition()

    async def wait_for_room(self) -> None:
        """Return once the backlog is below its limit."""
        async with self._room:
            await self._room.wait_for(lambda: len(self.waiting) < self._backlog_max)

    def sent(self, transaction_hash: str, now: float) -> None:
        """A transaction is about to be sent."""
        self.unsent -= 1
        self.waiting[transaction_hash] = now

    def took(self, now: float) -> None:
        """The node accepted a transaction."""
        self.accepted += 1
        self.last_sent = now

    def refused(self, transaction_hash: str, reason: str) -> None:
        """The node refused a transaction."""
        self.waiting.pop(transaction_hash, None)
        self.errors[error_kind(reason)] += 1

    def unanswered(self, transaction_hash: str, reason: str) -> None:
        """The node was unavailable for a transaction. Nobody waits for it, but it counts if it is in a block."""
        self.refused(transaction_hash, reason)
        if transaction_hash in self.committed:
            self.accepted += 1
        else:
            self.doubtful.add(transaction_hash)

    def failed(self, step: str, error: Exception) -> None:
        """A step other than sending the load has failed."""
        self.errors[f"{step}: {error_kind(str(error))}"] += 1

    async def saw_block(self, hashes: list[str], now: float) -> None:
        """A new block holds these transactions, ours or not."""
        if taken := self.doubtful and self.doubtful.intersection(hashes):
            self.doubtful.difference_update(taken)
            self.committed.update(taken)
            self.accepted += len(taken)
        ours = self.waiting.keys() & hashes
        if ours:
            self.waits_ms.extend((now - self.waiting.pop(each)) * 1_000 for each in ours)
            self.committed.update(ours)
            self.last_committed = now
            async with self._room:
                self._room.notify_all()

    @property
    def is_done(self) -> bool:
        return self.sending_done and not self.waiting


def error_kind(reason: str) -> str:
    """The text of an error without its numbers, so that similar errors are counted together."""
    return _NUMBER.sub("N", _HEX.sub("0x…", reason))[:200]
