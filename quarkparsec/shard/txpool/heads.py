"""An index of each sender's next transaction, its *head*. It saves blocks and timers a scan of all senders.

The pool says which queues have changed, and the index catches up when it is next asked. A change of the base fee
concerns only the heads whose fee caps lie between the old one and the new. Those are found by a
second index, which is only kept from when the base fee passes a fee cap until no head is left.
"""

from bisect import bisect_left, insort
from collections import OrderedDict
from collections.abc import Set
from typing import Final

from quarkparsec.shard.candidate import HEAVY_GAS_MIN
from quarkparsec.shard.txpool.account_queue import AccountQueue
from quarkparsec.shard.txpool.pooled import Pooled
from quarkparsec.shard.txpool.tip_order import TipOrder
from quarkparsec.types import Hash32
from quarkparsec.wire.epoch import Work

_NONE, _PATIENT, _STUCK, _HEAVY, _READY = Work
"""A *patient* head has a fee cap below the base fee, and a *stuck* one needs an absent shard."""

_Counted = tuple[Pooled | None, Work, int, int, int]
"""What the index has recorded for a queue: its head, its kind of work, its half of the shard after a split, the
number of its pending transactions if the head can run, and that of its queued ones."""

_UNCOUNTED: Final[_Counted] = None, _NONE, 0, 0, 0
_NO_FEE_CAP: Final = 2**256


