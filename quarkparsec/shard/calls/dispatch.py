"""Dispatch by type for the queries that execute code."""

from collections.abc import Callable

from quarkparsec.operator_limits import Limits
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.trial import OutOfTime
from quarkparsec.shard.calls.execution import CallContext, answer_call, block_of
from quarkparsec.shard.calls.messages import ChainParameters, SandboxResponse
from quarkparsec.shard.calls.simulation import simulate
from quarkparsec.shard.calls.state_reader import ShardRows, StateReader
from quarkparsec.shard.calls.storage_range import answer_storage
from quarkparsec.shard.calls.tracing import trace_call, trace_transactions
from quarkparsec.types import Wei
from quarkparsec.wire.overrides import NO_OVERRIDES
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
    if isinstance(query, TraceCall):
        return trace_call(chain, reader, query, out_of_time)
    if isinstance(query, TraceTransactions):
        return trace_transactions(chain, reader, query, out_of_time)
    if isinstance(query, StorageQuery):
        return answer_storage(chain, reader, query, out_of_time)
    block = block_of(chain, reader.root_hash, query.environment)
    if isinstance(query, ReadOnlyCall):
        block = block._replace(console=console)
        call = query.call
        is_priced = call.max_fee_per_gas or call.max_priority_fee_per_gas
        if call.key is None and not is_priced and query.overrides == NO_OVERRIDES:
            block, working = reader.plain_calls or (block._replace(base_fee=Wei(0)), None)
            context = CallContext(reader, query, block, working)
            reader.plain_calls = block, context.working
            return answer_call(chain, context, query, out_of_time, lambda: None)
    return run_call_query(chain, reader, query, out_of_time, block)


def run_call_query(
    chain: ChainParameters,
    reader: ShardRows,
    query: ReadOnlyCall | EstimateGas | ListAccesses | Simulate,
    out_of_time: OutOfTime,
    block: BlockContext,
    after_run: Callable[[], None] = lambda: None,
) -> SandboxResponse:
    """Run a `query` that needs only rows of the state, in the `block` that it describes. `after_run` follows each run
    of an estimate. Raises the errors of `run_query`."""
    if isinstance(query, Simulate):
        return simulate(chain, reader, query, out_of_time, block)
    return answer_call(chain, CallContext(reader, query, block), query, out_of_time, after_run)
