"""Only heads that can't be read in two ways are plain."""

import pytest

from quarkparsec.jsonrpc.plain_http import PlainHead, read_plain_head
from quarkparsec.jsonrpc.policy import AccessPolicy

HEAD = b"POST / HTTP/1.1\r\nHost: localhost:8545\r\ncontent-type: application/json\r\nContent-Length: 42"


@pytest.mark.parametrize(
    "more",
    [b"", b"\r\nConnection: Keep-Alive", b"\r\nAccept: */*", b"\r\nOrigin: https://a.example"],
)
def test_what_libraries_send_is_plain(more: bytes) -> None:
    assert read_plain_head(HEAD + more, AccessPolicy()) == PlainHead(42, b"")


@pytest.mark.parametrize(
    "line",
    [
        b"content-length: 42",
        b"Transfer-Encoding: chunked",
        b"Transfer-Encoding : chunked",
        b"X: 1\nTransfer-Encoding: chunked",
        b"Content-Encoding: gzip",
        b"Expect: 100-continue",
        b"Upgrade: h2c",
        b"Connection: close",
        b"Host: evil.example",
        b" folded",
        b"X: \xff",
    ],
)
def test_an_unusual_header_is_left_to_the_general_server(line: bytes) -> None:
    assert read_plain_head(HEAD + b"\r\n" + line, AccessPolicy()) is None


@pytest.mark.parametrize(
    ("usual", "other"),
    [
        (b"POST", b"GET"),
        (b"1.1", b"1.0"),
        (b" / ", b" /key/00000001 "),
        (b"localhost", b"evil.example"),
        (b"application/json", b"text/plain"),
        (b"Host", b"Guest"),
        *((b"42", length) for length in (b"+42", b"4_2", b"042", b"4, 2", b"", b"65537")),
    ],
)
def test_a_head_that_may_have_to_be_refused_is_left_to_the_general_server(
    usual: bytes, other: bytes
) -> None:
    assert read_plain_head(HEAD.replace(usual, other), AccessPolicy()) is None
