"""debug_*: how committed transactions and calls are executed, as geth's tracers show it, and on which storage.

Unlike geth's debug methods, these can't harm the node, so they are on the public port. A trace costs no more
than a long eth_call.
"""

from collections.abc import Sequence
from typing import Any, Final

import orjson

from quarkparsec.chain.block import BodyEntry, RootBlock
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.keccak import keccak
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.block import (
    BLOCK,
    BlockReference,
    Tag,
    find_block,
    parse_block,
    parse_height,
    resolve_state,
)
from quarkparsec.jsonrpc.arguments.call import CallObject, parse_call
from quarkparsec.jsonrpc.arguments.scalars import (
    parse_bytes,
    parse_count,
    parse_hash,
    parse_index_or_hash,
    parse_recipient,
)
from quarkparsec.jsonrpc.arguments.traces import (
    CALL_TRACE_OPTIONS,
    TRACE_OPTIONS,
    CallTraceOptions,
)
from quarkparsec.jsonrpc.limits import STORAGE_RANGE_WORDS_MAX
from quarkparsec.jsonrpc.method import Client, Cost, Method
from quarkparsec.jsonrpc.methods.eth.call import check_call
from quarkparsec.jsonrpc.node import Node, StoragePage
from quarkparsec.jsonrpc.quotas import TraceResults
from quarkparsec.jsonrpc.rpc_error import SERVER_ERROR, RpcError
from quarkparsec.jsonrpc.views.marks import index_of, transaction_count
from quarkparsec.limits import HISTORY_WINDOW
from quarkparsec.shard.queries.accounts import ReadStorage
from quarkparsec.state.history_contract import HISTORY_ADDRESS, oldest_in_history
from quarkparsec.types import Epoch, Hash32, Recipient, Slot
from quarkparsec.wire.traces import Trace, TraceOptions


async def trace_transaction(
    node: Node, client: Client, wanted: Hash32, options: TraceOptions
) -> orjson.Fragment:
    """A transaction runs again, and a tracer shows its calls, steps or changes."""
    trace = await find_trace(node, client, wanted, options)
    if trace is None:
        raise RpcError(SERVER_ERROR, "transaction not found")
    return orjson.Fragment(trace.json)


async def trace_call(
    node: Node,
    client: Client,
    wanted: CallObject,
    block: BlockReference,
    options: CallTraceOptions,
) -> orjson.Fragment:
    """Trace a call in the state after a block, with geth's options."""
    request = check_call(node, client, wanted, options.accounts, options.block)
    epoch = await resolve_state(node, block)
    trace = await node.trace_call(request, epoch, options.trace, is_next=block is Tag.PENDING)
    return orjson.Fragment(trace.json)


async def trace_block(
    node: Node, client: Client, which: BlockReference, options: TraceOptions
) -> list[dict[str, Any]]:
    """The traces of all transactions of a block: a `txHash` and a `result` for each."""
    block = await _require_block(node, which)
    if not (block.number or node.is_development):
        # geth and execution-apis refuse it; anvil doesn't
        raise RpcError(SERVER_ERROR, "genesis is not traceable")
    return [
        {"txHash": data(trace.transaction_hash), "result": orjson.Fragment(trace.json)}
        for trace in await traces_of_block(node, client, block, options)
    ]


async def traces_of_block(
    node: Node, client: Client, block: RootBlock, options: TraceOptions
) -> Sequence[Trace]:
    """Trace all transactions of `block`, in order."""
    return await node.traces(
        block, None, options, TraceResults(client.network_address, client.add_bytes)
    )


async def find_trace(
    node: Node, client: Client, wanted: Hash32, options: TraceOptions
) -> Trace | None:
    """Trace the transaction with the hash `wanted`. Return None unless it is committed."""
    found = await node.find_transaction(wanted)
    if found is None or isinstance(found, BodyEntry):
        return None
    block = await find_block(node, found.block.epoch)
    if block is None:
        return None
    (trace,) = await node.traces(
        block, found, options, TraceResults(client.network_address, client.add_bytes)
    )
    return trace


