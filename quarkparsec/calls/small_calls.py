"""Answers small calls without a sandbox, in the process that has the database.

A call is small if it assumes nothing, stays within a budget of gas (`gas_budget`), and needs nothing of other shards
but the accounts of its sender and its target, and a few words. The accounts and the predicted words (`spread_ahead`)
are fetched before it begins. For any other word, it begins again. A call that isn't small is given up as soon as that
shows, and the client's next calls of that function aren't tried.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import lru_cache
from typing import Any, Final, NamedTuple, cast

from quarkparsec.calls.batch import run_calls
from quarkparsec.calls.execution import Scene, block_of
from quarkparsec.calls.gas_budget import OverBudget, on_budget
from quarkparsec.calls.messages import ChainParameters
from quarkparsec.calls.remote_reader import request_for, result_of, words_of
from quarkparsec.calls.row_cache import RowCache
from quarkparsec.calls.spread_ahead import learn_from_miss, predicted_keys
from quarkparsec.calls.state_reader import StateReader
from quarkparsec.interfaces.store import Reader
from quarkparsec.limits import SMALL_INPUT_BYTES_MAX
from quarkparsec.queries.accounts import Lend, ReadChangedKeys, ReadWords
from quarkparsec.queries.query import Query, Result
from quarkparsec.queries.shard import few_changed_lists
from quarkparsec.queries.table import decode_query
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.call_message import decode_call
from quarkparsec.runners.evm.rules import Rules
from quarkparsec.shard.blocks.rows import ROOT
from quarkparsec.state.tables import HEAD_KEY, OLDEST_KEY, PLACE_KEY
from quarkparsec.structures.cache import Cache
from quarkparsec.types import SELECTOR_BYTES, Recipient, ShardKey, shard_of
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.overrides import NO_OVERRIDES
from quarkparsec.wire.queries import (
    BlockEnvironment,
    CallResponse,
    CallResponses,
    QueryRequest,
    ReadOnlyCall,
)

CALLS_MAX: Final = 4
"""Calls in a message. More of them share the cost of a sandbox, and use another core there."""

BLOCKS_MAX: Final = 4
"""Blocks whose numbers and rules stay decoded."""

SERIES_LENGTH_MAX: Final = 64
"""Messages that share a scene. Making one takes a third of a small call's time, and it grows with each."""

_VIEW_KEYS: Final = HEAD_KEY, PLACE_KEY, OLDEST_KEY
"""The rows by which a reader has decided how to read its database."""

SKIPPED_CALLS: Final = 32
"""A client's calls of a function that aren't tried after one that wasn't small."""

FUNCTIONS_MAX: Final = 1_024
"""Functions for which such calls are counted."""

QUERIES_MAX: Final = 24
"""After so many answers of other shards, a message asks for no more. Four transfers of a spread token need fewer."""

Lent = dict[QueryRequest, Message]
"""The answers and errors of other shards."""


class _Lacking(OverBudget):
    """Another shard has to be asked."""

    def __init__(self, request: QueryRequest, *, is_account: bool) -> None:
        self.request: Final = request
        self.is_account: Final = is_account


class _Series(NamedTuple):
    """Messages in a row about one block and one database. They share a scene, as the calls of a batch do."""

    about: object
    scene: Scene
    length: int


