"""A JSON-RPC client for plain HTTP that needs far less time than aiohttp for a request.

A wallet makes about eight small requests for each transaction. With aiohttp, one process couldn't make them as fast
as a node answers, so a load test would measure itself.
"""

import asyncio
import re
from collections import deque
from collections.abc import Iterator
from contextlib import closing, contextmanager
from typing import Any, Final, cast
from urllib.parse import urlsplit

from cluster.access.rpc_client import RpcClient
from quarkparsec.codec.json_text import USUAL_LIMITS, JsonPastLimit, check_size, read_json
from quarkparsec.errors import Unavailable

CONNECTIONS_MAX: Final = 900
"""The connections of a load test. A process may often open only 1,024 files, and a node limits connections, too."""

_LENGTH: Final = re.compile(rb"\r\ncontent-length: *(\d{1,15})", re.IGNORECASE)
_CHUNKED: Final = re.compile(rb"\r\ntransfer-encoding: *chunked", re.IGNORECASE)
_CLOSING: Final = re.compile(rb"^HTTP/1\.0|\r\nconnection: *close", re.IGNORECASE)
_PLAIN_URL: Final = re.compile(r"http://[\w.:\[\]-]+(/[!$-~]*)?", re.ASCII)
"""A URL without a login, and without characters that a request would have to escape."""


@contextmanager
def fastest_client(usual: RpcClient) -> Iterator[RpcClient]:
    """Provide a `PlainClient` for the server of `usual` if its URL allows one, and otherwise `usual` itself."""
    if _PLAIN_URL.fullmatch(usual.url):
        with closing(PlainClient(usual, CONNECTIONS_MAX)) as plain:
            yield plain
    else:
        yield usual


class PlainClient(RpcClient):
    """A client with a connection for each request in flight. It has no timeout, and follows no redirect."""

    def __init__(self, usual: RpcClient, connections_max: int) -> None:
        super().__init__(usual._session, usual.url)
        parts = urlsplit(usual.url)
        target = (parts.path or "/") + (f"?{parts.query}" if parts.query else "")
        self._address: Final = parts.hostname or "", parts.port or 80
        self._head: Final = (
            f"POST {target} HTTP/1.1\r\nHost: {parts.netloc}\r\nContent-Type: application/json\r\n"
        ).encode()
        self._in_flight: Final = asyncio.Semaphore(connections_max)
        self._idle: Final = deque[_Connection]()
        """The longest idle comes first, so that all processes behind a port get requests."""

    def close(self) -> None:
        """Close the connections that have no request in flight."""
        while self._idle:
            self._idle.pop().close()

    async def _post(self, body: bytes) -> Any:
        async with self._in_flight:
            return await self._post_now(body)

    async def _post_now(self, body: bytes) -> Any:
        connection = await self._take_connection()
        request = b"%bContent-Length: %d\r\n\r\n%b" % (self._head, len(body), body)
        try:
            return read_json(await connection.ask(request))
        except (OSError, JsonPastLimit) as error:
            raise Unavailable(f"{self.name}: {error}") from None
        except ValueError:
            raise Unavailable(f"{self.name} did not answer with JSON") from None
        finally:
            if connection.is_ready:
                self._idle.append(connection)
            else:
                connection.close()  # a late answer must not reach the next request

    async def _take_connection(self) -> _Connection:
        while self._idle:
            if (connection := self._idle.popleft()).is_ready:
                return connection
        loop = asyncio.get_running_loop()
        try:
            return (await loop.create_connection(_Connection, *self._address))[1]
        except OSError as error:
            raise Unavailable(f"cannot connect to {self.name}: {error}") from None


class _Connection(asyncio.Protocol):
    """An HTTP/1.1 connection with one request at a time."""

    def __init__(self) -> None:
        self.is_ready = True
        """Whether the connection is open, and its last request has got a whole response."""
        self._received = bytearray()
        self._answer: asyncio.Future[bytes] | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast("asyncio.Transport", transport)

    def ask(self, request: bytes) -> asyncio.Future[bytes]:
        """Send `request`, and return a future of the response's body. That raises OSError, ValueError."""
        self.is_ready = False
        self._received.clear()
        self._answer = asyncio.get_running_loop().create_future()
        self._transport.write(request)
        return self._answer

    def close(self) -> None:
        self.is_ready = False
        self._transport.abort()

    def data_received(self, data: bytes) -> None:
        self._received += data
        self._resolve(is_ended=False)

    def connection_lost(self, exc: Exception | None) -> None:
        self.is_ready = False
        self._resolve(is_ended=True)

    def _resolve(self, *, is_ended: bool) -> None:
        if self._answer is None or self._answer.done():
            self.close()  # nobody has asked for these bytes
            return
        try:
            check_size(len(self._received), USUAL_LIMITS)
            body = body_of(self._received, is_ended=is_ended)
        except (ValueError, JsonPastLimit) as error:
            self._answer.set_exception(error)
            return
        if body is not None:
            self._answer.set_result(body)
            head = self._received[: self._received.find(b"\r\n\r\n")]
            self.is_ready = not (is_ended or _CLOSING.search(head))
        elif is_ended:
            self._answer.set_exception(ConnectionError("the connection was closed"))


def body_of(response: bytes | bytearray, *, is_ended: bool) -> bytes | None:
    """Return the body of an HTTP `response`, or None if a part is missing. Raises ValueError.

    `is_ended`: whether the server has closed the connection, which ends a body that has no stated length.
    """
    end_of_head = response.find(b"\r\n\r\n")
    if end_of_head < 0:
        return None
    start = end_of_head + 4
    if length := _LENGTH.search(response, 0, end_of_head):
        end = start + int(length[1])
        return bytes(response[start:end]) if len(response) >= end else None
    if _CHUNKED.search(response, 0, end_of_head):
        return _joined_chunks(response, start) if response.endswith(b"\r\n\r\n") else None
    return bytes(response[start:]) if is_ended else None


def _joined_chunks(response: bytes | bytearray, start: int) -> bytes | None:
    chunks: list[bytes | bytearray] = []
    while (end_of_line := response.find(b"\r\n", start)) >= 0:
        size = int(response[start:end_of_line].partition(b";")[0], 16)
        if size <= 0:
            return b"".join(chunks)
        chunks.append(response[end_of_line + 2 : end_of_line + 2 + size])
        start = end_of_line + size + 4
    return None
