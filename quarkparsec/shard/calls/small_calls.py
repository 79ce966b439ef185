"""The fast path for eth_call: runs small calls in the slave itself, without a sandbox.

A call is small if it has no overrides, stays within BUDGET_GAS, and needs from other shards only the accounts of its
sender and its target, and a few words. The accounts and the predicted words (`spread_ahead`) are fetched before it
starts. For any other remote word, it restarts. A call that turns out not to be small is aborted at once, and the
client's next calls of that function go straight to a sandbox.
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
from quarkparsec.shard.calls.execution import CallContext, block_of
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
"""The most calls in a small message. More calls amortize the cost of a sandbox, and use another core there."""

BLOCKS_MAX: Final = 4
"""The number of recent blocks whose decoded context and rules are cached."""

SERIES_LENGTH_MAX: Final = 64
"""The most messages that share one context.

Building it takes a third of a small call's time, but it keeps growing.
"""

_VIEW_KEYS: Final = HEAD_KEY, PLACE_KEY, OLDEST_KEY
"""The rows that determine how a reader interprets its database. If one changes, the context must be rebuilt."""

SKIPPED_CALLS: Final = 32
"""How many of a client's calls of a function go straight to a sandbox after one of them wasn't small."""

FUNCTIONS_MAX: Final = 1_024
"""The most functions for which skipped calls are counted."""

QUERIES_MAX: Final = 24
"""The most responses of other shards that one message may need. Four transfers of a spread token need fewer."""

Lent = dict[QueryRequest, Message]
"""The responses and errors that other shards have returned for one message, by request."""

BUDGET_GAS: Final = 100_000
"""The gas that a small call may use: about 40 cold words. The slowest code takes a few milliseconds for it."""

DEPTH_MAX: Final = 8
"""The deepest nesting of a small call. Each level takes space on the thread's stack."""

CODE_BYTES_MAX: Final = 24_576
"""The longest code that a small call runs, as in EIP-170. Scanning more for GAS would outlast the gas budget."""

SEARCHED_CODES_MAX: Final = 256
"""The number of codes for which `_may_read_gas` is cached: 6 MB."""

_PUSHES: Final = re.compile(
    b"|".join(rb"\x%02x.{%d}" % (0x5F + size, size) for size in range(1, 33)), re.DOTALL
)
_UNREACHABLE: Final = re.compile(rb"[\x00\x56\xf3\xfd\xfe][^\x5b]*")
"""Matches dead code, from STOP, JUMP, RETURN, REVERT or INVALID to the next JUMPDEST. Compilers put data there."""
_GAS_WITHOUT_CALL: Final = re.compile(rb"\x5a(?![\xf1\xf2\xf4\xfa])")


class OverBudget(QuarkparsecError):
    """Raised when a call isn't small, and needs a sandbox."""


def _budgeted_rules(block: BlockContext) -> Rules:
    """Return the EVM rules of `block`, modified to run calls on BUDGET_GAS or raise OverBudget.

    Gas bounds time and memory, so such a run needs no sandbox. Its result must be the same as with all the gas. Code
    can notice that it has less in two ways: a frame runs out of gas, or GAS reads it. Either raises OverBudget. GAS
    just before a call is harmless, because it only means "forward all gas".

    Creations, precompiles and other virtual machines raise OverBudget, too. Some load libraries on first use, or have
    a very slow fallback.
    """
    return rules_in(block)._replace(
        run_call=_run_call, run_watched_call=_run_native_call, run_creation=_reject_creation
    )


def _run_call(frame: Frame, precompile: Precompile | None, *, pays: bool) -> VMError | None:
    """Run `frame` with at most BUDGET_GAS, and give the withheld gas back afterwards. Raises OverBudget."""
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
    """Run a subcall of the native interpreter on the gas budget. Raises OverBudget, also if the call sends value."""
    if callee.msg.value:  # the native machine hasn't checked the caller's balance
        raise OverBudget
    return _run_call(callee, precompile, pays=opcode in (op.CALL, op.STATICCALL))


def _reject_creation(_: Frame) -> NoReturn:
    raise OverBudget


@lru_cache(maxsize=SEARCHED_CODES_MAX)
def _may_read_gas(code: bytes) -> bool:
    """Return whether `code` has a reachable GAS that isn't followed by a call, or isn't EVM bytecode."""
    if code and code[0] == RESERVED_BYTE:
        return True
    opcodes = _UNREACHABLE.sub(b"\x00", _PUSHES.sub(b"\x5f", code))
    return _GAS_WITHOUT_CALL.search(opcodes) is not None


class _NeedsRemoteRow(OverBudget):
    """Raised when a read needs `request` to be answered by another shard first."""

    def __init__(self, request: QueryRequest, *, is_account: bool) -> None:
        self.request: Final = request
        self.is_account: Final = is_account


class _Series(NamedTuple):
    """Consecutive messages on the same block and database. They share a context, as the calls of a batch do."""

    identity: object
    """What a message must match to continue the series: its environment, its shard and the `_VIEW_KEYS`."""
    context: CallContext
    length: int


