"""An HTTP server that echoes, and clients that talk to it."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine
from contextlib import asynccontextmanager
from typing import Any

import aiohttp
import pytest

from cluster.gateway.port import http_connection, http_server
from cluster.gateway.port.http_server import Guard, HttpServer, ShowPage
from quarkparsec.jsonrpc.method import Client
from quarkparsec.jsonrpc.policy import AccessPolicy
from quarkparsec.types import ShardKey
from tests.cluster.free_port import free_port
from tests.cluster.steady_loop import run_steadily

JSON = {"Content-Type": "application/json"}

Handler = Callable[[bytes, Client], Awaitable[bytes]]


def shorten(monkeypatch: pytest.MonkeyPatch, limit: str, time_ms: int) -> None:
    monkeypatch.setattr(http_connection, limit, time_ms)
    monkeypatch.setattr(http_server, limit, time_ms, raising=False)


def plain(body: bytes) -> bytes:
    head = b"POST / HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
    return head + b"Content-Length: %d\r\n\r\n" % len(body) + body


async def talk(url: str, *pieces: bytes) -> bytes:
    """Send some bytes, and read until the server closes the connection."""
    reader, writer = await asyncio.open_connection("127.0.0.1", int(url.rpartition(":")[2]))
    for piece in pieces:
        writer.write(piece)
        await asyncio.sleep(0.001)
    heard = await reader.read()
    writer.close()
    return heard


async def echo(body: bytes, client: Client) -> bytes:
    return body


@asynccontextmanager
async def serving(
    answer: Handler = echo,
    policy: AccessPolicy | None = None,
    guard: Guard | None = None,
    at_key: Callable[[ShardKey], Handler] | None = None,
    connections_max: int = 100,
    show_page: ShowPage | None = None,
) -> AsyncIterator[str]:
    """The URL of a server with this `answer`."""
    server = HttpServer(
        answer, policy or AccessPolicy(), guard, at_key, connections_max, show_page
    )
    port = free_port()
    await server.start("127.0.0.1", port)
    try:
        yield f"http://127.0.0.1:{port}"
    finally:
        await server.stop()


async def post(url: str, body: Any, **headers: str) -> tuple[int, bytes]:
    async with (
        aiohttp.ClientSession() as client,
        client.post(url, data=body, headers={**JSON, **headers}) as response,
    ):
        return response.status, await response.read()


def run(scene: Callable[[], Coroutine[Any, Any, None]]) -> None:
    run_steadily(scene())
