"""Reconnaissance runs: let a call read many rows of other shards with few queries.

Most calls need a few entries of other shards, and request each when they reach it. A call that needs more becomes a
reconnaissance run, as a transaction does (`state/missing.py`): it continues with an empty placeholder for each
missing row. Then all those rows are fetched in bulk. The next pass finds the reads that depend on them.

Only a run that has seen no placeholder produces a result, so reconnaissance changes none. The number of passes, their
time and the rows that they fetch are limited. Afterwards the call runs with its full time limit, and requests the
remaining rows one by one. So a chain of dependent reads costs a fixed number of runs, and one query for each link
that no page has brought (`state.paging`).

A client often repeats a heavy call for each block. So the rows that its last call of the same function has read are
fetched in bulk at the start. Within one block, its calls of a contract share a reader.
"""

from collections.abc import Callable
from functools import partial
from typing import Final

from msgspec.structs import replace

from quarkparsec.errors import QuarkparsecError
from quarkparsec.limits import (
    PREFETCHED_ENTRIES_MAX,
    RECONNAISSANCE_MS,
    RECONNAISSANCE_RUNS_MAX,
    SINGLE_QUERIES_MAX,
)
from quarkparsec.runners.trial import OutOfTime
from quarkparsec.shard.calls.dispatch import CallQuery, ExecutingQuery, run_query, time_ms_of
from quarkparsec.shard.calls.messages import ChainParameters, SandboxResponse
from quarkparsec.shard.calls.state_reader import StateReader
from quarkparsec.state.tables import HEAD_KEY
from quarkparsec.types import SELECTOR_BYTES, ShardId
from quarkparsec.wire.queries import CallResponses, EstimateGas, ListAccesses, ReadOnlyCall
from quarkparsec.wire.simulation import Simulate
from quarkparsec.wire.traces import TraceCall

StartTimer = Callable[[int], OutOfTime]
"""Starts a timer for the given milliseconds of CPU time, and returns a function that says if it has expired."""


def answer_in_sandbox(
    chain: ChainParameters, reader: StateReader, query: ExecutingQuery, start_timer: StartTimer
) -> SandboxResponse:
    """Run `query`, with reconnaissance if that can help. Raises Rejected, Elsewhere, Unavailable, PrunedHistory."""
    # Only a gateway of release 0.11.0 sends several calls in one query. This answer postpones them all.
    if isinstance(query, ReadOnlyCall) and query.others is not None:
        return CallResponses([None] * (1 + len(query.others)))
    if not isinstance(query, CallQuery):  # a re-executed block has what it needs of other shards
        return run_query(chain, reader, query, start_timer(time_ms_of(query, chain.limits)))
    if isinstance(query, Simulate):
        return _run_with_reconnaissance(chain, reader, query, start_timer)
    function = query.client, query.shard_count, query.call.to, query.call.data[:SELECTOR_BYTES]
    kept, head = reader.kept, reader.snapshot.get(HEAD_KEY)
    shared = query.client, query.call.to, query.environment, reader.place, head
    last, kept.last = kept.last, None
    is_reused = False
    if last is not None and last[0] == shared:
        reader, is_reused = last[1], True
    else:
        epoch, used = kept.used.get(function) or (reader.epoch, {})
        if epoch != reader.epoch:  # rows that were read at this block are kept already
            reader.prefetch(used)
    earlier = len(reader.used)
    try:
        answer = _run_with_reconnaissance(chain, reader, query, start_timer)
    finally:
        reader.note_walks(query.call.data, earlier)
    if not is_reused:
        kept.used.put(function, (reader.epoch, reader.used.copy()))
    kept.last = (shared, reader) if reader.is_small else None
    return answer


def _run_with_reconnaissance(
    chain: ChainParameters, reader: StateReader, query: CallQuery, start_timer: StartTimer
) -> SandboxResponse:
    """Return the result of the reconnaissance passes, or else of a final run with the full time limit."""
    time_ms = time_ms_of(query, chain.limits)
    reconnaissance = _Reconnaissance(
        chain, reader, query, start_timer(min(RECONNAISSANCE_MS, time_ms))
    )
    if (answer := reconnaissance.run_passes(start_timer(time_ms))) is not None:
        return answer
    return run_query(chain, reader, query, start_timer(time_ms))


