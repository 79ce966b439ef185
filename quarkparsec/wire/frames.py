"""Frames divide a stream of bytes into messages, and their tags reveal manipulation.

    frame = length of the rest (4 bytes) ‖ tag (16 bytes) ‖ payload

The tag is a keyed BLAKE2b hash of the payload and of the frame's number on this connection. Both ends derive the key
in the handshake (wire/session.py). So the tag is wrong if a frame was changed, repeated, left out, or moved to
another connection. Handshake frames have no tag, because there is no key yet.

The length is checked before any payload is kept. So a peer can make us hold at most one frame of the maximum size,
which is small until the handshake has proved its identity.
"""

from hashlib import blake2b
from hmac import compare_digest
from typing import Final

from quarkparsec.errors import InvalidInput

LENGTH_BYTES: Final = 4
TAG_BYTES: Final = 16


class FrameTooLarge(InvalidInput):
    """The peer announces a frame that is larger than allowed at present."""


class FrameForged(InvalidInput):
    """The tag is wrong: another key, another position, or changed bytes."""


class FrameBuffer:
    """Collects received bytes and returns whole frames."""

    def __init__(self, size_max: int) -> None:
        self.size_max = size_max
        self._bytes = bytearray()

    def feed(self, received: bytes) -> None:
        self._bytes += received

    def next_frame(self) -> bytes | None:
        """Return the next whole frame without its length, or None. Raises FrameTooLarge."""
        if len(self._bytes) < LENGTH_BYTES:
            return None
        size = int.from_bytes(self._bytes[:LENGTH_BYTES], "big")
        if size > self.size_max:
            raise FrameTooLarge(
                f"a frame of {size} bytes is too large: the maximum is {self.size_max}"
            )
        end = LENGTH_BYTES + size
        if len(self._bytes) < end:
            return None
        frame = bytes(self._bytes[LENGTH_BYTES:end])
        del self._bytes[:end]
        return frame


def frame(body: bytes) -> bytes:
    """Prefix a body with its length."""
    return len(body).to_bytes(LENGTH_BYTES, "big") + body


class FrameAuthenticator:
    """One direction of a connection: numbers and tags its frames, or checks them."""

    def __init__(self, key: bytes) -> None:
        self._key: Final = key
        self._number = 0

    def seal(self, payload: bytes) -> bytes:
        """Make the frame for a payload."""
        length = (TAG_BYTES + len(payload)).to_bytes(LENGTH_BYTES, "big")
        return length + self._next_tag(payload) + payload

    def open(self, body: bytes) -> bytes:
        """Return the payload of a received frame. Raises FrameForged."""
        tag, payload = body[:TAG_BYTES], body[TAG_BYTES:]
        if not compare_digest(tag, self._next_tag(payload)):
            raise FrameForged("a frame has a wrong authentication tag")
        return payload

    def _next_tag(self, payload: bytes) -> bytes:
        salt = self._number.to_bytes(16, "big")
        self._number += 1
        return blake2b(payload, digest_size=TAG_BYTES, key=self._key, salt=salt).digest()
