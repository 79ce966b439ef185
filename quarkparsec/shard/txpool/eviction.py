"""Which transaction a full pool drops first.

1. An account with queued transactions loses one before accounts without any.
2. Next, an account with a delegation that has more than one.
3. Next, the account that exceeds its guaranteed number of transactions by the most.
4. Next, the account whose last transaction has the lowest fee cap.

The account always loses its highest nonce, so no other transaction gets stuck.

The order is a heap with lazy deletion: each change of an account adds its new rank, and outdated ranks are skipped
when they reach the top. A change takes O(log n). Most pools are never full, so the heap is only built on demand.
"""

from __future__ import annotations

from heapq import heapify, heappop, heappush
from typing import Final

from quarkparsec.shard.txpool.account_queue import AccountQueue
from quarkparsec.types import Recipient

_Rank = tuple[bool, bool, int, int, Recipient, int]
"""Has no queued transactions, has no unsecured ones, −(transactions beyond the guarantee), fee cap of the last one,
account, version. The lowest rank is dropped first."""

_STALE_ENTRIES_MAX: Final = 1_024
"""The heap is dropped when it has more outdated ranks than this, plus one for each account."""


class EvictionOrder:
    """The accounts of a pool, ordered by which loses a transaction first."""

    def __init__(self, accounts: dict[Recipient, AccountQueue], guaranteed: int) -> None:
        self._guaranteed: Final = guaranteed
        self._accounts: Final = accounts
        self._heap: list[_Rank] = []

    def changed(self, recipient: Recipient, queue: AccountQueue) -> None:
        """Update the rank of an account that still has transactions."""
        queue.version += 1
        if len(self._heap) > 2 * len(self._accounts) + _STALE_ENTRIES_MAX:
            self._heap = []
        elif self._heap:
            heappush(self._heap, _rank(recipient, queue, self._guaranteed))

    def first(self) -> Recipient | None:
        """The account that loses its last transaction next; None if the pool is empty."""
        if not self._heap:
            self._heap = [
                _rank(who, what, self._guaranteed) for who, what in self._accounts.items()
            ]
            heapify(self._heap)
        while self._heap:
            recipient, version = self._heap[0][-2:]
            queue = self._accounts.get(recipient)
            if queue is not None and queue.version == version:
                return recipient
            heappop(self._heap)
        return None


def _rank(recipient: Recipient, queue: AccountQueue, guaranteed: int) -> _Rank:
    excess = max(0, len(queue) - (1 if queue.is_delegated else guaranteed))
    fee_cap = queue.tail.transaction.max_fee_per_gas
    return not queue.queued, not queue.has_unsecured, -excess, fee_cap, recipient, queue.version
