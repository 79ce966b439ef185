"""Eviction: which transaction gives way when a txpool is full, and to whom.

The first to go is the last transaction of

1. an account with queued transactions;
2. an account with a delegation that has more than one pending transaction;
3. the account that exceeds its guaranteed number of transactions by the most.

If there is no such account, the cheapest transaction decides. Prices are compared as in geth: by the effective tip in
the next block, then by the fee cap, and then by the tip. geth also keeps a fifth of its pool by fee cap alone, so
that a high cap can push out a high tip. Here it can't.

A sender below its guarantee loses a queued transaction of its own only if no other account's gives way.
"""

from collections.abc import Mapping
from heapq import heapify, heappop, heappush
from typing import Final

from quarkparsec.chain.transaction import Transaction
from quarkparsec.operator_limits import Limits
from quarkparsec.shard.txpool.account_queue import AccountQueue
from quarkparsec.shard.txpool.pooled import Pooled
from quarkparsec.types import Hash32, Recipient

UNDERPRICED: Final = "transaction underpriced"

_STALE_ENTRIES_MAX: Final = 1_024
"""The heaps are dropped when either has more entries than this, plus three for each transaction. Two may be
current."""

_Protection = tuple[bool, bool, int]
"""How well an account is protected from eviction, least first: has no queued transactions, has no unsecured ones,
−(transactions beyond the guarantee)."""

_ORDINARY: Final[_Protection] = True, True, 0

_Entry = tuple[_Protection, int, int, int, int, int, Hash32]
"""An account's protection; a transaction's tip and fee cap, in the heap's order; its −nonce and −arrival; the
version of its account's queue, or 0 if the entry doesn't depend on that; and its hash."""


def price_of(transaction: Transaction, base_fee: int) -> tuple[int, int, int]:
    """Return the sort key of what `transaction` offers. Its effective tip is negative below `base_fee`."""
    fee_cap, tip = transaction.max_fee_per_gas, transaction.max_priority_fee_per_gas
    return min(tip, fee_cap - base_fee), fee_cap, tip


def eviction_refusal(
    victim: AccountQueue, queue: AccountQueue, limits: Limits, *, pays_more: bool
) -> str | None:
    """Return why a new transaction for `queue` may not evict one of `victim`; None if it may.

    A transaction is *unsecured* if its sender has an EIP-7702 delegation, and an earlier pending transaction.
    """
    if victim.queued:
        return None
    # Evicting one of its own pending transactions would leave a gap before the new one.
    if victim is queue:
        return "txpool is full"
    if queue.is_delegated and queue.pending:
        if victim.has_unsecured and len(victim) > len(queue) + 1:
            return None
        return "txpool is full: an account with a delegation gets room for only one transaction"
    if victim.has_unsecured or len(victim) > max(limits.account_guaranteed, len(queue) + 1):
        return None
    return None if pays_more else UNDERPRICED


class EvictionOrder:
    """The transactions of a pool, ordered by which is the first to go.

    Each transaction has an entry with the ordinary protection. An account with less protection has another one, for
    its last transaction. Outdated entries are skipped when they reach the top, so a change takes O(log n).

    The lowest effective tip is either the lowest tip, or what the base fee leaves of the lowest fee cap. So there is
    a heap for each of the two, and no change of the base fee sorts anything again. Most pools are never full, so the
    heaps are only built on demand.
    """

    def __init__(
        self,
        accounts: Mapping[Recipient, AccountQueue],
        by_hash: Mapping[Hash32, Pooled],
        guaranteed: int,
    ) -> None:
        self._accounts: Final = accounts
        self._by_hash: Final = by_hash
        self._guaranteed: Final = guaranteed
        self._by_tip: list[_Entry] = []
        self._by_fee_cap: list[_Entry] = []
        self._is_built = False
        self._changes = 0
        """Counts the changes of all accounts, so that a sender who returns never matches an entry from before."""

    def changed(self, queue: AccountQueue, added: Pooled | None = None) -> None:
        """Update the protection of `queue`, which still has transactions. `added`: its new transaction, if any."""
        queue.version = self._changes = self._changes + 1
        if not self._is_built:
            return
        size = max(len(self._by_tip), len(self._by_fee_cap))
        if size > 3 * len(self._by_hash) + _STALE_ENTRIES_MAX:
            self._by_tip, self._by_fee_cap, self._is_built = [], [], False
            return
        for entry in (self._entry_of_tail(queue), added and _entry(_ORDINARY, added, 0)):
            if entry:
                heappush(self._by_tip, entry)
                heappush(self._by_fee_cap, _fee_cap_first(entry))

    def first(self, base_fee: int, spared: Recipient | None = None) -> Pooled | None:
        """Return the transaction that is the first to go at `base_fee`, of any account but `spared`; None if there is
        none. The time grows with the transactions of `spared`."""
        if not self._is_built:
            self._build()
        by_tip, by_fee_cap = self._top(self._by_tip, spared), self._top(self._by_fee_cap, spared)
        if by_tip is None or by_fee_cap is None:
            return None
        tip_price = price_of(by_tip.transaction, base_fee)
        return by_tip if tip_price < price_of(by_fee_cap.transaction, base_fee) else by_fee_cap

    def _build(self) -> None:
        self._by_tip = [_entry(_ORDINARY, item, 0) for item in self._by_hash.values()]
        self._by_tip += filter(None, map(self._entry_of_tail, self._accounts.values()))
        self._by_fee_cap, self._is_built = [*map(_fee_cap_first, self._by_tip)], True
        heapify(self._by_tip)
        heapify(self._by_fee_cap)

    def _top(self, heap: list[_Entry], spared: Recipient | None) -> Pooled | None:
        """Return the first current transaction in `heap` that isn't from `spared`."""
        set_aside = []
        while (item := self._current_top(heap)) and item.transaction.sender == spared:
            set_aside.append(heappop(heap))
        for entry in set_aside:
            heappush(heap, entry)
        return item

    def _current_top(self, heap: list[_Entry]) -> Pooled | None:
        """Drop the outdated entries at the top of `heap`, and return the transaction of the first current one."""
        while heap:
            _, _, _, _, arrival, version, transaction_hash = heap[0]
            item = self._by_hash.get(transaction_hash)
            if (
                item is not None
                and item.arrival == -arrival
                and version in (0, self._accounts[item.transaction.sender].version)
            ):
                return item
            heappop(heap)
        return None

    def _entry_of_tail(self, queue: AccountQueue) -> _Entry | None:
        """Return the entry for the last transaction of `queue`; None if that has the ordinary protection."""
        excess = len(queue) - (1 if queue.is_delegated else self._guaranteed)
        if excess <= 0 and not queue.queued:
            return None
        protection = not queue.queued, not queue.has_unsecured, -max(0, excess)
        return _entry(protection, queue.tail, queue.version)


def _entry(protection: _Protection, item: Pooled, version: int) -> _Entry:
    tip, fee_cap = item.transaction.max_priority_fee_per_gas, item.transaction.max_fee_per_gas
    return protection, tip, fee_cap, -item.nonce, -item.arrival, version, item.transaction.hash


def _fee_cap_first(entry: _Entry) -> _Entry:
    protection, tip, fee_cap, nonce, arrival, version, transaction_hash = entry
    return protection, fee_cap, tip, nonce, arrival, version, transaction_hash
