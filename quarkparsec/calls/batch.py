"""Answers a batch of simple calls.

Asking the slave for a storage word takes longer than most calls run. But the calls of a batch are often alike, such
as `balanceOf` for many holders. So the first call of each function shows which words the others will probably read
(`prediction`), and those are asked for together. That call is slow, so the sandbox keeps what it has shown for the
client's next batches, until one reads other words. A wrong prediction changes no answer.
"""

from __future__ import annotations

import contextlib
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Final

from quarkparsec.calls.cluster_state import AskShard, ClusterState
from quarkparsec.calls.execution import EVERYWHERE, block_of, view_of
from quarkparsec.calls.messages import ChainParameters
from quarkparsec.calls.remote_reader import RemoteReader
from quarkparsec.errors import Rejected
from quarkparsec.limits import (
    FAST_PATH_OUTPUT_BYTES_MAX,
    READ_AHEAD_CALLS_MIN,
    READ_AHEAD_WORDS_MAX,
)
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.runners.evm.call import CallResult, call, call_each
from quarkparsec.runners.evm.world import OutOfTime
from quarkparsec.runners.prediction import Predictor, predictor
from quarkparsec.state.journal import Journal
from quarkparsec.types import Epoch, Wei
from quarkparsec.wire.borrowing import is_slot
from quarkparsec.wire.queries import BatchCalls, Outputs

_SELECTOR_BYTES: Final = 4


def execute_quickly(
    chain: ChainParameters,
    reader: RemoteReader,
    ask: AskShard,
    query: BatchCalls,
    out_of_time: Callable[[], bool],
) -> Outputs:
    """Run calls until the time is over. Raises Elsewhere, Unavailable, PrunedHistory."""
    scene = _Scene(chain, reader, ask, query, out_of_time)
    outputs: list[bytes | None] = [None] * len(query.calls)
    with contextlib.suppress(OutOfTime, Rejected):
        for function, alike in _by_function(query).items():
            for index, result in zip(alike, scene.run(function, [*alike.values()]), strict=True):
                if result.error is None and len(result.output) <= FAST_PATH_OUTPUT_BYTES_MAX:
                    outputs[index] = result.output
    return Outputs(outputs)


def _by_function(query: BatchCalls) -> Mapping[bytes, dict[int, CallMessage]]:
    """The calls of each function of a contract, by their positions in the batch."""
    groups = defaultdict[bytes, dict[int, CallMessage]](dict)
    for index, (simple, key) in enumerate(query.calls):
        wanted = CallMessage(
            simple.sender, simple.to, simple.gas_limit, data=simple.data, frame_key=key
        )
        groups[simple.to + simple.data[:_SELECTOR_BYTES]][index] = wanted
    return groups


class _Scene:
    """The state and the block of a batch. Its calls share what they have read, because each one is undone."""

    def __init__(
        self,
        chain: ChainParameters,
        reader: RemoteReader,
        ask: AskShard,
        query: BatchCalls,
        out_of_time: Callable[[], bool],
    ) -> None:
        self._epoch: Final = Epoch(query.environment.epoch)
        self._client: Final = query.client
        self._reader: Final = reader
        self._state: Final = ClusterState(view_of(reader, query, self._epoch), self._epoch, ask)
        self._journal: Final = Journal(self._state, EVERYWHERE)
        # Gas is free for all of them. With one block, they share the interpreter's cache, too.
        self._block: Final = block_of(chain, reader, query.environment)._replace(base_fee=Wei(0))
        self._journal.history = self._block.history_contract()
        self._out_of_time: Final = out_of_time

    def run(self, function: bytes, alike: Sequence[CallMessage]) -> Iterator[CallResult]:
        """Run calls of one function. Raises OutOfTime, Rejected."""
        state, predictors = self._state, self._reader.known.predictors
        # It is only put back if it was right.
        keys_of = predictors.pop((self._client, function))
        if keys_of is None and len(alike) > READ_AHEAD_CALLS_MIN:
            result, keys_of = self._explain(alike[0])
            yield result
            alike = alike[1:]
        if keys_of is not None:
            keys = sorted({key for each in alike for key in keys_of(each)})
            state.words_here.update(self._reader.words(self._epoch, keys))
        missed_before = state.missed_count
        yield from call_each(self._journal, alike, self._block, self._out_of_time)
        if keys_of is not None and state.missed_count == missed_before:
            predictors.put((self._client, function), keys_of)

    def _explain(self, first: CallMessage) -> tuple[CallResult, Predictor]:
        """Run a call, and find the slots of similar ones from what it uses and hashes."""
        hashed = self._journal.hashed = {}
        result = call(self._journal, first, self._block, self._out_of_time)
        self._journal.hashed = None
        used = [key for key in sorted(result.accessed) if is_slot(key)]
        return result, predictor(first, used if len(used) <= READ_AHEAD_WORDS_MAX else (), hashed)
