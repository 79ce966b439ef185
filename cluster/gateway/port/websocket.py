"""JSON-RPC over a WebSocket: requests run in parallel, and answers come as soon as they are ready.

Each message is answered like the body of an HTTP request, with the same rate limiter and memory budget.
In addition, the client can subscribe to notifications (cluster/gateway/port/publisher.py).

When the gateway stops, running requests are answered and new ones refused. Then the socket closes with 1001, "going
away". When its token expires or is withdrawn, all work ends at once, and it closes with 1008, "policy violation".
"""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import AbstractContextManager, ExitStack
from typing import Final

from aiohttp import WSCloseCode, WSMsgType, web

from cluster.gateway.port.outbox import Outbox
from cluster.gateway.port.publisher import Publisher
from cluster.limits import SOCKET_DRAIN_MS, SOCKET_FREE_BYTES, SOCKET_PARALLEL_MAX, SOCKET_PING_MS
from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.limits import RPC_BODY_BYTES_MAX, SMALL_RESPONSE_BYTES_MAX
from quarkparsec.jsonrpc.method import Subscriber
from quarkparsec.jsonrpc.protocol import encode_refusal
from quarkparsec.jsonrpc.pubsub.kinds import SubscriptionKind
from quarkparsec.jsonrpc.quotas import MemoryBudget, ResponseBytes
from quarkparsec.jsonrpc.rpc_error import UNAVAILABLE, RpcError
from quarkparsec.jsonrpc.streams import Reply

STOPPING: Final = "this gateway is stopping, connect again or use another one"

Respond = Callable[[bytes, ResponseBytes, Subscriber], Awaitable[Reply]]
"""Answers a message. Raises TimeoutError, Unavailable."""

Hold = Callable[[], AbstractContextManager[ResponseBytes]]
"""Counts the bytes of a message and its answer while the context lasts."""


def new_socket() -> web.WebSocketResponse[bool]:
    """Create a WebSocket that isn't open yet. Compression is off, because it takes more time than it saves here."""
    return web.WebSocketResponse(
        compress=False,
        heartbeat=SOCKET_PING_MS / 1000,
        max_msg_size=RPC_BODY_BYTES_MAX,
        decode_text=False,
    )


class Inbox:
    """Counts the bytes that a WebSocket has received, until their message is being answered.

    aiohttp collects a message before it shows any of it, and a client may never finish one.
    """

    def __init__(self, transport: asyncio.Transport, budget: MemoryBudget, network: str) -> None:
        self._transport: Final = transport
        self._budget: Final = budget
        self._network: Final = network
        self._size_bytes = 0
        self._held_bytes = 0
        self._is_closed = False

    def add(self, size_bytes: int) -> None:
        """Count `size_bytes` of received data. Disconnects the client if they exceed the memory budget."""
        self._size_bytes += size_bytes
        missing_bytes = self._size_bytes - SOCKET_FREE_BYTES - self._held_bytes
        if missing_bytes > 0:
            if not self._is_closed and self._budget.take(self._network, missing_bytes):
                self._held_bytes += missing_bytes
            else:
                self._transport.abort()

    def remove(self, size_bytes: int) -> None:
        """Release the bytes of a message of `size_bytes`, which is now being answered."""
        self._size_bytes -= size_bytes
        if self._size_bytes <= SMALL_RESPONSE_BYTES_MAX:
            # else pings and frame headers would add up
            self._size_bytes = 0
        freed_bytes = self._held_bytes - max(0, self._size_bytes - SOCKET_FREE_BYTES)
        if freed_bytes > 0:
            self._budget.give_back(self._network, freed_bytes)
            self._held_bytes -= freed_bytes

    def close(self) -> None:
        """Release all reserved memory, and reserve no more."""
        self._is_closed = True
        self.remove(self._size_bytes)


