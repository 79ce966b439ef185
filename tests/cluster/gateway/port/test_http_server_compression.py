"""A long answer comes in gzip for a client that asks, and other requests don't wait for that."""

import gzip
import threading
import zlib

import aiohttp
import pytest

from cluster.gateway.port import http_server
from cluster.limits import HTTP_PIECE_BYTES, HTTP_UNCOMPRESSED_BYTES_MAX
from tests.cluster.gateway.port.echo_server import JSON, plain, post, run, serving, talk

LONG = HTTP_UNCOMPRESSED_BYTES_MAX + 1
TEXT = (b"0123456789a" * (LONG // 10))[:LONG]


async def of_size(body, _):
    return TEXT[: int(body)]


@pytest.mark.usefixtures("either_reader")
def test_only_a_long_answer_is_compressed_and_only_for_a_client_that_asks():
    asking = ["gzip", "br, GZip , deflate", "gzip;q=0.001", "identity;q=0.5, gzip ; q=1.0"]
    others = ["", "identity", "br, deflate", "gzip;q=0", "gzip; q=0.000, br;q=1", "gzipped"]

    async def scene():
        async with serving(of_size) as url, aiohttp.ClientSession(headers=JSON) as client:
            for size, codings in [(LONG, each) for each in asking + others] + [(LONG - 1, "gzip")]:
                headers = {"Accept-Encoding": codings}
                async with client.post(url, data=b"%d" % size, headers=headers) as response:
                    assert await response.read() == TEXT[:size]
                    found = response.headers.get("Content-Encoding"), response.content_length
                is_compressed = size == LONG and codings in asking
                assert found == (("gzip", None) if is_compressed else (None, size)), codings

    run(scene)


def test_a_proxy_with_http_1_0_gets_gzip_without_chunks():
    async def scene():
        request = plain(b"%d" % LONG).replace(b"HTTP/1.1", b"HTTP/1.0\r\nAccept-Encoding: gzip")
        async with serving(of_size) as url:
            assert gzip.decompress((await talk(url, request)).partition(b"\r\n\r\n")[2]) == TEXT

    run(scene)


def test_each_compressed_piece_holds_one_piece_of_the_answer():
    async def scene():
        inflater = zlib.decompressobj(31)
        sizes = [len(inflater.decompress(each)) async for each in http_server.compressed(TEXT)]
        assert sizes == [HTTP_PIECE_BYTES] * (LONG // HTTP_PIECE_BYTES) + [1, 0]
        assert inflater.eof

    run(scene)


@pytest.mark.usefixtures("either_reader")
def test_a_short_answer_overtakes_one_that_waits_to_be_compressed():
    async def scene():
        async with serving(of_size) as url, aiohttp.ClientSession(headers=JSON) as client:
            free = threading.Event()
            http_server._THREAD.submit(free.wait)
            try:
                long = await client.post(url, data=b"%d" % LONG)
                assert await post(url, b"3") == (200, b"012")
                assert long.content.total_bytes == 0
            finally:
                free.set()
            assert await long.read() == TEXT

    run(scene)
