"""JSON-RPC over HTTP: the socket, the limit on bodies, and the deadlines.

There is a deadline for the first request of a connection, for a request's body, for its answer, and for the client to
read each piece of the answer. If a client disconnects, the work on its request is cancelled. Other modules decide

- which requests are accepted (quarkparsec.jsonrpc.policy),
- which connection is closed when there are too many (quarkparsec.wire.seats),
- how much memory answers may take (quarkparsec.jsonrpc.quotas).
"""

from __future__ import annotations

import asyncio
import contextlib
import ctypes
import logging
from collections.abc import Awaitable, Callable, Iterator
from functools import partial
from typing import Final

from aiohttp import web
from aiohttp.http_exceptions import HttpProcessingError
from aiohttp.web_protocol import RequestHandler

from cluster.driver import now_ms
from cluster.gateway.news import News
from cluster.gateway.outbox import Outbox
from cluster.gateway.websocket import Conversation, new_socket
from cluster.limits import (
    CLIENTS_MAX,
    HTTP_ANSWER_TIMEOUT_MS,
    HTTP_BODY_TIMEOUT_MS,
    HTTP_CONNECTIONS_MAX,
    HTTP_KEEPALIVE_MS,
    HTTP_LINGER_MS,
    HTTP_PIECE_BYTES,
    HTTP_PIECE_TIMEOUT_MS,
    HTTP_SILENCE_TIMEOUT_MS,
)
from quarkparsec.cache import Cache
from quarkparsec.errors import InvalidInput, Unavailable
from quarkparsec.jsonrpc.key_node import parse_path
from quarkparsec.jsonrpc.limits import (
    RPC_BATCH_PARALLEL_MAX,
    RPC_BODY_BYTES_MAX,
    RPC_BUDGET_PER_SECOND,
)
from quarkparsec.jsonrpc.method import Client, Subscriber
from quarkparsec.jsonrpc.pages import Page
from quarkparsec.jsonrpc.policy import (
    Door,
    RequestHead,
    cors_headers,
    preflight_headers,
    refuse,
    refuse_socket,
)
from quarkparsec.jsonrpc.quotas import Allowance, AnswerBytes, AnswerRoom
from quarkparsec.types import ShardKey
from quarkparsec.wire.seats import Seats, network_of

log = logging.getLogger("http")

Answer = Callable[[bytes, Client], Awaitable[bytes]]
"""Answers the body of a client's request."""

AtKey = Callable[[ShardKey], Answer]
"""Returns the `Answer` for the URL of a shard key."""

Guard = Callable[[web.BaseRequest], str | None]
"""Returns why a request is refused in addition to the policy, or None if it is accepted."""

ShowPage = Callable[[str, str], Page]
"""Returns the page for a path and the Host header."""

_malloc_trim: Final = getattr(ctypes.CDLL(None), "malloc_trim", None)
"""Returns unused memory to the system, which takes milliseconds. After many large answers, glibc kept 90 of 160 MB.
Other C libraries don't have this function, and keep less."""


