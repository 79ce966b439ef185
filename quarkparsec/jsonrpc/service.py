"""Turns the bytes of a request body into the bytes of its answer.

All exceptions end here. Expected ones become errors with geth's messages. Any other becomes "internal error", and its
details go to the operator, never to the client.

A batch is answered in order, `RPC_BATCH_PARALLEL_MAX` members at a time. If a method can run many requests at once
(eth_sendRawTransaction), consecutive requests count as one member. So a sender's transactions reach the pool in
order, and in a single message. Once the answers exceed `RPC_BATCH_RESPONSE_BYTES_MAX`, the remaining requests are
refused without running.

A request tries the fast path of its method first, if there is one (`fast_path`). If all requests of a batch have the
same method, they try it together.

The members of all batches of one network take turns, so a single request doesn't wait behind thousands.

The size of each answer is counted as soon as it is made. If the server has no room for it, the whole body gets no
answer, which leaves the room to requests that are nearly done.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Awaitable, Callable, Coroutine, Mapping, Sequence
from types import MappingProxyType
from typing import Any, Final, NamedTuple, Union

from msgspec import Struct
from msgspec.structs import replace

from quarkparsec.errors import QuarkparsecError, Unavailable
from quarkparsec.jsonrpc.arguments.argument import read_arguments
from quarkparsec.jsonrpc.fast_path import FastPath
from quarkparsec.jsonrpc.limits import (
    FAST_PATH_REQUESTS_MAX,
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

Together = Callable[[Sequence[Coroutine[Any, Any, list[bytes]]]], Awaitable[Sequence[list[bytes]]]]
"""Runs coroutines concurrently and returns their results in order, like asyncio.gather."""

ReportFault = Callable[[str, Exception], None]
"""Called for every bug in the node, with the method's name and the exception."""

_SILENCE: Final = b""
"""The answer to a notification."""

_TOO_LARGE: Final = RpcError(RESPONSE_TOO_LARGE, "response too large")


class _Call(Struct, frozen=True):
    id: Id
    is_notification: bool
    method: Method
    arguments: list[Any]
    fast_path: FastPath | None
    """None if there is none, or if it has been tried."""


