"""A port that stops finishes what it has begun, but doesn't wait for ever."""

import asyncio
from contextlib import closing

import pytest
from aiohttp import WSCloseCode

from cluster.gateway.port import http_server, websocket
from cluster.gateway.port.http_server import HttpServer
from cluster.gateway.port.publisher import Publisher
from quarkparsec.jsonrpc.method import Client
from quarkparsec.jsonrpc.policy import AccessPolicy
from tests.cluster.free_port import free_port
from tests.cluster.gateway.port.echo_server import plain, run, talk
from tests.cluster.gateway.port.live_cluster import LiveCluster, calling

LONG = b'"' + b"x" * 2**21 + b'"'

both_ways = pytest.mark.parametrize(
    "asked", [plain(b"1"), plain(b"1").replace(b"POST /", b"POST /?a")], ids=["plain", "aiohttp"]
)


@pytest.fixture(autouse=True)
def _no_hurry(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(http_server, "HTTP_DRAIN_MS", 10**9)
    monkeypatch.setattr(websocket, "SOCKET_DRAIN_MS", 10**9)


class SlowPort:
    """A server that answers when it may."""

    def __init__(self) -> None:
        self.begun, self.may_end = asyncio.Event(), asyncio.Event()
        self.server = HttpServer(self._answer, AccessPolicy(), publisher=Publisher(LiveCluster()))
        self.address = "127.0.0.1", free_port()
        self.url = f"http://127.0.0.1:{self.address[1]}"

    async def begin_to_stop(self) -> asyncio.Task[None]:
        """Stop during a request. Returns when an idle connection was closed."""
        await self.begun.wait()
        reader, writer = await asyncio.open_connection(*self.address)
        with closing(writer):
            writer.write(b"OPTIONS / HTTP/1.1\r\nHost: localhost\r\n\r\n")
            await reader.readuntil(b"\r\n\r\n")
            stopping = asyncio.create_task(self.server.stop())
            await reader.read()
        return stopping

    async def _answer(self, body: bytes, client: Client) -> bytes:
        self.begun.set()
        await self.may_end.wait()
        return LONG


async def started() -> SlowPort:
    port = SlowPort()
    await port.server.start(*port.address)
    return port


@both_ways
def test_a_running_request_is_answered_and_is_the_last_one(asked: bytes) -> None:
    async def scene() -> None:
        port = await started()
        client = asyncio.create_task(talk(port.url, asked * 2))
        stopping = await port.begin_to_stop()
        with pytest.raises(ConnectionRefusedError):
            await asyncio.open_connection(*port.address)
        port.may_end.set()
        head, _, body = (await client).partition(b"\r\n\r\n")
        assert b"Connection: close" in head
        assert body == LONG
        await stopping

    run(scene)


@both_ways
def test_a_request_that_never_ends_is_cut_off(
    asked: bytes, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(http_server, "HTTP_DRAIN_MS", 20)

    async def scene() -> None:
        port = await started()
        client = asyncio.create_task(talk(port.url, asked))
        await (await port.begin_to_stop())
        assert await client == b""

    run(scene)


@pytest.mark.parametrize("is_in_time", [True, False])
def test_a_websocket_closes_with_going_away_after_its_answers(
    is_in_time: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    if not is_in_time:
        monkeypatch.setattr(websocket, "SOCKET_DRAIN_MS", 20)

    async def scene() -> None:
        port = await started()
        async with calling(port.url) as busy, calling(port.url) as idle:
            await busy.send("eth_call")
            stopping = await port.begin_to_stop()
            assert (await idle.socket.receive()).data == WSCloseCode.GOING_AWAY
            if is_in_time:
                assert (await busy.request("eth_chainId"))["message"] == websocket.STOPPING
                port.may_end.set()
                assert (await busy.socket.receive()).data == LONG.decode()
            assert (await busy.socket.receive()).data == WSCloseCode.GOING_AWAY
            await stopping

    run(scene)