def _as_plain_call(query: CallQuery, gas_cap: int) -> CallQuery:
    """Return the cheapest query that reads the same rows as `query`: it runs the code once, and records nothing."""
    if isinstance(query, ReadOnlyCall | Simulate):
        return query
    call = query.call
    if isinstance(query, EstimateGas | ListAccesses):  # the sender may not afford all the gas
        gas = call.gas_limit or gas_cap
        call = replace(call, gas_limit=gas, max_fee_per_gas=b"", max_priority_fee_per_gas=b"")
    return ReadOnlyCall(
        query.shard_id, query.shard_count, call, query.environment, query.client, query.overrides
    )


class _AbortRun(QuarkparsecError):
    """Aborts a run that misses too many rows, or whose reconnaissance a plain call can do more cheaply."""


class _Reconnaissance:
    """The reconnaissance passes of one query."""

    def __init__(
        self, chain: ChainParameters, reader: StateReader, query: CallQuery, is_over: OutOfTime
    ) -> None:
        """`is_over` returns whether the time for reconnaissance has run out."""
        self._chain: Final = chain
        self._reader: Final = reader
        self._query: Final = query
        self._is_over: Final = is_over
        self._single_queries_left = 0
        """How many more remote rows the current run may request one by one. Below 0, it gets placeholders."""
        self._is_exact = True
        """Whether the current run has seen no placeholder, so that its result is valid."""

    def run_passes(self, out_of_time: OutOfTime) -> SandboxResponse | None:
        """Run passes until nothing is missing or a limit is reached.

        Return the result if the query itself ran without a placeholder, and otherwise None. `out_of_time` limits the
        first run for as long as it is exact.
        """
        query, rows = self._query, self._reader.rows
        if not isinstance(query, TraceCall):  # a trace is too costly to record speculatively
            answer = self._run(query, lambda: out_of_time() if self._is_exact else self._is_over())
            if answer is not None:
                return answer
        plain, rows_before = _as_plain_call(query, self._chain.limits.call_gas), -1
        for _ in range(RECONNAISSANCE_RUNS_MAX):
            # After a pass that has fetched nothing, the next would only repeat it.
            if not rows_before < len(rows) < PREFETCHED_ENTRIES_MAX or self._is_over():
                break
            rows_before = len(rows)
            try:
                answer = self._run(plain, self._is_over)
            except QuarkparsecError:  # if the error is real, the final run raises it again
                break
            if answer is not None:
                return answer if plain is query and not self._is_over() else None
        return None

    def _run(self, query: CallQuery, out_of_time: OutOfTime) -> SandboxResponse | None:
        """Run `query` once, and fetch the rows that it missed.

        Discard its result or error if it saw a placeholder.
        """
        self._is_exact, self._single_queries_left = True, SINGLE_QUERIES_MAX
        with self._reader.deferring_reads(partial(self._should_defer, query)):
            try:
                answer = run_query(self._chain, self._reader, query, out_of_time)
            except QuarkparsecError:
                if self._is_exact:
                    raise
        return answer if self._is_exact else None

    def _should_defer(self, running: CallQuery, shard_id: ShardId) -> bool:
        """Decide whether the `running` query gets a placeholder for a missing row of `shard_id`. Raises _AbortRun."""
        reader = self._reader
        if shard_id == reader.place.shard_id:
            return False
        self._single_queries_left -= 1
        if self._single_queries_left >= 0 or (self._is_exact and self._is_over()):
            return False
        self._is_exact = False
        is_full = len(reader.rows) + len(reader.missing) >= PREFETCHED_ENTRIES_MAX
        if is_full or not isinstance(running, ReadOnlyCall | Simulate):
            raise _AbortRun
        return True
