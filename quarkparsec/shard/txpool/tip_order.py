"""The order in which a block is offered transactions, from priority queues that last from block to block.

A *head* is a sender's next transaction. A *line* holds the heads of one kind (payment, light or heavy) in two heaps.
The effective tip is the lower of the tip and of what the base fee leaves of the fee cap. So one heap is ordered by
tips, and the other by fee caps, and neither order changes with the base fee. A head in the wrong heap ranks too high
there, so it is moved when it reaches the top.

An *offer* is a transaction that may be chosen next: the best head of a line, a ranked head, or the one behind a
transaction that was chosen.

A contract whose calls have once filled half a block gets lines of its own. So later blocks skip all of its calls at
once to reach the others.
"""

from collections.abc import Mapping
from heapq import heapify, heappop, heappush, heapreplace
from typing import Any, Final

from msgspec.structs import replace

from quarkparsec.shard.candidate import Kind, kind_by_gas
from quarkparsec.shard.txpool.account_queue import AccountQueue
from quarkparsec.shard.txpool.debts import Debts
from quarkparsec.shard.txpool.pooled import Pooled
from quarkparsec.types import Recipient

_LAST: Final = 2**62
"""Added to a sequence number to put an offer last among equal tips. It exceeds any real sequence number."""
_BEFORE_ALL_TIPS: Final = -(2**257)
_STALE_ENTRIES_MAX: Final = 1_024
"""The heaps are cleaned when they have more outdated entries than this, plus one for each head."""
_ANY_CONTRACT: Final = b""
_PAYMENT: Final = Kind.PAYMENT
_IN_TURN: Final = Kind.IN_TURN

_Entry = tuple[int, int, int, AccountQueue, Pooled]
"""−(tip or fee cap), sequence number, stamp, queue, and its head. A queue gets a new *stamp*, a number, with each new
head, which makes its earlier entries outdated."""

_Taken = list[tuple[list[_Entry], _Entry]]
"""Entries that have left their heaps while a block is chosen, each with its heap."""

_Offer = tuple[int, int, AccountQueue, int, Kind, Any]
"""−(effective tip), sequence number, queue, position in it, kind, and the line from which the next offer comes.
Sequence numbers are unique, so queues are never compared."""


class _Line:
    """The heads of one kind, for one contract or for all others."""

    __slots__ = ("by_fee_cap", "by_tip", "contract", "kind")

    def __init__(self, kind: Kind, contract: bytes | None) -> None:
        self.kind: Final = kind
        self.contract: Final = contract
        self.by_tip: Final[list[_Entry]] = []
        self.by_fee_cap: Final[list[_Entry]] = []


