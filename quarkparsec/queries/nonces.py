"""The query for the epoch in which an account used a nonce."""

from __future__ import annotations

from bisect import bisect_right

from quarkparsec.errors import PrunedHistory
from quarkparsec.queries.accounts import StateQuery
from quarkparsec.queries.shard import Shard
from quarkparsec.types import Epoch


class FindNonce(StateQuery[int | None, Epoch | None], frozen=True):
    """Find the epoch in which an account used a nonce; None if none has, up to `epoch`. Raises PrunedHistory."""

    nonce: int

    def handle(self, shard: Shard) -> int | None:
        def nonce_after(epoch: int) -> int:
            account = shard.view(Epoch(epoch)).account(self.recipient)
            return account.nonce if account else 0

        kept = range(shard.oldest_state(), self.epoch + 1)
        index = bisect_right(kept, self.nonce, key=nonce_after)
        if index == 0 and kept.start:
            raise PrunedHistory(f"the states before block {kept.start} are no longer kept")
        return kept[index] if 0 < index < len(kept) else None

    def read(self, sent: int | None) -> Epoch | None:
        return None if sent is None else Epoch(sent)
