"""Prefetching for spread contracts: fetches their words from all shards in parallel, before a call runs.

Those words are in many shards, and a call would wait for each in turn. After a call has had to wait, it is run again
to profile which slots other calls of its function will read (`runners.prediction`). One wallet makes too few calls to
amortize that, so all clients share the predictors. A wrong prediction changes no result.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Final

from quarkparsec.errors import QuarkparsecError
from quarkparsec.runners.evm.world import OutOfTime
from quarkparsec.runners.prediction import Called
from quarkparsec.shard.calls.batch import profile_call
from quarkparsec.shard.calls.execution import CallContext
from quarkparsec.shard.calls.state_reader import StateReader
from quarkparsec.types import SELECTOR_BYTES, Gas

PROFILING_GAS: Final = Gas(300_000)
"""The gas limit of a profiling run: enough for a swap. It needs the plain interpreter, which is slow."""

PROFILED_BYTES_MAX: Final = 8_192
"""The longest call data for which a predictor is derived."""

WORDS_MAX: Final = 32
"""The most words that are predicted for one call. With more, reconnaissance passes cost little in comparison."""

MISSES_MAX: Final = 16
"""The misses after which a predictor is rebuilt. So a function that can't be predicted is seldom profiled."""


def predicted_keys(reader: StateReader, calls: Iterable[Called]) -> list[bytes]:
    """Return the words of spread contracts that `calls` will probably read, each as contract ‖ slot."""
    keys: list[bytes] = []
    for call in calls:
        if keys_of := reader.cache.spread_predictors.get(_function_of(call)):
            keys += keys_of(call)
    return keys


def learn_from_miss(
    reader: StateReader,
    call: Called,
    make_context: Callable[[], CallContext],
    is_late: Callable[[], bool],
) -> None:
    """Count that `call` had to wait for words of a spread contract, and rebuild its function's predictor if due.

    Errors of the profiling run are ignored.
    """
    cache, function = reader.cache, _function_of(call)
    misses = cache.spread_misses.get(function) or 0
    cache.spread_misses.put(function, (misses + 1) % MISSES_MAX)
    if misses or len(call.data) > PROFILED_BYTES_MAX:
        return
    with suppress(QuarkparsecError, OutOfTime):
        context = make_context()
        bounded = context.call._replace(gas_limit=PROFILING_GAS)
        _, keys_of = profile_call(context, bounded, is_late, WORDS_MAX)
        spread = tuple(context.state.joined)
        cache.spread_predictors.put(
            function, lambda other: [key for key in keys_of(other) if key.startswith(spread)]
        )


def _function_of(call: Called) -> tuple[bytes, int]:
    """Return the predictor key of `call`. The data's length separates calls with lists, such as Multicall3's."""
    return (call.to or b"") + call.data[:SELECTOR_BYTES], len(call.data)
