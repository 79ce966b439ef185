"""ots_*: what the explorer Otterscan asks for, besides eth_*.

It was made for the node Erigon, and doesn't start without erigon_getHeaderByNumber.
"""

from typing import Any, Final

import orjson

from quarkparsec.codec.quantities import data
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.block import (
    BlockReference,
    Tag,
    find_block,
    parse_explorer_block,
    resolve_state,
)
from quarkparsec.jsonrpc.arguments.scalars import parse_count, parse_hash, parse_recipient
from quarkparsec.jsonrpc.method import Client, Cost, Method
from quarkparsec.jsonrpc.methods.debug import find_trace
from quarkparsec.jsonrpc.methods.eth.blocks import whole_block, whole_receipts
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.searches.accounts import AccountSearch
from quarkparsec.jsonrpc.searches.history import read_history
from quarkparsec.jsonrpc.views.block import header_view
from quarkparsec.jsonrpc.views.otterscan import account_page_view, details_view, page_view
from quarkparsec.shard.queries.accounts import ReadCode
from quarkparsec.types import Hash32, Recipient
from quarkparsec.wire.traces import TraceOptions

API_LEVEL: Final = 8

_HASH: Final = Argument("transaction hash", parse_hash)
_BLOCK: Final = Argument("block", parse_explorer_block)
_STATE: Final = Argument("block", parse_explorer_block, Tag.LATEST)
_ADDRESS: Final = Argument("address", parse_recipient)
_SIZE: Final = Argument("page size", parse_count)
_SEARCH: Final = (_ADDRESS, Argument("block number", parse_count), _SIZE)


async def get_api_level(_: Node) -> int:
    """The version of Otterscan's interface, which is 8."""
    return API_LEVEL


async def has_code(node: Node, recipient: Recipient, block: BlockReference) -> bool:
    """Whether there is a contract at an address."""
    return bool(await node.request(ReadCode(recipient, await resolve_state(node, block))))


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
    block = await find_block(node, which)
    if block is None:
        return None
    return details_view(await whole_block(node, block, False), await whole_receipts(node, block))


async def get_block_transactions(
    node: Node, which: BlockReference, page: int, size: int
) -> dict[str, Any] | None:
    """A page of a block's transactions, with short inputs, and their receipts without logs."""
    block = await find_block(node, which)
    if block is None:
        return None
    view, receipts = await whole_block(node, block, True), await whole_receipts(node, block)
    return page_view(view, receipts, page, size)


async def get_header(node: Node, which: BlockReference) -> dict[str, Any] | None:
    """The header of a block."""
    block = await find_block(node, which)
    return None if block is None else header_view(block.header)


async def search_before(
    node: Node, client: Client, recipient: Recipient, number: int, size: int
) -> dict[str, Any]:
    """A page of an account's transactions before a block, the newest first; with 0, its latest ones."""
    end = node.head().number + 1
    epochs = range(max(1, node.first_kept), min(number or end, end))
    page = await read_history(node, client, recipient, epochs, size, is_newest_first=True)
    return await node.render_view(
        len(page.found),
        lambda: account_page_view(page.found, number == 0, page.is_last, page.has_internal_calls),
    )


async def search_after(
    node: Node, client: Client, recipient: Recipient, number: int, size: int
) -> dict[str, Any]:
    """A page of an account's transactions after a block, the newest first; with 0, its earliest ones."""
    epochs = range(max(number + 1, node.first_kept), node.head().number + 1)
    page = await read_history(node, client, recipient, epochs, size, is_newest_first=False)
    return await node.render_view(
        len(page.found),
        lambda: account_page_view(page.found, page.is_last, number == 0, page.has_internal_calls),
    )


async def get_by_nonce(node: Node, client: Client, sender: Recipient, nonce: int) -> str | None:
    """The hash of a sender's committed transaction with a nonce; null if there is none."""
    found = await AccountSearch(node, client, sender).sent(nonce)
    return None if found is None else data(found)


async def get_creator(node: Node, client: Client, contract: Recipient) -> dict[str, str] | None:
    """The `hash` of the transaction that created a contract, and its `creator`; null if no transaction did."""
    found = await AccountSearch(node, client, contract).creation()
    if found is None:
        return None
    transaction_hash, creator = found
    return {"hash": data(transaction_hash), "creator": data(creator)}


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
        (_BLOCK, Argument("page", parse_count), _SIZE),
        Cost.BLOCK,
    ),
    Method("ots_searchTransactionsBefore", search_before, _SEARCH, Cost.SEARCH, sees_client=True),
    Method("ots_searchTransactionsAfter", search_after, _SEARCH, Cost.SEARCH, sees_client=True),
    Method(
        "ots_getTransactionBySenderAndNonce",
        get_by_nonce,
        (Argument("sender", parse_recipient), Argument("nonce", parse_count)),
        Cost.SEARCH,
        sees_client=True,
    ),
    Method("ots_getContractCreator", get_creator, (_ADDRESS,), Cost.SEARCH, sees_client=True),
    Method("erigon_getHeaderByNumber", get_header, (_BLOCK,), Cost.LOOKUP),
)
