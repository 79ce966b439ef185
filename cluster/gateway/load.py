"""The recent load of each shard, by which an operator moves shards. It covers a time, whatever the pace of blocks."""

from __future__ import annotations

from typing import Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.jsonrpc.node import Node
from quarkparsec.types import Epoch

LOAD_S: Final = 600
"""The time before the head that counts. A burst of seconds is no reason to move a shard, nor is an old one."""

SAMPLED_BLOCKS_MAX: Final = 1_024
"""Blocks that are read. Ten minutes may have 30,000, so these are spread evenly over them."""


async def recent_transactions(node: Node, head: RootBlock) -> list[int]:
    """The transactions of each shard in the last LOAD_S; an estimate if that time has many blocks."""
    recent = range(await _first_since(node, head, head.header.timestamp - LOAD_S), head.number + 1)
    size = min(len(recent), SAMPLED_BLOCKS_MAX)
    sample = [Epoch(recent[each * len(recent) // size]) for each in range(size)]
    counts = [0.0] * head.shard_count
    for block in await node.root_blocks(sample):
        for shard_id in block.participants:
            parts = range(shard_id, head.shard_count, block.shard_count)  # after later splits
            for part in parts:
                counts[part] += block.summaries[shard_id].transaction_count / len(parts)
    return [round(count and count * len(recent) / size) for count in counts]


async def _first_since(node: Node, head: RootBlock, time_s: int) -> int:
    """The first kept block after block 0 that isn't older than a time, by bisection."""
    low, high = max(1, node.first_kept), int(head.number)
    while low < high:
        (block,) = await node.root_blocks([Epoch((low + high) // 2)])
        low, high = (
            (block.number + 1, high) if block.header.timestamp < time_s else (low, block.number)
        )
    return low
