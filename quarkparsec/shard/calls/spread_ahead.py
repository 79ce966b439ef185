"""Fetches the words of spread contracts before a call runs, from all their shards at once.

Those words are in many shards, and a call would wait for each in turn. Once a call has had to, it runs again to show
which slots other calls of its function will read (`runners.prediction`). A wallet makes too few calls to pay for
that, so all clients share the formulas. A wrong prediction changes no answer.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Final

from quarkparsec.errors import QuarkparsecError
from quarkparsec.runners.evm.world import OutOfTime
from quarkparsec.runners.prediction import Called
from quarkparsec.shard.calls.batch import explain
from quarkparsec.shard.calls.execution import Scene
from quarkparsec.shard.calls.state_reader import StateReader
from quarkparsec.types import SELECTOR_BYTES, Gas

EXPLAINED_GAS: Final = Gas(300_000)
"""Enough for a swap. Only the plain interpreter shows what a call hashes, and that is slow."""

EXPLAINED_BYTES_MAX: Final = 8_192
"""The data of a call in which formulas are looked for."""

WORDS_MAX: Final = 32
"""Words that are predicted for one call. With more, the passes of `scouting` cost little beside them."""

MISSES_MAX: Final = 16
"""Calls that a prediction fails before it is made anew. So a function without formulas is seldom explained."""


def predicted_keys(reader: StateReader, calls: Iterable[Called]) -> list[bytes]:
    """The words of spread contracts that these calls will probably read, by contract ‖ slot."""
    keys: list[bytes] = []
    for call in calls:
        if keys_of := reader.cache.spread_predictors.get(_function_of(call)):
            keys += keys_of(call)
    return keys


def learn_from_miss(
    reader: StateReader, call: Called, scene_of: Callable[[], Scene], is_late: Callable[[], bool]
) -> None:
    """Note that a call has waited for words of a spread contract, and explain it if that is due. Raises nothing."""
    cache, function = reader.cache, _function_of(call)
    misses = cache.spread_misses.get(function) or 0
    cache.spread_misses.put(function, (misses + 1) % MISSES_MAX)
    if misses or len(call.data) > EXPLAINED_BYTES_MAX:
        return
    with suppress(QuarkparsecError, OutOfTime):
        scene = scene_of()
        bounded = scene.call._replace(gas_limit=EXPLAINED_GAS)
        _, keys_of = explain(scene, bounded, is_late, WORDS_MAX)
        spread = tuple(scene.state.joined)
        cache.spread_predictors.put(
            function, lambda other: [key for key in keys_of(other) if key.startswith(spread)]
        )


def _function_of(call: Called) -> tuple[bytes, int]:
    """The length of the data tells the calls of a function with lists apart, such as Multicall3's."""
    return (call.to or b"") + call.data[:SELECTOR_BYTES], len(call.data)
