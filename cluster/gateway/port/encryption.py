"""TLS termination for one connection of a port for clients.

As on the bus, bytes are encrypted in memory. asyncio's TLS would hide a connection until its handshake is over, keep
buffers that no budget counts, and drop the answers after a half-close. This way, the port's limits hold from the
first byte on, and the time for the first request includes the handshake.
"""

import asyncio
import contextlib
import ssl
from collections.abc import Iterable
from typing import Any, Final, cast

from quarkparsec.jsonrpc.plain_http import SPEAKS_TLS

_PIECE_BYTES: Final = 2**16
"""The most bytes that are encrypted at once, because OpenSSL's buffer never shrinks."""

_NOT_TLS: Final = (
    b"HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nConnection: close\r\n"
    b"Content-Length: %d\r\n\r\n%b" % (len(SPEAKS_TLS), SPEAKS_TLS)
)


class TlsLayer(asyncio.BufferedProtocol, asyncio.Transport):
    """TLS between a socket and an inner protocol. It is the socket's protocol, and the inner protocol's transport."""

    _socket: asyncio.Transport

    def __init__(self, context: ssl.SSLContext, inner: asyncio.BufferedProtocol) -> None:
        super().__init__()
        self._inner: asyncio.BufferedProtocol | None = inner
        self._incoming: Final = ssl.MemoryBIO()
        self._outgoing: Final = ssl.MemoryBIO()
        self._tls: Final = context.wrap_bio(self._incoming, self._outgoing, server_side=True)
        self._buffer = memoryview(b"")
        """Where the socket reads into: the inner protocol's own buffer."""
        self._stays_open: bool | None = None
        """The result of the inner protocol's `eof_received`; None until the client has closed its side."""

    # --- what asyncio calls

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._socket = cast("asyncio.Transport", transport)
        self.get_protocol().connection_made(self)

    def get_buffer(self, sizehint: int, /) -> memoryview:
        self._buffer = memoryview(self.get_protocol().get_buffer(sizehint))
        return self._buffer

    def buffer_updated(self, nbytes: int) -> None:
        if self._stays_open is not None:  # nothing may follow close_notify
            self.abort()
            return
        self._incoming.write(self._buffer[:nbytes])
        try:
            with contextlib.suppress(ssl.SSLWantReadError):
                self._decrypt_incoming()
        except ssl.SSLError as error:  # a client's fault, which isn't logged
            self._send(_NOT_TLS if error.reason == "HTTP_REQUEST" else self._outgoing.read())
            self._socket.close()
        else:
            self._send(self._outgoing.read())

    def eof_received(self) -> bool:
        """Pass the client's EOF on, once. Return whether the connection stays open for writing."""
        if self._stays_open is None:
            self._stays_open = bool(self.get_protocol().eof_received())
        return self._stays_open

    def pause_writing(self) -> None:
        self.get_protocol().pause_writing()

    def resume_writing(self) -> None:
        self.get_protocol().resume_writing()

    def connection_lost(self, exc: Exception | None) -> None:
        self.get_protocol().connection_lost(exc)
        self._inner = None  # the two refer to each other

    # --- what the inner protocol calls

    def write(self, data: bytes | bytearray | memoryview) -> None:
        plain = memoryview(data)
        try:
            for start in range(0, 0 if self.is_closing() else len(plain), _PIECE_BYTES):
                self._tls.write(plain[start : start + _PIECE_BYTES])
                self._send(self._outgoing.read())
        except ssl.SSLError:
            self.abort()

    def writelines(self, list_of_data: Iterable[bytes | bytearray | memoryview]) -> None:
        self.write(b"".join(list_of_data))

    def close(self) -> None:
        if not self.is_closing():
            with contextlib.suppress(ssl.SSLError):  # the client's close_notify isn't awaited
                self._tls.unwrap()
            self._send(self._outgoing.read())
        self._socket.close()

    def abort(self) -> None:
        self._socket.abort()

    def is_closing(self) -> bool:
        return self._socket.is_closing()

    def pause_reading(self) -> None:
        self._socket.pause_reading()

    def resume_reading(self) -> None:
        self._socket.resume_reading()

    def get_write_buffer_size(self) -> int:
        return self._socket.get_write_buffer_size()

    def get_protocol(self) -> asyncio.BufferedProtocol:
        return cast("asyncio.BufferedProtocol", self._inner)

    def get_extra_info(self, name: str, default: Any = None) -> Any:
        if name == "sslcontext":  # aiohttp tells https from http by it
            return self._tls.context
        return self._socket.get_extra_info(name, default)

    # --- internals

    def _decrypt_incoming(self) -> None:
        """Decrypt all complete records into the inner protocol, after finishing the handshake. Raises SSLError."""
        inner = self.get_protocol()
        while not self.is_closing():
            buffer = memoryview(inner.get_buffer(-1))
            plain = self._tls.read(min(len(buffer), _PIECE_BYTES))
            if not plain:
                if not self.eof_received():
                    self.close()
                return
            buffer[: len(plain)] = plain
            inner.buffer_updated(len(plain))

    def _send(self, encrypted: bytes) -> None:
        if encrypted and not self.is_closing():
            self._socket.write(encrypted)
