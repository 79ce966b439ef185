"""Deadlines and rate limits for each piece of a streamed answer (quarkparsec.jsonrpc.streams)."""

import asyncio
import logging
import socket
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from cluster.limits import HTTP_PIECE_BYTES, HTTP_RESPONSE_TIMEOUT_MS
from quarkparsec.errors import QuarkparsecError
from quarkparsec.jsonrpc.streams import Stream

log = logging.getLogger("http")

PAYMENT_POLL_MS: Final = 20
"""How often a stream checks whether its client's budget has refilled."""
_NOTSENT_LOWAT: Final = getattr(socket, "TCP_NOTSENT_LOWAT", 25)
"""A Python that was built for an old glibc, as conda-forge's is, lacks the name. The number is Linux's."""


class BrokenStream(Exception):
    """The rest of an answer can't be made. Only closing the connection can tell the client."""


def limit_unsent(transport: asyncio.BaseTransport) -> None:
    """Let the kernel hold at most half a piece that it hasn't sent yet.

    Otherwise it takes megabytes, and no more until a third of them is read. A steady reader would seem to stall.
    """
    connection = transport.get_extra_info("socket")
    if connection is not None:
        with suppress(OSError):  # it is closed, or isn't TCP
            connection.setsockopt(socket.IPPROTO_TCP, _NOTSENT_LOWAT, HTTP_PIECE_BYTES // 2)


async def paced(stream: Stream, pay_bytes: Callable[[int], bool]) -> Stream:
    """Yield the non-empty pieces of `stream`, each within the response timeout and after `pay_bytes` has accepted it.
    Other tasks run before each piece. Raises BrokenStream.
    """
    while True:
        try:
            async with asyncio.timeout(HTTP_RESPONSE_TIMEOUT_MS / 1000):
                await asyncio.sleep(0)
                piece = await anext(stream, None)
                while piece and not pay_bytes(len(piece)):  # noqa: ASYNC110 - a budget is polled
                    await asyncio.sleep(PAYMENT_POLL_MS / 1000)
        except (QuarkparsecError, TimeoutError) as error:
            log.info("a long answer was cut off: %s", str(error) or "it took too long")
            raise BrokenStream from error
        if piece is None:
            return
        if piece:
            yield piece