async def storage_range_at(
    node: Node,
    client: Client,
    which: BlockReference,
    transaction: int | Hash32,
    recipient: Recipient,
    start: bytes,
    count: int,
) -> dict[str, Any]:
    """A page of a contract's `storage` before a transaction, in the order of the slots' hashes, and the `nextKey`."""
    block, count = await _require_block(node, which), min(count, STORAGE_RANGE_WORDS_MAX)
    if not block.number:
        raise RpcError(SERVER_ERROR, "no transaction in genesis")
    index = await _index_in(node, block, transaction)
    page = StoragePage(recipient, index, start, count + 1, client.network_address)
    if (
        recipient == HISTORY_ADDRESS
        and block.rules
        and 0 < block.rules.history_since <= block.number
    ):
        words = await _history_words(node, block.number, block.rules.history_since, page)
    else:
        (parent,) = await node.root_blocks([Epoch(block.number - 1)])
        words = await node.storage_words(parent, block, page)
    return {
        "storage": {
            data(keccak(slot)): {"key": data(slot), "value": data(word.rjust(32, b"\0"))}
            for slot, word in words[:count]
        },
        "nextKey": data(keccak(words[count][0])) if len(words) > count else None,
    }


async def _require_block(node: Node, which: BlockReference) -> RootBlock:
    block = await find_block(node, which)
    if block is None:
        shown = data(which) if isinstance(which, bytes) else f"#{which}"
        raise RpcError(SERVER_ERROR, f"block {shown} not found")
    return block


async def _index_in(node: Node, block: RootBlock, transaction: int | Hash32) -> int:
    """Return the index in `block` of `transaction`, an index or a hash. As in geth, index 0 is valid in an empty
    block.
    """
    if isinstance(transaction, int):
        if transaction >= max(1, transaction_count(block)):
            reason = f"transaction index {transaction} out of range for block {data(block.hash)}"
            raise RpcError(SERVER_ERROR, reason)
        return transaction
    found = await node.find_transaction(transaction)
    if found is None or isinstance(found, BodyEntry) or found.block.epoch != block.number:
        raise RpcError(SERVER_ERROR, f"transaction not found in block {data(block.hash)}")
    return index_of(block, found.block.shard_id, found.transaction_index)


async def _history_words(
    node: Node, number: Epoch, since: int, page: StoragePage
) -> Sequence[tuple[Slot, bytes]]:
    """Return a `page` of the history contract (EIP-2935) in block `number`. No shard stores its words."""
    numbers = range(oldest_in_history(since, number), number)
    slots = sorted(
        (Slot((earlier % HISTORY_WINDOW).to_bytes(32, "big")) for earlier in numbers), key=keccak
    )
    wanted = tuple([slot for slot in slots if keccak(slot) >= page.start][: page.size])
    words = await node.request(ReadStorage(HISTORY_ADDRESS, number, wanted))
    return [(slot, word.to_bytes(32, "big")) for slot, word in zip(wanted, words, strict=True)]


METHODS: Final = (
    Method(
        "debug_traceTransaction",
        trace_transaction,
        (Argument("transaction hash", parse_hash), TRACE_OPTIONS),
        Cost.TRACE,
        sees_client=True,
    ),
    Method(
        "debug_traceCall",
        trace_call,
        (Argument("transaction", parse_call), BLOCK, CALL_TRACE_OPTIONS),
        Cost.TRACE,
        sees_client=True,
    ),
    Method(
        "debug_traceBlockByNumber",
        trace_block,
        (Argument("block", parse_height), TRACE_OPTIONS),
        Cost.TRACE,
        sees_client=True,
    ),
    Method(
        "debug_traceBlockByHash",
        trace_block,
        (Argument("block hash", parse_hash), TRACE_OPTIONS),
        Cost.TRACE,
        sees_client=True,
    ),
    Method(
        "debug_storageRangeAt",
        storage_range_at,
        (
            Argument("block", parse_block),
            Argument("transaction index", parse_index_or_hash),
            Argument("address", parse_recipient),
            Argument("first key", parse_bytes),
            Argument("count", parse_count),
        ),
        Cost.TRACE,
        sees_client=True,
    ),
)
