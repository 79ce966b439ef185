"""TCP diagnostics: port probes, which tell a stopped peer from an unreachable one, and packet loss counters.

A machine refuses connections to a port on which nobody listens. A broken network answers nothing, and neither does a
machine that is off.
"""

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
    """Return the peer's address, or None if the peer is on this machine."""
    own, other = transport.get_extra_info("sockname"), transport.get_extra_info("peername")
    if not own or not other or own[0] == other[0] or is_loopback(other[0]):
        return None
    return other[0], other[1]


class PortState(Enum):
    """The result of a port probe."""

    OPEN = auto()
    REFUSED = auto()
    """Nobody listens on the port."""
    SILENT = auto()
    """The machine is off, or can't be reached at that port."""


async def probe_port(end: FarEnd) -> PortState:
    """Connect to `end`, close the connection at once, and return the port's state."""
    loop = asyncio.get_running_loop()
    try:
        async with asyncio.timeout(PROBE_MS / 1000):
            transport, _ = await loop.create_connection(asyncio.Protocol, *end)
    except OSError as error:  # a timeout is one, too
        return PortState.REFUSED if isinstance(error, ConnectionRefusedError) else PortState.SILENT
    transport.abort()
    return PortState.OPEN


async def is_refused(end: FarEnd) -> bool:
    """Return whether the machine refuses connections to `end`, which shows that nothing listens there."""
    return await probe_port(end) is PortState.REFUSED


class TcpCounters:
    """The packets that one TCP connection has sent and lost, as Linux counts them. Other systems report none."""

    def __init__(self) -> None:
        self._before = (0, 0, 0)

    def take(self, transport: BaseTransport | None) -> Packets:
        """Return the packets sent and lost since the last call.

        Nothing is counted while a retransmission is outstanding, so that a link that was cut doesn't look lossy once
        it has recovered.
        """
        info = _read(transport)
        if len(info) < _TCP_INFO.size:
            return Packets()
        timeouts, *counters = _TCP_INFO.unpack(info)
        if timeouts:
            return Packets()
        pairs = zip(counters, self._before, strict=True)
        retransmitted, sent, spurious = ((now - before) % _WRAP for now, before in pairs)
        self._before = counters[0], counters[1], counters[2]
        # A busy peer acknowledges late, and then reports the retransmission as a duplicate (D-SACK).
        return Packets(sent, retransmitted - spurious)


def _read(transport: BaseTransport | None) -> bytes:
    """Return the socket's `struct tcp_info`, or no bytes if it isn't available."""
    found = None if transport is None else transport.get_extra_info("socket")
    if found is None or sys.platform != "linux":
        return b""
    try:
        return bytes(found.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _TCP_INFO.size))
    except OSError:  # it has just been closed
        return b""
