"""Malformed HTTP requests and WebSocket messages without end: correct ones, of which a few bytes were changed."""

import random
from collections.abc import Iterator
from typing import Final

from tests.system.attacks.bodies import BAD_ARGUMENTS, NOT_A_REQUEST, VALID, mutate, request

POST: Final = b"POST / HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\n"
UPGRADE: Final = (
    b"GET / HTTP/1.1\r\nHost: 127.0.0.1\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
    b"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"
)
_HEADS: Final = (
    POST + b"Content-Length: %d\r\n\r\n" % len(VALID) + VALID,
    POST + b"Transfer-Encoding: chunked\r\n\r\n%x\r\n" % len(VALID) + VALID + b"\r\n0\r\n\r\n",
    POST + b"Expect: 100-continue\r\nContent-Length: %d\r\n\r\n" % len(VALID) + VALID,
    b"OPTIONS / HTTP/1.1\r\nHost: localhost\r\nOrigin: http://localhost\r\n\r\n",
    b"GET /key/0000002a HTTP/1.0\r\nConnection: keep-alive\r\n\r\n",
    UPGRADE,
)
_BODIES: Final = (*NOT_A_REQUEST.values(), *(request(*each) for each in BAD_ARGUMENTS))
_SUBSCRIPTIONS: Final = (
    request("eth_subscribe", ["newHeads"]),
    request("eth_subscribe", ["logs", {"topics": [None]}]),
    request("eth_unsubscribe", ["0x1"]),
)
_OPCODES: Final = (0, 1, 1, 1, 2, 8, 9, 10, 3, 15)
"""Text most of the time; also continuations, binary data, closes, pings, pongs, and two that don't exist."""


def malformed(chance: random.Random, count: int) -> Iterator[bytes]:
    """What `count` bad clients send, each on a connection of its own."""
    for _ in range(count):
        kind = chance.randrange(3)
        if kind == 0:
            yield mutate(chance, chance.choice(_HEADS))
        elif kind == 1:
            body = mutate(chance, chance.choice(_BODIES))
            yield POST + b"Content-Length: %d\r\n\r\n" % len(body) + body
        else:
            yield UPGRADE + b"".join(_frame(chance) for _ in range(chance.randrange(1, 5)))


def _frame(chance: random.Random) -> bytes:
    """A masked frame with a request. Its bits, its length or its content may be wrong."""
    text = chance.choice((VALID, chance.choice(_BODIES), chance.choice(_SUBSCRIPTIONS)))[:2_000]
    payload = mutate(chance, text) if chance.randrange(2) else text
    final = 0x80 if chance.randrange(8) else chance.choice((0x00, 0xC0, 0xF0))
    length = len(payload) if chance.randrange(8) else chance.randrange(2**16)
    head = bytes((final | chance.choice(_OPCODES), 0xFE)) + length.to_bytes(2, "big")
    mask = chance.randbytes(4)
    masked = bytes(byte ^ mask[index % 4] for index, byte in enumerate(payload))
    return (head if chance.randrange(8) else mutate(chance, head)) + mask + masked
