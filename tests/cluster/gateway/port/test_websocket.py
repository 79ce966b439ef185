"""JSON-RPC over a real WebSocket."""

import asyncio
import contextlib
from collections.abc import Callable, Coroutine
from typing import Any

import aiohttp
import orjson
import pytest

from cluster.gateway.port import http_server, outbox
from cluster.limits import SOCKET_FREE_BYTES
from quarkparsec.jsonrpc.limits import RPC_BODY_BYTES_MAX, SUBSCRIPTIONS_PER_CONNECTION_MAX
from quarkparsec.jsonrpc.policy import AccessPolicy
from quarkparsec.jsonrpc.quotas import MemoryBudget
from quarkparsec.types import Address, Recipient, ShardKey
from tests.cluster.gateway.port.live_cluster import LiveCluster, calling, serving
from tests.cluster.steady_loop import run_steadily
from tests.patience import PATIENCE_S

PAGE = "https://wallet.example"
NONCE = "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA=="


def run(scene: Callable[[LiveCluster, str], Coroutine[Any, Any, None]]) -> None:
    async def serve() -> None:
        cluster = LiveCluster()
        policy = AccessPolicy(origins=frozenset({PAGE}))
        async with asyncio.timeout(60), serving(cluster, policy) as url:
            await scene(cluster, url)

    run_steadily(serve())


async def shake_hands(url: str, headers: str) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    """A plain connection that has asked for a WebSocket with these further headers."""
    reader, writer = await asyncio.open_connection("127.0.0.1", int(url.rpartition(":")[2]))
    upgrade = "Host: localhost\r\nConnection: Upgrade\r\nUpgrade: websocket"
    writer.write(f"GET / HTTP/1.1\r\n{upgrade}\r\n{headers}\r\n\r\n".encode())
    return reader, writer


def test_requests_and_batches_are_answered_as_over_http() -> None:
    async def scene(cluster: LiveCluster, url: str) -> None:
        calls = [
            {"jsonrpc": "2.0", "id": number, "method": method}
            for number, method in enumerate(("eth_chainId", "eth_blockNumber", "eth_nothing"))
        ]
        bodies = [orjson.dumps(each) for each in (*calls, calls, [], 5)] + [b"{", b""]
        async with aiohttp.ClientSession() as client, calling(url) as caller:
            for body in bodies:
                headers = {"Content-Type": "application/json"}
                async with client.post(url, data=body, headers=headers) as response:
                    expected = await response.read()
                for send in (caller.socket.send_bytes, lambda text: send_text(caller, text)):
                    await send(body)
                    assert (
                        await caller.socket.receive(timeout=PATIENCE_S)
                    ).data.encode() == expected

    async def send_text(caller: Any, text: bytes) -> None:
        await caller.socket.send_str(text.decode())

    run(scene)


def test_a_slow_request_does_not_hold_up_the_next_ones() -> None:
    async def scene(cluster: LiveCluster, url: str) -> None:
        may_end = asyncio.Event()
        address = cluster.address

        async def slow_address(recipient: Recipient) -> Address:
            await may_end.wait()
            return await address(recipient)

        cluster.address = slow_address  # type: ignore[method-assign]
        async with calling(url) as caller:
            await caller.send("qp_getAddress", "0x" + "11" * 20, request_id=1)
            await caller.send("eth_chainId", request_id=2)
            assert (await caller.hear())["id"] == 2
            may_end.set()
            assert (await caller.hear())["id"] == 1

    run(scene)