class SmallCalls:
    """Runs the small calls of one slave."""

    def __init__(self, chain: ChainParameters) -> None:
        self._chain: Final = chain
        self._cache: Final = RowCache(chain.first_block)
        self._source: Final = _Source()
        self._block_and_rules: Final = lru_cache(BLOCKS_MAX)(self._build_block_and_rules)
        self._series: _Series | None = None
        self._skips: Final[Cache[tuple[str, bytes, bytes], int]] = Cache(FUNCTIONS_MAX)
        """By (client, contract, selector), how many more calls go straight to a sandbox."""

    def answer(
        self, snapshot: Reader, query: ReadOnlyCall, lent: Lent, out_of_time: Callable[[], bool]
    ) -> CallResponse | CallResponses | list[QueryRequest] | None:
        """Try to run `query` as a small call.

        Return its response; or requests whose responses the caller must add to `lent` before it tries again; or None
        if the query needs a sandbox.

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
            answer = self._attempt(self._continue_or_start_series(snapshot, query), query)
            if isinstance(answer, list) and len(lent) >= QUERIES_MAX:
                raise OverBudget
        except OverBudget:
            # A single timeout may only mean that the call waited for a core.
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
        """Run `query` once. Return its response, or the requests that other shards must answer. Raises OverBudget."""
        context, lent, check_time = series.context, self._source.lent, self._source.check_time
        answer: CallResponse | CallResponses | list[QueryRequest]
        try:
            answer = _prefetch_requests(context, query, lent) or run_calls(
                context, query, check_time
            )
        except _NeedsRemoteRow as missing:
            if missing.is_account:
                raise
            return [missing.request]
        if context.reader.has_missed_spread_word:
            learn_from_miss(context.reader, context.call, lambda: context, check_time)
            return answer
        is_cut_short = isinstance(answer, CallResponses) and None in answer.outcomes
        if not is_cut_short and series.length < SERIES_LENGTH_MAX:
            self._series = series
        return answer

    def _continue_or_start_series(self, snapshot: Reader, query: ReadOnlyCall) -> _Series:
        """Return the series for `query`: the previous one if block and database are the same, or else a new one.

        The queries of a series share one context. This clears `_series`; `_attempt` sets it if it can be reused.
        """
        identity = (
            query.environment,
            query.shard_id,
            query.shard_count,
            *map(snapshot.get, _VIEW_KEYS),
        )
        last, self._series = self._series, None
        if last is not None and last.identity == identity:
            last.context.call = decode_call(query.call).with_fee_cap(last.context.block.base_fee)
            return _Series(identity, last.context, last.length + 1)
        source, epoch = self._source, query.environment.epoch
        reader = StateReader(source, source.ask, self._cache, query.shard_count, epoch)
        block, rules = self._block_and_rules(query.environment)
        context = CallContext(self._chain, reader, query, block)
        context.rules = rules
        return _Series(identity, context, 1)

    def _build_block_and_rules(self, environment: BlockEnvironment) -> tuple[BlockContext, Rules]:
        block = block_of(self._chain, self._source, environment)
        return block, _budgeted_rules(block)


class _Source:
    """What the current call can read without blocking: its shard's snapshot, and other shards' responses so far."""

    snapshot: Reader
    call: ReadOnlyCall
    lent: Lent
    out_of_time: Callable[[], bool]

    def check_time(self) -> bool:
        """Raise OverBudget if the time limit has passed, and otherwise return False. A sandbox has a higher limit."""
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
        """Answer `query` from the snapshot or from `lent`. Raises _NeedsRemoteRow if it must be sent to its shard."""
        if isinstance(query, ReadChangedKeys) and query.shard_id == self.call.shard_id:
            lists = few_changed_lists(self.snapshot, query.after, query.until)
            return cast("Result", query.read(lists))
        request = request_for(query, self.call.shard_count)
        if request not in self.lent:
            raise _NeedsRemoteRow(request, is_account=isinstance(query, Lend) and not query.slots)
        return result_of(query, self.lent[request])


def _may_be_small(query: ReadOnlyCall) -> bool:
    """Return whether `query` meets the conditions for a small call that can be checked without running it."""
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


def _prefetch_requests(
    context: CallContext, query: ReadOnlyCall, lent: Lent
) -> list[QueryRequest]:
    """Load the senders, targets and predicted words of `query`. Return the remote requests that this still needs."""
    others = [call for call, _ in query.others or ()]
    load, requests = context.journal.entry, list[QueryRequest]()
    try:
        for call, _ in ((query.call, 0), *(query.others or ())):
            load(Recipient(call.sender))
            load(Recipient(call.to))
    except _NeedsRemoteRow as missing:
        requests.append(missing.request)
    reader, has_words = context.reader, False
    for request, answer in lent.items():
        if isinstance(asked := decode_query(request.query), ReadWords):
            reader.store_words(asked, words_of(asked, answer))
            has_words = True
    if has_words or not (keys := predicted_keys(reader, (context.call, *others))):
        return requests
    try:
        wanted = reader.spread_queries(keys)
    except _NeedsRemoteRow as missing:
        return requests or [missing.request]
    return requests + [request_for(words, query.shard_count) for words in wanted]
