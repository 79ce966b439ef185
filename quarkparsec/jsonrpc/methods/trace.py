"""trace_*: the calls of committed transactions, as Parity and its successors show them."""

from typing import Final

import orjson
from msgspec.structs import replace

from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.block import BLOCK, BlockReference, find_block, parse_block
from quarkparsec.jsonrpc.arguments.call import CallObject, parse_call
from quarkparsec.jsonrpc.arguments.scalars import parse_hash
from quarkparsec.jsonrpc.arguments.traces import (
    CallTraceOptions,
    TraceFilter,
    parse_replay_parts,
    parse_trace_filter,
)
from quarkparsec.jsonrpc.method import Client, Cost, Method
from quarkparsec.jsonrpc.methods import debug
from quarkparsec.jsonrpc.methods.debug import find_trace, traces_of_block
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.searches.calls import search_calls
from quarkparsec.types import Hash32
from quarkparsec.wire.traces import Trace, TraceOptions

_CALLS: Final = TraceOptions(tracer="parityCalls")
_PARTS: Final = Argument("trace types", parse_replay_parts)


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
    return _listed([trace.json[1:-1] for trace in traces if trace.json != b"[]"])


async def trace_filter(node: Node, client: Client, wanted: TraceFilter) -> orjson.Fragment:
    """The calls in a range of blocks from or to some accounts, without the first `after`, and at most `count`."""
    return _listed(await search_calls(node, client, wanted, replace(_CALLS, calls=wanted.calls)))


async def replay_transaction(
    node: Node, client: Client, wanted: Hash32, options: TraceOptions
) -> orjson.Fragment | None:
    """A transaction's output, and its calls, changes or steps; null if it is unknown."""
    trace = await find_trace(node, client, wanted, options)
    return None if trace is None else orjson.Fragment(trace.json)


async def replay_block(
    node: Node, client: Client, which: BlockReference, options: TraceOptions
) -> orjson.Fragment | None:
    """Replay all transactions in a block, each with its hash; null if there is no such block."""
    block = await find_block(node, which)
    if block is None:
        return None
    traces = await traces_of_block(node, client, block, options)
    return _listed(list(map(_with_hash, traces)))


async def trace_call(
    node: Node, client: Client, wanted: CallObject, options: TraceOptions, block: BlockReference
) -> orjson.Fragment:
    """The output of a call after a block, and its calls, changes or steps. Its sender needs no ether."""
    return await debug.trace_call(node, client, wanted, block, CallTraceOptions(options))


def _with_hash(trace: Trace) -> bytes:
    """Return the JSON object of `trace` with a `transactionHash` field added."""
    return b'{"transactionHash":"0x%b",%b' % (
        trace.transaction_hash.hex().encode(),
        trace.json[1:],
    )


def _listed(calls: list[bytes]) -> orjson.Fragment:
    return orjson.Fragment(b"[%b]" % b",".join(calls))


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
    Method(
        "trace_call",
        trace_call,
        (Argument("transaction", parse_call), _PARTS, BLOCK),
        Cost.TRACE,
        sees_client=True,
    ),
    Method(
        "trace_replayTransaction",
        replay_transaction,
        (Argument("transaction hash", parse_hash), _PARTS),
        Cost.TRACE,
        sees_client=True,
    ),
    Method(
        "trace_replayBlockTransactions",
        replay_block,
        (Argument("block", parse_block), _PARTS),
        Cost.TRACE,
        sees_client=True,
    ),
)