class SocketSession:
    """The requests and subscriptions of one client."""

    def __init__(
        self,
        inbox: Inbox,
        outbox: Outbox,
        publisher: Publisher,
        ask: Respond,
        hold: Hold,
        ending: asyncio.Event,
    ) -> None:
        """`ending` is set when the gateway stops."""
        self._ending: Final = ending
        self._inbox: Final = inbox
        self._outbox: Final = outbox
        self._publisher: Final = publisher
        self._ask: Final = ask
        self._hold: Final = hold
        self._limiter: Final = asyncio.Semaphore(SOCKET_PARALLEL_MAX)
        self._requests: Final[set[asyncio.Task[None]]] = set()

    async def serve(
        self,
        socket: web.WebSocketResponse[bool],
        until_invalid: Callable[[], Awaitable[str]] | None = None,
    ) -> None:
        """Answer all messages until the client leaves. Then its work and its subscriptions end.

        `until_invalid` waits until the client's token is no longer valid, and returns why.
        """
        closers = [asyncio.create_task(self._close_on_shutdown(socket))]
        if until_invalid is not None:
            closers.append(
                asyncio.create_task(self._close_on_invalid_token(socket, until_invalid))
            )
        try:
            async for message in socket:
                if message.type not in (WSMsgType.TEXT, WSMsgType.BINARY):
                    break
                await self._limiter.acquire()
                self._inbox.remove(len(message.data))
                request = asyncio.create_task(self._handle(message.data))
                self._requests.add(request)
                request.add_done_callback(self._answered)
        finally:
            for closer in closers:
                closer.cancel()
            self._cancel_work()
            self._inbox.close()
            self._outbox.close()

    async def _close_on_shutdown(self, socket: web.WebSocketResponse[bool]) -> None:
        """Wait until the gateway stops, let running requests finish for a while, and close `socket` with 1001."""
        await self._ending.wait()
        if self._requests:
            await asyncio.wait(self._requests, timeout=SOCKET_DRAIN_MS / 1000)
        self._cancel_work()
        await socket.close(code=WSCloseCode.GOING_AWAY, message=STOPPING.encode(), drain=False)

    async def _close_on_invalid_token(
        self, socket: web.WebSocketResponse[bool], until_invalid: Callable[[], Awaitable[str]]
    ) -> None:
        """Wait until the client's token is invalid, and close `socket` with 1008."""
        reason = await until_invalid()
        self._cancel_work()
        await socket.close(code=WSCloseCode.POLICY_VIOLATION, message=reason.encode(), drain=False)

    def _cancel_work(self) -> None:
        """Cancel the client's requests, and end its subscriptions."""
        for request in self._requests:
            request.cancel()
        self._publisher.leave(self._outbox)

    async def _handle(self, message: bytes) -> None:
        with self._hold() as held, ExitStack() as until_answered:
            subscriber = _Subscriber(self._outbox, self._publisher, until_answered)
            try:
                if self._ending.is_set():
                    raise Unavailable(STOPPING)
                if not held.add(len(message)):
                    raise Unavailable("too many large requests at once, try again in a moment")
                answer = await self._ask(message, held, subscriber)
            except TimeoutError:
                answer = encode_refusal(message, RpcError(UNAVAILABLE, "request timed out"))
            except Unavailable as error:
                answer = encode_refusal(message, RpcError(UNAVAILABLE, str(error)))
            if answer:
                await self._outbox.respond(answer)

    def _answered(self, request: asyncio.Task[None]) -> None:
        self._requests.discard(request)
        self._limiter.release()


class _Subscriber:
    """The `Subscriber` for one request. After a `subscribe`, notifications are held back until the answer is sent."""

    def __init__(self, outbox: Outbox, publisher: Publisher, until_answered: ExitStack) -> None:
        self._outbox: Final = outbox
        self._publisher: Final = publisher
        self._until_answered: Final = until_answered

    async def subscribe(self, subscription_id: str, kind: SubscriptionKind) -> None:
        self._until_answered.enter_context(self._outbox.holding_notifications())
        await self._publisher.subscribe(self._outbox, subscription_id, kind)

    def unsubscribe(self, subscription_id: str) -> bool:
        return self._publisher.unsubscribe(self._outbox, subscription_id)
