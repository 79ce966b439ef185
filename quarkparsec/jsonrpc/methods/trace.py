"""trace_*: the calls of committed transactions, as Parity and its successors show them."""

from __future__ import annotations

from typing import Any, Final

import orjson

from quarkparsec.errors import TooManyResults
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.block import BlockReference, find_block, parse_block
from quarkparsec.jsonrpc.arguments.scalars import parse_hash
from quarkparsec.jsonrpc.arguments.trace_filter import TraceFilter, parse_trace_filter
from quarkparsec.jsonrpc.limits import TRACED_BLOCKS_MAX
from quarkparsec.jsonrpc.method import Client, Cost, Method
from quarkparsec.jsonrpc.methods.debug import find_trace, traces_of_block
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.rpc_error import LIMIT_EXCEEDED, RpcError
from quarkparsec.jsonrpc.views.offsets import transaction_count
from quarkparsec.types import Epoch, Hash32
from quarkparsec.wire.traces import TraceOptions

_CALLS: Final = TraceOptions(tracer="parityCalls")


async def trace_transaction(node: Node, client: Client, wanted: Hash32) -> orjson.Fragment | None:
    """The calls of a transaction, as a list; null if it is unknown."""
    trace = await find_trace(node, client, wanted, _CALLS)
    return None if trace is None else orjson.Fragment(trace.json)


async def trace_block(node: Node, client: Client, which: BlockReference) -> orjson.Fragment | None:
    """The calls of all transactions in a block; null if there is no such block."""
    block = await find_block(node, which)
    if block is None:
        return None
    traces = await traces_of_block(node, client, block, _CALLS)
    calls = b",".join([trace.json[1:-1] for trace in traces if trace.json != b"[]"])
    return orjson.Fragment(b"[" + calls + b"]")


async def trace_filter(node: Node, client: Client, wanted: TraceFilter) -> list[dict[str, Any]]:
    """The calls in a range of blocks from or to some accounts, without the first `after`, and at most `count`."""
    first, last = await wanted.range(node)
    found: list[dict[str, Any]] = []
    traced = 0
    for number in range(first, last + 1):
        (block,) = await node.root_blocks([Epoch(number)])
        if not transaction_count(block):
            continue
        traced += 1
        if traced > TRACED_BLOCKS_MAX:
            words = f"the range has more than {TRACED_BLOCKS_MAX} blocks with transactions"
            raise TooManyResults(words)
        if not client.spend(Cost.TRACE):
            raise RpcError(LIMIT_EXCEEDED, "too many requests")
        for trace in await traces_of_block(node, client, block, _CALLS):
            found += [call for call in orjson.loads(trace.json) if wanted.matches(call)]
        if wanted.count_max is not None and len(found) >= wanted.after + wanted.count_max:
            break
    stop = None if wanted.count_max is None else wanted.after + wanted.count_max
    return found[wanted.after : stop]


METHODS: Final = (
    Method(
        "trace_transaction",
        trace_transaction,
        (Argument("transaction hash", parse_hash),),
        Cost.TRACE,
        sees_client=True,
    ),
    Method(
        "trace_block",
        trace_block,
        (Argument("block", parse_block),),
        Cost.TRACE,
        sees_client=True,
    ),
    Method(
        "trace_filter",
        trace_filter,
        (Argument("filter", parse_trace_filter),),
        Cost.TRACE,
        sees_client=True,
    ),
)
