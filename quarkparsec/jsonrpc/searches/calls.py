"""The search for calls (trace_filter). The shards name the transactions of its accounts, and those are traced."""

from typing import Final

from quarkparsec.errors import PrunedHistory, TooManyResults
from quarkparsec.jsonrpc.arguments.block import check_kept
from quarkparsec.jsonrpc.arguments.traces import TraceFilter
from quarkparsec.jsonrpc.method import Client, Cost
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.quotas import TraceResults
from quarkparsec.jsonrpc.rpc_error import RangeTooWide, RpcError
from quarkparsec.jsonrpc.searches.deadline import Deadline
from quarkparsec.jsonrpc.searches.involved import Found, InvolvedBlocks
from quarkparsec.wire.traces import CallFilter, Trace, TraceOptions

PAGE_SIZE: Final = 128
"""Transactions that a shard names at once. Tracing them takes far longer than finding them."""

_OPENING: Final = b'{"action":'
"""Each call begins like this, and nothing else does. So calls can be counted without parsing them."""


async def search_calls(
    node: Node, client: Client, wanted: TraceFilter, options: TraceOptions
) -> list[bytes]:
    """Return the JSON of the calls that match `wanted`, in order. Raises RangeTooWide, PrunedHistory, and the errors
    of a trace.
    """
    first, last = await wanted.range(node)
    check_kept(node, first)
    search = InvolvedBlocks(node, _groups(wanted.calls), range(first, last + 1), PAGE_SIZE)
    results = TraceResults(client.network_address, client.add_bytes)
    stop = None if wanted.count_max is None else wanted.after + wanted.count_max
    calls: list[bytes] = []
    deadline, reached, cause = Deadline(node, first), first - 1, ""
    while stop is None or len(calls) < stop:
        if (found := await search.advance()) is None:
            reached = last
            break
        if any(involved.is_untraced for involved in found.shards.values()):
            cause = " until the index has traced the blocks of earlier releases"
        deadline.check(found.epoch, cause)
        try:
            calls += await _calls_in(node, client, found, options, results)
        except (TooManyResults, RpcError) as refusal:
            if not calls:
                raise
            raise RangeTooWide(str(refusal), range(first, found.epoch)) from refusal
        reached = found.epoch
    if search.has_passed_over(reached):
        raise PrunedHistory("the range has blocks whose internal calls can't be found any more")
    return calls[wanted.after : stop]


def _groups(wanted: CallFilter) -> list[frozenset[bytes]]:
    """Return the groups of accounts to look up for `wanted`. A caller is the transaction's sender or has been called
    itself, so both sides are in the index.
    """
    sides = [side for side in (wanted.senders, wanted.recipients) if side]
    return [wanted.senders | wanted.recipients] if sides and wanted.is_union else sides


async def _calls_in(
    node: Node, client: Client, found: Found, options: TraceOptions, results: TraceResults
) -> list[bytes]:
    if not found.shards:
        return []
    client.pay(Cost.TRACE)
    (block,) = await node.root_blocks([found.epoch])
    chosen = {
        shard_id: range(block.summaries[shard_id].transaction_count)
        if involved.is_untraced
        else involved.positions
        for shard_id, involved in found.shards.items()
    }
    traces = await node.chosen_traces(block, chosen, options, results)
    return [call for trace in traces for call in _calls(trace)]


def _calls(trace: Trace) -> list[bytes]:
    """Split `trace` into its calls, each without the comma or bracket after it."""
    return [_OPENING + rest[:-1] for rest in trace.json.split(_OPENING)[1:]]