class _Refusal(NamedTuple):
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
        fast_paths: Mapping[str, FastPath] = MappingProxyType({}),
        counts: RequestCounts | None = None,
    ) -> None:
        self._counts = counts or RequestCounts()
        self._fast_paths = fast_paths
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
        answer = await self._handle_one(self._prepare(message, client))
        client.add_bytes(len(answer))
        check_budget(client)
        return answer

    async def _handle_batch(self, messages: list[object], client: Client) -> bytes:
        if not messages:
            return self._encode_error(None, invalid_request("empty batch"))
        if len(messages) > RPC_BATCH_MAX:
            return self._encode_error(None, invalid_request("batch too large"))
        hurried = client._replace(may_wait=False)
        first, others = messages[:RPC_BATCH_PARALLEL_MAX], messages[RPC_BATCH_PARALLEL_MAX:]
        prepared = [self._prepare(message, client) for message in first]
        prepared += [self._prepare(message, hurried) for message in others]
        calls = [each for each in prepared if isinstance(each, _Call) and each.fast_path]
        if len(calls) == len(prepared) and len({each.fast_path for each in calls}) == 1:
            answers = await self._handle_alike(calls, client)
        else:
            answers = await self._handle_in_waves(_units(prepared), client)
        heard = [answer for answer in answers if answer]
        return encode_batch(heard) if heard else _SILENCE

    async def _handle_alike(self, calls: list[_Call], client: Client) -> list[bytes]:
        """Answer requests that have the same fast path. Those that it leaves out run as usual."""
        quick: list[bytes | None] = []
        for start in range(0, len(calls), FAST_PATH_REQUESTS_MAX):
            some = calls[start : start + FAST_PATH_REQUESTS_MAX]
            async with client.batch_turn:
                results = zip(some, await self._take_fast_path(some), strict=True)
            quick += [self._encode(call, result) if result else None for call, result in results]
            client.add_bytes(sum(map(len, filter(None, quick[start:]))))
            check_budget(client)
        left = (call for call, answer in zip(calls, quick, strict=True) if answer is None)
        units: list[_Unit] = [[replace(call, fast_path=None)] for call in left]
        spent_bytes = sum(map(len, filter(None, quick)))
        slow = iter(await self._handle_in_waves(units, client, spent_bytes))
        return [next(slow) if answer is None else answer for answer in quick]

    async def _take_fast_path(self, calls: list[_Call]) -> Sequence[str | None]:
        """The results of the fast path that some requests have; None for those whose method has to run."""
        if (fast_path := calls[0].fast_path) is not None:
            try:
                return await fast_path([call.arguments for call in calls])
            except Exception as error:  # noqa: BLE001 the method says what is wrong
                self._expected(calls, error)
        return [None] * len(calls)

    async def _handle_in_waves(
        self, units: list[_Unit], client: Client, spent_bytes: int = 0
    ) -> list[bytes]:
        answers: list[bytes] = []
        for start in range(0, len(units), RPC_BATCH_PARALLEL_MAX):
            wave = units[start : start + RPC_BATCH_PARALLEL_MAX]
            if spent_bytes + sum(map(len, answers)) > RPC_BATCH_RESPONSE_BYTES_MAX:
                wave = [_too_large(call) for unit in wave for call in _members(unit)]
            for some in await self._together([self._in_turn(unit, client) for unit in wave]):
                answers += some
            check_budget(client)
        return answers

    def _prepare(self, message: object, client: Client) -> _Call | _Refusal:
        request = read_request(message)
        if not isinstance(request, Request):
            return _Refusal(request.id, False, invalid_request())
        method = self._methods.get(request.method)
        self._counts.methods["unknown" if method is None else method.name] += 1
        try:
            if method is None:
                raise method_not_found(request.method)
            client.pay(method.cost)
            arguments = read_arguments(method.arguments, request.params)
        except RpcError as error:
            _drop_frames(error)
            return _Refusal(request.id, request.is_notification, error)
        if method.sees_client:
            arguments.insert(0, client)
        return _Call(
            request.id,
            request.is_notification,
            method,
            arguments,
            self._fast_paths.get(method.name),
        )

    async def _in_turn(self, unit: _Unit, client: Client) -> list[bytes]:
        """The answers to a unit's requests; none if there is no room for them."""
        async with client.batch_turn:
            if isinstance(unit, list) and len(unit) > 1 and (run_many := unit[0].method.run_many):
                answers = await self._handle_many(run_many, unit)
            else:
                answers = [await self._handle_one(each) for each in _members(unit)]
            return answers if client.add_bytes(sum(map(len, answers))) else []

    async def _handle_one(self, call: _Call | _Refusal) -> bytes:
        if isinstance(call, _Refusal):
            return self._encode(call, call.error)
        try:
            quick = call.fast_path and (await self._take_fast_path([call]))[0]
            outcome = quick or await call.method.run(self._node, *call.arguments)
            return self._encode(call, self._expected([call], outcome))
        except Exception as error:  # noqa: BLE001 no exception may get past this point
            return self._encode(call, self._expected([call], error))

    async def _handle_many(self, run_many: RunMany, calls: list[_Call]) -> list[bytes]:
        try:
            outcomes = await run_many(self._node, [call.arguments for call in calls])
            return [
                self._encode(call, self._expected(calls, outcome))
                for call, outcome in zip(calls, outcomes, strict=True)
            ]
        except Exception as error:  # noqa: BLE001 no exception may get past this point
            return [self._encode(call, self._expected(calls, error)) for call in calls]

    def _expected(self, calls: list[_Call], outcome: object) -> object:
        """Return a result unchanged, and an exception as the error that the client gets."""
        if not isinstance(outcome, Exception):
            return outcome
        told = as_rpc_error(outcome) if isinstance(outcome, QuarkparsecError) else None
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
    for request in prepared:
        last = units[-1] if units else None
        if isinstance(request, _Refusal):
            units.append(request)
        elif isinstance(last, list) and request.method.run_many and _same(last[0], request):
            last.append(request)
        else:
            units.append([request])
    return units


def check_budget(client: Client) -> None:
    """Raise Unavailable if there was no room for an answer. Then none of the body's answers are sent."""
    if not client.add_bytes(0):
        raise Unavailable("too many large answers at once, try again in a moment")


def _same(one: _Call, other: _Call) -> bool:
    return one.method is other.method


def _members(unit: _Unit) -> Sequence[_Call | _Refusal]:
    return [unit] if isinstance(unit, _Refusal) else unit


def _too_large(request: _Call | _Refusal) -> _Refusal:
    return _Refusal(request.id, request.is_notification, _TOO_LARGE)
