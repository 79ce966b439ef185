"""Queries about a shard's txpool."""

from collections.abc import Sequence
from typing import NamedTuple

from msgspec import Struct

from quarkparsec.chain.transaction import Transaction, decode_transaction
from quarkparsec.errors import TooManyResults
from quarkparsec.shard.queries.query import ShardQuery
from quarkparsec.shard.queries.shard import Shard
from quarkparsec.types import Recipient


class PoolSize(NamedTuple):
    """The numbers of pending and of queued transactions in a txpool."""

    pending: int
    queued: int


class PooledTransaction(NamedTuple):
    """A transaction in a txpool."""

    transaction: Transaction
    is_queued: bool
    """Whether it can't run yet, because an earlier nonce or money is missing."""


class SentTransaction(Struct, frozen=True, array_like=True):
    """The wire form of a `PooledTransaction`."""

    raw: bytes
    sender: Recipient
    is_queued: bool


class ReadPoolSize(ShardQuery[PoolSize, PoolSize], frozen=True):
    """Count the pending and the queued transactions in the txpool."""

    @property
    def reads_pool(self) -> bool:
        return True

    def handle(self, shard: Shard) -> PoolSize:
        pool = shard.pool()
        queued = pool.count_queued()
        return PoolSize(len(pool) - queued, queued)

    def read(self, sent: PoolSize) -> PoolSize:
        return sent


class ReadWaiting(ShardQuery[list[SentTransaction], Sequence[PooledTransaction]], frozen=True):
    """Read the txpool's transactions: those of `sender`, or all if that is None. Raises TooManyResults."""

    sender: Recipient | None
    bytes_max: int
    """The limit on the total size of the transactions."""

    @property
    def reads_pool(self) -> bool:
        return True

    def handle(self, shard: Shard) -> list[SentTransaction]:
        pool = shard.pool()
        wanted = [pooled for pooled in pool if self.sender in (None, pooled.transaction.sender)]
        if sum(len(pooled.transaction.raw) for pooled in wanted) > self.bytes_max:
            raise TooManyResults("too many transactions are waiting, ask for those of one sender")
        return [
            SentTransaction(
                pooled.transaction.raw, pooled.transaction.sender, pool.is_queued(pooled)
            )
            for pooled in wanted
        ]

    def read(self, sent: list[SentTransaction]) -> Sequence[PooledTransaction]:
        return [
            PooledTransaction(decode_transaction(item.raw, item.sender), item.is_queued)
            for item in sent
        ]
