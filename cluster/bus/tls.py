"""TLS 1.3 for the bus. Both ends authenticate with the cluster's certificate (cluster/bus/certificate.py).

A port speaks only TLS, unless its address in the configuration is a loopback address. Both ends know that address, so
they negotiate nothing, and no downgrade is possible.

Bytes are encrypted in memory, not by asyncio's transport. That would hide a connection until its handshake is over,
and keep a buffer of its own. This way, the bus's limits on handshakes and on unsent bytes hold for TLS, too.
"""

import contextlib
import os
import ssl
from collections.abc import Iterator
from functools import cache
from typing import Final

from quarkparsec.wire.session import HandshakeRefused

_RECORD_BYTES: Final = 2**14
"""The maximum payload of a TLS record."""
_PIECE_BYTES: Final = 2**18
"""The bytes that are encrypted at once. They are limited because OpenSSL's buffer never shrinks."""

_ADVICE: Final = "every host needs the same `secret` file"
_REASONS: Final = {
    "PEER_DID_NOT_RETURN_A_CERTIFICATE": "the peer has no TLS certificate, so it isn't a process of this cluster",
    "TLSV1_ALERT_UNKNOWN_CA": f"the peer refuses our TLS certificate; {_ADVICE}",
    "UNSUPPORTED_PROTOCOL": "the peer doesn't speak TLS 1.3",
    "WRONG_VERSION_NUMBER": (
        "the peer doesn't speak TLS: it runs release 0.1.0, has a loopback address for this port "
        "in its cluster.json, or isn't a QuarkParsec process"
    ),
    "DECRYPTION_FAILED_OR_BAD_RECORD_MAC": "encrypted bytes were changed on their way",
    # Newer versions of OpenSSL have one reason for both.
    "RECORD_LAYER_FAILURE": "encrypted bytes were changed on their way, or the peer doesn't speak TLS",
}


class Tunnel:
    """One end of an encrypted connection. It has no socket: bytes go in and come out."""

    def __init__(self, *secrets: bytes, initiator: bool) -> None:
        """Present the certificate of the first of the `secrets`, and accept those of all."""
        self.is_open = False
        """Whether the TLS handshake has succeeded."""
        self._incoming: Final = ssl.MemoryBIO()
        self._outgoing: Final = ssl.MemoryBIO()
        self._tls: Final = tls_context(*secrets, initiator=initiator).wrap_bio(
            self._incoming, self._outgoing, server_side=not initiator
        )
        self._early = b""
        """Plaintext that waits for the end of the handshake: the session's hello."""
        self.decrypt(b"")  # an initiator begins

    def encrypt(self, plain: bytes) -> bytes:
        """Return the bytes to send: TLS's own pending output, then `plain` encrypted, once the handshake is over."""
        pieces = [self._outgoing.read()]
        self._early += plain
        if self.is_open:
            whole, self._early = memoryview(self._early), b""
            for start in range(0, len(whole), _PIECE_BYTES):
                self._tls.write(whole[start : start + _PIECE_BYTES])
                pieces.append(self._outgoing.read())
        return b"".join(pieces)

    def decrypt(self, received: bytes) -> bytes:
        """Feed `received` to TLS, and return the plaintext of all complete records. Raises HandshakeRefused, which
        closes the tunnel."""
        self._incoming.write(received)
        pieces = []
        try:
            with contextlib.suppress(ssl.SSLWantReadError):
                if not self.is_open:
                    self._tls.do_handshake()
                    self.is_open = True
                while self._incoming.pending:
                    pieces.append(self._tls.read(_RECORD_BYTES))
                    if not pieces[-1]:
                        raise ssl.SSLZeroReturnError("the peer has closed the TLS session")
        except ssl.SSLError as error:
            self.is_open = False
            raise HandshakeRefused(_explain(error)) from error
        return b"".join(pieces)


@cache
def tls_context(secret: bytes, *also_accepted: bytes, initiator: bool) -> ssl.SSLContext:
    """Return the TLS context for one end of the bus. The key is never written to a disk."""
    # The import takes time, which a cluster on one machine doesn't have to spend.
    from cluster.bus.certificate import certificate_with_key

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT if initiator else ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.check_hostname = False
    context.verify_mode = ssl.CERT_REQUIRED
    if not initiator:
        context.num_tickets = 0  # no session resumption: every connection is authenticated
    both = certificate_with_key(secret)
    with piped(both) as certificate, piped(both) as key:
        context.load_cert_chain(certificate, key)
    for accepted in (both, *map(certificate_with_key, also_accepted)):
        context.load_verify_locations(cadata=accepted.decode())
    if also_accepted:  # all have one name. Without this, OpenSSL tries only one of them
        context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    return context


@contextlib.contextmanager
def piped(text: bytes) -> Iterator[str]:
    """Yield a path from which the short `text` can be read once, because `ssl` reads keys only from paths."""
    reading, writing = os.pipe()
    try:
        try:
            os.write(writing, text)
        finally:
            os.close(writing)
        yield f"/dev/fd/{reading}"
    finally:
        os.close(reading)


def _explain(error: ssl.SSLError) -> str:
    if isinstance(error, ssl.SSLCertVerificationError):
        return (
            f"the peer's TLS certificate isn't this cluster's ({error.verify_message}); {_ADVICE}"
        )
    return _REASONS.get(getattr(error, "reason", ""), f"TLS has failed: {error}")
