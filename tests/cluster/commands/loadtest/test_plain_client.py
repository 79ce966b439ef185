"""The fast client reads every form of an HTTP response, in any pieces, and names what went wrong."""

import asyncio

import pytest

from cluster.access.rpc_client import RpcClient
from cluster.commands.loadtest.plain_client import PlainClient, body_of, fastest_client
from quarkparsec.errors import Rejected, Unavailable

BODY = b'{"id":0,\r\n\r\n"result":"0x7"}'
SIZED = b"HTTP/1.1 200 OK\r\ncontent-LENGTH: %d\r\n\r\n%b" % (len(BODY), BODY)
CHUNKED = (
    b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nc;x=y\r\n%b\r\n%x\r\n%b\r\n0\r\n\r\n"
    % (
        BODY[:12],
        len(BODY) - 12,
        BODY[12:],
    )
)
CLOSING = SIZED.replace(b"OK\r\n", b"OK\r\nConnection: close\r\n")
UNSIZED = b"HTTP/1.0 200 OK\r\n\r\n" + BODY


@pytest.mark.parametrize("response", [SIZED, CHUNKED])
def test_a_body_is_whole_only_with_its_last_byte(response):
    bodies = [body_of(response[:size], is_ended=True) for size in range(len(response) + 1)]
    assert bodies == [None] * len(response) + [BODY]


def ask_twice(response, *, closes=False, path=""):
    """Return the results of two calls, the heads of their requests, and the number of connections."""
    heads, connections = [], []

    async def serve(reader, writer):
        connections.append(asyncio.current_task())
        while request := await reader.read(1_000):
            heads.append(request.partition(b"\r\n")[0])
            writer.write(response)
            if closes:
                break
        writer.close()
        await writer.wait_closed()

    async def run():
        async with await asyncio.start_server(serve, "127.0.0.1", 0) as server:
            url = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}{path}"
            try:
                with fastest_client(RpcClient(None, url)) as client:
                    return [await client.call("eth_chainId") for _ in range(2)]
            finally:
                await asyncio.gather(*connections)

    return asyncio.run(run()), heads, len(connections)


@pytest.mark.parametrize(
    ("response", "closes"), [(SIZED, False), (CHUNKED, False), (CLOSING, True), (UNSIZED, True)]
)
def test_a_connection_is_used_again_unless_the_server_ends_it(response, closes):
    found = ask_twice(response, closes=closes, path="/key?a=1")
    assert found == (["0x7"] * 2, [b"POST /key?a=1 HTTP/1.1"] * 2, 1 + closes)


@pytest.mark.parametrize(
    ("response", "kind", "words"),
    [
        (SIZED[:-1], Unavailable, "the connection was closed"),
        (b"HTTP/1.0 502 Bad Gateway\r\n\r\n<html>", Unavailable, "did not answer with JSON"),
        (CHUNKED.replace(b"c;x", b"z;x"), Unavailable, "did not answer with JSON"),
        (
            b'HTTP/1.0 200 OK\r\n\r\n{"error":{"message":"nonce too low"}}',
            Rejected,
            "nonce too low",
        ),
    ],
)
def test_a_bad_answer_is_named(response, kind, words):
    with pytest.raises(kind, match=words):
        ask_twice(response, closes=True)


@pytest.mark.parametrize(
    ("url", "is_plain"),
    [
        ("http://localhost:8545", True),
        ("http://[::1]:8545/token", True),
        ("https://localhost:8545", False),
        ("http://me:secret@localhost:8545", False),
        ("http://localhost:8545/a b", False),
        ("http://localhost:8545/#this-machine", False),
    ],
)
def test_other_urls_keep_the_ordinary_client(url, is_plain):
    with fastest_client(RpcClient(None, url)) as client:
        assert isinstance(client, PlainClient) == is_plain


def test_requests_beyond_the_most_connections_wait_for_one():
    connections = []

    async def serve(reader, writer):
        connections.append(asyncio.current_task())
        while await reader.read(1_000):
            writer.write(SIZED)
        writer.close()
        await writer.wait_closed()

    async def run():
        async with await asyncio.start_server(serve, "127.0.0.1", 0) as server:
            client = PlainClient(
                RpcClient(None, f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"), 3
            )
            results = await asyncio.gather(*(client.call("eth_chainId") for _ in range(20)))
            client.close()
            await asyncio.gather(*connections)
            return results

    assert (asyncio.run(run()), len(connections)) == (["0x7"] * 20, 3)
