"""Scouting: lets a call read much of other shards with few queries.

Most calls need a few entries of other shards, and ask for each one when they come to it. A call that needs more
*scouts* from there on, as a transaction does (`state/missing.py`): it runs on with an empty stand-in for whatever is
missing. Then each shard is asked for all of that at once. The next pass finds what depends on those answers.

Only a run that has seen no stand-in gives an answer, so scouting changes none. Passes, their time and what they fetch
are limited. After them, the call runs with all its own time, and asks one by one for what it still lacks. So a chain
of dependent reads costs a query for each link, and a fixed number of runs.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Final

from msgspec.structs import replace

from quarkparsec.errors import QuarkparsecError
from quarkparsec.limits import (
    SCOUTED_ENTRIES_MAX,
    SCOUTING_MS,
    SCOUTING_PASSES_MAX,
    SINGLE_QUERIES_MAX,
)
from quarkparsec.runners.call_message import decode_call
from quarkparsec.runners.trial import OutOfTime
from quarkparsec.shard.calls.dispatch import CallQuery, ExecutingQuery, run_query, time_ms_of
from quarkparsec.shard.calls.execution import Scene
from quarkparsec.shard.calls.messages import ChainParameters, SandboxResponse
from quarkparsec.shard.calls.spread_ahead import learn_from_miss, predicted_keys
from quarkparsec.shard.calls.state_reader import StateReader
from quarkparsec.types import ShardId
from quarkparsec.wire.queries import EstimateGas, ListAccesses, ReadOnlyCall
from quarkparsec.wire.simulation import Simulate
from quarkparsec.wire.traces import TraceCall

EXPLAINING_MS: Final = 50
"""CPU time for the run that shows which words of spread contracts a function reads. It isn't the call's own."""

StartTimer = Callable[[int], OutOfTime]
"""Begins to count so many milliseconds of CPU time."""


def answer_in_sandbox(
    chain: ChainParameters, reader: StateReader, query: ExecutingQuery, start_timer: StartTimer
) -> SandboxResponse:
    """Answer a query, with scouting if that helps. Raises Rejected, Elsewhere, Unavailable, PrunedHistory."""
    is_batch = isinstance(query, ReadOnlyCall) and query.others is not None
    # A block that runs again has what it needs of other shards, and a batch has no time for a second run.
    if is_batch or not isinstance(query, CallQuery):
        return run_query(chain, reader, query, start_timer(time_ms_of(query, chain.limits)))
    if isinstance(query, Simulate):
        return _scouted(chain, reader, query, start_timer)
    call = decode_call(query.call)
    reader.fetch_spread_words(predicted_keys(reader, (call,)))
    answer = _scouted(chain, reader, query, start_timer)
    if reader.has_missed_spread_word:
        scene_of = partial(Scene, chain, reader, query)
        learn_from_miss(reader, call, scene_of, start_timer(EXPLAINING_MS))
    return answer


def _scouted(
    chain: ChainParameters, reader: StateReader, query: CallQuery, start_timer: StartTimer
) -> SandboxResponse:
    time_ms = time_ms_of(query, chain.limits)
    scout = _Scout(chain, reader, query, start_timer(min(SCOUTING_MS, time_ms)))
    if (answer := scout.run_passes(start_timer(time_ms))) is not None:
        return answer
    return run_query(chain, reader, query, start_timer(time_ms))


def _plain(query: CallQuery, gas_cap: int) -> CallQuery:
    """The cheapest query that reads the same: it runs the code once, and records nothing."""
    if isinstance(query, ReadOnlyCall | Simulate):
        return query
    call = query.call
    if isinstance(query, EstimateGas | ListAccesses):  # the sender may not afford all the gas
        gas = call.gas_limit or gas_cap
        call = replace(call, gas_limit=gas, max_fee_per_gas=b"", max_priority_fee_per_gas=b"")
    return ReadOnlyCall(
        query.shard_id, query.shard_count, call, query.environment, query.client, query.overrides
    )


class _ManyQueries(QuarkparsecError):
    """Stops a run that misses too much, or in whose place a plain call had better scout."""


class _Scout:
    """The trials of one call."""

    def __init__(
        self, chain: ChainParameters, reader: StateReader, query: CallQuery, is_over: OutOfTime
    ) -> None:
        """`is_over`: whether the time for scouting is."""
        self._chain: Final = chain
        self._reader: Final = reader
        self._query: Final = query
        self._is_over: Final = is_over
        self._singles_left = 0
        self._is_exact = True
        """Whether the present run has got everything that it asked for."""

    def run_passes(self, out_of_time: OutOfTime) -> SandboxResponse | None:
        """The answer, if a run of the query itself needs no stand-in. `out_of_time` is for the first one."""
        query, rows = self._query, self._reader.rows
        if not isinstance(query, TraceCall):  # a trace is too costly to be recorded in vain
            answer = self._run(query, lambda: out_of_time() if self._is_exact else self._is_over())
            if answer is not None:
                return answer
        plain, had = _plain(query, self._chain.limits.call_gas), -1
        for _ in range(SCOUTING_PASSES_MAX):
            if not had < len(rows) < SCOUTED_ENTRIES_MAX or self._is_over():
                break
            had = len(rows)
            try:
                answer = self._run(plain, self._is_over)
            except QuarkparsecError:  # if the error is real, the last run has it too
                break
            if answer is not None:
                return answer if plain is query and not self._is_over() else None
        return None

    def _run(self, query: CallQuery, out_of_time: OutOfTime) -> SandboxResponse | None:
        """One trial. Its answer or its error only counts if it has needed no stand-in."""
        self._is_exact, self._singles_left = True, SINGLE_QUERIES_MAX
        with self._reader.trial(partial(self._stands_in, query)):
            try:
                answer = run_query(self._chain, self._reader, query, out_of_time)
            except QuarkparsecError:
                if self._is_exact:
                    raise
        return answer if self._is_exact else None

    def _stands_in(self, running: CallQuery, shard_id: ShardId) -> bool:
        reader = self._reader
        if shard_id == reader.place.shard_id:
            return False
        self._singles_left -= 1
        if self._singles_left >= 0 or (self._is_exact and self._is_over()):
            return False
        self._is_exact = False
        is_full = len(reader.rows) + len(reader.missing) >= SCOUTED_ENTRIES_MAX
        if is_full or not isinstance(running, ReadOnlyCall | Simulate):
            raise _ManyQueries
        return True
