"""Reads what may be compressed with gzip, in bounded memory."""

from __future__ import annotations

import zlib
from typing import Final

_GZIP: Final = b"\x1f\x8b"


def unpacked(given: bytes, bytes_max: int) -> bytes | None:
    """The contents, or `given` itself if it isn't compressed. None if it is damaged, or holds more than the limit."""
    if not given.startswith(_GZIP):
        return given
    inflater = zlib.decompressobj(wbits=zlib.MAX_WBITS | 16)
    try:
        contents = inflater.decompress(given, bytes_max)
    except zlib.error:
        return None
    return contents if inflater.eof else None
