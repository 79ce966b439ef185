"""Turns the bytes of a request body into the bytes of its answer.

All exceptions end here. Expected ones become errors with geth's messages. Any other becomes "internal error", and its
details go to the operator, never to the client.

A batch is answered in order, `RPC_BATCH_PARALLEL_MAX` members at a time. If a method can run many requests at once,
consecutive ones count as one member. So a sender's transactions reach the pool in order and in a single message.
Once the answers exceed `RPC_BATCH_RESPONSE_BYTES_MAX`, the remaining requests are refused without running.

Reads reach the read cache together only if the whole batch has one method. What the cache leaves unanswered runs
alone afterwards, and would fall behind a later request that changes the state.

The members of all batches of one network take turns, so a single request doesn't wait behind thousands.

The size of each answer is counted as soon as it is made. If the server has no room for it, the whole body gets no
answer, which leaves the room to requests that are nearly done.
"""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Awaitable, Callable, Coroutine, Mapping, Sequence
from itertools import chain, groupby
from operator import attrgetter
from typing import Any, Final, NamedTuple, Union, cast

from msgspec import Struct
from msgspec.structs import replace
from orjson import Fragment

from quarkparsec.errors import QuarkparsecError, Unavailable
from quarkparsec.jsonrpc.arguments.argument import read_arguments
from quarkparsec.jsonrpc.limits import (
    RPC_BATCH_MAX,
    RPC_BATCH_PARALLEL_MAX,
    RPC_BATCH_RESPONSE_BYTES_MAX,
    RPC_FREE_VALUES_MAX,
    RPC_PARSING_COST_MAX,
    RPC_RESPONSE_BYTES_MAX,
)
from quarkparsec.jsonrpc.method import Client, Method, RunMany
from quarkparsec.jsonrpc.named_blocks import named_blocks, until_named
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.protocol import (
    Id,
    Request,
    count_values,
    encode_batch,
    encode_error,
    encode_result,
    invalid_request,
    parse_body,
    read_request,
)
from quarkparsec.jsonrpc.rpc_error import (
    INTERNAL_ERROR,
    RESPONSE_TOO_LARGE,
    RpcError,
    as_rpc_error,
    method_not_found,
)

Answers = list[bytes | None]
"""The encoded answer to each of some requests; None for one of several that still has to run."""

Together = Callable[[Sequence[Coroutine[Any, Any, Answers]]], Awaitable[Sequence[Answers]]]
"""Runs coroutines concurrently and returns their results in order, like asyncio.gather."""

ReportFault = Callable[[str, Exception], None]
"""Called for every bug in the node, with the method's name and the exception."""

_SILENCE: Final = b""
"""The answer to a notification."""

_NULL: Final = Fragment(b"null")
"""The result null."""

_method_of: Final = attrgetter("method")
_arguments_of: Final = attrgetter("arguments")

_TOO_LARGE: Final = RpcError(RESPONSE_TOO_LARGE, "response too large")


class _Call(Struct, frozen=True):
    position: int
    """The request's place in the batch."""
    id: Id
    is_notification: bool
    method: Method
    arguments: list[Any]
    run_many: RunMany | None
    """The method's, unless that has left this call unanswered."""


class _Refusal(NamedTuple):
    position: int
    id: Id
    is_notification: bool
    error: RpcError
    method: None = None
    """No method runs for it."""


_Unit = Union[list[_Call], _Refusal]
"""A member of a batch: one or more calls of the same method, or a request that is refused without running."""


class RequestCounts:
    """What clients have asked for, and which errors they got. Methods that don't exist count as "unknown"."""

    def __init__(self) -> None:
        self.methods: Final = defaultdict[str, int](int)
        self.errors: Final = defaultdict[int, int](int)


