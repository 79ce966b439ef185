"""HTTP's finer points over a real socket: Expect, half-close, required headers, and connections of proxies."""

import asyncio
import io
import re
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager, closing
from email.utils import parsedate_to_datetime

import aiohttp
import pytest
import uvloop

from cluster.gateway.port import http_server
from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.limits import RPC_BODY_BYTES_MAX
from quarkparsec.jsonrpc.method import Client
from quarkparsec.jsonrpc.pages import Page
from quarkparsec.jsonrpc.policy import AccessPolicy, parse_proxies
from tests.cluster.gateway.port.echo_server import (
    JSON,
    plain,
    post,
    serving,
    shorten,
)

pytestmark = pytest.mark.usefixtures("either_reader")

BEHIND_PROXY = AccessPolicy(proxies=parse_proxies(["127.0.0.1"]))
END_OF_HEAD = b"\r\n\r\n"

Stream = tuple[asyncio.StreamReader, asyncio.StreamWriter]


@pytest.fixture(autouse=True)
def _no_deadlines(monkeypatch: pytest.MonkeyPatch) -> None:
    """No test here passes because a deadline has closed its connection."""
    for limit in ("HTTP_HALF_CLOSED_MS", "HTTP_KEEPALIVE_MS", "HTTP_SILENCE_TIMEOUT_MS"):
        shorten(monkeypatch, limit, 10**9)


@asynccontextmanager
async def connected(url: str, source: str = "127.0.0.1") -> AsyncIterator[Stream]:
    port = int(url.rpartition(":")[2])
    reader, writer = await asyncio.open_connection("127.0.0.1", port, local_addr=(source, 0))
    with closing(writer):
        yield reader, writer


def with_header(request: bytes, line: bytes) -> bytes:
    return request.replace(b"Host", line + b"\r\nHost", 1)


async def whom(body: bytes, client: Client) -> bytes:
    return b"<%b>" % client.network_address.encode()


async def client_of(stream: Stream, *forwarded_for: bytes) -> bytes:
    """Whom the server takes for the client of a request with these headers."""
    request = plain(b"{}")
    for value in reversed(forwarded_for):
        request = request.replace(b"\r\n", b"\r\nX-Forwarded-For: %b\r\n" % value, 1)
    stream[1].write(request)
    return (await stream[0].readuntil(b">")).partition(b"<")[2][:-1]


def test_a_client_that_expects_100_continue_is_asked_for_its_body() -> None:
    async def scene() -> None:
        async with serving() as url, connected(url) as (reader, writer):
            for _ in range(2):
                writer.write(with_header(plain(b"{}"), b"Expect: 100-Continue")[:-2])
                assert await reader.readuntil(END_OF_HEAD) == b"HTTP/1.1 100 Continue\r\n\r\n"
                writer.write(b"{}")
                assert (await reader.readuntil(b"{}")).startswith(b"HTTP/1.1 200 ")

    uvloop.run(scene())


@pytest.mark.parametrize(
    ("expectation", "size", "status"),
    [(b"100-continue", RPC_BODY_BYTES_MAX + 1, b"413"), (b"wonders", 2, b"417")],
)
def test_a_refused_client_is_not_asked_for_its_body(
    expectation: bytes, size: int, status: bytes
) -> None:
    async def scene() -> None:
        async with serving() as url, connected(url) as (reader, writer):
            writer.write(with_header(plain(b" " * size), b"Expect: " + expectation)[:-size])
            head = await reader.readuntil(END_OF_HEAD)
            assert (head.split()[1], b"Connection: close" in head) == (status, True)

    uvloop.run(scene())


@pytest.mark.parametrize("sizes", [[1], [1] * 50, [1, RPC_BODY_BYTES_MAX - 9, 1]])
@pytest.mark.parametrize("turns", [0, 100])
def test_after_a_half_close_all_requests_are_answered_and_the_connection_ends(
    sizes: list[int], turns: int
) -> None:
    bodies = [b"<%d>" % number + b" " * size for number, size in enumerate(sizes)]

    async def echo_later(body: bytes, client: Client) -> bytes:
        for _ in range(turns):
            await asyncio.sleep(0)
        return body

    async def scene() -> None:
        async with serving(echo_later) as url, connected(url) as (reader, writer):
            writer.write(b"".join(map(plain, bodies)))
            writer.write_eof()
            assert re.findall(rb"<\d+> *", await reader.read()) == bodies

    uvloop.run(scene())


