"""eth_*: blocks of the cluster. The answer for a missing block is null, not an error."""

from functools import partial
from typing import Any, Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.codec.json_text import to_json, verbatim
from quarkparsec.codec.quantities import quantity
from quarkparsec.jsonrpc import long_blocks
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.block import (
    BlockReference,
    find_block,
    parse_block,
    parse_height,
)
from quarkparsec.jsonrpc.arguments.scalars import parse_bool, parse_hash, parse_uint64
from quarkparsec.jsonrpc.block_contents import read_entries, read_receipts
from quarkparsec.jsonrpc.limits import SHARED_ANSWER_BYTES_MAX
from quarkparsec.jsonrpc.long_blocks import (
    HASH_JSON_BYTES,
    LOG_JSON_BYTES,
    TRANSACTION_JSON_BYTES,
    is_long,
)
from quarkparsec.jsonrpc.method import Client, Cost, Method
from quarkparsec.jsonrpc.methods.eth.revert_reasons import block_revert_reasons, revert_reasons
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.rendered_receipts import is_large, rendered_receipts
from quarkparsec.jsonrpc.streams import Stream, streamed_list
from quarkparsec.jsonrpc.views.block import block_view
from quarkparsec.jsonrpc.views.marks import log_count, transaction_count
from quarkparsec.jsonrpc.views.receipt import block_receipts_view

_HASH: Final = Argument("block hash", parse_hash)
_HEIGHT: Final = Argument("block", parse_height)
_FULL: Final = Argument("full transactions", parse_bool)
_INDEX: Final = Argument("index", parse_uint64)


async def get_block(node: Node, which: BlockReference, full: bool) -> object:
    """A block with its transactions, or only with their hashes."""
    block = await find_block(node, which)
    if block is None:
        return None
    make = partial(_encoded_block, node, block, full)
    encoded = await node.shared(full, make, of_block=block, keeps=_is_shared)
    return verbatim(encoded) if encoded else long_blocks.stream_block(node, block, full)


async def _encoded_block(node: Node, block: RootBlock, full: bool) -> bytes:
    """Return the JSON of `block`; b"" if it is so long that it must be streamed."""
    if await is_long(node, block, TRANSACTION_JSON_BYTES if full else HASH_JSON_BYTES):
        return b""
    return to_json(await whole_block(node, block, full))


def _is_shared(encoded: bytes) -> bool:
    return len(encoded) <= SHARED_ANSWER_BYTES_MAX


async def whole_block(node: Node, block: RootBlock, full: bool) -> dict[str, Any]:
    """Render `block` in memory, with its `full` transactions or only with their hashes."""
    entries = await read_entries(node, block)
    return await node.render_view(
        transaction_count(block), lambda: block_view(block, entries, full)
    )


async def get_block_receipts(
    node: Node, client: Client, which: BlockReference
) -> list[Any] | Stream | None:
    """All receipts of a block."""
    block = await find_block(node, which)
    if block is None:
        return None
    find_reasons = partial(revert_reasons, node, client, block)
    if await is_long(node, block, TRANSACTION_JSON_BYTES, LOG_JSON_BYTES):
        return streamed_list(long_blocks.receipts(node, block, find_reasons))
    if is_large(block) and not node.is_development:
        return await rendered_receipts(node, block, find_reasons)
    return await whole_receipts(node, block, client)


async def whole_receipts(
    node: Node, block: RootBlock, client: Client | None = None
) -> list[dict[str, Any]]:
    """Render the receipts of `block` in memory. They get their `revertReason` if a `client` pays for finding it."""
    entries, receipts = await read_entries(node, block), await read_receipts(node, block)
    reasons = await block_revert_reasons(node, client, block, entries, receipts) if client else {}
    return await node.render_view(
        transaction_count(block) + log_count(block),
        lambda: block_receipts_view(block, entries, receipts, reasons),
    )


async def get_transaction_count(node: Node, which: BlockReference) -> str | None:
    """The number of transactions in a block."""
    block = await find_block(node, which)
    return None if block is None else quantity(transaction_count(block))


async def get_uncle_count(node: Node, which: BlockReference) -> str | None:
    """Always 0: there are no uncles."""
    return None if await find_block(node, which) is None else quantity(0)


async def get_uncle(_node: Node, _which: BlockReference, _index: int) -> None:
    """Always null: there are no uncles."""


METHODS: Final = (
    Method("eth_getBlockByHash", get_block, (_HASH, _FULL), Cost.BLOCK),
    Method("eth_getBlockByNumber", get_block, (_HEIGHT, _FULL), Cost.BLOCK),
    Method(
        "eth_getBlockReceipts",
        get_block_receipts,
        (Argument("block", parse_block),),
        Cost.BLOCK,
        sees_client=True,
    ),
    Method("eth_getBlockTransactionCountByHash", get_transaction_count, (_HASH,), Cost.LOOKUP),
    Method("eth_getBlockTransactionCountByNumber", get_transaction_count, (_HEIGHT,), Cost.LOOKUP),
    Method("eth_getUncleCountByBlockHash", get_uncle_count, (_HASH,), Cost.LOOKUP),
    Method("eth_getUncleCountByBlockNumber", get_uncle_count, (_HEIGHT,), Cost.LOOKUP),
    Method("eth_getUncleByBlockHashAndIndex", get_uncle, (_HASH, _INDEX), Cost.MEMORY),
    Method("eth_getUncleByBlockNumberAndIndex", get_uncle, (_HEIGHT, _INDEX), Cost.MEMORY),
)