class Heads:
    """The index of each sender's next transaction in one pool. Its fields are valid after `catch_up`."""

    def __init__(self) -> None:
        self.stuck: Set[Hash32] = frozenset()
        """Transactions that the last block would have included if all shards had been present."""
        self.by_tip: Final = TipOrder()
        """The queues whose heads pay the base fee, and are ordered by tip."""
        self.ranked: Final[dict[AccountQueue, None]] = {}
        """The queues whose heads pay the base fee, and are ordered by the fair queue (`ranking`)."""
        self.runnable: Final = OrderedDict[AccountQueue, int]()
        """All queues whose heads pay the base fee, longest waiting first. Each maps to the value of `wait_count` when
        its wait began."""
        self.wait_count = 0
        self.work_counts: Final = [0] * len(Work)
        """The queues with each kind of work. The count for NONE means nothing."""
        self.pending_by_half: Final = [0, 0]
        """The pending transactions of the runnable queues, in each half of the shard after a split."""
        self.queued_count = 0
        self._changed: Final[dict[AccountQueue, None]] = {}
        self._counted: Final[dict[AccountQueue, _Counted]] = {}
        self._base_fee = 0
        self._shard_count = 1
        self._lowest_fee_cap = _NO_FEE_CAP
        """No head has a lower fee cap, while `_by_fee_cap` isn't kept."""
        # Senders choose their fee caps, and could make numbers collide in a dict.
        self._by_fee_cap: Final[dict[bytes, dict[AccountQueue, None]]] = {}
        self._fee_caps: Final[list[bytes]] = []

    def changed(self, queue: AccountQueue) -> None:
        """Mark `queue` as changed, so that `catch_up` indexes it again. An empty queue has left the pool."""
        if queue.pending or queue.queued or queue in self._counted:
            self._changed[queue] = None
        else:
            self._changed.pop(queue, None)

    def catch_up(self, base_fee: int | None = None, shard_count: int | None = None) -> None:
        """Update the index for the changed queues, and for `base_fee` and `shard_count`. None keeps the previous
        value.
        """
        changed = self._changed
        if base_fee is not None and base_fee != self._base_fee:
            ends = sorted(
                [bisect_left(self._fee_caps, _key(fee)) for fee in (base_fee, self._base_fee)]
            )
            for fee_cap in self._fee_caps[ends[0] : ends[1]]:
                changed.update(self._by_fee_cap[fee_cap])
            self._base_fee = base_fee
        if shard_count is not None and shard_count != self._shard_count:
            changed.update(dict.fromkeys(self._counted))
            self._shard_count = shard_count
        for queue in changed:
            self._reindex(queue)
        changed.clear()
        if not self._counted:
            self._lowest_fee_cap = _NO_FEE_CAP
        elif self._lowest_fee_cap < self._base_fee and not self._fee_caps:
            for queue, (head, *_) in list(self._counted.items()):
                self._index_fee_cap(queue, None, head)
            for queue in list(self._counted):
                self._reindex(queue)

    def work_of(self, queue: AccountQueue, base_fee: int) -> Work:
        """Classify the next transaction of `queue` for a block with `base_fee`: none, priced too low, stuck, heavy or
        ready.
        """
        if not queue.pending:
            return _NONE
        head = queue.pending[0]
        if head.transaction.max_fee_per_gas < base_fee:
            return _PATIENT
        if self.stuck and head.hash in self.stuck:
            return _STUCK
        is_heavy = head.transaction.gas_limit >= HEAVY_GAS_MIN
        return (
            _HEAVY if is_heavy or (head.candidate.stage and head.candidate.needs_turn) else _READY
        )

    def _reindex(self, queue: AccountQueue) -> None:
        """Replace what the index has counted for `queue` with its present contents."""
        old, work, half, was_runnable, queued = self._counted.pop(queue, _UNCOUNTED)
        self.work_counts[work] -= 1
        self.pending_by_half[half] -= was_runnable
        self.queued_count += len(queue.queued) - queued
        head, work, half, pending = None, _NONE, 0, 0
        if queue.pending:
            head, work = queue.pending[0], self.work_of(queue, self._base_fee)
            self._lowest_fee_cap = min(self._lowest_fee_cap, head.transaction.max_fee_per_gas)
            if work is not _PATIENT:
                half, pending = (
                    bool(head.transaction.origin_key & self._shard_count),
                    len(queue.pending),
                )
                self.pending_by_half[half] += pending
        if head is not None or queue.queued:
            self._counted[queue] = head, work, half, pending, len(queue.queued)
        self.work_counts[work] += 1
        if self._fee_caps and head is not old:
            self._index_fee_cap(queue, old, head)
        if head is not old or bool(pending) != bool(was_runnable):
            self._replace_runnable_head(
                queue, old if was_runnable else None, head if pending else None
            )

    def _index_fee_cap(self, queue: AccountQueue, old: Pooled | None, new: Pooled | None) -> None:
        """Move `queue` in the index by fee cap from its `old` head to its `new` head. Either may be None."""
        if new is not None:
            if (
                old is not None
                and old.transaction.max_fee_per_gas == new.transaction.max_fee_per_gas
            ):
                return
            fee_cap = _key(new.transaction.max_fee_per_gas)
            if (queues := self._by_fee_cap.get(fee_cap)) is None:
                queues = self._by_fee_cap[fee_cap] = {}
                insort(self._fee_caps, fee_cap)
            queues[queue] = None
        if old is not None:
            queues = self._by_fee_cap[fee_cap := _key(old.transaction.max_fee_per_gas)]
            del queues[queue]
            if not queues:
                del self._by_fee_cap[fee_cap], self._fee_caps[bisect_left(self._fee_caps, fee_cap)]

    def _replace_runnable_head(
        self, queue: AccountQueue, old: Pooled | None, new: Pooled | None
    ) -> None:
        """Update `by_tip`, `ranked` and `runnable` after the runnable head of `queue` has changed from `old` to
        `new`. Either may be None.
        """
        if old is not None:
            self.by_tip.remove(queue)
            if old.candidate.stage:
                del self.ranked[queue]
            if new is None or _wait_of(old) != _wait_of(new):
                del self.runnable[queue]
        if new is None:
            return
        if new.candidate.stage:
            self.ranked[queue] = None
        else:
            self.by_tip.add(queue, new)
        self.wait_count += 1
        self.runnable.setdefault(queue, self.wait_count)


def _key(fee: int) -> bytes:
    """Encode `fee` as bytes that sort like the number."""
    return fee.to_bytes(32)


def _wait_of(head: Pooled) -> tuple[Hash32, int, int]:
    """Return what identifies the wait of `head`: its hash, and two counters that a lock escalation changes. So each
    escalation restarts the wait.
    """
    return head.hash, head.candidate.progress, head.candidate.setbacks