@pytest.mark.parametrize("sent", [b"", b"POST / HT"])
def test_a_half_close_without_a_request_ends_the_connection(sent: bytes) -> None:
    async def scene() -> None:
        async with serving() as url, connected(url) as (reader, writer):
            writer.write(sent)
            writer.write_eof()
            assert await reader.read() == b""

    uvloop.run(scene())


def test_a_large_body_gets_more_time_as_it_comes(monkeypatch: pytest.MonkeyPatch) -> None:
    deadlines_s: list[float] = []
    reschedule = asyncio.Timeout.reschedule

    def record(timeout: asyncio.Timeout, when: float | None) -> None:
        deadlines_s.append((when or 0) - asyncio.get_running_loop().time())
        reschedule(timeout, when)

    monkeypatch.setattr(asyncio.Timeout, "reschedule", record)
    monkeypatch.setattr(http_server, "HTTP_BODY_TIMEOUT_MS", 1_000_000)

    async def scene() -> None:
        async with serving() as url:
            assert (await post(url, io.BytesIO(b" " * (2**21 + 1))))[0] == 200

    uvloop.run(scene())
    assert round(max(deadlines_s) / 1_000) == 3


def test_every_answer_has_a_date() -> None:
    async def moody(body: bytes, client: Client) -> bytes:
        if body == b"no":
            raise Unavailable("not now")
        return body

    async def scene() -> None:
        async with serving(moody) as url, aiohttp.ClientSession(headers=JSON) as client:
            for body, status in ((b"{}", 200), (b"no", 503)):
                async with client.post(url, data=body) as response:
                    zone = parsedate_to_datetime(response.headers["Date"]).tzname()
                    assert (response.status, zone) == (status, "UTC")

    uvloop.run(scene())


def test_refusals_name_the_methods_or_the_kind_of_token() -> None:
    async def scene() -> None:
        async with (
            serving(show_page=lambda *_: Page(200, "")) as public,
            serving(guard=lambda _: "no token") as admin,
            aiohttp.ClientSession(headers=JSON) as client,
        ):
            for method, url, status, name, value in (
                ("PUT", public, 405, "Allow", "GET, HEAD, POST, OPTIONS"),
                ("GET", admin, 405, "Allow", "POST, OPTIONS"),
                ("POST", admin, 401, "WWW-Authenticate", "Bearer"),
            ):
                async with client.request(method, url) as response:
                    assert (response.status, response.headers[name]) == (status, value)

    uvloop.run(scene())


def test_each_request_of_a_trusted_proxy_counts_for_its_own_client() -> None:
    async def scene() -> None:
        async with serving(whom, BEHIND_PROXY) as url, connected(url) as proxy:
            assert await client_of(proxy, b"192.0.2.9, 192.0.2.1") == b"192.0.2.1"
            assert await client_of(proxy) == b"127.0.0.1"
            assert await client_of(proxy, b"192.0.2.2") == b"192.0.2.2"
            assert await client_of(proxy, b"nonsense") == b"127.0.0.1"
            assert await client_of(proxy, b"192.0.2.9", b"192.0.2.3") == b"192.0.2.3"

    uvloop.run(scene())


@pytest.mark.parametrize(
    ("policy", "source"), [(BEHIND_PROXY, "127.0.0.2"), (AccessPolicy(), "127.0.0.1")]
)
def test_the_header_of_any_other_peer_is_ignored(policy: AccessPolicy, source: str) -> None:
    async def scene() -> None:
        async with serving(whom, policy) as url, connected(url, source) as stranger:
            assert await client_of(stranger, b"192.0.2.1") == source.encode()

    uvloop.run(scene())


def test_a_full_port_closes_a_connection_of_the_client_with_most_and_not_of_the_proxy() -> None:
    async def scene() -> None:
        async with (
            serving(whom, BEHIND_PROXY, connections_max=6) as url,
            AsyncExitStack() as stack,
        ):
            streams = [await stack.enter_async_context(connected(url)) for _ in range(6)]
            *silent, modest, greedy, also_greedy = streams
            await client_of(modest, b"192.0.2.1")
            for stream in (greedy, also_greedy):
                await client_of(stream, b"192.0.2.2")
            newcomer = await stack.enter_async_context(connected(url))
            for stream in (newcomer, modest, *silent):
                assert await client_of(stream, b"192.0.2.1") == b"192.0.2.1"
            assert await greedy[0].read() == b""

    uvloop.run(scene())
