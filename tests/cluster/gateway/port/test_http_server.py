"""One port over a real socket: bodies, deadlines, budgets, and the guard."""

import asyncio
import io
import json
import re
import time
from collections.abc import AsyncIterator

import aiohttp
import pytest
from aiohttp import web

from cluster.gateway.port.http_server import HttpServer
from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.limits import (
    RPC_BODY_BYTES_MAX,
    RPC_BUDGET_PER_SECOND,
    RPC_RESPONSE_BYTES_MAX,
)
from quarkparsec.jsonrpc.method import Client, Cost
from quarkparsec.jsonrpc.pages import Page
from quarkparsec.jsonrpc.policy import AccessPolicy
from quarkparsec.types import ShardKey
from tests.cluster.gateway.port.echo_server import (
    JSON,
    Handler,
    echo,
    plain,
    post,
    run,
    serving,
    shorten,
    talk,
)

pytestmark = pytest.mark.usefixtures("either_reader")

PAGE = "https://wallet.example"


def test_a_body_of_the_largest_size_is_answered() -> None:
    async def scene() -> None:
        async with serving() as url:
            body = b"x" * RPC_BODY_BYTES_MAX
            assert await post(url, io.BytesIO(body)) == (200, body)

    run(scene)


def test_a_body_without_a_length_is_read_up_to_the_limit() -> None:
    async def pieces(count: int) -> AsyncIterator[bytes]:
        for _ in range(count):
            yield b"x" * 2**16

    async def scene() -> None:
        async with serving() as url:
            fits = RPC_BODY_BYTES_MAX // 2**16
            assert (await post(url, pieces(fits)))[0] == 200
            assert (await post(url, pieces(fits + 1)))[0] == 413

    run(scene)


def test_a_path_is_that_of_the_cluster_or_of_a_key_or_not_found() -> None:
    def at_key(key: ShardKey) -> Handler:
        async def name(body: bytes, client: Client) -> bytes:
            return b"key %d" % key

        return name

    async def scene() -> None:
        async with serving(at_key=at_key) as url:
            assert await post(url, b"body") == (200, b"body")
            assert await post(url + "/key/000000ff?x=/", b"body") == (200, b"key 255")
            for path in ("/key/zz", "/key/123456789", "/key/", "/explorer"):
                status, words = await post(url + path, b"body")
                assert (status, words[:10]) == (404, b"not found:")
        async with serving() as url:
            status, words = await post(url + "/key/000000ff", b"body")
            assert (status, words[:10]) == (404, b"not found:")

    run(scene)


def test_a_client_has_a_network_address() -> None:
    async def whom(body: bytes, client: Client) -> bytes:
        return client.network_address.encode()

    async def scene() -> None:
        async with serving(whom) as url:
            assert await post(url, b"") == (200, b"127.0.0.1")

    run(scene)


def timeout_of(request_id):
    return {
        "jsonrpc": "2.0",
        "id": request_id,
        "error": {"code": -32002, "message": "request timed out"},
    }


def test_an_answer_that_takes_too_long_times_out(monkeypatch: pytest.MonkeyPatch) -> None:
    shorten(monkeypatch, "HTTP_RESPONSE_TIMEOUT_MS", 30)

    async def never(body: bytes, client: Client) -> bytes:
        await asyncio.Event().wait()
        return body

    async def scene() -> None:
        async with serving(never) as url:
            for padding in (b"", 100_000 * b" "):  # large bodies take another way
                status, answer = await post(url, b'[{"id":7},{"id":"a"}]' + padding)
                assert (status, json.loads(answer)) == (503, [timeout_of(7), timeout_of("a")])

    run(scene)


def test_a_body_that_takes_too_long_times_out(monkeypatch: pytest.MonkeyPatch) -> None:
    shorten(monkeypatch, "HTTP_BODY_TIMEOUT_MS", 30)

    async def slow_body() -> AsyncIterator[bytes]:
        yield b"{"
        await asyncio.sleep(0.2)
        yield b"}"

    async def scene() -> None:
        async with serving() as url:
            status, answer = await post(url, slow_body())
            assert (status, json.loads(answer)) == (503, timeout_of(None))

    run(scene)


