"""The position of each shard's transactions in a block of the cluster.

A client sees block e as the root block with the transactions of all participating shards, in shard order. A shard
counts its transactions, logs and gas from the beginning of its own block. A client counts them from the beginning of
the root block. `offsets` has the difference for each shard, and only needs the summaries. Shards that were carried
over don't count.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import lru_cache
from typing import NamedTuple

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.header import Header
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.queries.blocks import BlockId
from quarkparsec.types import Gas, ShardId, Wei


class Offsets(NamedTuple):
    """The transactions, logs and gas in a block before a shard's first transaction."""

    transactions: int
    logs: int
    gas: Gas


class BlockMark(NamedTuple):
    """The facts about a block that are repeated in all its transactions, receipts and logs."""

    hash: str
    number: str
    timestamp: str
    base_fee: Wei


def offsets(block: RootBlock) -> Iterator[tuple[ShardId, Offsets]]:
    """The offsets of each participating shard, in shard order."""
    transactions, logs, gas = 0, 0, 0
    for shard_id in block.participants:
        yield shard_id, Offsets(transactions, logs, Gas(gas))
        summary = block.summaries[shard_id]
        transactions += summary.transaction_count
        logs += summary.log_count
        gas += _gas_used(summary.header)


def offsets_of(block: RootBlock, wanted: ShardId) -> Offsets:
    """The offsets of one participating shard. Only the summaries before it are read."""
    return next(start for shard_id, start in offsets(block) if shard_id == wanted)


def transaction_count(block: RootBlock) -> int:
    """The number of transactions in a block."""
    return sum(block.summaries[shard_id].transaction_count for shard_id in block.participants)


def log_count(block: RootBlock) -> int:
    """The number of logs in a block."""
    return sum(block.summaries[shard_id].log_count for shard_id in block.participants)


def participating(block: RootBlock) -> list[BlockId]:
    """The shard blocks of a root block, in shard order."""
    return [BlockId(shard_id, block.number) for shard_id in block.participants]


def mark(block: RootBlock) -> BlockMark:
    """The block's mark."""
    return mark_of(block.header)


def mark_of(header: Header) -> BlockMark:
    """The mark of the block with this header."""
    return BlockMark(
        data(header.hash), quantity(header.number), quantity(header.timestamp), header.base_fee
    )


@lru_cache(maxsize=1024)
def _gas_used(encoded_header: bytes) -> Gas:
    """This is cached, because wallets keep asking for the receipts of the same few blocks."""
    return Header.decode(encoded_header).gas_used
