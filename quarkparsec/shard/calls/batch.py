"""Answers the calls of a message, each with its output or with why it has failed.

A call that is alone has all its time and room. Calls that share a message share a short time and a small answer. What
doesn't fit is *postponed*: the gateway sends it again, alone. So a long call doesn't hold up the others.

In a sandbox, asking the slave for a storage word takes longer than most calls run. But the calls of a batch are often
alike, such as `balanceOf` for many holders. So the first call of each function shows which words the others will
probably read (`prediction`), and those are asked for together. That call is slow, so the sandbox keeps what it has
shown for the client's next batches, until one reads other words. A wrong prediction changes no answer.
"""

from __future__ import annotations

import contextlib
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.limits import READ_AHEAD_CALLS_MIN, READ_AHEAD_WORDS_MAX, SMALL_OUTPUT_BYTES_MAX
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.runners.evm.call import CallResult
from quarkparsec.runners.evm.world import OutOfTime
from quarkparsec.runners.prediction import Called, Predictor, predictor
from quarkparsec.shard.calls.cluster_state import ClusterState
from quarkparsec.shard.calls.execution import Scene, timed_out, to_answer
from quarkparsec.shard.calls.state_reader import StateReader
from quarkparsec.types import RECIPIENT_BYTES, SELECTOR_BYTES
from quarkparsec.wire.borrowing import is_slot
from quarkparsec.wire.queries import CallResponse, CallResponses, ReadOnlyCall


def run_calls(
    scene: Scene, query: ReadOnlyCall, out_of_time: Callable[[], bool]
) -> CallResponse | CallResponses:
    """Run the calls of a message, and undo each. Raises Rejected, Elsewhere, Unavailable, PrunedHistory."""
    first = scene.call
    if query.others is None:
        try:
            (result,) = scene.run((first,), out_of_time)
        except OutOfTime as error:
            raise timed_out(scene.limits) from error
        return to_answer(scene.journal, result)
    calls = [first] + [
        CallMessage(each.sender, each.to, each.gas_limit, data=each.data, frame_key=key)
        for each, key in query.others
    ]
    outcomes: list[bytes | CallResponse | None] = [None] * len(calls)
    room_bytes = SMALL_OUTPUT_BYTES_MAX * len(calls)
    with contextlib.suppress(OutOfTime, Rejected):
        for function, alike in _by_function(calls).items():
            results = _reading_ahead(scene, query, function, [*alike.values()], out_of_time)
            for index, result in zip(alike, results, strict=True):
                room_bytes -= len(result.output)
                if room_bytes < 0:
                    return CallResponses(outcomes)
                outcomes[index] = (
                    result.output if result.error is None else to_answer(scene.journal, result)
                )
    return CallResponses(outcomes)


def _by_function(calls: Sequence[CallMessage]) -> dict[bytes, dict[int, CallMessage]]:
    """The calls of each function of a contract, by their positions in the batch."""
    groups = defaultdict[bytes, dict[int, CallMessage]](dict)
    for index, each in enumerate(calls):
        groups[(each.to or b"") + each.data[:SELECTOR_BYTES]][index] = each
    return groups


def _reading_ahead(
    scene: Scene,
    query: ReadOnlyCall,
    function: bytes,
    alike: Sequence[CallMessage],
    out_of_time: Callable[[], bool],
) -> Iterator[CallResult]:
    """Run calls of one function. If the database is in another process, ask it for their words at once."""
    reader = scene.reader
    if not reader.fetches_ahead:
        yield from scene.run(alike, out_of_time)
        return
    predictors, name = reader.cache.predictors, (query.client, function)
    keys_of = predictors.get(name)
    if keys_of is None and len(alike) > READ_AHEAD_CALLS_MIN:
        predictors.put(name, _unpredictable)  # this stays if the slow call runs out of time
        result, keys_of = explain(scene, alike[0], out_of_time)
        predictors.put(name, keys_of)
        yield result
        alike = alike[1:]
    if keys_of is not None:
        _fetch_words(reader, [key for each in alike for key in keys_of(each)])
    missed_before = reader.single_words
    yield from scene.run(alike, out_of_time)
    if keys_of is not _unpredictable and reader.single_words > missed_before:
        predictors.pop(name)


def _fetch_words(reader: StateReader, keys: list[bytes]) -> None:
    """Read words, by recipient ‖ slot, as a trial, and fetch what that misses."""
    slots = defaultdict[Any, list[Any]](list)
    for key in keys:
        slots[key[:RECIPIENT_BYTES]].append(key[RECIPIENT_BYTES:])
    state = ClusterState(reader)
    # A wrong prediction may lead to a shard that is away.
    with reader.trial(lambda _: True), contextlib.suppress(Unavailable):
        for recipient, some in slots.items():
            account = state.account(recipient)
            if recipient in state.joined:
                reader.fetch_spread_words([recipient + slot for slot in dict.fromkeys(some)])
            elif account is not None and account.storage_root != EMPTY_TRIE_ROOT:
                reader.expect_words(recipient, account.shard_key, some)


def _unpredictable(_: Called) -> list[bytes]:
    """The predictor of a function that reads too much. Its calls aren't slowed down to explain it again."""
    return []


def explain(
    scene: Scene,
    first: CallMessage,
    out_of_time: Callable[[], bool],
    words_max: int = READ_AHEAD_WORDS_MAX,
) -> tuple[CallResult, Predictor]:
    """Run a call, and find the slots of similar ones from what it uses and hashes."""
    hashed: dict[int, bytes] = {}
    (result,) = scene.run((first,), out_of_time, hashed)
    used = [key for key in sorted(result.accessed) if is_slot(key)]
    return result, predictor(first, used, hashed) if len(used) <= words_max else _unpredictable
