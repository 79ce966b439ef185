"""What the views of transactions, receipts and logs need to know about their block.

A client sees block e as the root block with the transactions of all its shards (`chain.block_order`). A shard counts
its transactions, logs and gas from the beginning of its own block, and a client from the beginning of the root block.
"""

from __future__ import annotations

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.header import Header
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.shard.queries.blocks import BlockId
from quarkparsec.shard.queries.receipt_json import BlockMark
from quarkparsec.types import ShardId


def transaction_count(block: RootBlock) -> int:
    """The number of transactions in a block."""
    return sum(block.summaries[shard_id].transaction_count for shard_id in block.participants)


def log_count(block: RootBlock) -> int:
    """The number of logs in a block."""
    return sum(block.summaries[shard_id].log_count for shard_id in block.participants)


def index_of(block: RootBlock, shard_id: ShardId, position: int) -> int:
    """The index in a block of the transaction at a position of a shard's block."""
    return position + block.order.shift(shard_id, position).transactions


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
