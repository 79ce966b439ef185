"""Why transactions left the pool without being executed. The last few thousand are remembered.

A client that submitted such a transaction would wait forever for its receipt, so `qp_getTransactionStatus` reports
the reason. This exists only in memory.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final, NamedTuple

from quarkparsec.limits import REFUSED_TRANSACTIONS_MAX
from quarkparsec.shard.candidate import Invalid
from quarkparsec.shard.txpool.pooled import Pooled
from quarkparsec.structures.cache import Cache
from quarkparsec.types import Epoch, Hash32


class RefusedTransaction(NamedTuple):
    """Why a transaction left the pool."""

    epoch: Epoch
    """The epoch whose block couldn't include it; if there was none, the first epoch that could have."""
    reason: str


class Refusals:
    """The refused transactions of one shard."""

    def __init__(self) -> None:
        self._by_hash: Final[Cache[Hash32, RefusedTransaction]] = Cache(REFUSED_TRANSACTIONS_MAX)

    def note(self, item: Pooled, reason: str) -> None:
        """Remember a transaction that the pool drops."""
        self._by_hash.put(item.transaction.hash, RefusedTransaction(item.epoch, reason))

    def note_invalid(self, epoch: Epoch, invalid: Iterable[Invalid]) -> None:
        """Remember transactions that the block of an epoch couldn't include."""
        for transaction_hash, reason in invalid:
            self._by_hash.put(transaction_hash, RefusedTransaction(epoch, reason))

    def forget(self, transaction_hash: Hash32) -> None:
        """Forget a transaction that was submitted again and admitted."""
        self._by_hash.pop(transaction_hash)

    def find(self, transaction_hash: Hash32) -> RefusedTransaction | None:
        """Why a transaction was refused, if that is still remembered."""
        return self._by_hash.get(transaction_hash)
