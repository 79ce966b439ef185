"""The receipts of a large block. Its shards render them side by side, and the gateway only puts them in order.

A single gateway couldn't render as many receipts as a large cluster makes.
"""

from typing import Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.receipt import Receipt
from quarkparsec.codec.json_text import verbatim
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.long_blocks import STORED_BYTES_PER_ITEM, FindReasons
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.views.marks import mark, transaction_count
from quarkparsec.jsonrpc.views.receipt import with_reason
from quarkparsec.shard.queries.receipt_json import RenderReceipts, Unrendered, receipt_view
from quarkparsec.types import ShardId

TRANSACTIONS_MIN: Final = 2_000
"""A smaller block is rendered by the gateway, which keeps up. The slaves need their time for blocks."""

SHARDS_MIN: Final = 4
"""Fewer shards make no more receipts than one gateway can render."""

PAGE_RECEIPTS_MAX: Final = 128
"""Receipts that a shard is asked for at once."""

_Rendered = dict[ShardId, list[bytes | Unrendered]]


def is_large(block: RootBlock) -> bool:
    """Return whether `block` is large enough for the shards to render its receipts."""
    return transaction_count(block) >= TRANSACTIONS_MIN and len(block.order.shards) >= SHARDS_MIN


async def rendered_receipts(
    node: Node, block: RootBlock, find_reasons: FindReasons
) -> list[object]:
    """Have the shards render all receipts of `block`, and merge them. Raises Unavailable, and InvalidInput if a
    slave's release can't.
    """
    by_shard = await _ask_shards(node, block)
    left = [
        (shard_id, found)
        for shard_id, receipts in by_shard.items()
        for found in receipts
        if not isinstance(found, bytes)
    ]
    failed = [
        (shard_id, found.entry, Receipt.decode_stored(found.encoded_receipt))
        for shard_id, found in sorted(left, key=lambda pair: pair[1].start)
        if found.has_failed
    ]
    block_mark, reasons = mark(block), await find_reasons(failed)

    def view(found: bytes | Unrendered) -> object:
        if isinstance(found, bytes):
            return verbatim(found)
        receipt = Receipt.decode_stored(found.encoded_receipt)
        plain = receipt_view(found.entry, receipt, block_mark, found.start)
        return with_reason(plain, reasons.get(keccak(found.entry.raw), b""))

    items = sum(1 + len(found.encoded_receipt) // STORED_BYTES_PER_ITEM for _, found in left)
    return await node.render_view(items, lambda: list(map(view, block.order.merge(by_shard))))


async def _ask_shards(node: Node, block: RootBlock) -> _Rendered:
    """Read a page of every shard at a time, so that a slave makes blocks in between."""
    order, block_mark = block.order, mark(block)[:3]
    shifts = {
        shard_id: [run.shift for run in order.runs_of(shard_id) for _ in run.positions]
        for shard_id in order.shards
    }
    by_shard: _Rendered = {shard_id: [] for shard_id in shifts}
    while queries := [
        RenderReceipts(shard_id, block.number, len(found), wanted, block_mark)
        for shard_id, found in by_shard.items()
        if (wanted := shifts[shard_id][len(found) : len(found) + PAGE_RECEIPTS_MAX])
    ]:
        for query, page in zip(queries, await node.request_all(queries), strict=True):
            if not page:
                raise Unavailable(f"shard {query.shard_id} has no block {block.number}")
            by_shard[query.shard_id] += page
    return by_shard
