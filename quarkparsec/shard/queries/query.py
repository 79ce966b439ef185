"""The base classes of all queries.

A query is about an account (`AccountQuery`) or about a shard (`ShardQuery`). `place` tells the gateway which
shard gets it. The slave that holds the shard calls `handle` once the shard has applied root block `since`. The result
is sent back as msgpack and checked against the annotation of `handle`. Then `read` converts it for the caller.
Integers in msgpack have at most 64 bits, so amounts are sent as bytes.

Shards can be split while a query is in flight, so it is sent with the shard count that the gateway knows. If the
slave knows a lower count, it waits until it learns of the split. If it knows a higher one, it raises Elsewhere, and
the gateway retries.
"""

from abc import abstractmethod
from typing import Self

from msgspec import Struct
from msgspec.structs import replace

from quarkparsec.shard.queries.shard import Shard
from quarkparsec.types import Address, Epoch, Recipient, ShardId, ShardKey


class Query[Sent, Result](Struct, frozen=True, tag=True, array_like=True):
    """A query to one shard. The shard sends back a `Sent`, and the caller gets a `Result`."""

    @property
    @abstractmethod
    def place(self) -> ShardKey | Recipient | Address:
        """Where to route the query: to the shard of a shard key, or to the shard where an account lives."""

    @property
    def since(self) -> Epoch:
        """The root block that the shard must have applied before it answers."""
        return Epoch(0)

    @property
    def as_of(self) -> Epoch | None:
        """The epoch as of which the gateway locates the query's account; None for the latest epoch."""
        return None

    @property
    def reads_pool(self) -> bool:
        """Whether the result depends on the txpool, which only the shard's leader has."""
        return False

    def under(self, key: ShardKey) -> Self:
        """Return this query with the shard key `key`, unless it already has a key or doesn't depend on one."""
        return self

    def is_heavy(self, shard: Shard) -> bool:
        """Return whether `handle` is slow enough to need a worker thread. There it may only read snapshots."""
        return False

    @abstractmethod
    def handle(self, shard: Shard) -> Sent:
        """Answer the query from the data of `shard`."""

    @abstractmethod
    def read(self, sent: Sent) -> Result:
        """Convert the shard's response `sent` into the caller's result."""


class ShardQuery[Sent, Result](Query[Sent, Result], frozen=True):
    """A query about a shard's blocks or its database."""

    shard_id: ShardId

    @property
    def place(self) -> ShardKey:
        return ShardKey(self.shard_id)  # a shard always holds the key that equals its id


class AccountQuery[Sent, Result](Query[Sent, Result], frozen=True):
    """A query about an account."""

    recipient: Recipient

    @property
    def place(self) -> ShardKey | Recipient | Address:
        return self.recipient


class KeyQuery[Sent, Result](AccountQuery[Sent, Result], frozen=True, kw_only=True):
    """A query about an account, optionally as it appears under the shard key `key` (`state/visibility.py`).

    A contract is the same whatever the key. A user has an account at home, and others for each key that is named.
    """

    key: ShardKey | None = None

    @property
    def place(self) -> Recipient | Address:
        return self.recipient if self.key is None else Address(self.recipient, self.key)

    def under(self, key: ShardKey) -> Self:
        return replace(self, key=key) if self.key is None else self
