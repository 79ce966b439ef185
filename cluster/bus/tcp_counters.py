"""How many packets a TCP connection has sent and lost, as Linux counts them. Other systems report no losses."""

from __future__ import annotations

import socket
import struct
import sys
from asyncio import BaseTransport
from typing import Final

from quarkparsec.root.failover.packet_loss import Packets

_TCP_INFO: Final = struct.Struct("=2xB97xI52xI56xI")
"""From `struct tcp_info` of Linux 4.19 and later: retransmits, total_retrans, data_segs_out and dsack_dups."""

_WRAP: Final = 2**32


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
