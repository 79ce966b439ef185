"""Scouting: lets a call read much of other shards with few queries.

Most calls need a few entries of other shards, and ask for each one when they come to it. A call that needs more
*scouts* from there on, as a transaction does (`state/missing.py`): it runs on with an empty stand-in for whatever is
missing. Then each shard is asked for all of that at once. The next pass finds what depends on those answers.

Only a run that has seen no stand-in gives an answer, so scouting changes none. Passes, their time and what they fetch
are limited. After them, the call runs with all its own time, and asks one by one for what it still lacks. So a chain
of dependent reads costs a query for each link, and a fixed number of runs.
"""

from __future__ import annotations

import contextlib
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from typing import Any, Final, cast

from msgspec.structs import replace

from quarkparsec.calls.cluster_state import StandIn
from quarkparsec.calls.dispatch import CallQuery, run_query, time_ms_of
from quarkparsec.calls.messages import ChainParameters, SandboxResponse
from quarkparsec.calls.past_shard import AskAny
from quarkparsec.calls.remote_reader import RemoteShards
from quarkparsec.errors import QuarkparsecError
from quarkparsec.interfaces.store import Reader
from quarkparsec.limits import (
    LENT_AT_ONCE_MAX,
    SCOUTED_CODE_BYTES_MAX,
    SCOUTED_ENTRIES_MAX,
    SCOUTING_MS,
    SCOUTING_PASSES_MAX,
    SINGLE_QUERIES_MAX,
)
from quarkparsec.queries.accounts import Lend, LendMany
from quarkparsec.queries.query import Query, Result
from quarkparsec.runners.trial import OutOfTime
from quarkparsec.types import ShardId, Slot, shard_of
from quarkparsec.wire.borrowing import EntryCopy
from quarkparsec.wire.queries import EstimateGas, ReadOnlyCall
from quarkparsec.wire.simulation import Simulate
from quarkparsec.wire.traces import TraceCall

StartTimer = Callable[[int], OutOfTime]
"""Begins to count so many milliseconds of CPU time."""


def answer_call(
    chain: ChainParameters,
    reader: Reader,
    shards: RemoteShards,
    query: CallQuery,
    start_timer: StartTimer,
) -> SandboxResponse:
    """Answer a query whose code may read any shard. Raises Rejected, Elsewhere, Unavailable, PrunedHistory."""
    run, scout = partial(run_query, chain, reader), _Scout(shards)
    time_ms = time_ms_of(query, chain.limits)
    if isinstance(query, ReadOnlyCall) and query.others is not None:  # no time for a second run
        return run(shards.request, query, start_timer(time_ms))
    scouting_is_over, plain = (
        start_timer(min(SCOUTING_MS, time_ms)),
        _plain(query, chain.limits.call_gas),
    )
    if not isinstance(query, TraceCall):  # a trace is too costly to be recorded in vain
        ask, is_over = (
            scout.first_run(scouting_is_over, goes_on=plain is query),
            start_timer(time_ms),
        )
        with scout.errors_of_stand_ins():
            answer = run(ask, query, lambda: is_over() if scout.is_exact else scouting_is_over())
            if scout.is_exact:
                return answer
        if plain is query and (not scout.fetch() or scouting_is_over()):
            return run(scout.last_run(), query, start_timer(time_ms))
    for _ in range(SCOUTING_PASSES_MAX):
        with contextlib.suppress(QuarkparsecError):
            # if the error is real, the last run has it too
            answer = run(scout.next_pass(), plain, scouting_is_over)
            if plain is query and scout.is_exact and not scouting_is_over():
                return answer
        if not scout.fetch() or scouting_is_over():
            break
    return run(scout.last_run(), query, start_timer(time_ms))


def _plain(query: CallQuery, gas_cap: int) -> CallQuery:
    """The cheapest query that reads the same: it runs the code once, and records nothing."""
    if isinstance(query, ReadOnlyCall | Simulate):
        return query
    call = query.call
    if isinstance(query, EstimateGas):  # its sender may not be able to pay for all the gas
        gas = call.gas_limit or gas_cap
        call = replace(call, gas_limit=gas, max_fee_per_gas=b"", max_priority_fee_per_gas=b"")
    return ReadOnlyCall(
        query.shard_id, query.shard_count, call, query.environment, query.client, query.overrides
    )


class _ManyQueries(QuarkparsecError):
    """Stops a run that had better scout."""


