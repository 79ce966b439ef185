"""Recognises *plain* HTTP requests, which is what wallets and libraries send nearly all the time.

A general server takes longer for a request than most methods do. A plain request needs none: it is a POST to / or to
/token/TOKEN in HTTP/1.1, with a small body of a stated length, on a connection that stays open. Its head has only
printable ASCII, no header twice, and none that changes how the request is read. Nothing is refused here. Whatever
isn't plain is left to the general server, so the two can't disagree about where a request ends (RFC 9112, 11.2).
"""

import re
from typing import Final, NamedTuple

from quarkparsec.jsonrpc.limits import SMALL_RESPONSE_BYTES_MAX
from quarkparsec.jsonrpc.policy import AccessPolicy, RequestHead, cors_headers, refuse
from quarkparsec.jsonrpc.users import bearer_token

END_OF_HEAD: Final = b"\r\n\r\n"
LAST_CHUNK: Final = b"0\r\n\r\n"

SPEAKS_TLS: Final = b"this port speaks TLS: use https:// or wss://\n"
"""The body of the answer to a request that should have been encrypted."""

_HEAD: Final = re.compile(
    rb"POST /(?:token/([\w.-]+)/?)? HTTP/1\.1((?:\r\n[a-zA-Z0-9-]+:[ -~]*){1,32})", re.ASCII
)
_OK: Final = b"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\n"
_UNAUTHORIZED: Final = (
    b"HTTP/1.1 401 Unauthorized\r\nContent-Type: application/json\r\nWWW-Authenticate: Bearer\r\n"
)
_LENGTH: Final = re.compile(r"[1-9][0-9]{0,5}", re.ASCII)
_GZIP: Final = re.compile(r"gzip(\s*;\s*q=(1|0\.0{0,2}[1-9])[.0-9]*)?", re.ASCII | re.IGNORECASE)
_UNUSUAL: Final = frozenset({"transfer-encoding", "content-encoding", "expect", "upgrade"})


class PlainHead(NamedTuple):
    """What matters in the head of a plain request."""

    body_bytes: int
    granted: bytes
    """The CORS headers, which let a web page read the answer."""
    forwarded_client: str | None = None
    """The client that `X-Forwarded-For` names. It counts only if the peer is a trusted proxy."""
    token: str | None = None
    """A user's token, from the path or else from a header."""
    accepts_gzip: bool = False
    """Whether the client asks for gzip. Every answer in chunks is compressed then."""

    def of_answer(
        self,
        size_bytes: int | None,
        date: bytes,
        *,
        is_last: bool = False,
        is_refused: bool = False,
    ) -> bytes:
        """Build the head of the answer, which is chunked if `size_bytes` is None. With `is_last`, the connection
        closes after it.

        `is_refused`: the request had no token for its method.
        """
        start = _UNAUTHORIZED if is_refused else _OK
        if is_last:
            start += b"Connection: close\r\n"
        if size_bytes is None:
            if self.accepts_gzip:
                start += b"Content-Encoding: gzip\r\n"
            return b"%b%bDate: %b\r\nTransfer-Encoding: chunked\r\n\r\n" % (
                start,
                self.granted,
                date,
            )
        return b"%b%bDate: %b\r\nContent-Length: %d\r\n\r\n" % (
            start,
            self.granted,
            date,
            size_bytes,
        )


def read_plain_head(
    head: bytes, policy: AccessPolicy, *, has_users: bool = False
) -> PlainHead | None:
    """Parse `head`, which lacks its empty line. Return None unless the request is plain, and `policy` accepts it."""
    found = _HEAD.fullmatch(head)
    if found is None or (found[1] and not has_users):
        return None
    lines = [line.partition(":") for line in found[2].decode().split("\r\n")[1:]]
    headers = {name.lower(): value.strip() for name, _, value in lines}
    length = headers.get("content-length", "")
    is_plain = (
        len(headers) == len(lines)
        and "host" in headers
        and _UNUSUAL.isdisjoint(headers)
        and headers.get("connection", "keep-alive").lower() == "keep-alive"
        and _LENGTH.fullmatch(length)
        and int(length) <= SMALL_RESPONSE_BYTES_MAX
    )
    if not is_plain:
        return None
    judged = RequestHead("POST", headers["host"], headers.get("content-type"), None, int(length))
    if refuse(judged, policy) is not None:
        return None
    granted = cors_headers(headers.get("origin"), policy).items()
    text = "".join(f"{name}: {value}\r\n" for name, value in granted)
    forwarded_for = headers.get("x-forwarded-for")
    client = policy.proxies.client_in(forwarded_for) if forwarded_for else None
    token = found[1].decode() if found[1] else bearer_token(headers.get("authorization"))
    in_gzip = accepts_gzip(headers.get("accept-encoding", ""))
    return PlainHead(int(length), text.encode(), client, token if has_users else None, in_gzip)


def accepts_gzip(codings: str) -> bool:
    """Return whether the Accept-Encoding header `codings` names gzip, with a weight above 0 (RFC 9110, 12.5.3)."""
    return any(_GZIP.fullmatch(coding.strip()) for coding in codings.split(","))


def chunk(piece: bytes) -> bytes:
    """Frame a non-empty `piece` for the chunked transfer encoding."""
    return b"%x\r\n%b\r\n" % (len(piece), piece)


def unavailable(reason: str, date: bytes) -> bytes:
    """Build a whole 503 response with `reason` as its text."""
    text = reason.encode()
    start = b"HTTP/1.1 503 Service Unavailable\r\nContent-Type: text/plain; charset=utf-8\r\n"
    return b"%bDate: %b\r\nContent-Length: %d\r\n\r\n%b" % (start, date, len(text), text)


def timed_out(head: PlainHead, answer: bytes, date: bytes) -> bytes:
    """Build a whole 503 response with the JSON `answer`, after which the connection closes."""
    start = b"HTTP/1.1 503 Service Unavailable\r\nContent-Type: application/json\r\nConnection: close\r\n"
    return b"%b%bDate: %b\r\nContent-Length: %d\r\n\r\n%b" % (
        start,
        head.granted,
        date,
        len(answer),
        answer,
    )
