"""Reads the transactions and receipts of a block from its shards, in the order in which clients see them."""

from collections.abc import Callable, Sequence
from typing import Any

from quarkparsec.chain.block import BodyEntry, RootBlock
from quarkparsec.chain.receipt import Receipt
from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.node import Node
from quarkparsec.shard.queries.blocks import ReadEntries, ReadReceipts
from quarkparsec.shard.queries.query import Query
from quarkparsec.types import Epoch, ShardId


async def read_entries(node: Node, block: RootBlock) -> list[BodyEntry]:
    """Read all transactions of `block`, in block order."""
    return await _read(node, block, ReadEntries)


async def read_receipts(node: Node, block: RootBlock) -> list[Receipt]:
    """Read all receipts of `block`, in block order. Each still has the cumulative gas of its own shard."""
    return await _read(node, block, ReadReceipts)


async def _read[T](
    node: Node, block: RootBlock, query: Callable[[ShardId, Epoch], Query[Any, Sequence[T]]]
) -> list[T]:
    shards = block.order.shards
    answers = await node.request_all([query(shard_id, block.number) for shard_id in shards])
    by_shard = dict(zip(shards, answers, strict=True))
    if any(
        len(by_shard[shard_id]) != block.summaries[shard_id].transaction_count
        for shard_id in shards
    ):
        raise Unavailable(f"block {block.number} was replaced meanwhile")  # on a development chain
    return block.order.merge(by_shard)
