"""The handshake between two processes of a cluster. It has no socket: bytes go in, payloads and bytes come out.

Both ends know the cluster's secret. Until a peer has proved that, it can send only two frames with a fixed layout.

    HELLO ──hello──▶ PROOF ──proof──▶ OPEN ──payloads──▶ OPEN
       └──────────────┴──── anything else ────▶ CLOSED

1. Each end sends its hello at once. Every release must be able to read it, so its layout never changes:
       magic ‖ protocol ‖ genesis hash ‖ nonce ‖ role ‖ oldest protocol ‖ data format ‖ release ‖ name
   The session closes if the peer has another chain, or a release that doesn't work with this one (versions.py).
2. Each end sends  proof = HMAC-SHA256(secret, label ‖ initiator's hello ‖ responder's hello). The label names the
   sender, so a proof can't be sent back to it. The hellos have both nonces, so a proof can't be used again.
3. From then on, frames have tags. Each direction has its own key, derived in the same way (wire/frames.py).

While the secret is being replaced, an end accepts proofs with several. A direction's key comes from its sender's.

The caller provides the nonces, because this module has no randomness.
"""

import hmac
import struct
from collections.abc import Sequence
from enum import Enum
from typing import Final, NamedTuple

from quarkparsec.errors import InvalidInput, InvariantBroken, Rejected, invariant
from quarkparsec.limits import FRAME_BYTES_MAX
from quarkparsec.types import Hash32
from quarkparsec.versions import OUR_VERSIONS, Versions
from quarkparsec.wire.frames import FrameAuthenticator, FrameBuffer, frame

HANDSHAKE_FRAME_BYTES_MAX: Final = 256
"""A hello is 107 bytes and a name. A peer can't make us hold more before it proves who it is."""

PEER_NAME_BYTES_MAX: Final = 64
"""Names look like "slave-0"."""

MAGIC: Final = b"QPRS"
NONCE_BYTES: Final = 32
SECRET_BYTES: Final = 32
_FIXED: Final = struct.Struct(f">4sH32s{NONCE_BYTES}sBHH32s")
_FIRST_RELEASE: Final = Versions("0.1.0", 5, 5, 5)
"""The versions of the first release, whose hello has only the protocol."""
_INITIATOR: Final = b"initiator"
_RESPONDER: Final = b"responder"


class Role(Enum):
    """The kind of a process."""

    MASTER = 1
    SLAVE = 2
    GATEWAY = 3


class Phase(Enum):
    """The phase of a session."""

    HELLO = "waiting for the peer's hello"
    PROOF = "waiting for the peer's proof"
    OPEN = "open"
    CLOSED = "closed"


class Peer(NamedTuple):
    """The process at the other end. After the handshake, its identity is proved."""

    role: Role
    name: str


class HandshakeRefused(Rejected):
    """The peer belongs to another cluster, chain or release, or doesn't know the secret."""


