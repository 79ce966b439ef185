"""Whether a peer on another machine is down, or only can't be reached.

A machine refuses connections to a port on which nobody listens. A broken network answers nothing, and neither does a
machine that is off.
"""

from __future__ import annotations

import asyncio
import socket
import struct
import sys
from asyncio import BaseTransport
from enum import Enum, auto
from typing import Final

from quarkparsec.jsonrpc.policy import is_loopback
from quarkparsec.root.failover.packet_loss import Packets

PROBE_MS: Final = 1_000
"""How long a probe waits for an answer. After that, TCP would send it again anyway."""

FarEnd = tuple[str, int]
"""An IP address of another machine, and a port."""

_TCP_INFO: Final = struct.Struct("=2xB97xI52xI56xI")
"""From `struct tcp_info` of Linux 4.19 and later: retransmits, total_retrans, data_segs_out and dsack_dups."""

_WRAP: Final = 2**32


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


# How many packets a TCP connection has sent and lost, as Linux counts them. Other systems report no losses.


class TcpCounters:
    """The counters of one connection."""

    def __init__(self) -> None:
        self._before = (0, 0, 0)

    def take(self, transport: BaseTransport | None) -> Packets:
        """The packets since the last call.

        Nothing counts while TCP is still repeating a packet: a link that is cut isn't lossy once it is back.
        """
        info = _read(transport)
        if len(info) < _TCP_INFO.size:
            return Packets()
        timeouts, *counters = _TCP_INFO.unpack(info)
        if timeouts:
            return Packets()
        pairs = zip(counters, self._before, strict=True)
        repeated, sent, needless = ((now - before) % _WRAP for now, before in pairs)
        self._before = counters[0], counters[1], counters[2]
        # A busy peer confirms late, and then says that it got the packet twice.
        return Packets(sent, repeated - needless)


def _read(transport: BaseTransport | None) -> bytes:
    found = None if transport is None else transport.get_extra_info("socket")
    if found is None or sys.platform != "linux":
        return b""
    try:
        return bytes(found.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _TCP_INFO.size))
    except OSError:  # it has just been closed
        return b""
