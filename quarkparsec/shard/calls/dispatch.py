"""Dispatch by type for the queries that execute code."""

from __future__ import annotations

from collections.abc import Callable

from quarkparsec.limits import SHARED_CALLS_MS
from quarkparsec.operator_limits import Limits
from quarkparsec.runners.trial import OutOfTime
from quarkparsec.shard.calls.batch import run_calls
from quarkparsec.shard.calls.execution import CallContext, block_of, estimate
from quarkparsec.shard.calls.messages import ChainParameters, SandboxResponse
from quarkparsec.shard.calls.simulation import simulate
from quarkparsec.shard.calls.state_reader import StateReader
from quarkparsec.shard.calls.storage_range import answer_storage
from quarkparsec.shard.calls.tracing import trace_call, trace_transactions
from quarkparsec.wire.queries import EstimateGas, ListAccesses, ReadOnlyCall
from quarkparsec.wire.simulation import Simulate
from quarkparsec.wire.traces import StorageQuery, TraceCall, TraceTransactions

CallQuery = ReadOnlyCall | EstimateGas | ListAccesses | Simulate | TraceCall
"""A query whose code may read any shard."""

ExecutingQuery = CallQuery | TraceTransactions | StorageQuery


def time_ms_of(query: ExecutingQuery, limits: Limits) -> int:
    """Return the limit on the CPU time of `query`, in milliseconds."""
    if isinstance(query, TraceCall | TraceTransactions):
        return min(query.options.time_ms, limits.trace_time_ms)
    if isinstance(query, ReadOnlyCall) and query.others is not None:
        return min(SHARED_CALLS_MS, limits.call_time_ms)
    return limits.trace_time_ms if isinstance(query, StorageQuery) else limits.call_time_ms


def run_query(
    chain: ChainParameters,
    reader: StateReader,
    query: ExecutingQuery,
    out_of_time: OutOfTime,
    console: Callable[[bytes], None] | None = None,
) -> SandboxResponse:
    """Run `query` once, from the start. Raises Rejected, Elsewhere, Unavailable, PrunedHistory.

    Runs of the same query share only the rows that `reader` has read. `console` receives the console.log calls of a
    `ReadOnlyCall`; other queries print nothing.
    """
    if isinstance(query, ReadOnlyCall):
        block = block_of(chain, reader.snapshot, query.environment)._replace(console=console)
        return run_calls(CallContext(chain, reader, query, block), query, out_of_time)
    if isinstance(query, EstimateGas | ListAccesses):
        return estimate(chain, CallContext(chain, reader, query), query, out_of_time)
    if isinstance(query, Simulate):
        return simulate(chain, reader, query, out_of_time)
    if isinstance(query, TraceCall):
        return trace_call(chain, reader, query, out_of_time)
    if isinstance(query, TraceTransactions):
        return trace_transactions(chain, reader, query, out_of_time)
    return answer_storage(chain, reader, query, out_of_time)