class HttpServer:
    """The server of one port. It must be created on a running event loop."""

    def __init__(
        self,
        answer: Answer,
        door: Door,
        guard: Guard | None = None,
        at_key: AtKey | None = None,
        connections_max: int = HTTP_CONNECTIONS_MAX,
        show_page: ShowPage | None = None,
        budget: int = RPC_BUDGET_PER_SECOND,
        news: News | None = None,
    ) -> None:
        """`budget`: what one client may spend each second; 0 is no limit.

        Without `show_page`, there are no pages, and without `news`, no WebSockets.
        """
        self._answer: Final = answer
        self._at_key: Final = at_key
        self._door: Final = door
        self._guard: Final = guard
        self._show_page: Final = show_page
        self._budget: Final = budget
        self._news: Final = news
        self._room: Final = AnswerRoom()
        self._networks: Final[Cache[str, _Network]] = Cache(CLIENTS_MAX)
        self._connections: Final = _Connections(self._handle, connections_max)
        self._runner: Final = web.ServerRunner(self._connections)

    async def start(self, host: str, port: int) -> None:
        """Listen. Raises Unavailable if the port isn't available."""
        log.addFilter(_is_our_fault)
        logging.getLogger("aiohttp.websocket").setLevel(logging.ERROR)  # it warns of odd clients
        await self._runner.setup()
        try:
            await web.TCPSite(self._runner, host, port).start()
        except OSError as error:
            raise Unavailable(f"can't listen on {host}:{port}: {error.strerror}") from error

    async def stop(self) -> None:
        """Close the port and all connections."""
        await self._runner.cleanup()

    async def _handle(self, request: web.BaseRequest) -> web.StreamResponse:
        self._connections.stop_silence_timer(request.protocol)
        if self._news is not None and request.headers.get("Upgrade", "").lower() == "websocket":
            return await self._converse(request, self._news)
        refusal = refuse(_head(request), self._door)
        if refusal is not None:
            return web.Response(status=refusal.status, text=refusal.words)
        if request.method == "OPTIONS":
            origin = request.headers.get("Origin")
            return web.Response(headers=preflight_headers(origin, self._door))
        if request.method != "POST":
            return self._page(request)
        if self._guard is not None and (words := self._guard(request)) is not None:
            return web.Response(status=401, text=words)
        try:
            answer_at = self._find(request.path)
        except InvalidInput as error:
            return web.Response(status=404, text=str(error))
        with self._holding(self._network(request)) as held:
            return await self._respond(request, answer_at, held)

    async def _respond(
        self, request: web.BaseRequest, answer_at: Answer, held: AnswerBytes
    ) -> web.StreamResponse:
        """Read a body, answer it, and send the answer. `held` counts the bytes of both."""
        try:
            async with asyncio.timeout(HTTP_BODY_TIMEOUT_MS / 1000):
                body = await _read(request, held)
            answer = await self._work(request, answer_at, body, held)
        except TimeoutError:
            return web.Response(status=503, text="request timed out")
        except Unavailable as error:
            return web.Response(status=503, text=str(error))
        except (web.HTTPBadRequest, web.HTTPRequestEntityTooLarge) as error:
            return web.Response(status=error.status, text=error.text)
        headers = cors_headers(request.headers.get("Origin"), self._door)
        return await _send(request, answer, headers)

    def _page(self, request: web.BaseRequest) -> web.Response:
        if self._show_page is None:
            return web.Response(status=405, text="method not allowed")
        status, text = self._show_page(request.path, request.headers.get("Host", ""))
        headers = cors_headers(request.headers.get("Origin"), self._door)
        return web.Response(status=status, text=text, headers=headers)

    async def _converse(self, request: web.BaseRequest, news: News) -> web.StreamResponse:
        """Open a WebSocket, and serve it until the client leaves."""
        headers = request.headers
        refusal = refuse_socket(headers.get("Host"), headers.get("Origin"), self._door)
        if refusal is not None:
            return web.Response(status=refusal.status, text=refusal.words)
        try:
            answer_at = self._find(request.path)
        except InvalidInput as error:
            return web.Response(status=404, text=str(error))
        socket, network = new_socket(), self._network(request)
        try:
            await socket.prepare(request)
        except ValueError:  # aiohttp expects ASCII in these headers
            return web.Response(status=400, text="malformed WebSocket handshake")
        if request.transport is not None:
            outbox = Outbox(request.transport, self._room, network.name)
            ask, hold = partial(self._work, request, answer_at), partial(self._holding, network)
            await Conversation(outbox, news, ask, hold).hold_with(socket)
        return socket

    async def _work(
        self,
        request: web.BaseRequest,
        answer_at: Answer,
        body: bytes,
        held: AnswerBytes,
        subscriber: Subscriber | None = None,
    ) -> bytes:
        """Answer a body. Raises TimeoutError, Unavailable."""
        network = self._network(request)
        client = Client(
            request.remote or "",
            network.pay,
            held.add,
            network.batch_turns,
            subscriber=subscriber,
        )
        with self._connections.working(request.protocol):
            async with asyncio.timeout(HTTP_ANSWER_TIMEOUT_MS / 1000):
                await network.until_paid()
                return await answer_at(body, client)

    @contextlib.contextmanager
    def _holding(self, network: _Network) -> Iterator[AnswerBytes]:
        """Count the bytes of a request and its answer while the context lasts."""
        try:
            with AnswerBytes(self._room, network.name, network.pay_bytes) as held:
                yield held
        finally:
            if self._room.was_cleared() and _malloc_trim is not None:
                _malloc_trim(0)

    def _find(self, path: str) -> Answer:
        """The `Answer` for a path. Raises InvalidInput if there is none."""
        key = parse_path(path)
        if key is None:
            return self._answer
        if self._at_key is None:
            raise InvalidInput("not found: this port only has the path /")
        return self._at_key(key)

    def _network(self, request: web.BaseRequest) -> _Network:
        name = network_of(request.remote or "")
        network = self._networks.get(name)
        if network is None:
            network = _Network(name, self._budget)
            self._networks.put(name, network)
        return network