class _Scout:
    """What the runs of one call have got from other shards, and what the present one misses."""

    def __init__(self, shards: RemoteShards) -> None:
        self.is_exact = True
        """Whether the present run has got everything that it asked for."""
        self._shards: Final = shards
        self._copies: Final[dict[Lend, EntryCopy]] = {}
        """The sandbox's cache may be too small for all of them."""
        self._codes: Final[dict[bytes, bytes]] = {}
        """Each code once, however many accounts have it."""
        self._code_bytes = 0
        self._missing: Final[dict[Lend, None]] = {}
        self._singles_left = 0

    def first_run(self, is_too_late: OutOfTime, *, goes_on: bool) -> AskAny:
        """How a first run asks: if it asks much, it goes on with stand-ins or stops, unless it is too late."""

        def after_singles(query: Lend) -> EntryCopy:
            if self.is_exact and is_too_late():
                return self._shards.request(query)
            if goes_on:
                return self._stand_in(query)
            self.is_exact = False
            raise _ManyQueries

        return self._begin(after_singles)

    @contextlib.contextmanager
    def errors_of_stand_ins(self) -> Iterator[None]:
        """Suppress the error of a run that hasn't got everything."""
        try:
            yield
        except QuarkparsecError:
            if self.is_exact:
                raise

    def next_pass(self) -> AskAny:
        """How a scouting pass asks: it gets stand-ins if it asks much."""
        return self._begin(self._stand_in)

    def last_run(self) -> AskAny:
        """How the last run asks: as much as it needs."""
        return self._begin(self._shards.request)

    def fetch(self) -> bool:
        """Get what the last pass has missed. Returns whether another one is of use."""
        by_shard = defaultdict[ShardId, list[Lend]](list)
        for query in self._missing:
            by_shard[shard_of(query.shard_key, self._shards.shard_count)].append(query)
        had = len(self._copies)
        for shard_id, queries in by_shard.items():
            # The shard may be of an earlier release, or away. Perhaps only a stand-in has led to it.
            with contextlib.suppress(QuarkparsecError):
                self._fetch_from(shard_id, queries)
        return had < len(self._copies) < SCOUTED_ENTRIES_MAX

    def _begin(self, after_singles: Callable[[Lend], EntryCopy]) -> AskAny:
        self.is_exact, self._singles_left = True, SINGLE_QUERIES_MAX
        self._missing.clear()

        def ask(query: Query[Any, Result], /) -> Result:
            if not isinstance(query, Lend):
                return self._shards.request(query)
            return cast("Result", self._lend(query, after_singles))

        return ask

    def _lend(self, query: Lend, after_singles: Callable[[Lend], EntryCopy]) -> EntryCopy:
        copy = self._copies.get(query)
        if copy is not None:
            return copy
        copy = self._shards.known(query)
        if copy is None:
            if not self._singles_left:
                return after_singles(query)
            self._singles_left -= 1
            copy = self._shards.request(query)
        self._keep(query, copy)
        return copy

    def _stand_in(self, query: Lend) -> EntryCopy:
        self.is_exact = False
        if len(self._copies) + len(self._missing) >= SCOUTED_ENTRIES_MAX:
            raise _ManyQueries
        self._missing[query] = None
        return StandIn(query.recipient, b"", slots=tuple([(slot, b"") for slot in query.slots]))

    def _fetch_from(self, shard_id: ShardId, queries: list[Lend]) -> None:
        for start in range(0, len(queries), LENT_AT_ONCE_MAX):
            wanted = _joined(queries[start : start + LENT_AT_ONCE_MAX])
            while wanted and self._code_bytes < SCOUTED_CODE_BYTES_MAX:
                copies = self._shards.request(LendMany(shard_id, wanted))
                for joined, whole in zip(wanted, copies, strict=False):
                    for query, copy in _parted(joined, whole):
                        self._shards.remember(query, copy)
                        self._keep(query, copy)
                wanted = wanted[len(copies) :]

    def _keep(self, query: Lend, copy: EntryCopy) -> None:
        if copy.code in self._codes:
            copy = replace(copy, code=self._codes[copy.code])
        elif copy.code:
            self._codes[copy.code] = copy.code
            self._code_bytes += len(copy.code)
        self._copies[query] = copy


def _joined(queries: Iterable[Lend]) -> list[Lend]:
    """Join queries, so that there is only one for all words of a contract."""
    accounts: list[Lend] = []
    slots = defaultdict[Lend, list[Slot]](list)
    for query in queries:
        if query.slots:
            slots[replace(query, slots=())] += query.slots
        else:
            accounts.append(query)
    return accounts + [replace(query, slots=tuple(some)) for query, some in slots.items()]


def _parted(query: Lend, copy: EntryCopy) -> Iterator[tuple[Lend, EntryCopy]]:
    """The queries that were joined, each with its answer."""
    if not query.slots:
        yield query, copy
    for slot, word in copy.slots:
        yield replace(query, slots=(slot,)), replace(copy, slots=((slot, word),))