@pytest.mark.slow
def test_a_client_has_one_budget_for_all_its_connections() -> None:
    async def spending(body: bytes, client: Client) -> bytes:
        affordable = 0
        while client.spend(Cost.EXECUTION):
            affordable += 1
        return b"%d" % affordable

    async def scene() -> None:
        async with serving(spending) as url:
            started = time.monotonic()
            first, second = [int((await post(url, b"{}"))[1]) for _ in range(2)]
            assert first >= 4 * RPC_BUDGET_PER_SECOND // Cost.EXECUTION
            assert second < first
            assert time.monotonic() - started > 1, "the second one waits until the debt is paid"

    run(scene)


def test_pages_are_for_those_who_may_use_the_port() -> None:
    def show(path: str, host: str) -> Page:
        return Page(503, f"{host}{path}")

    async def scene() -> None:
        async with serving(show_page=show) as url, aiohttp.ClientSession() as client:
            async with client.get(f"{url}/health") as response:
                assert response.status == 503
                assert f"http://{await response.text()}" == f"{url}/health"
            async with client.get(url, headers={"Host": "evil.example"}) as response:
                assert response.status == 403
        async with (
            serving() as url,
            aiohttp.ClientSession() as client,
            client.get(url) as response,
        ):
            assert response.status == 405

    run(scene)


def test_only_listed_origins_may_read_an_answer() -> None:
    async def scene() -> None:
        policy = AccessPolicy(origins=frozenset({PAGE}))
        async with serving(policy=policy) as url, aiohttp.ClientSession() as client:
            for origin, granted in ((PAGE, PAGE), ("https://evil.example", None)):
                for ask in (client.post, client.options):
                    async with ask(url, data=b"{}", headers={**JSON, "Origin": origin}) as reply:
                        assert reply.status == 200
                        assert reply.headers.get("Access-Control-Allow-Origin") == granted

    run(scene)


def test_a_request_that_the_guard_refuses_is_not_answered() -> None:
    heard: list[bytes] = []

    async def listen(body: bytes, client: Client) -> bytes:
        heard.append(body)
        return body

    def guard(request: web.BaseRequest) -> str | None:
        return None if request.headers.get("Authorization") == "yes" else "no token"

    async def scene() -> None:
        async with serving(listen, guard=guard) as url:
            assert await post(url, b"1") == (401, b"no token")
            assert await post(url, b"2", Authorization="yes") == (200, b"2")

    run(scene)
    assert heard == [b"2"]


