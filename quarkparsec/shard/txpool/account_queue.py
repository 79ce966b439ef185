"""The transactions of one sender, in nonce order.

    account nonce 7:     7  8  9 │ 11  12
                         pending │ queued

*Pending* transactions are executable: their nonces follow the account's without a gap, and the balance covers the
highest cost of all of them together. Otherwise the first could spend the money of the others, and filling the pool
with unpayable transactions would be free. *Queued* transactions wait for an earlier nonce or for money. Each nonce
has at most one transaction.

A transaction's position in `pending` is its nonce − the account's nonce, and `queued` is sorted. No dict uses nonces
as keys, because senders choose them and could make lookups slow.
"""

from bisect import bisect_left
from operator import attrgetter
from typing import Final

from quarkparsec.shard.txpool.pooled import Pooled

_nonce: Final = attrgetter("nonce")
_cost: Final = attrgetter("cost")


class AccountQueue:
    """Pending and queued transactions of one account, with the account's nonce and balance."""

    __slots__ = (
        "balance",
        "is_delegated",
        "nonce",
        "pending",
        "pending_cost",
        "queued",
        "queued_max",
        "version",
    )

    def __init__(
        self, nonce: int, balance: int, queued_max: int, is_delegated: bool = False
    ) -> None:
        self.nonce = nonce
        """The account's nonce after the last commit."""
        self.balance = balance
        self.is_delegated = is_delegated
        """Whether the account has a delegation (EIP-7702), so that a call of somebody else can drain it."""
        self.pending: list[Pooled] = []
        """Invariant: pending[i].nonce = nonce + i."""
        self.pending_cost = 0
        """Invariant: pending_cost = Σ cost of `pending`."""
        self.queued: list[Pooled] = []
        """Invariant: sorted by nonce, and every nonce ≥ `next_nonce`."""
        self.queued_max = queued_max
        self.version = 0
        """The number that the pool's eviction order gave to this queue's last change."""

    def __len__(self) -> int:
        return len(self.pending) + len(self.queued)

    @property
    def next_nonce(self) -> int:
        """The nonce after the pending transactions."""
        return self.nonce + len(self.pending)

    @property
    def has_unsecured(self) -> bool:
        """Whether the account has a delegation and several pending transactions, which one call of somebody else
        could make unpayable.
        """
        return self.is_delegated and len(self.pending) > 1

    @property
    def tail(self) -> Pooled:
        """The transaction with the highest nonce."""
        return self.queued[-1] if self.queued else self.pending[-1]

    def find(self, nonce: int) -> Pooled | None:
        """Return the transaction with this nonce."""
        if self.nonce <= nonce < self.next_nonce:
            return self.pending[nonce - self.nonce]
        index = self._queued_index(nonce)
        if index < len(self.queued) and self.queued[index].nonce == nonce:
            return self.queued[index]
        return None

    def cost_without(self, nonce: int) -> int:
        """Return the total maximum cost of the pending transactions, without the one that has `nonce`, if any."""
        held = self.find(nonce) if nonce < self.next_nonce else None
        return self.pending_cost - (held.cost if held else 0)

    def replace(self, held: Pooled, item: Pooled) -> None:
        """Put `item` in the place of `held`, which has the same nonce. If it costs less, the money that it frees may
        make later transactions pending.
        """
        nonce = item.nonce
        if nonce < self.next_nonce:
            self.pending[nonce - self.nonce] = item
            self.pending_cost += item.cost - held.cost
        else:
            self.queued[self._queued_index(nonce)] = item
        self._promote()

    def append(self, item: Pooled) -> bool:
        """Append `item` to the pending transactions if it has the next nonce, the balance covers it, and none is
        queued. Return whether it was added.
        """
        count, cost = len(self.pending), self.pending_cost + item.cost
        if item.nonce != self.nonce + count or cost > self.balance or self.queued:
            return False
        self.pending.append(item)
        self.pending_cost = cost
        return True

    def insert(self, item: Pooled) -> None:
        """Add `item`, whose nonce must be unused. It becomes pending, with any that follow it, if there is no gap and
        the balance suffices.
        """
        self.queued.insert(self._queued_index(item.nonce), item)
        self._promote()

    def remove(self, item: Pooled) -> list[Pooled]:
        """Remove `item`. If it was pending, the later transactions become queued. Remove and return those beyond
        `queued_max`.
        """
        index = item.nonce - self.nonce
        if index >= len(self.pending):
            del self.queued[self._queued_index(item.nonce)]
            return []
        self._demote(index)
        del self.queued[0]
        return self._trim_queued()

    def clear(self) -> list[Pooled]:
        """Remove all transactions, and return them."""
        items = self.pending + self.queued
        self.pending, self.queued, self.pending_cost = [], [], 0
        return items

    def advance(self, nonce: int, balance: int) -> list[Pooled]:
        """Set the account's `nonce` and `balance` after a commit. Remove and return the transactions whose nonces are
        used, that the account can't pay for, or that exceed `queued_max`.
        """
        executed = nonce - self.nonce
        stale = self.pending[:executed]
        del self.pending[:executed]
        self.pending_cost -= sum(map(_cost, stale))
        self.nonce, self.balance = nonce, balance
        if not self.queued and self.pending_cost <= balance:
            return stale
        superseded = self._queued_index(nonce)
        stale += self.queued[:superseded]
        del self.queued[:superseded]
        stale += self._drop_unpayable()
        self._promote()
        return stale + self._trim_queued()

    def _drop_unpayable(self) -> list[Pooled]:
        """Move pending transactions back to queued, from the last on, until the balance covers the rest.

        If any was moved, remove and return the queued transactions that alone cost more than the balance.
        """
        count = len(self.pending)
        cost = self.pending_cost
        while cost > self.balance:
            count -= 1
            cost -= self.pending[count].cost
        if count == len(self.pending):
            return []
        self._demote(count)
        unpayable_items = [item for item in self.queued if item.cost > self.balance]
        self.queued = [item for item in self.queued if item.cost <= self.balance]
        return unpayable_items

    def _promote(self) -> None:
        """Move transactions that have become executable from queued to pending."""
        moved = 0
        for item in self.queued:
            unpayable = self.pending_cost + item.cost > self.balance
            if unpayable or item.nonce != self.next_nonce:
                break
            self.pending.append(item)
            self.pending_cost += item.cost
            moved += 1
        del self.queued[:moved]

    def _demote(self, index: int) -> None:
        """Move the pending transactions from `index` on back to queued."""
        demoted = self.pending[index:]
        del self.pending[index:]
        self.pending_cost -= sum(map(_cost, demoted))
        self.queued[:0] = demoted

    def _trim_queued(self) -> list[Pooled]:
        excess = self.queued[self.queued_max :]
        del self.queued[self.queued_max :]
        return excess

    def _queued_index(self, nonce: int) -> int:
        return bisect_left(self.queued, nonce, key=_nonce)
