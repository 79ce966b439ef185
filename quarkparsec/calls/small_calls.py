"""Answers small calls without a sandbox, in the process that has the database.

A call is small if it assumes nothing, stays within a budget of gas (`gas_budget`), and needs nothing of other shards
but the accounts of its sender and its target. Those are fetched before it begins. Any other call is given up as soon
as that shows, and the client's next calls of that function aren't tried.

The calls at one block share a scene, and so what they have read.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any, Final

from quarkparsec.calls.batch import run_calls
from quarkparsec.calls.execution import Scene
from quarkparsec.calls.gas_budget import OverBudget, on_budget
from quarkparsec.calls.messages import ChainParameters
from quarkparsec.calls.remote_reader import request_for
from quarkparsec.interfaces.store import MemoryStore, Reader
from quarkparsec.limits import SMALL_INPUT_BYTES_MAX
from quarkparsec.queries.query import Query, Result
from quarkparsec.queries.table import read_response
from quarkparsec.shard.blocks.rows import ROOT
from quarkparsec.state.tables import CODE, HEAD_KEY, OLDEST_KEY, PLACE_KEY
from quarkparsec.structures.cache import Cache
from quarkparsec.types import SELECTOR_BYTES, Recipient, ShardKey, shard_of
from quarkparsec.wire.overrides import NO_OVERRIDES
from quarkparsec.wire.queries import CallResponse, CallResponses, QueryRequest, ReadOnlyCall

CALLS_MAX: Final = 4
"""Calls in a message. More of them share the cost of a sandbox, and use another core there."""

SCENES_MAX: Final = 16
"""Shards whose latest scene is kept."""

SCENE_BYTES_MAX: Final = 2**19
"""A scene begins anew when it has read so much."""

ROW_BYTES: Final = 512
"""About what a scene needs to keep an account or a word, besides its stored bytes."""

SCENE_RUNS_MAX: Final = 256
"""Messages after which a scene begins anew. It also keeps the words of empty storages, which aren't read."""

SKIPPED_CALLS: Final = 32
"""A client's calls of a function that aren't tried after one that wasn't small."""

FUNCTIONS_MAX: Final = 1_024
"""Functions for which such calls are counted."""

_NO_SNAPSHOT: Final[Reader] = MemoryStore()

Lent = dict[QueryRequest, bytes]
"""The encoded answers of other shards."""


class _Lacking(OverBudget):
    """Another shard has to be asked."""

    def __init__(self, request: QueryRequest) -> None:
        self.request: Final = request


class SmallCalls:
    """The small calls of one slave."""

    def __init__(self, chain: ChainParameters) -> None:
        self._chain: Final = chain
        self._kept: Final[Cache[int, tuple[Scene, _Source]]] = Cache(SCENES_MAX)
        self._skips: Final[Cache[tuple[str, bytes, bytes], int]] = Cache(FUNCTIONS_MAX)

    def answer(
        self, snapshot: Reader, query: ReadOnlyCall, lent: Lent, out_of_time: Callable[[], bool]
    ) -> CallResponse | CallResponses | QueryRequest | None:
        """The answer, or a request whose answer has to be added to `lent` first, or None if a sandbox is needed.

        Raises Rejected, Elsewhere, PrunedHistory.
        """
        if not _may_be_small(query):
            return None
        function = query.client, query.call.to, query.call.data[:SELECTOR_BYTES]
        if skips := self._skips.get(function):
            self._skips.put(function, skips - 1)
            return None
        scene, source = self._scene(snapshot, query)
        source.snapshot, source.lent, source.out_of_time = snapshot, lent, out_of_time
        source.runs += 1
        try:
            answer = _request_for_parties(scene, query) or run_calls(
                scene, query, source.check_time
            )
        except OverBudget:
            self._skips.put(function, SKIPPED_CALLS)
            return None
        finally:
            source.snapshot = _NO_SNAPSHOT  # the database may be closed before the next call
        if isinstance(answer, CallResponses) and None in answer.outcomes:  # a call was cut short
            return answer
        if source.read_bytes < SCENE_BYTES_MAX and source.runs < SCENE_RUNS_MAX:
            self._kept.put(query.shard_id, (scene, source))
        return answer

    def _scene(self, snapshot: Reader, query: ReadOnlyCall) -> tuple[Scene, _Source]:
        """The last scene if it still fits, or a new one. It is only kept again if its calls end in order."""
        get = snapshot.get
        version = (
            query.environment,
            query.shard_count,
            get(HEAD_KEY),
            get(PLACE_KEY),
            get(OLDEST_KEY),
        )
        kept = self._kept.pop(query.shard_id)
        if kept is not None and kept[1].version == version:
            return kept
        source = _Source(snapshot, query.shard_count, version)
        scene = Scene(self._chain, source, source.ask, query)
        scene.rules = on_budget(scene.block)
        return scene, source


class _Source:
    """What a kept scene reads from: the snapshot of the present call, and what other shards have lent for it."""

    def __init__(self, snapshot: Reader, shard_count: int, version: object) -> None:
        self.version: Final = version
        """Everything that the scene has assumed about its block and its database."""
        self.snapshot = snapshot
        self.lent: Lent = {}
        self.out_of_time: Callable[[], bool] = lambda: False
        self.read_bytes = self.runs = 0
        self._shard_count: Final = shard_count
        self._codes: Final[dict[bytes, bytes]] = {}
        """A journal keeps accounts and words, but reads codes again for each call."""

    def check_time(self) -> bool:
        """Raise OverBudget if the time is over. In a sandbox, the call has more."""
        if self.out_of_time():
            raise OverBudget
        return False

    def get(self, key: bytes) -> bytes | None:
        if key in self._codes:
            return self._codes[key]
        self.check_time()
        value = self.snapshot.get(key)
        if value is None and key.startswith(ROOT):  # only the master has old hashes
            raise OverBudget
        self.read_bytes += ROW_BYTES + len(value or b"")
        if value and key.startswith(CODE):
            self._codes[key] = value
        return value

    def scan(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        self.check_time()
        self.read_bytes += ROW_BYTES
        return self.snapshot.scan(start, stop)

    def ask(self, query: Query[Any, Result], /) -> Result:
        request = request_for(query, self._shard_count)
        if request not in self.lent:
            raise _Lacking(request)
        self.read_bytes += len(self.lent[request])
        return read_response(query, self.lent[request])


def _may_be_small(query: ReadOnlyCall) -> bool:
    call = query.call
    return (
        bool(call.to)
        and len(call.data) <= SMALL_INPUT_BYTES_MAX
        and call.key is None
        and shard_of(ShardKey(call.frame_key), query.shard_count) == query.shard_id
        and not (call.access_list or call.authorizations)
        and len(query.others or ()) < CALLS_MAX
        and query.overrides == NO_OVERRIDES
    )


def _request_for_parties(scene: Scene, query: ReadOnlyCall) -> QueryRequest | None:
    """Load the senders and the targets. Returns what another shard has to be asked for that, if anything."""
    load = scene.journal.entry
    try:
        for call, _ in ((query.call, 0), *(query.others or ())):
            load(Recipient(call.sender))
            load(Recipient(call.to))
    except _Lacking as lacking:
        return lacking.request
    return None
