"""A misbehaving peer on a bus connection, with or without the cluster's secret."""

import contextlib
import secrets
import socket
import time
from collections.abc import Callable
from types import TracebackType
from typing import Final, Self

from cluster.bus.identity import Identity
from quarkparsec.types import Hash32
from quarkparsec.wire.session import Peer, Phase, Role, Session
from tests.patience import PATIENCE_S

WITNESSES: Final = 50
"""Handshakes by which the turns of a peer's event loop are counted. Unlike seconds, they slow down with the peer."""


class Intruder:
    """A connection to a bus port, as a context."""

    def __init__(
        self,
        identity: Identity,
        port: int,
        *,
        peer: Peer | None = None,
        secret: bytes | None = None,
        genesis_hash: Hash32 | None = None,
    ) -> None:
        self.session: Final = Session(
            peer or Peer(Role.GATEWAY, "intruder"),
            secret=secret or identity.secret,
            genesis_hash=genesis_hash or identity.genesis.hash,
            nonce=secrets.token_bytes(32),
            initiator=True,
        )
        self._identity, self._port = identity, port
        self._socket: Final = socket.create_connection(("127.0.0.1", port), PATIENCE_S)

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        self._socket.close()

    def send(self, sent: bytes) -> None:
        """Send bytes, if the connection is still open."""
        with contextlib.suppress(ConnectionError):
            self._socket.sendall(sent)

    def say_hello(self) -> None:
        self.send(self.session.bytes_to_send())

    def read_frame(self) -> bytes:
        """Read one handshake frame of the peer, without its length."""
        size = int.from_bytes(self._read(4), "big")
        return self._read(size)

    def prove(self) -> None:
        """Complete the handshake. The peer accepts a proof that was made with its secret."""
        self.say_hello()
        while self.session.phase is not Phase.OPEN:
            self.session.receive(self._socket.recv(4_096))
            self.send(self.session.bytes_to_send())

    def _read(self, size: int) -> bytes:
        return self._socket.recv(size, socket.MSG_WAITALL)

    def is_closed_at_once(self, meanwhile: Callable[[], None] = lambda: None) -> bool:
        """Whether the peer closes the connection before it has served a few others, and so not at some deadline."""
        for _ in range(WITNESSES):
            meanwhile()
            if self.is_closed_within(0):
                return True
            with Intruder(
                self._identity, self._port, peer=Peer(Role.GATEWAY, "witness")
            ) as witness:
                witness.prove()
        return False

    def is_closed_within(self, seconds: float) -> bool:
        """Whether the peer closes the connection within this time, whatever it sends before."""
        deadline = time.monotonic() + seconds
        try:
            while True:
                # What has arrived counts, even if this process has stood still until after the deadline.
                self._socket.settimeout(max(deadline - time.monotonic(), 0.001))
                if not self._socket.recv(65_536):
                    return True
        except ConnectionError:
            return True
        except TimeoutError:
            return False
