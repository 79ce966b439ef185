"""Answers small calls without a sandbox, in the process that has the database.

A call is small if it assumes nothing, stays within a budget of gas (`gas_budget`), and needs nothing of other shards
but the accounts of its sender and its target, and a few words. The accounts and the predicted words (`spread_ahead`)
are fetched before it begins. For any other word, it begins again. A call that isn't small is given up as soon as that
shows, and the client's next calls of that function aren't tried.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from functools import lru_cache
from typing import Any, Final, NamedTuple, NoReturn, cast

from quarkparsec.errors import QuarkparsecError
from quarkparsec.limits import SMALL_INPUT_BYTES_MAX
from quarkparsec.primitives.cache import Cache
from quarkparsec.primitives.store import Reader
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.call_message import decode_call
from quarkparsec.runners.evm.faults import OutOfGas, VMError
from quarkparsec.runners.evm.forks import rules_in
from quarkparsec.runners.evm.frame import Frame
from quarkparsec.runners.evm.instructions import opcodes as op
from quarkparsec.runners.evm.interpreter import run_call
from quarkparsec.runners.evm.rules import Precompile, Rules
from quarkparsec.shard.blocks.rows import ROOT
from quarkparsec.shard.calls.batch import run_calls
from quarkparsec.shard.calls.execution import Scene, block_of
from quarkparsec.shard.calls.messages import ChainParameters
from quarkparsec.shard.calls.remote_reader import request_for, result_of, words_of
from quarkparsec.shard.calls.row_cache import RowCache
from quarkparsec.shard.calls.spread_ahead import learn_from_miss, predicted_keys
from quarkparsec.shard.calls.state_reader import StateReader
from quarkparsec.shard.queries.accounts import Lend, ReadChangedKeys, ReadWords
from quarkparsec.shard.queries.query import Query, Result
from quarkparsec.shard.queries.shard import few_changed_lists
from quarkparsec.shard.queries.table import decode_query
from quarkparsec.state.account import RESERVED_BYTE
from quarkparsec.state.tables import HEAD_KEY, OLDEST_KEY, PLACE_KEY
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

BUDGET_GAS: Final = 100_000
"""Enough for about 40 cold words. The slowest code takes some milliseconds for it."""

DEPTH_MAX: Final = 8
"""Nested calls. Each takes room on the stack of the thread."""

CODE_BYTES_MAX: Final = 24_576
"""Ethereum's limit. Searching a longer code for GAS would take more time than the budget."""

SEARCHED_CODES_MAX: Final = 256
"""Codes of which it is remembered whether they read the gas: 6 MB."""

_PUSHES: Final = re.compile(
    b"|".join(rb"\x%02x.{%d}" % (0x5F + size, size) for size in range(1, 33)), re.DOTALL
)
_UNREACHABLE: Final = re.compile(rb"[\x00\x56\xf3\xfd\xfe][^\x5b]*")
"""From STOP, JUMP, RETURN, REVERT or INVALID to the next JUMPDEST. Compilers put texts and hashes there."""
_GAS_WITHOUT_CALL: Final = re.compile(rb"\x5a(?![\xf1\xf2\xf4\xfa])")


# Runs a call on a small budget of gas, with the result that it has with all its gas, or not at all.
#
# Gas bounds time and memory, so such a run needs no sandbox. Code can notice that it has less gas in two ways: a
# frame runs out of it, or GAS reads it. Either ends the run with OverBudget. GAS just before a call is harmless: it
# only says "all of it".
#
# Creations, precompiled contracts and other machines end the run, too. Some load libraries when they are first used,
# or are very slow on a fallback.


class OverBudget(QuarkparsecError):
    """A call needs a sandbox."""


def on_budget(block: BlockContext) -> Rules:
    """The rules of a block, for runs that may raise OverBudget."""
    return rules_in(block)._replace(
        run_call=_run_call, run_watched_call=_run_native_call, run_creation=_refuse
    )


def _run_call(frame: Frame, precompile: Precompile | None, *, pays: bool) -> VMError | None:
    code = frame.code
    if (
        precompile
        or frame.msg.depth > DEPTH_MAX
        or len(code) > CODE_BYTES_MAX
        or _may_read_gas(code)
    ):
        raise OverBudget
    withheld = max(frame.gas - BUDGET_GAS, 0)
    frame.gas -= withheld
    frame.floor = max(frame.floor - withheld, 0)
    fault = run_call(frame, None, pays=pays)
    if isinstance(fault, OutOfGas):
        raise OverBudget
    frame.gas += withheld
    return fault


def _run_native_call(
    opcode: int, _own: Recipient, _to: Recipient, callee: Frame, precompile: Precompile | None
) -> VMError | None:
    if callee.msg.value:  # the machine hasn't checked that the caller has it
        raise OverBudget
    return _run_call(callee, precompile, pays=opcode in (op.CALL, op.STATICCALL))


def _refuse(_: Frame) -> NoReturn:
    raise OverBudget


@lru_cache(maxsize=SEARCHED_CODES_MAX)
def _may_read_gas(code: bytes) -> bool:
    if code and code[0] == RESERVED_BYTE:
        return True
    opcodes = _UNREACHABLE.sub(b"\x00", _PUSHES.sub(b"\x5f", code))
    return _GAS_WITHOUT_CALL.search(opcodes) is not None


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