class TipOrder:
    """The senders' next transactions that pay the base fee and aren't ranked, ordered by effective tip."""

    def __init__(self) -> None:
        self._lines: Final[dict[tuple[Kind, bytes | None], _Line]] = {}
        self._stamps: Final[dict[AccountQueue, int]] = {}
        self._stamp = 0
        self._stale_count = 0

    def add(self, queue: AccountQueue, head: Pooled) -> None:
        """Insert `head`, the next transaction of `queue`. Any earlier entry of that queue becomes outdated."""
        self._stamp = self._stamps[queue] = self._stamp + 1
        transaction = head.transaction
        kind = kind_by_gas(transaction.gas_limit)
        line = self._lines.get((kind, transaction.to)) or self._line(kind, _ANY_CONTRACT)
        tip = transaction.max_priority_fee_per_gas
        heappush(line.by_tip, (-tip, head.sequence, self._stamp, queue, head))

    def remove(self, queue: AccountQueue) -> None:
        """Mark the entry of `queue` as outdated, if it has one. Rebuild the heaps once most of their entries are
        outdated.
        """
        self._stale_count += self._stamps.pop(queue, None) is not None
        if self._stale_count > len(self._stamps) + _STALE_ENTRIES_MAX:
            self._stale_count, stamp_of = 0, self._stamps.get
            for line in self._lines.values():
                for heap in (line.by_tip, line.by_fee_cap):
                    heap[:] = [entry for entry in heap if stamp_of(entry[3]) == entry[2]]
                    heapify(heap)

    def choose(
        self,
        base_fee: int,
        ranks: Mapping[AccountQueue, int],
        left: list[int],
        share_gas: int,
        paused: Debts | None = None,
    ) -> list[Pooled]:
        """Return the transactions to offer a block, in the order that `Pool.candidates` describes. None is removed
        from the index.

        `ranks`: the fair-queue priorities of the queues with ranked heads, which come first. `left`: how many more of
        each kind are wanted; it is counted down. `share_gas`: after this much gas, a contract's calls come last among
        equal tips. The calls of the debtors in `paused` are left out.
        """
        taken, chosen = _Taken(), list[Pooled]()
        firsts = [self._next_offer(line, base_fee, taken) for line in self._lines.values()]
        offers = [offer for offer in firsts if offer is not None]
        for queue, rank in ranks.items():
            offers.append(
                (_BEFORE_ALL_TIPS + rank, queue.pending[0].sequence, queue, 0, _IN_TURN, None)
            )
        heapify(offers)
        gas_by_target, crowded = dict[Recipient | None, int](), set[AccountQueue]()
        # With all the payments that it can take, a block has no gas for anything else.
        while offers and left[_PAYMENT]:
            _, sequence, queue, index, kind, line = offers[0]
            if not left[kind]:
                heappop(offers)
                continue
            item = queue.pending[index]
            if paused is not None and paused.is_debtor(item.transaction):
                self._skip(offers, base_fee, taken, crowded, paused)
                continue
            if kind is not _PAYMENT and kind is not _IN_TURN:
                gas = gas_by_target.get(target := item.transaction.to, 0)
                if gas >= share_gas and sequence < _LAST:
                    self._put_last(offers, base_fee, taken, crowded)
                    continue
                gas_by_target[target] = gas + item.transaction.gas_limit
            left[kind] -= 1
            chosen.append(
                replace(item, rank=ranks[queue]) if kind is _IN_TURN and not index else item
            )
            if line is not None and (offer := self._next_offer(line, base_fee, taken)):
                heapreplace(offers, offer)
            else:
                heappop(offers)
            if len(queue.pending) > index + 1 and (
                offer := _later_offer(queue, index + 1, base_fee)
            ):
                heappush(offers, offer)
        self._put_back(taken, crowded)
        return chosen

    def _put_last(
        self, offers: list[_Offer], base_fee: int, taken: _Taken, crowded: set[AccountQueue]
    ) -> None:
        """Move the top of `offers` behind all others with the same tip, because its contract has had its share of the
        block.

        If it came from a line shared by all contracts, add its queue to `crowded`, and offer that line's next head.
        """
        tip, sequence, queue, index, kind, line = offers[0]
        is_shared = line is not None and line.contract == _ANY_CONTRACT
        heapreplace(
            offers, (tip, _LAST + sequence, queue, index, kind, None if is_shared else line)
        )
        if line is not None and is_shared:
            crowded.add(queue)
            if offer := self._next_offer(line, base_fee, taken):
                heappush(offers, offer)

    def _skip(
        self,
        offers: list[_Offer],
        base_fee: int,
        taken: _Taken,
        crowded: set[AccountQueue],
        debts: Debts,
    ) -> None:
        """Remove the top of `offers`, a debtor's call, and offer the next head of its line.

        The calls of a contract that is in debt get lines of their own, which are skipped at once.
        """
        _, _, queue, index, _, line = heappop(offers)
        if line is None:
            return
        if debts.is_indebted(queue.pending[index].transaction.to):
            if line.contract != _ANY_CONTRACT:
                return
            crowded.add(queue)
        if offer := self._next_offer(line, base_fee, taken):
            heappush(offers, offer)

    def _next_offer(self, line: _Line, base_fee: int, taken: _Taken) -> _Offer | None:
        """Pop the head with the highest effective tip at `base_fee` from `line`, and return it as an offer; None if
        the line is empty.

        Its entry is appended to `taken`, to be put back. On the way, outdated entries are dropped, and heads in the
        wrong heap are moved.
        """
        by_tip, by_fee_cap, stamp_of = line.by_tip, line.by_fee_cap, self._stamps.get
        while by_tip or by_fee_cap:
            is_by_tip = not by_fee_cap or (
                bool(by_tip) and by_tip[0][:2] <= (by_fee_cap[0][0] + base_fee, by_fee_cap[0][1])
            )
            heap = by_tip if is_by_tip else by_fee_cap
            _, sequence, stamp, queue, head = entry = heappop(heap)
            if stamp_of(queue) != stamp:
                self._stale_count -= 1
                continue
            tip, fee_cap = (
                head.transaction.max_priority_fee_per_gas,
                head.transaction.max_fee_per_gas,
            )
            if is_by_tip and tip > fee_cap - base_fee:
                heappush(by_fee_cap, (-fee_cap, *entry[1:]))
            elif not is_by_tip and tip < fee_cap - base_fee:
                heappush(by_tip, (-tip, *entry[1:]))
            else:
                taken.append((heap, entry))
                return (
                    -tip if is_by_tip else base_fee - fee_cap,
                    sequence,
                    queue,
                    0,
                    line.kind,
                    line,
                )
        return None

    def _put_back(self, taken: _Taken, crowded: set[AccountQueue]) -> None:
        """Push the `taken` entries back onto their heaps. Those of the `crowded` queues move to their contracts' own
        lines.
        """
        for heap, entry in taken:
            if entry[3] in crowded:
                call = entry[4].transaction
                own = self._line(kind_by_gas(call.gas_limit), call.to).by_tip
                heappush(own, (-call.max_priority_fee_per_gas, *entry[1:]))
            else:
                heappush(heap, entry)
        for key, line in list(self._lines.items()):
            if not (line.by_tip or line.by_fee_cap):
                del self._lines[key]

    def _line(self, kind: Kind, contract: bytes | None) -> _Line:
        line = self._lines.get((kind, contract))
        if line is None:
            line = self._lines[kind, contract] = _Line(kind, contract)
        return line


def _later_offer(queue: AccountQueue, index: int, base_fee: int) -> _Offer | None:
    """Return the offer for the pending transaction at `index` of `queue`, which is behind its head; None if it
    doesn't pay `base_fee`.
    """
    item, head = queue.pending[index], queue.pending[0].candidate
    transaction = item.transaction
    if transaction.max_fee_per_gas < base_fee:
        return None
    kind = kind_by_gas(transaction.gas_limit)
    if head.stage:  # a ranked head may never pay, so no tip behind it counts
        return 0, item.sequence, queue, index, _IN_TURN if head.needs_turn else kind, None
    tip = min(transaction.max_priority_fee_per_gas, transaction.max_fee_per_gas - base_fee)
    return -tip, item.sequence, queue, index, kind, None
