"""What the views of transactions, receipts and logs need to know about their block.

A client sees block e as the root block with the transactions of all its shards (`chain.block_order`). A shard counts
its transactions, logs and gas from the beginning of its own block, and a client from the beginning of the root block.
"""

from functools import lru_cache

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.header import Header
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.shard.blocks.inclusion import Inclusion
from quarkparsec.shard.queries.blocks import BlockId
from quarkparsec.shard.queries.receipt_json import BlockMark
from quarkparsec.types import ShardId, Wei


def transaction_count(block: RootBlock) -> int:
    """Return the number of transactions in `block`."""
    return sum(block.summaries[shard_id].transaction_count for shard_id in block.participants)


def log_count(block: RootBlock) -> int:
    """Return the number of logs in `block`."""
    return sum(block.summaries[shard_id].log_count for shard_id in block.participants)


def index_of(block: RootBlock, shard_id: ShardId, position: int) -> int:
    """Return the index in `block` of the transaction at `position` in a shard's block."""
    return position + block.order.shift(shard_id, position).transactions


def participating(block: RootBlock) -> list[BlockId]:
    """Return the ids of the shard blocks of `block`, in shard order."""
    return [BlockId(shard_id, block.number) for shard_id in block.participants]


def mark(block: RootBlock) -> BlockMark:
    """Return the fields of `block` that its transactions, receipts and logs repeat."""
    return mark_of(block.header)


def mark_of(header: Header) -> BlockMark:
    """Return the fields of `header` that its block's transactions, receipts and logs repeat."""
    return _mark(header.hash, header.number, header.timestamp, header.base_fee)


def mark_in(inclusion: Inclusion, number: int) -> BlockMark:
    """Return the fields of block `number` that the transaction with `inclusion` repeats."""
    return _mark(inclusion.root_hash, number, inclusion.timestamp, inclusion.base_fee)


@lru_cache(maxsize=64)  # wallets ask for all receipts of a block, one by one
def _mark(block_hash: bytes, number: int, timestamp: int, base_fee: Wei) -> BlockMark:
    return BlockMark(data(block_hash), quantity(number), quantity(timestamp), base_fee)