class Service:
    """Answers requests with the methods of one node."""

    def __init__(
        self,
        node: Node,
        methods: Mapping[str, Method],
        *,
        together: Together,
        report_fault: ReportFault,
        counts: RequestCounts | None = None,
        obstacle: Callable[[str], RpcError | None] = lambda _: None,
    ) -> None:
        """`obstacle` says why the method of a name can't be used at present."""
        self._obstacle = obstacle
        self._counts = counts or RequestCounts()
        self._node = node
        self._methods = methods
        self._together = together
        self._report_fault = report_fault

    async def handle(self, body: bytes, client: Client) -> bytes:
        """Answer a body; b"" if it only has notifications. Raises Unavailable if there is no room for the answer."""
        try:
            if (values := count_values(body)) > RPC_FREE_VALUES_MAX:
                client.pay(min(values, RPC_PARSING_COST_MAX))
            message = parse_body(body)
        except RpcError as error:
            return self._encode_error(None, error)
        if type(message) is list:
            return await self._handle_batch(message, client)
        (request,) = self._prepare([message], client)
        if blocks := _named_by([request]):
            await until_named(self._node, client, blocks)
        (answer,) = await self._run(request if isinstance(request, _Refusal) else [request])
        client.add_bytes(len(answer or _SILENCE))
        check_budget(client)
        return answer or _SILENCE

    async def _handle_batch(self, messages: list[object], client: Client) -> bytes:
        if not messages:
            return self._encode_error(None, invalid_request("empty batch"))
        if len(messages) > RPC_BATCH_MAX:
            return self._encode_error(None, invalid_request("batch too large"))
        prepared = self._prepare(messages, client)
        if blocks := _named_by(prepared):
            await until_named(self._node, client, blocks)
        answers, spent_bytes = [_SILENCE] * len(prepared), 0
        waiting = deque(_units(prepared))
        while waiting:
            wave = [waiting.popleft() for _ in range(min(len(waiting), RPC_BATCH_PARALLEL_MAX))]
            if spent_bytes > RPC_BATCH_RESPONSE_BYTES_MAX:
                wave = [_too_large(call) for unit in wave for call in _members(unit)]
            results = await self._together([self._in_turn(unit, client) for unit in wave])
            check_budget(client)
            unanswered: list[_Unit] = []
            for request, answer in zip(chain(*map(_members, wave)), chain(*results), strict=True):
                if answer is None:
                    unanswered.append(_alone(request))
                else:
                    answers[request.position] = answer
                    spent_bytes += len(answer)
            waiting.extendleft(reversed(unanswered))
        heard = [answer for answer in answers if answer]
        return encode_batch(heard) if heard else _SILENCE

    def _prepare(self, messages: list[object], client: Client) -> list[_Call | _Refusal]:
        """Read requests and their arguments, and let the client pay for them."""
        prepared: list[_Call | _Refusal] = []
        for name, alike in groupby(map(read_request, messages), _method_of):
            start = len(prepared)
            if name is None:
                for position, invalid in enumerate(alike, start):
                    prepared.append(_Refusal(position, invalid.id, False, invalid_request()))
                continue
            requests = cast("list[Request]", list(alike))
            method = self._methods.get(name)
            self._counts.methods["unknown" if method is None else method.name] += len(requests)
            if error := (self._obstacle(name) if method else method_not_found(name)):
                for position, each in enumerate(requests, start):
                    prepared.append(_Refusal(position, each.id, each.is_notification, error))
            elif method is not None:
                prepared += _calls(method, requests, start, client)
        return prepared

    async def _in_turn(self, unit: _Unit, client: Client) -> Answers:
        """The answers to a unit's requests; none if there is no room for them."""
        async with client.batch_turn:
            answers = await self._run(unit)
            return answers if client.add_bytes(sum(map(len, filter(None, answers)))) else []

    async def _run(self, unit: _Unit) -> Answers:
        if isinstance(unit, _Refusal):
            return self._encode([unit], [unit.error])
        first = unit[0]
        try:
            outcomes: Sequence[object] = [None]
            if first.run_many is not None and len(unit) in first.method.many:
                outcomes = await first.run_many(self._node, [call.arguments for call in unit])
            if len(unit) == 1 and outcomes[0] is None:
                outcome = await first.method.run(self._node, *first.arguments)
                # Only from `run_many` does None mean that there is no answer yet.
                outcomes = [_NULL if outcome is None else outcome]
            return self._encode(unit, outcomes)
        except Exception as error:  # noqa: BLE001 no exception may get past this point
            return self._encode(unit, [error] * len(unit))

    def _encode(self, requests: Sequence[_Call | _Refusal], outcomes: Sequence[object]) -> Answers:
        """The answer to each request that has an outcome: a result, or an exception."""
        answers: Answers = []
        for request, outcome in zip(requests, outcomes, strict=True):
            error = self._expected(request, outcome) if isinstance(outcome, Exception) else None
            if outcome is None:
                answers.append(None)
            elif request.is_notification:
                answers.append(_SILENCE)
            elif error is not None:
                answers.append(self._encode_error(request.id, error))
            elif len(answer := encode_result(request.id, outcome)) > RPC_RESPONSE_BYTES_MAX:
                answers.append(self._encode_error(request.id, _TOO_LARGE))
            else:
                answers.append(answer)
        return answers

    def _expected(self, request: _Call | _Refusal, error: Exception) -> RpcError:
        """An exception as the error that the client gets."""
        if isinstance(request, _Refusal):
            return request.error
        told = (
            as_rpc_error(error, self._node.first_kept)
            if isinstance(error, QuarkparsecError)
            else None
        )
        if told is None:
            self._report_fault(request.method.name, error)
            return RpcError(INTERNAL_ERROR, "internal error")
        _drop_frames(error)
        return told

    def _encode_error(self, request_id: Id, error: RpcError) -> bytes:
        self._counts.errors[error.code] += 1
        return encode_error(request_id, error)


