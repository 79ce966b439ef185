"""A streamed answer reaches its client whole, is made only as the client reads, and never seems whole if it broke."""

import asyncio
from collections.abc import AsyncIterator
from random import Random
from typing import Any

import aiohttp
import pytest

from cluster.gateway.port import pacing
from cluster.gateway.port.outbox import Outbox
from cluster.gateway.port.pacing import BrokenStream, paced
from cluster.limits import HTTP_PIECE_BYTES
from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc import long_blocks
from quarkparsec.jsonrpc.policy import AccessPolicy
from quarkparsec.jsonrpc.quotas import MemoryBudget
from tests.cluster.gateway.port import live_cluster
from tests.cluster.gateway.port.echo_server import JSON, plain, run, serving, talk
from tests.jsonrpc.accounts import sign
from tests.jsonrpc.stub import Did
from tests.patience import PATIENCE_S

PIECES = [b"[", b"", b"1" * 700_000, b"]"]


async def pieces(*, breaks: bool = False) -> AsyncIterator[bytes]:
    for piece in PIECES:
        yield piece
    if breaks:
        raise Unavailable("shard 1 is away")


async def streaming(body: bytes, _: object) -> Any:
    return pieces(breaks=body == b"break")


@pytest.mark.usefixtures("either_reader")
@pytest.mark.parametrize("coding", ["identity", "gzip"])
def test_a_connection_carries_one_stream_after_the_other_until_one_breaks(coding: str) -> None:
    async def scene() -> None:
        headers = JSON | {"Accept-Encoding": coding}
        async with serving(streaming) as url, aiohttp.ClientSession(headers=headers) as client:
            for _ in range(3):
                async with client.post(url, data=b"1") as response:
                    assert response.headers["Transfer-Encoding"] == "chunked"
                    assert response.headers.get("Content-Encoding", "identity") == coding
                    assert await response.read() == b"".join(PIECES)
            with pytest.raises(aiohttp.ClientError):
                await (await client.post(url, data=b"break")).read()

    run(scene)


@pytest.mark.usefixtures("either_reader")
def test_a_stream_ends_with_one_last_chunk() -> None:
    async def scene() -> None:
        last = plain(b"1").replace(b"Host:", b"Connection: close\r\nHost:")
        async with serving(streaming) as url:
            heard = await talk(url, plain(b"1") + last)
        assert heard.count(b"]\r\n0\r\n\r\nHTTP/1.1 200 OK") == 1
        assert heard.endswith(b"]\r\n0\r\n\r\n")

    run(scene)


def test_without_chunks_the_end_of_the_connection_ends_a_stream() -> None:
    async def scene() -> None:
        request = plain(b"1").replace(b"HTTP/1.1", b"HTTP/1.0\r\nConnection: keep-alive")
        async with serving(streaming) as url:
            assert (await talk(url, request)).endswith(b"\r\n\r\n" + b"".join(PIECES))

    run(scene)


@pytest.mark.usefixtures("either_reader")
@pytest.mark.parametrize("header", [b"", b"Accept-Encoding: gzip\r\n"])
def test_a_stream_waits_for_a_client_that_does_not_read(
    monkeypatch: pytest.MonkeyPatch, header: bytes
) -> None:
    """If the kernel took megabytes, it would take no more for seconds, and a slow reader would be disconnected."""
    monkeypatch.setattr("cluster.gateway.port.http_connection.HTTP_PIECE_TIMEOUT_MS", 200)
    made, is_over = [], asyncio.Event()

    async def long_stream() -> AsyncIterator[bytes]:
        try:
            for number in range(200):
                made.append(number)
                yield Random(number).randbytes(HTTP_PIECE_BYTES)
        finally:
            is_over.set()

    async def answer(*_: object) -> Any:
        return long_stream()

    async def scene() -> None:
        async with serving(answer) as url, asyncio.timeout(PATIENCE_S):
            _, writer = await asyncio.open_connection("127.0.0.1", int(url.rpartition(":")[2]))
            writer.write(plain(b"1").replace(b"Host:", header + b"Host:"))
            await is_over.wait()
            writer.close()
        assert len(made) <= 8

    run(scene)


def test_a_websocket_gets_a_stream_as_one_message(monkeypatch: pytest.MonkeyPatch) -> None:
    async def scene() -> None:
        cluster = live_cluster.LiveCluster()
        cluster.seal({0: [Did(sign(nonce=each)) for each in range(5)]})
        request = {"jsonrpc": "2.0", "id": 1, "method": "eth_getBlockReceipts", "params": ["0x1"]}
        async with (
            live_cluster.serving(cluster, AccessPolicy()) as url,
            live_cluster.calling(url) as caller,
        ):
            answers = []
            for size_bytes in 10**8, 0, 0:
                monkeypatch.setattr(long_blocks, "RPC_RESPONSE_BYTES_MAX", size_bytes)
                await caller.socket.send_json(request)
                answers.append(await caller.socket.receive_json(timeout=PATIENCE_S))
        assert len(answers[0]["result"]) == 5
        assert answers[0] == answers[1] == answers[2]

    run(scene)


class Recording(asyncio.Transport):
    is_aborted = False

    def get_extra_info(self, name, default=None):
        return default

    def write(self, data: Any) -> None:
        assert not data[0] & 0x80, "the last frame of a message"

    def get_write_buffer_size(self) -> int:
        return 0

    def abort(self) -> None:
        self.is_aborted = True


def test_a_websocket_is_closed_if_its_stream_breaks() -> None:
    async def scene() -> None:
        transport = Recording()
        stream = paced(pieces(breaks=True), lambda _: True)
        await Outbox(transport, MemoryBudget(), "").respond(stream)
        assert transport.is_aborted

    run(scene)


def test_a_piece_waits_until_it_is_paid_for_but_not_for_ever(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async def scene() -> None:
        replies = [True, False, False, True, True]
        assert len([each async for each in paced(pieces(), lambda _: replies.pop(0))]) == 3
        assert not replies
        monkeypatch.setattr(pacing, "HTTP_RESPONSE_TIMEOUT_MS", 1)
        with pytest.raises(BrokenStream):
            await anext(paced(pieces(), lambda _: False))

    run(scene)
