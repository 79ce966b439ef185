"""Queries for those who watch the chain: what some blocks did, and how much money a shard has.

They are asked all the time, also under full load. So each takes a few milliseconds at most, however large the blocks
and the state are.
"""

from __future__ import annotations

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
"""Accounts in one answer. Each takes two seeks, while the slave's shards wait."""


class Specimen(Struct, frozen=True, array_like=True):
    """One transaction that stands for its block."""

    hash: Hash32
    sender: Recipient
    to: Recipient | None
    value: bytes
    has_data: bool


class Glance(Struct, frozen=True, array_like=True):
    """What can be said about a shard block without decoding it."""

    epoch: Epoch
    crossings: Crossings
    specimen: Specimen | None


class ReadGlances(ShardQuery[list[Glance], Sequence[Glance]], frozen=True):
    """Glance at some blocks of a shard."""

    places: tuple[TransactionPlace, ...]
    """The place of each block's specimen, ascending."""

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
    """The balances of some accounts that a shard owns."""

    balances: bytes
    accounts: int
    """How many of the summed accounts have money."""
    last: bytes
    """The sum goes on after this recipient; b"" if it is complete."""


class SumBalances(ShardQuery[Subtotal, Subtotal], frozen=True):
    """Sum the balances that the next accounts had after an epoch. Raises Unavailable after a split."""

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
