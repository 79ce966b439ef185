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
from itertools import chain
from typing import Any, Final, NamedTuple, Union

from msgspec import Struct
from msgspec.structs import replace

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

_TOO_LARGE: Final = RpcError(RESPONSE_TOO_LARGE, "response too large")


class _Call(Struct, frozen=True):
    position: int
    """Its place in the batch."""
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
    ) -> None:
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
        request = self._prepare(0, message, client)
        (answer,) = await self._run(request if isinstance(request, _Refusal) else [request])
        client.add_bytes(len(answer or _SILENCE))
        check_budget(client)
        return answer or _SILENCE

    async def _handle_batch(self, messages: list[object], client: Client) -> bytes:
        if not messages:
            return self._encode_error(None, invalid_request("empty batch"))
        if len(messages) > RPC_BATCH_MAX:
            return self._encode_error(None, invalid_request("batch too large"))
        hurried = client._replace(may_wait=False)
        prepared = [
            self._prepare(
                position, message, client if position < RPC_BATCH_PARALLEL_MAX else hurried
            )
            for position, message in enumerate(messages)
        ]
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

    def _prepare(self, position: int, message: object, client: Client) -> _Call | _Refusal:
        request = read_request(message)
        if not isinstance(request, Request):
            return _Refusal(position, request.id, False, invalid_request())
        method = self._methods.get(request.method)
        self._counts.methods["unknown" if method is None else method.name] += 1
        try:
            if method is None:
                raise method_not_found(request.method)
            client.pay(method.cost)
            arguments = read_arguments(method.arguments, request.params)
        except RpcError as error:
            _drop_frames(error)
            return _Refusal(position, request.id, request.is_notification, error)
        if method.sees_client:
            arguments.insert(0, client)
        return _Call(
            position, request.id, request.is_notification, method, arguments, method.run_many
        )

    async def _in_turn(self, unit: _Unit, client: Client) -> Answers:
        """The answers to a unit's requests; none if there is no room for them."""
        async with client.batch_turn:
            answers = await self._run(unit)
            return answers if client.add_bytes(sum(map(len, filter(None, answers)))) else []

    async def _run(self, unit: _Unit) -> Answers:
        if isinstance(unit, _Refusal):
            return [self._encode(unit, unit.error)]
        first = unit[0]
        try:
            outcomes: Sequence[object] = [None]
            if first.run_many is not None and len(unit) in first.method.many:
                outcomes = await first.run_many(self._node, [call.arguments for call in unit])
            if len(unit) == 1 and outcomes[0] is None:
                outcome = await first.method.run(self._node, *first.arguments)
                return [self._encode(first, self._expected(unit, outcome))]
            return [
                None if outcome is None else self._encode(call, self._expected(unit, outcome))
                for call, outcome in zip(unit, outcomes, strict=True)
            ]
        except Exception as error:  # noqa: BLE001 no exception may get past this point
            return [self._encode(call, self._expected(unit, error)) for call in unit]

    def _expected(self, calls: list[_Call], outcome: object) -> object:
        """Return a result unchanged, and an exception as the error that the client gets."""
        if not isinstance(outcome, Exception):
            return outcome
        told = (
            as_rpc_error(outcome, self._node.first_kept)
            if isinstance(outcome, QuarkparsecError)
            else None
        )
        if told is None:
            self._report_fault(calls[0].method.name, outcome)
            return RpcError(INTERNAL_ERROR, "internal error")
        _drop_frames(outcome)
        return told

    def _encode(self, request: _Call | _Refusal, outcome: object) -> bytes:
        if request.is_notification:
            return _SILENCE
        if isinstance(outcome, RpcError):
            return self._encode_error(request.id, outcome)
        answer = encode_result(request.id, outcome)
        if len(answer) > RPC_RESPONSE_BYTES_MAX:
            return self._encode_error(request.id, _TOO_LARGE)
        return answer

    def _encode_error(self, request_id: Id, error: RpcError) -> bytes:
        self._counts.errors[error.code] += 1
        return encode_error(request_id, error)


def _drop_frames(error: Exception) -> None:
    """An error that is kept as a value is in a cycle with its frames, which hold the whole request."""
    error.__traceback__ = error.__cause__ = error.__context__ = None


def _units(prepared: list[_Call | _Refusal]) -> list[_Unit]:
    """Group consecutive requests whose method can run many at once. All others are units of their own."""
    units: list[_Unit] = []
    is_alike = len({isinstance(each, _Call) and each.method.name for each in prepared}) == 1
    for request in prepared:
        last = units[-1] if units else None
        if isinstance(request, _Refusal):
            units.append(request)
        elif isinstance(last, list) and _may_join(last, request, is_alike=is_alike):
            last.append(request)
        else:
            units.append([request])
    return units


def _may_join(calls: list[_Call], call: _Call, *, is_alike: bool) -> bool:
    method = call.method
    if method.has_fast_path and not is_alike:
        return False
    return (
        method is calls[0].method and method.run_many is not None and len(calls) + 1 in method.many
    )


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
