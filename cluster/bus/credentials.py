"""What a process presents on the bus, and what it accepts from its peers.

While the cluster's secret is being replaced, there are several. A process authenticates with the first, and accepts
all. Each handshake uses those that are in force at that moment.
"""

import secrets
from collections.abc import Callable, Sequence
from typing import Final

from cluster.bus.tls import Tunnel
from quarkparsec.jsonrpc.policy import is_loopback
from quarkparsec.types import Hash32
from quarkparsec.versions import OUR_VERSIONS
from quarkparsec.wire.session import NONCE_BYTES, Peer, Session

PresentSecrets = Callable[[], Sequence[bytes]]
"""A function that returns the current secrets. The first one is used, and all are accepted."""


class Credentials:
    """What this process needs to prove that it belongs to the cluster."""

    def __init__(self, me: Peer, secret: bytes | PresentSecrets, genesis_hash: Hash32) -> None:
        self.me: Final = me
        self.versions = OUR_VERSIONS
        """The versions that new sessions announce, and require of their peers."""
        self.secrets: Final[PresentSecrets] = secret if callable(secret) else lambda: (secret,)
        self._genesis_hash: Final = genesis_hash

    def session(self, *, initiator: bool) -> Session:
        """Create a session with the current secrets and a new nonce."""
        own, *others = self.secrets()
        return Session(
            self.me,
            secret=own,
            also_accepted=others,
            genesis_hash=self._genesis_hash,
            nonce=secrets.token_bytes(NONCE_BYTES),
            initiator=initiator,
            versions=self.versions,
        )

    def tunnel(self, host: str, *, initiator: bool) -> Tunnel | None:
        """Create the TLS layer for a connection to a port on `host`. Returns None for a loopback address."""
        return None if is_loopback(host) else Tunnel(*self.secrets(), initiator=initiator)
