"""Monitoring queries: samples of recent blocks, and the sum of a shard's balances.

They are sent continuously, also under full load. So each takes a few milliseconds at most, however large the blocks
and the state are.
"""

from collections.abc import Sequence
from typing import Final

from msgspec import Struct

from quarkparsec.chain.legs import Crossings
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.codec.rlp import scalar_bytes
from quarkparsec.errors import Unavailable
from quarkparsec.shard.blocks.rows import TransactionPlace
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.queries.query import ShardQuery
from quarkparsec.shard.queries.shard import Shard
from quarkparsec.types import Epoch, Hash32, Recipient

SUMMED_ACCOUNTS_MAX: Final = 200
"""The most accounts in one sum. Each takes two seeks, during which the slave's shards are blocked."""


class Specimen(Struct, frozen=True, array_like=True):
    """A sample transaction of a block."""

    hash: Hash32
    sender: Recipient
    to: Recipient | None
    value: bytes
    has_data: bool


class Glance(Struct, frozen=True, array_like=True):
    """A summary of a shard block that is available without decoding it: its cross-shard traffic, and a sample."""

    epoch: Epoch
    crossings: Crossings
    specimen: Specimen | None


class ReadGlances(ShardQuery[list[Glance], Sequence[Glance]], frozen=True):
    """Read the `Glance` of some blocks of a shard. Blocks that the shard doesn't have are omitted."""

    places: tuple[TransactionPlace, ...]
    """The position of each block's sample transaction, in ascending order."""

    @property
    def since(self) -> Epoch:
        return self.places[-1].epoch

    def handle(self, shard: Shard) -> list[Glance]:
        blocks = shard.blocks()
        return [
            Glance(place.epoch, crossings, _specimen(blocks, place))
            for place in self.places
            if (crossings := blocks.crossings(place.epoch)) is not None
        ]

    def read(self, sent: list[Glance]) -> Sequence[Glance]:
        return sent


class Subtotal(Struct, frozen=True, array_like=True):
    """The sum of the balances in one page of the accounts that a shard owns."""

    balances: bytes
    accounts: int
    """How many of the summed accounts have a positive balance."""
    last: bytes
    """The recipient after which the next page starts; b"" if this page is the last."""


class SumBalances(ShardQuery[Subtotal, Subtotal], frozen=True):
    """Sum the balances at `epoch` of one page of accounts, following `after`. Raises Unavailable after a split."""

    epoch: Epoch
    shard_count: int
    after: bytes

    @property
    def since(self) -> Epoch:
        return self.epoch

    def handle(self, shard: Shard) -> Subtotal:
        view = shard.view(self.epoch)
        if view.place.shard_count != self.shard_count:
            raise Unavailable("the shards have just been split")
        recipients = view.recipients(self.after, SUMMED_ACCOUNTS_MAX)
        balances = [
            account.balance
            for account in map(view.account, recipients)
            if account and account.balance and view.place.owns(account.shard_key)
        ]
        last = recipients[-1] if len(recipients) == SUMMED_ACCOUNTS_MAX else b""
        return Subtotal(scalar_bytes(sum(balances)), len(balances), last)

    def read(self, sent: Subtotal) -> Subtotal:
        return sent


def _specimen(blocks: BlockStore, place: TransactionPlace) -> Specimen | None:
    stored = blocks.transaction(place)
    if stored is None:
        return None
    found = decode_transaction(stored.entry.raw, stored.entry.sender)
    return Specimen(
        found.hash, found.sender, found.to, scalar_bytes(found.value), bool(found.data)
    )