def test_a_request_that_takes_too_long_is_refused_by_its_id(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(http_server, "HTTP_RESPONSE_TIMEOUT_MS", 30)

    async def scene(cluster: LiveCluster, url: str) -> None:
        async def never(recipient: Recipient) -> Address:
            await asyncio.Event().wait()
            return Address(recipient, ShardKey(0))

        cluster.address = never  # type: ignore[method-assign]
        async with calling(url) as caller:
            await caller.send("qp_getAddress", "0x" + "11" * 20, request_id=7)
            error = {"code": -32002, "message": "request timed out"}
            assert await caller.hear() == {"jsonrpc": "2.0", "id": 7, "error": error}

    run(scene)


@pytest.mark.parametrize(
    ("path", "headers", "status"),
    [
        ("/", {}, None),
        ("/key/0000000a", {}, None),
        ("/", {"Origin": PAGE}, None),
        ("/", {"Origin": "https://evil.example"}, 403),
        ("/key/0000000a", {"Origin": "https://evil.example"}, 403),
        ("/", {"Host": "evil.example"}, 403),
        ("/explorer", {}, 404),
    ],
)
def test_a_socket_is_refused_like_a_request(
    path: str, headers: dict[str, str], status: int | None
) -> None:
    async def scene(cluster: LiveCluster, url: str) -> None:
        if status is None:
            async with calling(url + path, headers=headers) as caller:
                assert await caller.request("eth_chainId")
            return
        with pytest.raises(aiohttp.WSServerHandshakeError) as refusal:
            async with calling(url + path, headers=headers):
                pass
        assert refusal.value.status == status

    run(scene)


def test_a_message_that_is_too_large_closes_the_socket() -> None:
    async def scene(cluster: LiveCluster, url: str) -> None:
        async with calling(url) as caller:
            await caller.socket.send_bytes(b" " * (RPC_BODY_BYTES_MAX - 1))
            assert (await caller.hear())["error"]["code"] == -32700
        reader, writer = await shake_hands(url, f"Sec-WebSocket-Version: 13\r\n{NONCE}")
        await reader.readuntil(b"\r\n\r\n")
        # Only the last fragment exceeds the limit. A client that was still sending would see a reset instead.
        mask, size = bytes(4), RPC_BODY_BYTES_MAX - 1
        first = b"\x02\xff" + size.to_bytes(8, "big") + mask + b" " * size
        writer.write(first + b"\x80\x82" + mask + b"  ")
        closing = await reader.readexactly(4)
        assert (closing[0] & 0x0F, int.from_bytes(closing[2:])) == (aiohttp.WSMsgType.CLOSE, 1009)
        writer.close()

    run(scene)


def test_a_client_that_does_not_read_its_notifications_is_disconnected(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(outbox, "UNREAD_NOTIFICATION_BYTES_MAX", 100_000)

    async def scene(cluster: LiveCluster, url: str) -> None:
        async with calling(url) as reader, calling(url) as sleeper:
            await reader.request("eth_subscribe", "newHeads")
            for _ in range(SUBSCRIPTIONS_PER_CONNECTION_MAX):
                await sleeper.request("eth_subscribe", "newHeads")
            for _ in range(200):  # 40 MB for the sleeper
                cluster.seal({0: []})
                await reader.hear_notifications(1)
            heard = 0
            while (
                await sleeper.socket.receive(timeout=PATIENCE_S)
            ).type is aiohttp.WSMsgType.TEXT:
                heard += 1
            assert heard < 200 * SUBSCRIPTIONS_PER_CONNECTION_MAX
            assert await reader.request("eth_chainId")

    run(scene)


@pytest.mark.parametrize(
    ("headers", "status"),
    [
        ("Sec-WebSocket-Version: 13", b"400"),
        (f"Sec-WebSocket-Version: 99\r\n{NONCE}", b"400"),
        (f"Sec-WebSocket-Version: 13\r\n{NONCE}\r\nSec-WebSocket-Protocol: x", b"101"),
    ],
)
def test_odd_handshakes_are_not_logged(
    headers: str, status: bytes, caplog: pytest.LogCaptureFixture
) -> None:
    async def scene(cluster: LiveCluster, url: str) -> None:
        reader, writer = await shake_hands(url, headers)
        assert (await reader.readline()).split()[1] == status
        writer.close()

    run(scene)
    assert caplog.records == []


def test_a_large_message_takes_room_before_it_is_complete(monkeypatch: pytest.MonkeyPatch) -> None:
    room_bytes = 3 * SOCKET_FREE_BYTES
    room = MemoryBudget(room_bytes)
    monkeypatch.setattr(http_server, "MemoryBudget", lambda: room)

    async def scene(cluster: LiveCluster, url: str) -> None:
        async with calling(url) as caller:
            for _ in range(5):  # each gives its room back
                await caller.socket.send_bytes(b" " * (SOCKET_FREE_BYTES * 5 // 4))
                assert (await caller.hear())["error"]["code"] == -32700
            with contextlib.suppress(ConnectionError):
                await caller.socket.send_bytes(b" " * room_bytes)
            assert (await caller.socket.receive()).type != aiohttp.WSMsgType.TEXT

    run(scene)
    assert room.take("another", room_bytes // 2)