class SmallCalls:
    """The small calls of one slave."""

    def __init__(self, chain: ChainParameters) -> None:
        self._chain: Final = chain
        self._cache: Final = RowCache(chain.first_block)
        self._source: Final = _Source()
        self._block_and_rules: Final = lru_cache(BLOCKS_MAX)(self._prepare)
        self._series: _Series | None = None
        self._skips: Final[Cache[tuple[str, bytes, bytes], int]] = Cache(FUNCTIONS_MAX)

    def answer(
        self, snapshot: Reader, query: ReadOnlyCall, lent: Lent, out_of_time: Callable[[], bool]
    ) -> CallResponse | CallResponses | list[QueryRequest] | None:
        """The answer, or requests whose answers have to be added to `lent` first, or None if a sandbox is needed.

        Raises Rejected, Elsewhere, Unavailable, PrunedHistory.
        """
        if not _may_be_small(query):
            return None
        function = query.client, query.call.to, query.call.data[:SELECTOR_BYTES]
        if skips := self._skips.get(function):
            self._skips.put(function, skips - 1)
            return None
        source = self._source
        source.snapshot, source.call = snapshot, query
        source.lent, source.out_of_time = lent, out_of_time
        try:
            answer = self._attempt(self._series_of(snapshot, query), query)
            if isinstance(answer, list) and len(lent) >= QUERIES_MAX:
                raise OverBudget
        except OverBudget:
            # One late call may only have waited for a core.
            self._skips.put(function, 0 if skips is None and out_of_time() else SKIPPED_CALLS)
            return None
        finally:
            del source.snapshot  # the database may be closed before the next call
        if skips is not None and not isinstance(answer, list):
            self._skips.pop(function)
        return answer

    def _attempt(
        self, series: _Series, query: ReadOnlyCall
    ) -> CallResponse | CallResponses | list[QueryRequest]:
        """The answer, or what other shards have to be asked first. Raises OverBudget."""
        scene, lent, check_time = series.scene, self._source.lent, self._source.check_time
        answer: CallResponse | CallResponses | list[QueryRequest]
        try:
            answer = _requests_ahead(scene, query, lent) or run_calls(scene, query, check_time)
        except _Lacking as lacking:
            if lacking.is_account:
                raise
            return [lacking.request]
        if scene.reader.has_missed_spread_word:
            learn_from_miss(scene.reader, scene.call, lambda: scene, check_time)
            return answer
        is_cut_short = isinstance(answer, CallResponses) and None in answer.outcomes
        if not is_cut_short and series.length < SERIES_LENGTH_MAX:
            self._series = series
        return answer

    def _series_of(self, snapshot: Reader, query: ReadOnlyCall) -> _Series:
        """The last series if this message continues it, or a new one. Only a message that ends in order keeps it."""
        about = (
            query.environment,
            query.shard_id,
            query.shard_count,
            *map(snapshot.get, _VIEW_KEYS),
        )
        last, self._series = self._series, None
        if last is not None and last.about == about:
            last.scene.call = decode_call(query.call).with_fee_cap(last.scene.block.base_fee)
            return _Series(about, last.scene, last.length + 1)
        source, epoch = self._source, query.environment.epoch
        reader = StateReader(source, source.ask, self._cache, query.shard_count, epoch)
        block, rules = self._block_and_rules(query.environment)
        scene = Scene(self._chain, reader, query, block)
        scene.rules = rules
        return _Series(about, scene, 1)

    def _prepare(self, environment: BlockEnvironment) -> tuple[BlockContext, Rules]:
        block = block_of(self._chain, self._source, environment)
        return block, on_budget(block)


class _Source:
    """What the present call can read without waiting: its shard's snapshot, and what others have lent for it."""

    snapshot: Reader
    call: ReadOnlyCall
    lent: Lent
    out_of_time: Callable[[], bool]

    def check_time(self) -> bool:
        """Raise OverBudget if the time is over. In a sandbox, the call has more."""
        if self.out_of_time():
            raise OverBudget
        return False

    def get(self, key: bytes) -> bytes | None:
        self.check_time()
        value = self.snapshot.get(key)
        if value is None and key.startswith(ROOT):  # only the master has old hashes
            raise OverBudget
        return value

    def scan(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        self.check_time()
        return self.snapshot.scan(start, stop)

    def ask(self, query: Query[Any, Result], /) -> Result:
        if isinstance(query, ReadChangedKeys) and query.shard_id == self.call.shard_id:
            lists = few_changed_lists(self.snapshot, query.after, query.until)
            return cast("Result", query.read(lists))
        request = request_for(query, self.call.shard_count)
        if request not in self.lent:
            raise _Lacking(request, is_account=isinstance(query, Lend) and not query.slots)
        return result_of(query, self.lent[request])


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


def _requests_ahead(scene: Scene, query: ReadOnlyCall, lent: Lent) -> list[QueryRequest]:
    """Load the senders, the targets and the predicted words. Returns what other shards have to be asked for that."""
    others = [call for call, _ in query.others or ()]
    load, requests = scene.journal.entry, list[QueryRequest]()
    try:
        for call, _ in ((query.call, 0), *(query.others or ())):
            load(Recipient(call.sender))
            load(Recipient(call.to))
    except _Lacking as lacking:
        requests.append(lacking.request)
    reader, has_words = scene.reader, False
    for request, answer in lent.items():
        if isinstance(asked := decode_query(request.query), ReadWords):
            reader.keep_words(asked, words_of(asked, answer))
            has_words = True
    if has_words or not (keys := predicted_keys(reader, (scene.call, *others))):
        return requests
    try:
        wanted = reader.spread_queries(keys)
    except _Lacking as lacking:
        return requests or [lacking.request]
    return requests + [request_for(words, query.shard_count) for words in wanted]
