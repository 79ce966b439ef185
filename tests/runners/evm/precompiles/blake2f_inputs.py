"""Inputs for the precompiled contract BLAKE2F."""

IV = (
    0x6A09E667F3BCC908, 0xBB67AE8584CAA73B, 0x3C6EF372FE94F82B, 0xA54FF53A5F1D36F1,
    0x510E527FADE682D1, 0x9B05688C2B3E6C1F, 0x1F83D9ABFB41BD6B, 0x5BE0CD19137E2179,
)  # fmt: skip
PARAMETERS = 0x01010040
"""A 64-byte digest, no key."""


def encode(rounds: int, message: bytes, final: int) -> bytes:
    state = (IV[0] ^ PARAMETERS, *IV[1:])
    words = b"".join(word.to_bytes(8, "little") for word in state)
    offsets = len(message).to_bytes(8, "little") + bytes(8)
    return (
        rounds.to_bytes(4, "big") + words + message.ljust(128, b"\x00") + offsets + bytes([final])
    )
