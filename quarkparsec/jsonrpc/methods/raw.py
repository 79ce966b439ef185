"""debug_getRaw*: blocks, receipts and transactions in RLP."""

from typing import Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.receipt import in_one_block
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.block import BlockReference, find_block, parse_block
from quarkparsec.jsonrpc.arguments.scalars import parse_hash
from quarkparsec.jsonrpc.block_contents import read_entries, read_receipts
from quarkparsec.jsonrpc.long_blocks import (
    TRANSACTION_JSON_BYTES,
    is_long,
    raw_receipts,
    stream_raw_block,
)
from quarkparsec.jsonrpc.method import Cost, Method
from quarkparsec.jsonrpc.methods.eth.transactions import get_raw_transaction_by_hash
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.streams import Stream, streamed_list
from quarkparsec.jsonrpc.views.block import raw_block
from quarkparsec.jsonrpc.views.marks import log_count, transaction_count
from quarkparsec.types import Hash32

_BLOCK: Final = Argument("block", parse_block)


async def get_raw_header(node: Node, which: BlockReference) -> str:
    """The header of a block. Its hash is that of the block."""
    return data((await _block(node, which)).header.encode())


async def get_raw_block(node: Node, which: BlockReference) -> str | Stream:
    """A block with its transactions, encoded like one of Ethereum."""
    block = await _block(node, which)
    if await is_long(node, block, 0):
        return stream_raw_block(node, block)
    entries = await read_entries(node, block)
    return await node.render_view(
        len(entries), lambda: data(raw_block(block.header, [entry.raw for entry in entries]))
    )


async def get_raw_receipts(node: Node, which: BlockReference) -> list[str] | Stream:
    """The receipts of a block, each in its consensus encoding."""
    block = await _block(node, which)
    if await is_long(node, block, TRANSACTION_JSON_BYTES):
        return streamed_list(raw_receipts(node, block))
    receipts = await read_receipts(node, block)
    return await node.render_view(
        transaction_count(block) + log_count(block),
        lambda: [data(receipt) for receipt in in_one_block(receipts)],
    )


async def get_raw_transaction(node: Node, wanted: Hash32) -> str:
    """A signed transaction as it was sent, committed or still in the pool; "0x" if it is unknown."""
    return await get_raw_transaction_by_hash(node, wanted) or "0x"


async def _block(node: Node, which: BlockReference) -> RootBlock:
    block = await find_block(node, which)
    if block is None:
        raise Rejected("block not found")
    return block


METHODS: Final = (
    Method("debug_getRawHeader", get_raw_header, (_BLOCK,), Cost.LOOKUP),
    Method("debug_getRawBlock", get_raw_block, (_BLOCK,), Cost.BLOCK),
    Method("debug_getRawReceipts", get_raw_receipts, (_BLOCK,), Cost.BLOCK),
    Method(
        "debug_getRawTransaction",
        get_raw_transaction,
        (Argument("transaction hash", parse_hash),),
        Cost.LOOKUP,
    ),
)
