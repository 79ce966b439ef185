"""Queries about an account's past: when it changed, and when it used a nonce."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Sequence
from typing import Final

from quarkparsec.errors import PrunedHistory
from quarkparsec.queries.accounts import StateQuery
from quarkparsec.queries.query import AccountQuery
from quarkparsec.queries.shard import Shard
from quarkparsec.types import Epoch, ShardKey

CHANGES_MAX: Final = 128
"""Epochs in one answer. To find the newest, a slave reads so many rows up to 30 times, while its shards wait."""


class ReadChanges(AccountQuery[list[Epoch], Sequence[Epoch]], frozen=True):
    """Read the oldest or newest CHANGES_MAX epochs of first … last that changed an account in one shard.

    Only gateways before release 0.7.0 ask, during a rolling upgrade.
    """

    shard_key: ShardKey
    """The shard to ask is the one with this key."""
    first: Epoch
    last: Epoch
    newest: bool

    @property
    def place(self) -> ShardKey:
        return self.shard_key

    @property
    def since(self) -> Epoch:
        return self.last

    def handle(self, shard: Shard) -> list[Epoch]:
        epochs = range(self.first, self.last + 1)
        return shard.view().changes(self.recipient, epochs, CHANGES_MAX, newest=self.newest)

    def read(self, sent: list[Epoch]) -> Sequence[Epoch]:
        return sent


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
