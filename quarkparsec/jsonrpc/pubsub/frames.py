"""Notifications as frames of a WebSocket (RFC 6455, section 5.2).

A server's frames aren't masked, so a frame is a short head and the text. Hundreds of clients may wait for thousands
of transactions a second. So the frames of one client are made together, from results that were encoded once for all.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import groupby
from typing import Final

from quarkparsec.jsonrpc.limits import FRAGMENT_BYTES

_TEXT: Final = 0x1
_CONTINUATION: Final = 0x0
_FINAL: Final = 0x80

_SHORT_MAX: Final = 125
_LENGTH_16: Final = 126
_LENGTH_64: Final = 127


def notifications(namespace: str, subscription_id: str, results: Iterable[bytes]) -> bytes:
    """The frames that tell one subscription about encoded results, in order."""
    opening = (
        b'{"jsonrpc":"2.0","method":"%b_subscription","params":{"subscription":"%b","result":'
        % (namespace.encode(), subscription_id.encode())
    )
    closing = b"}}"
    frames = []
    for size, some in groupby(results, len):
        start = _head(_TEXT | _FINAL, len(opening) + size + len(closing)) + opening
        frames += [start, (closing + start).join(some), closing]
    return b"".join(frames)


def message(text: bytes, *, is_first: bool = True, is_last: bool = True) -> Iterator[bytes]:
    """The frames of one message, or of a part of it. A long one has several, so that pings can pass between them."""
    kind = _TEXT if is_first else _CONTINUATION
    for start in range(0, len(text), FRAGMENT_BYTES):
        piece = text[start : start + FRAGMENT_BYTES]
        final = _FINAL if is_last and start + FRAGMENT_BYTES >= len(text) else 0
        yield _head(kind | final, len(piece)) + piece
        kind = _CONTINUATION


def _head(first_byte: int, size: int) -> bytes:
    if size <= _SHORT_MAX:
        return bytes((first_byte, size))
    if size < 2**16:
        return bytes((first_byte, _LENGTH_16)) + size.to_bytes(2, "big")
    return bytes((first_byte, _LENGTH_64)) + size.to_bytes(8, "big")
