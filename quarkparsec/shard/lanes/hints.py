"""What a shard remembers between epochs, so that transactions need fewer runs. Blocks contain nothing of it.

Wallets and bots call the same functions again and again, and then need the same entries of other shards. If those are
locked from the start, one run is enough. A wrong hint does no harm: what is missing is found as usual, and a needless
lock is held for a moment.
"""

from __future__ import annotations

from typing import Final

from quarkparsec.cache import Cache
from quarkparsec.chain.transaction import Transaction
from quarkparsec.state.missing import StaleCopies
from quarkparsec.wire.lanes import Needs

HINTS_MAX: Final = 4_096
"""Pairs of a sender and a function for which a shard has a hint. A swap's takes about 3 KB."""

HINT_NEEDS_MAX: Final = 64
"""A call that needs more gets no hint."""

_SELECTOR_BYTES: Final = 4


class Hints:
    """The hints of one shard, and its stale copies."""

    def __init__(self) -> None:
        self.stale: Final = StaleCopies()
        self._hints: Final[Cache[bytes, tuple[Needs, Needs]]] = Cache(HINTS_MAX)
        """What the last call needed, and that together with what the one before needed: buying and selling differ."""

    def of(self, transaction: Transaction) -> Needs:
        """What the sender's last calls of the same function have needed of other shards."""
        found = self._hints.get(_call(transaction))
        return () if found is None else found[1]

    def learn(self, transaction: Transaction, needs: Needs) -> None:
        """Remember what a call has needed, apart from its sender's account."""
        call = _call(transaction)
        before, _ = self._hints.pop(call) or ((), ())
        if transaction.to is not None and 0 < len(needs) <= HINT_NEEDS_MAX:
            self._hints.put(call, (needs, tuple(dict.fromkeys(needs + before))))


def _call(transaction: Transaction) -> bytes:
    return transaction.sender + (transaction.to or b"") + transaction.data[:_SELECTOR_BYTES]
