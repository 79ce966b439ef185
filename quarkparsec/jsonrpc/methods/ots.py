"""ots_*: what the explorer Otterscan asks for, besides eth_*.

It also wants lists of the transactions of an account. They need an index by account, which this node doesn't have.
"""

from __future__ import annotations

from typing import Any, Final

import orjson

from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.block import (
    BlockReference,
    Tag,
    parse_explorer_block,
    resolve_epoch,
)
from quarkparsec.jsonrpc.arguments.scalars import parse_count, parse_hash, parse_recipient
from quarkparsec.jsonrpc.method import Client, Cost, Method
from quarkparsec.jsonrpc.methods.debug import find_trace
from quarkparsec.jsonrpc.methods.eth.blocks import get_block, get_block_receipts
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.views.otterscan import details_view, page_view
from quarkparsec.questions.accounts import ReadCode
from quarkparsec.types import Hash32, Recipient
from quarkparsec.wire.traces import TraceOptions

API_LEVEL: Final = 8

_HASH: Final = Argument("transaction hash", parse_hash)
_BLOCK: Final = Argument("block", parse_explorer_block)
_STATE: Final = Argument("block", parse_explorer_block, Tag.LATEST)
_ADDRESS: Final = Argument("address", parse_recipient)


async def get_api_level(_: Node) -> int:
    """The version of Otterscan's interface, which is 8."""
    return API_LEVEL


async def has_code(node: Node, recipient: Recipient, block: BlockReference) -> bool:
    """Whether there is a contract at an address."""
    return bool(await node.ask(ReadCode(recipient, await resolve_epoch(node, block))))


async def trace_transaction(node: Node, client: Client, wanted: Hash32) -> orjson.Fragment | None:
    """The calls of a transaction, each with its depth; null if it is unknown."""
    return await _find(node, client, wanted, "otsCalls")


async def get_internal_operations(
    node: Node, client: Client, wanted: Hash32
) -> orjson.Fragment | None:
    """The payments (0), deletions (1) and creations (2, 3) by contracts in a transaction; null if it is unknown."""
    return await _find(node, client, wanted, "otsOperations")


async def get_transaction_error(
    node: Node, client: Client, wanted: Hash32
) -> orjson.Fragment | None:
    """What a transaction reverted with, or 0x; null if it is unknown."""
    return await _find(node, client, wanted, "otsRevertData")


async def get_block_details(node: Node, which: BlockReference) -> dict[str, Any] | None:
    """A block without its transactions, with their number and the sum of their fees."""
    block, receipts = await get_block(node, which, False), await get_block_receipts(node, which)
    return None if block is None or receipts is None else details_view(block, receipts)


async def get_block_transactions(
    node: Node, which: BlockReference, page: int, size: int
) -> dict[str, Any] | None:
    """A page of a block's transactions, with short inputs, and their receipts without logs."""
    block, receipts = await get_block(node, which, True), await get_block_receipts(node, which)
    return None if block is None or receipts is None else page_view(block, receipts, page, size)


async def _find(node: Node, client: Client, wanted: Hash32, tracer: str) -> orjson.Fragment | None:
    trace = await find_trace(node, client, wanted, TraceOptions(tracer=tracer))
    return None if trace is None else orjson.Fragment(trace.json)


METHODS: Final = (
    Method("ots_getApiLevel", get_api_level, (), Cost.MEMORY),
    Method("ots_hasCode", has_code, (_ADDRESS, _STATE), Cost.LOOKUP),
    Method("ots_traceTransaction", trace_transaction, (_HASH,), Cost.TRACE, sees_client=True),
    Method(
        "ots_getInternalOperations",
        get_internal_operations,
        (_HASH,),
        Cost.TRACE,
        sees_client=True,
    ),
    Method(
        "ots_getTransactionError", get_transaction_error, (_HASH,), Cost.TRACE, sees_client=True
    ),
    Method("ots_getBlockDetails", get_block_details, (_BLOCK,), Cost.BLOCK),
    Method(
        "ots_getBlockDetailsByHash",
        get_block_details,
        (Argument("block hash", parse_hash),),
        Cost.BLOCK,
    ),
    Method(
        "ots_getBlockTransactions",
        get_block_transactions,
        (_BLOCK, Argument("page", parse_count), Argument("page size", parse_count)),
        Cost.BLOCK,
    ),
)
