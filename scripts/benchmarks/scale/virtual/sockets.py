"""Connections between virtual processes. They have a delay and the sender's bandwidth, but no window and no loss."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any, Final

from benchmarks.scale.virtual import costs

if TYPE_CHECKING:
    from benchmarks.scale.virtual.loop import VirtualProcess

READ_BYTES: Final = 2**18
"""The most that asyncio reads at once."""
_ADDRESS: Final = ("127.0.0.1", 1)


def connect(client: VirtualProcess, protocol: Any, port: int) -> VirtualTransport:
    """The client's end of a new connection. Raises ConnectionRefusedError."""
    if port not in client.world.listeners:
        raise ConnectionRefusedError(f"nobody listens at port {port}")
    server, make_protocol = client.world.listeners[port]
    here, there = VirtualTransport(client), VirtualTransport(server)
    here.peer, there.peer = there, here
    here.send(0, lambda: there.open(make_protocol()))
    here.open(protocol)
    return here


class VirtualTransport(asyncio.Transport):
    """One end of a connection."""

    peer: VirtualTransport

    def __init__(self, process: VirtualProcess) -> None:
        super().__init__({"peername": _ADDRESS, "sockname": _ADDRESS})
        self.process: Final = process
        self._protocol: Any = None
        self._unread: Final = deque[bytes]()
        self._is_closed = self._is_paused = self._has_ended = False
        self._last_arrival_s = 0.0

    def open(self, protocol: Any) -> None:
        self._protocol = protocol
        protocol.connection_made(self)

    def send(self, size: int, on_arrival: Callable[[], None]) -> None:
        """Let so many bytes travel to the peer, after all earlier ones."""
        own, other = self.process, self.peer.process
        left_s = own.world.now()
        if not own.is_free:
            left_s = max(left_s, own.sending_until_s) + size / costs.BYTES_PER_S
            own.sending_until_s = left_s
        delay_s = costs.CLIENT_DELAY_S if own.is_free or other.is_free else own.world.one_way_s
        self._last_arrival_s = max(self._last_arrival_s, left_s + delay_s)
        other.deliver(self._last_arrival_s, on_arrival)

    def write(self, data: bytes | bytearray | memoryview) -> None:
        if data and not self._is_closed:
            self.process.world.charge(costs.WRITE_S + costs.BYTE_S * len(data))
            copy = bytes(data)
            self.send(len(copy), lambda: self.peer.arrive(copy))

    def writelines(self, list_of_data: Iterable[bytes | bytearray | memoryview]) -> None:
        self.write(b"".join(list_of_data))

    def arrive(self, data: bytes) -> None:
        """Take bytes, or b"" for the end. What has arrived while the process was busy is read together."""
        if not self._unread:
            self.process.call_soon(self._read)
        self._unread.append(data)
        self._has_ended = not data

    def _read(self) -> None:
        rest = memoryview(b"".join(self._unread))
        self._unread.clear()
        while rest and not (self._is_paused or self._is_closed):
            rest = rest[self._pass_on(rest) :]
        if rest and not self._is_closed:
            self._unread.append(bytes(rest))
        elif self._has_ended:
            self.close()

    def _pass_on(self, data: memoryview) -> int:
        """Give the protocol one read's worth, and return how much that was."""
        protocol = self._protocol
        is_buffered = isinstance(protocol, asyncio.BufferedProtocol)
        buffer = protocol.get_buffer(-1) if is_buffered else None
        size = min(len(data), READ_BYTES if buffer is None else len(buffer))
        self.process.world.charge(costs.READ_S + costs.BYTE_S * size)
        if buffer is None:
            protocol.data_received(bytes(data[:size]))
        else:
            buffer[:size] = data[:size]
            protocol.buffer_updated(size)
        return size

    def close(self) -> None:
        if not self._is_closed:
            self._is_closed = True
            self.send(0, lambda: self.peer.arrive(b""))
            self.process.call_soon(self._protocol.connection_lost, None)

    def abort(self) -> None:
        self.close()

    def is_closing(self) -> bool:
        return self._is_closed

    def pause_reading(self) -> None:
        self._is_paused = True

    def resume_reading(self) -> None:
        if self._is_paused:
            self._is_paused = False
            self.process.call_soon(self._read)

    def get_protocol(self) -> Any:
        return self._protocol

    def set_protocol(self, protocol: Any) -> None:
        self._protocol = protocol

    def get_write_buffer_size(self) -> int:
        return 0

    def set_write_buffer_limits(self, high: int | None = None, low: int | None = None) -> None:
        """Writes never wait."""