def _drop_frames(error: Exception) -> None:
    """An error that is kept as a value is in a cycle with its frames, which hold the whole request."""
    error.__traceback__ = error.__cause__ = error.__context__ = None


def _calls(
    method: Method, requests: Sequence[Request], start: int, client: Client
) -> list[_Call | _Refusal]:
    """Consecutive requests for one method, the first of which is at position `start`."""
    # A client that can't pay for all of them pays for as many as it can.
    is_paid = len(requests) > 1 and client.spend(method.cost * len(requests))
    is_long = start + len(requests) > RPC_BATCH_PARALLEL_MAX
    hurried = client._replace(may_wait=False) if is_long else client
    calls: list[_Call | _Refusal] = []
    for position, each in enumerate(requests, start):
        try:
            if not is_paid:
                client.pay(method.cost)
            arguments = read_arguments(method.arguments, each.params)
        except RpcError as error:
            _drop_frames(error)
            calls.append(_Refusal(position, each.id, each.is_notification, error))
            continue
        if method.sees_client:
            arguments.insert(0, client if position < RPC_BATCH_PARALLEL_MAX else hurried)
        calls.append(
            _Call(position, each.id, each.is_notification, method, arguments, method.run_many)
        )
    return calls


def _named_by(prepared: list[_Call | _Refusal]) -> list[int | bytes]:
    """The numbers and hashes of the blocks that some requests name."""
    blocks: list[int | bytes] = []
    for method, calls in groupby(prepared, _method_of):
        if method is not None:
            blocks += named_blocks(method, map(_arguments_of, calls))
    return blocks


def _units(prepared: list[_Call | _Refusal]) -> list[_Unit]:
    """Group consecutive requests whose method can run many at once. All others are units of their own."""
    units: list[_Unit] = []
    for method, group in groupby(prepared, _method_of):
        alike: list[Any] = list(group)
        if method is None:
            units += alike
            continue
        is_mixed = len(alike) < len(prepared)
        runs_alone = method.run_many is None or (method.has_fast_path and is_mixed)
        size = 1 if runs_alone else method.many[-1]
        units += [alike[start : start + size] for start in range(0, len(alike), size)]
    return units


def _alone(request: _Call | _Refusal) -> _Unit:
    return request if isinstance(request, _Refusal) else [replace(request, run_many=None)]


def check_budget(client: Client) -> None:
    """Raise Unavailable if there was no room for an answer. Then none of the body's answers are sent."""
    if not client.add_bytes(0):
        raise Unavailable("too many large answers at once, try again in a moment")


def _members(unit: _Unit) -> Sequence[_Call | _Refusal]:
    return [unit] if isinstance(unit, _Refusal) else unit


def _too_large(request: _Call | _Refusal) -> _Refusal:
    return _Refusal(request.position, request.id, request.is_notification, _TOO_LARGE)
