"""debug_*: how committed transactions and calls are executed, as geth's tracers show it.

Others than geth's debug methods, these can't harm the node, so they are on the public port. A trace costs no more
than a long eth_call.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

import orjson

from quarkparsec.chain.block import BodyEntry, RootBlock
from quarkparsec.codec.quantities import data
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.block import (
    BLOCK,
    BlockReference,
    Tag,
    find_block,
    parse_height,
    resolve_state,
)
from quarkparsec.jsonrpc.arguments.call import CallObject, parse_call
from quarkparsec.jsonrpc.arguments.scalars import parse_hash
from quarkparsec.jsonrpc.arguments.trace_options import (
    CALL_TRACE_OPTIONS,
    TRACE_OPTIONS,
    CallTraceOptions,
)
from quarkparsec.jsonrpc.method import Client, Cost, Method
from quarkparsec.jsonrpc.methods.eth.call import check_call
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.quotas import TraceResults
from quarkparsec.jsonrpc.rpc_error import SERVER_ERROR, RpcError
from quarkparsec.types import Hash32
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
    """The same for a call in the state after a block."""
    request = check_call(node, client, wanted, options.accounts, options.block)
    epoch = await resolve_state(node, block)
    trace = await node.trace_call(request, epoch, options.trace, is_next=block is Tag.PENDING)
    return orjson.Fragment(trace.json)


async def trace_block(
    node: Node, client: Client, which: BlockReference, options: TraceOptions
) -> list[dict[str, Any]]:
    """The same for all transactions of a block: a `txHash` and a `result` for each."""
    block = await find_block(node, which)
    if block is None:
        shown = data(which) if isinstance(which, bytes) else f"#{which}"
        raise RpcError(SERVER_ERROR, f"block {shown} not found")
    if not block.number:
        raise RpcError(SERVER_ERROR, "genesis is not traceable")
    return [
        {"txHash": data(trace.transaction_hash), "result": orjson.Fragment(trace.json)}
        for trace in await traces_of_block(node, client, block, options)
    ]


async def traces_of_block(
    node: Node, client: Client, block: RootBlock, options: TraceOptions
) -> Sequence[Trace]:
    """The traces of all transactions in a block, in order."""
    return await node.traces(
        block, None, options, TraceResults(client.network_address, client.add_bytes)
    )


async def find_trace(
    node: Node, client: Client, wanted: Hash32, options: TraceOptions
) -> Trace | None:
    """The trace of a committed transaction, or None."""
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
)
