"""Decompresses gzip data in bounded memory."""

import zlib
from typing import Final

_GZIP: Final = b"\x1f\x8b"
_WITH_HEADER: Final = zlib.MAX_WBITS | 16
_PIECE_BYTES: Final = 2**13
"""Compressed bytes that are inflated at once. They become 8 MB at most."""


def unpacked(given: bytes, bytes_max: int) -> bytes | None:
    """Return `given`, decompressed if it is gzip data. Returns None if that is damaged, or exceeds `bytes_max`."""
    if not given.startswith(_GZIP):
        return given
    # The first pass keeps nothing, so that a refusal takes little memory.
    inflater, size_bytes = zlib.decompressobj(wbits=_WITH_HEADER), 0
    try:
        for start in range(0, len(given), _PIECE_BYTES):
            size_bytes += len(inflater.decompress(given[start : start + _PIECE_BYTES]))
            if size_bytes > bytes_max:
                return None
            if inflater.eof:
                return zlib.decompress(given, _WITH_HEADER, size_bytes + 1)
    except zlib.error:
        return None
    return None
