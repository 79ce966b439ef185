"""Compresses a long answer with gzip, piece by piece, as its client reads it.

ethers copies all that it has received for each further packet, so its time grows with the square of the bytes sent.
A compressed piece stands for one uncompressed piece, so a slow reader keeps an answer no longer than without gzip.
"""

from __future__ import annotations

import asyncio
import zlib
from concurrent.futures import ThreadPoolExecutor
from typing import Final

from cluster.limits import HTTP_PIECE_BYTES, HTTP_UNCOMPRESSED_BYTES_MAX
from quarkparsec.jsonrpc.streams import Reply, Stream, joined

_GZIP_HEADER: Final = 16
_WINDOW_BITS: Final = 14
_MEMORY_LEVEL: Final = 7
"""With these two, zlib takes 128 KB: about what it saves of the piece that waits for the client."""

_THREAD: Final = ThreadPoolExecutor(1, "gzip")
"""zlib releases the GIL, so other requests go on. All answers together get one core, and take turns."""


def is_long(answer: Reply) -> bool:
    """Whether an answer is worth compressing."""
    return not isinstance(answer, bytes) or len(answer) > HTTP_UNCOMPRESSED_BYTES_MAX


async def compressed(answer: Reply) -> Stream:
    """An answer in gzip. No piece is empty."""
    deflater = zlib.compressobj(
        zlib.Z_BEST_SPEED, wbits=_GZIP_HEADER + _WINDOW_BITS, memLevel=_MEMORY_LEVEL
    )

    def deflate(piece: memoryview) -> bytes:
        return deflater.compress(piece) + deflater.flush(zlib.Z_SYNC_FLUSH)

    async for part in joined([answer]):
        for start in range(0, len(part), HTTP_PIECE_BYTES):
            piece = memoryview(part)[start : start + HTTP_PIECE_BYTES]
            yield await asyncio.get_running_loop().run_in_executor(_THREAD, deflate, piece)
    yield deflater.flush()
