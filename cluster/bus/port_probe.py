"""Whether a peer on another machine is down, or only can't be reached.

A machine refuses connections to a port on which nobody listens. A broken network answers nothing, and neither does a
machine that is off.
"""

from __future__ import annotations

import asyncio
from enum import Enum, auto
from typing import Final

from quarkparsec.jsonrpc.policy import is_loopback

PROBE_MS: Final = 1_000
"""How long a probe waits for an answer. After that, TCP would send it again anyway."""

FarEnd = tuple[str, int]
"""An IP address of another machine, and a port."""


def far_end(transport: asyncio.BaseTransport) -> FarEnd | None:
    """The other end of a connection; None if it is on this machine, so that no network can come between."""
    own, other = transport.get_extra_info("sockname"), transport.get_extra_info("peername")
    if not own or not other or own[0] == other[0] or is_loopback(other[0]):
        return None
    return other[0], other[1]


class PortState(Enum):
    """What a machine says to a connection."""

    OPEN = auto()
    REFUSED = auto()
    """Nobody listens on the port."""
    SILENT = auto()
    """The machine is off, or can't be reached at that port."""


async def probe_port(end: FarEnd) -> PortState:
    """Connect to a port, and hang up."""
    loop = asyncio.get_running_loop()
    try:
        async with asyncio.timeout(PROBE_MS / 1000):
            transport, _ = await loop.create_connection(asyncio.Protocol, *end)
    except OSError as error:  # a timeout is one, too
        return PortState.REFUSED if isinstance(error, ConnectionRefusedError) else PortState.SILENT
    transport.abort()
    return PortState.OPEN


async def is_refused(end: FarEnd) -> bool:
    """Whether a machine says that nobody listens on a port."""
    return await probe_port(end) is PortState.REFUSED
