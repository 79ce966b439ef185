"""Batched eth_call with storage prefetching: returns the output or the error of each call in a message.

A single call gets the full limits on time and output size. Calls that share a message share a short time limit and a
small response. A call that doesn't fit is *postponed*: the gateway sends it again, alone. So a long call doesn't
delay the others.

In a sandbox, requesting one storage word from the slave takes longer than most calls run. But the calls of a batch
are often similar, such as `balanceOf` for many holders. So the first call of each function is profiled to predict
which words the others will read (`runners.prediction`), and those are fetched together. Profiling is slow, so the
sandbox caches the predictor for the client's next batches, until a batch reads other words. A wrong prediction
changes no result.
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
from quarkparsec.shard.calls.execution import CallContext, timed_out, to_answer
from quarkparsec.shard.calls.state_reader import StateReader
from quarkparsec.types import RECIPIENT_BYTES, SELECTOR_BYTES
from quarkparsec.wire.borrowing import is_slot
from quarkparsec.wire.queries import CallResponse, CallResponses, ReadOnlyCall


def run_calls(
    context: CallContext, query: ReadOnlyCall, out_of_time: Callable[[], bool]
) -> CallResponse | CallResponses:
    """Run the calls of `query`, undoing each afterwards. Raises Rejected, Elsewhere, Unavailable, PrunedHistory."""
    first = context.call
    if query.others is None:
        try:
            (result,) = context.run((first,), out_of_time)
        except OutOfTime as error:
            raise timed_out(context.limits) from error
        return to_answer(context.journal, result)
    calls = [first] + [
        CallMessage(other.sender, other.to, other.gas_limit, data=other.data, frame_key=key)
        for other, key in query.others
    ]
    outcomes: list[bytes | CallResponse | None] = [None] * len(calls)
    free_bytes = SMALL_OUTPUT_BYTES_MAX * len(calls)
    with contextlib.suppress(OutOfTime, Rejected):
        for function, similar in _group_by_function(calls).items():
            results = _run_with_prefetch(
                context, query, function, [*similar.values()], out_of_time
            )
            for index, result in zip(similar, results, strict=True):
                free_bytes -= len(result.output)
                if free_bytes < 0:
                    return CallResponses(outcomes)
                outcomes[index] = (
                    result.output if result.error is None else to_answer(context.journal, result)
                )
    return CallResponses(outcomes)


def _group_by_function(calls: Sequence[CallMessage]) -> dict[bytes, dict[int, CallMessage]]:
    """Group `calls` by contract ‖ selector. Each group maps a position in the batch to its call."""
    groups = defaultdict[bytes, dict[int, CallMessage]](dict)
    for index, call in enumerate(calls):
        groups[(call.to or b"") + call.data[:SELECTOR_BYTES]][index] = call
    return groups


def _run_with_prefetch(
    context: CallContext,
    query: ReadOnlyCall,
    function: bytes,
    similar: Sequence[CallMessage],
    out_of_time: Callable[[], bool],
) -> Iterator[CallResult]:
    """Run the calls `similar` of one function, and yield their results.

    If the database is in another process, first fetch the words that they are predicted to read.
    """
    reader = context.reader
    if not reader.fetches_ahead:
        yield from context.run(similar, out_of_time)
        return
    predictors, name = reader.cache.predictors, (query.client, function)
    keys_of = predictors.get(name)
    if keys_of is None and len(similar) > READ_AHEAD_CALLS_MIN:
        predictors.put(name, _unpredictable)  # stays if profiling times out
        result, keys_of = profile_call(context, similar[0], out_of_time)
        predictors.put(name, keys_of)
        yield result
        similar = similar[1:]
    if keys_of is not None:
        _prefetch_words(reader, [key for call in similar for key in keys_of(call)])
    missed_before = reader.single_word_reads
    yield from context.run(similar, out_of_time)
    if keys_of is not _unpredictable and reader.single_word_reads > missed_before:
        predictors.pop(name)


def _prefetch_words(reader: StateReader, keys: list[bytes]) -> None:
    """Load the storage words `keys` (recipient ‖ slot) into `reader`, with bulk requests to their shards."""
    slots = defaultdict[Any, list[Any]](list)
    for key in keys:
        slots[key[:RECIPIENT_BYTES]].append(key[RECIPIENT_BYTES:])
    state = ClusterState(reader)
    # A wrong prediction may lead to an unreachable shard.
    with reader.deferring_reads(lambda _: True), contextlib.suppress(Unavailable):
        for recipient, account_slots in slots.items():
            account = state.account(recipient)
            if recipient in state.joined:
                reader.fetch_spread_words(
                    [recipient + slot for slot in dict.fromkeys(account_slots)]
                )
            elif account is not None and account.storage_root != EMPTY_TRIE_ROOT:
                reader.expect_words(recipient, account.shard_key, account_slots)


def _unpredictable(_: Called) -> list[bytes]:
    """Predict nothing. Cached for a function that reads too much, so that it isn't profiled again."""
    return []


def profile_call(
    context: CallContext,
    first: CallMessage,
    out_of_time: Callable[[], bool],
    words_max: int = READ_AHEAD_WORDS_MAX,
) -> tuple[CallResult, Predictor]:
    """Run the call `first`, and return its result and a predictor of the slots that similar calls read.

    The predictor is derived from the slots that the call accesses and the data that it hashes. It predicts nothing if
    the call accesses more than `words_max` slots.
    """
    hashed: dict[int, bytes] = {}
    (result,) = context.run((first,), out_of_time, hashed)
    used = [key for key in sorted(result.accessed) if is_slot(key)]
    return result, predictor(first, used, hashed) if len(used) <= words_max else _unpredictable