class Session:
    """One end of one connection."""

    def __init__(
        self,
        me: Peer,
        *,
        secret: bytes,
        genesis_hash: Hash32,
        nonce: bytes,
        initiator: bool,
        versions: Versions = OUR_VERSIONS,
        also_accepted: Sequence[bytes] = (),
    ) -> None:
        """Start a handshake in which this end proves `secret`. The peer may prove that, or one of `also_accepted`."""
        invariant(len(secret) == SECRET_BYTES, "the secret has 32 bytes")
        invariant(len(nonce) == NONCE_BYTES, "the nonce has 32 bytes")
        self.phase = Phase.HELLO
        self.me: Final = me
        self.peer: Peer | None = None
        self.peer_versions = _FIRST_RELEASE
        self.peer_secret: bytes | None = None
        """The secret that the peer has proved."""
        self._versions: Final = versions
        self._secret: Final = secret
        self._accepted: Final = (secret, *also_accepted)
        self._genesis_hash: Final = genesis_hash
        self._initiator: Final = initiator
        self._hello: Final = _encode_hello(me, genesis_hash, nonce, versions)
        self._peer_hello = b""
        self._buffer: Final = FrameBuffer(HANDSHAKE_FRAME_BYTES_MAX)
        self._outgoing = bytearray(frame(self._hello))
        self._sender: FrameAuthenticator | None = None
        self._receiver: FrameAuthenticator | None = None

    def send(self, payload: bytes) -> bytes:
        """Return the bytes that carry `payload`. The session must be open."""
        sender = self._sender
        if sender is None:
            raise InvariantBroken(f"the session is open (phase={self.phase!r})")
        if len(payload) > FRAME_BYTES_MAX:
            raise InvalidInput(
                f"a message of {len(payload)} bytes is too large: the maximum is {FRAME_BYTES_MAX}"
            )
        return sender.seal(payload)

    def bytes_to_send(self) -> bytes:
        """Take the bytes that the handshake has to send."""
        outgoing, self._outgoing = bytes(self._outgoing), bytearray()
        return outgoing

    def receive(self, received: bytes) -> list[bytes]:
        """Process received bytes, and return the payloads that are complete.

        Raises HandshakeRefused, or InvalidInput for malformed bytes. Both close the session.
        """
        if self.phase is Phase.CLOSED:
            raise InvariantBroken("a closed session receives nothing")
        self._buffer.feed(received)
        try:
            return self._take_frames()
        except InvalidInput, Rejected:
            self.phase = Phase.CLOSED
            raise

    def _take_frames(self) -> list[bytes]:
        payloads = []
        while (body := self._buffer.next_frame()) is not None:
            if self._receiver is not None and self.phase is Phase.OPEN:
                payloads.append(self._receiver.open(body))
            elif self.phase is Phase.HELLO:
                self._on_hello(body)
            else:
                self._on_proof(body)
        return payloads

    def _on_hello(self, hello: bytes) -> None:
        self.peer, self.peer_versions = _decode_hello(hello, self._genesis_hash, self._versions)
        self._peer_hello = hello
        self._outgoing += frame(self._mac(self._secret, b"proof", self._initiator))
        self.phase = Phase.PROOF

    def _on_proof(self, proof: bytes) -> None:
        for secret in self._accepted:
            if hmac.compare_digest(proof, self._mac(secret, b"proof", not self._initiator)):
                break
        else:
            raise HandshakeRefused("the peer doesn't know the cluster's secret")
        self.peer_secret = secret
        self._sender = FrameAuthenticator(self._mac(self._secret, b"key", self._initiator))
        self._receiver = FrameAuthenticator(self._mac(secret, b"key", not self._initiator))
        self._buffer.size_max = FRAME_BYTES_MAX
        self.phase = Phase.OPEN

    def _mac(self, secret: bytes, purpose: bytes, by_initiator: bool) -> bytes:
        ours, theirs = self._hello, self._peer_hello
        hellos = ours + theirs if self._initiator else theirs + ours
        label = _INITIATOR if by_initiator else _RESPONDER
        return hmac.digest(secret, purpose + b" of " + label + hellos, "sha256")


def _encode_hello(me: Peer, genesis_hash: Hash32, nonce: bytes, ours: Versions) -> bytes:
    name = me.name.encode()
    invariant(len(name) <= PEER_NAME_BYTES_MAX, "a process name is short", name=me.name)
    release, protocol, *others = ours
    fields = (MAGIC, protocol, genesis_hash, nonce, me.role.value, *others, release.encode())
    return _FIXED.pack(*fields) + name


def _decode_hello(hello: bytes, genesis_hash: Hash32, ours: Versions) -> tuple[Peer, Versions]:
    """Return the peer and its versions. Raises HandshakeRefused."""
    if hello.startswith(MAGIC + _FIRST_RELEASE.protocol.to_bytes(2, "big")):
        raise HandshakeRefused(ours.conflict(_FIRST_RELEASE))
    if len(hello) < _FIXED.size or not hello.startswith(MAGIC):
        raise HandshakeRefused("the peer isn't a QuarkParsec process")
    _, protocol, chain, _, role, protocol_min, data_format, padded = _FIXED.unpack_from(hello)
    try:
        peer = Peer(Role(role), hello[_FIXED.size :].decode())
        release = padded.rstrip(b"\0").decode()
    except ValueError as error:
        raise HandshakeRefused("the peer's role or name is malformed") from error
    if len(peer.name) > PEER_NAME_BYTES_MAX or not (peer.name + release).isprintable():
        raise HandshakeRefused("the peer's name is malformed")
    theirs = Versions(release, protocol, protocol_min, data_format)
    if conflict := ours.conflict(theirs):
        raise HandshakeRefused(f"{conflict} (the peer is {peer.name})")
    if chain != genesis_hash:
        raise HandshakeRefused("the peer has another genesis file")
    return peer, theirs