def test_a_connection_over_the_limit_displaces_the_longest_idle_one(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async def scene() -> None:
        async with serving(connections_max=3) as url:
            port = int(url.rpartition(":")[2])
            held = [await asyncio.open_connection("127.0.0.1", port) for _ in range(3)]
            assert await post(url, b"{}") == (200, b"{}")
            assert await held[0][0].read(1) == b""
            for reader, _ in held[1:]:
                with pytest.raises(TimeoutError):
                    async with asyncio.timeout(0.05):
                        await reader.read(1)
            for _, writer in held:
                writer.close()

    run(scene)
    assert caplog.records == []


def test_a_new_connection_is_only_refused_while_all_others_of_its_network_are_busy(
    caplog: pytest.LogCaptureFixture,
) -> None:
    may_end = asyncio.Event()

    async def patient(body: bytes, client: Client) -> bytes:
        await may_end.wait()
        return body

    async def scene() -> None:
        async with serving(patient, connections_max=2) as url:
            at_work = [asyncio.create_task(post(url, b"{}")) for _ in range(2)]
            await asyncio.sleep(0.1)
            with pytest.raises(aiohttp.ClientConnectionError):
                await post(url, b"{}")
            may_end.set()
            assert await asyncio.gather(*at_work) == [(200, b"{}")] * 2
            assert await post(url, b"{}") == (200, b"{}")

    run(scene)
    assert caplog.records == []


def test_a_connection_without_a_request_is_closed(monkeypatch: pytest.MonkeyPatch) -> None:
    shorten(monkeypatch, "HTTP_SILENCE_TIMEOUT_MS", 50)

    async def scene() -> None:
        async with serving() as url, aiohttp.ClientSession(headers=JSON) as talker:
            async with talker.post(url, data=b"1") as response:
                assert await response.read() == b"1"
            reader, writer = await asyncio.open_connection(
                "127.0.0.1", int(url.rpartition(":")[2])
            )
            assert await reader.read(1) == b""
            writer.close()
            async with talker.post(url, data=b"2") as response:  # over the same connection
                assert await response.read() == b"2"

    run(scene)


@pytest.mark.slow
def test_a_client_that_does_not_read_is_disconnected_and_its_answer_dropped(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    shorten(monkeypatch, "HTTP_PIECE_TIMEOUT_MS", 500)
    large = RPC_RESPONSE_BYTES_MAX

    async def answer(body: bytes, client: Client) -> bytes:
        if not client.add_bytes(large):
            raise Unavailable("no room")
        return b"x" * large

    async def scene() -> None:
        async with serving(answer) as url:
            reader, writer = await asyncio.open_connection(
                "127.0.0.1", int(url.rpartition(":")[2]), limit=1
            )
            writer.write(
                b"POST / HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\n"
            )
            writer.write(b"Content-Length: 2\r\n\r\n{}")
            assert await reader.read(9) == b"HTTP/1.1 "
            assert await post(url, b"{}") == (503, b"no room")
            await asyncio.sleep(0.7)
            status, whole = await post(url, b"{}")
            assert (status, len(whole)) == (200, large)
            writer.close()

    run(scene)


def test_work_for_a_client_ends_when_it_disconnects(monkeypatch: pytest.MonkeyPatch) -> None:
    shorten(monkeypatch, "HTTP_HALF_CLOSED_MS", 30)
    shorten(monkeypatch, "HTTP_RESPONSE_TIMEOUT_MS", 10**9)
    ended = asyncio.Event()

    async def endless(body: bytes, client: Client) -> bytes:
        try:
            await asyncio.Event().wait()
        finally:
            ended.set()
        return body

    async def scene() -> None:
        async with serving(endless) as url:
            with pytest.raises(TimeoutError):
                async with asyncio.timeout(0.1):
                    await post(url, b"{}")
            await ended.wait()

    run(scene)


def test_errors_of_clients_are_not_logged(caplog: pytest.LogCaptureFixture) -> None:
    async def scene() -> None:
        async with serving() as url:
            reader, writer = await asyncio.open_connection(
                "127.0.0.1", int(url.rpartition(":")[2])
            )
            writer.write(b"POST / HTTP/1.1\r\nContent-Length: x\r\n\r\n")
            assert b" 400 " in await reader.readline()
            writer.close()
            await writer.wait_closed()

    run(scene)
    assert caplog.records == []


def test_a_stopped_server_releases_its_port() -> None:
    async def scene() -> None:
        async with serving() as url:
            pass
        server = HttpServer(echo, AccessPolicy())
        await server.start("127.0.0.1", int(url.rpartition(":")[2]))
        await server.stop()

    run(scene)


@pytest.mark.parametrize("size", [90, 1_000, 10**6])
def test_requests_are_answered_in_order_however_they_are_cut(size: int) -> None:
    bodies = [b"<%d>" % number + b" " * min(size, 60_000) for number in range(9)]
    last = plain(b"<9>").replace(b"Host", b"Connection: close\r\nHost")
    sent = b"".join(map(plain, bodies)) + last

    async def scene() -> None:
        async with serving() as url:
            heard = await talk(url, *(sent[at : at + size] for at in range(0, len(sent), size)))
            assert re.findall(rb"<\d> *", heard) == [*bodies, b"<9>"]

    run(scene)


def test_a_body_that_stays_shorter_than_stated_times_out(monkeypatch: pytest.MonkeyPatch) -> None:
    shorten(monkeypatch, "HTTP_BODY_TIMEOUT_MS", 30)

    async def scene() -> None:
        async with serving() as url:
            head, answer = (await talk(url, plain(b"{}")[:-1])).split(b"\r\n\r\n")
            assert head.startswith(b"HTTP/1.1 503 ")
            assert json.loads(answer) == timeout_of(None)

    run(scene)


def test_an_idle_connection_is_closed(monkeypatch: pytest.MonkeyPatch) -> None:
    shorten(monkeypatch, "HTTP_KEEPALIVE_MS", 300)

    async def scene() -> None:
        async with serving() as url:
            assert (await talk(url, plain(b"{}"))).endswith(b"{}")

    run(scene)


def test_a_client_that_reads_no_pages_is_disconnected(monkeypatch: pytest.MonkeyPatch) -> None:
    shorten(monkeypatch, "HTTP_KEEPALIVE_MS", 200)
    page = Page(200, "x" * 30_000_000)

    async def scene() -> None:
        async with serving(show_page=lambda *_: page) as url:
            reader, writer = await asyncio.open_connection(
                "127.0.0.1", int(url.rpartition(":")[2])
            )
            writer.write(b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n")
            assert await reader.read(9) == b"HTTP/1.1 "
            await asyncio.sleep(0.4)
            assert len(await reader.read()) < len(page.text)
            writer.close()

    run(scene)