class _Network:
    """The limits that all clients of one network share (quarkparsec.wire.seats defines a network)."""

    def __init__(self, name: str, budget: int) -> None:
        self.name: Final = name
        self.batch_turns: Final = asyncio.Semaphore(RPC_BATCH_PARALLEL_MAX)
        self._allowance: Final = Allowance(now_ms(), budget)

    def pay(self, cost: int) -> bool:
        return self._allowance.spend(cost, now_ms())

    async def until_paid(self) -> None:
        """Wait while the network has spent more than its budget."""
        if debt_ms := self._allowance.debt_ms(now_ms()):
            await asyncio.sleep(debt_ms / 1000)

    def pay_bytes(self, size_bytes: int) -> bool:
        return self._allowance.spend_bytes(size_bytes, now_ms())


class _Connections(web.Server):
    """The connections of one port. Their number is limited because the databases need file descriptors, too."""

    def __init__(
        self,
        handle: Callable[[web.BaseRequest], Awaitable[web.StreamResponse]],
        connections_max: int,
    ) -> None:
        super().__init__(
            handle,
            handler_cancellation=True,
            access_log=None,
            logger=log,
            auto_decompress=False,
            keepalive_timeout=HTTP_KEEPALIVE_MS / 1000,
            lingering_time=HTTP_LINGER_MS / 1000,
        )
        self._seats: Final[Seats[RequestHandler]] = Seats(connections_max)
        self._silent: Final[dict[RequestHandler, asyncio.TimerHandle]] = {}
        """Connections without a request so far, with the timers that close them."""

    def connection_made(self, handler: RequestHandler, transport: asyncio.Transport) -> None:
        super().connection_made(handler, transport)
        loop = asyncio.get_running_loop()
        self._silent[handler] = loop.call_later(HTTP_SILENCE_TIMEOUT_MS / 1000, transport.abort)
        address, *_ = transport.get_extra_info("peername") or ("",)
        leaving = self._seats.sit(handler, network_of(address), now_ms())
        if leaving is not None and leaving.transport is not None:
            leaving.transport.abort()

    def connection_lost(self, handler: RequestHandler, exc: BaseException | None = None) -> None:
        super().connection_lost(handler, exc)
        self._seats.leave(handler)
        self.stop_silence_timer(handler)

    def stop_silence_timer(self, handler: RequestHandler) -> None:
        """Stop the timer for the first request of a connection."""
        if (deadline := self._silent.pop(handler, None)) is not None:
            deadline.cancel()

    @contextlib.contextmanager
    def working(self, handler: RequestHandler) -> Iterator[None]:
        """Mark the connection as busy while the context lasts."""
        self._seats.begin_work(handler, now_ms())
        try:
            yield
        finally:
            self._seats.end_work(handler, now_ms())


async def _send(
    request: web.BaseRequest, answer: bytes, headers: dict[str, str]
) -> web.StreamResponse:
    """Send an answer piece by piece. A client that doesn't read is disconnected."""
    response = web.StreamResponse(headers=headers)
    response.content_type = "application/json"
    response.content_length = len(answer)
    pieces = memoryview(answer)
    with contextlib.suppress(ConnectionError):
        try:
            await response.prepare(request)
            for start in range(0, len(answer), HTTP_PIECE_BYTES):
                async with asyncio.timeout(HTTP_PIECE_TIMEOUT_MS / 1000):
                    await response.write(pieces[start : start + HTTP_PIECE_BYTES])
            async with asyncio.timeout(HTTP_PIECE_TIMEOUT_MS / 1000):
                await response.write_eof()
        except TimeoutError:
            if request.transport is not None:
                request.transport.abort()  # closing it would wait for the client
    return response


async def _read(request: web.BaseRequest, held: AnswerBytes) -> bytes:
    """Read the body up to its size limit. Raises Unavailable if there is no room for it."""
    body = bytearray()
    try:
        async for chunk in request.content.iter_any():
            body += chunk
            if len(body) > RPC_BODY_BYTES_MAX:
                raise web.HTTPRequestEntityTooLarge(RPC_BODY_BYTES_MAX, len(body))
            if not held.add(len(chunk)):
                raise Unavailable("too many large requests at once, try again in a moment")
    except web.RequestPayloadError as error:
        raise web.HTTPBadRequest(text="malformed body") from error
    return bytes(body)


def _is_our_fault(record: logging.LogRecord) -> bool:
    """Whether to log a message. Errors of clients aren't logged, because they could fill the disk."""
    error = record.exc_info[1] if record.exc_info else None
    return not isinstance(error, HttpProcessingError | ConnectionError)


def _head(request: web.BaseRequest) -> RequestHead:
    headers = request.headers
    return RequestHead(
        request.method,
        headers.get("Host"),
        headers.get("Content-Type"),
        headers.get("Content-Encoding"),
        request.content_length,
    )
