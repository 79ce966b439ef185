"""Queries about the transactions that wait in a shard's pool."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from msgspec import Struct

from quarkparsec.chain.transaction import Transaction, decode_transaction
from quarkparsec.errors import TooManyResults
from quarkparsec.shard.queries.query import ShardQuery
from quarkparsec.shard.queries.shard import Shard
from quarkparsec.types import Recipient


class PoolSize(NamedTuple):
    """The numbers of waiting transactions."""

    pending: int
    queued: int


class WaitingTransaction(NamedTuple):
    """A transaction in a pool."""

    transaction: Transaction
    is_queued: bool
    """Whether it waits for an earlier nonce or for money."""


class SentTransaction(Struct, frozen=True, array_like=True):
    """A `WaitingTransaction` in the form in which it is sent."""

    raw: bytes
    sender: Recipient
    is_queued: bool


class ReadPoolSize(ShardQuery[PoolSize, PoolSize], frozen=True):
    """Count the waiting transactions."""

    @property
    def reads_pool(self) -> bool:
        return True

    def handle(self, shard: Shard) -> PoolSize:
        pool = shard.pool()
        queued = pool.count_queued()
        return PoolSize(len(pool) - queued, queued)

    def read(self, sent: PoolSize) -> PoolSize:
        return sent


class ReadWaiting(ShardQuery[list[SentTransaction], Sequence[WaitingTransaction]], frozen=True):
    """Read the waiting transactions of all senders, or of one. Raises TooManyResults."""

    sender: Recipient | None
    bytes_max: int
    """The total size of the transactions."""

    @property
    def reads_pool(self) -> bool:
        return True

    def handle(self, shard: Shard) -> list[SentTransaction]:
        pool = shard.pool()
        wanted = [each for each in pool if self.sender in (None, each.transaction.sender)]
        if sum(len(each.transaction.raw) for each in wanted) > self.bytes_max:
            raise TooManyResults("too many transactions are waiting, ask for those of one sender")
        return [
            SentTransaction(each.transaction.raw, each.transaction.sender, pool.is_queued(each))
            for each in wanted
        ]

    def read(self, sent: list[SentTransaction]) -> Sequence[WaitingTransaction]:
        return [
            WaitingTransaction(decode_transaction(each.raw, each.sender), each.is_queued)
            for each in sent
        ]
