"""ECDSA over secp256k1: signs a hash or a message, and recovers the signer.

A signature needs 0 < r < n, 0 < s ≤ n/2 (EIP-2), and parity 0 or 1. Anything else is InvalidInput, so that a
transaction has only one signature and one hash.
"""

from typing import Final

from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.secp256k1 import recover_public_key, signer_of
from quarkparsec.errors import InvalidInput
from quarkparsec.types import Hash32, Recipient

CURVE_ORDER: Final = 0xFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFEBAAEDCE6AF48A03BBFD25E8CD0364141
HALF_CURVE_ORDER: Final = CURVE_ORDER // 2

SIGNATURE_BYTES: Final = 65


def check_signature(parity: int, r: int, s: int) -> None:
    """Raise InvalidInput unless the values form a canonical signature."""
    if parity not in (0, 1) or not 0 < r < CURVE_ORDER or not 0 < s <= HALF_CURVE_ORDER:
        raise InvalidInput("invalid transaction v, r, s values")


def is_private_key(key: bytes) -> bool:
    """Return whether `key` has 32 bytes, and is above 0 and below the curve's order."""
    return len(key) == 32 and 0 < int.from_bytes(key, "big") < CURVE_ORDER


def sign(message_hash: Hash32, private_key: bytes) -> tuple[int, int, int]:
    """Sign a hash with a 32-byte key (RFC 6979, low s): parity, r and s. Raises InvalidInput for a bad key."""
    if not is_private_key(private_key):
        raise InvalidInput(
            "a private key has 32 bytes, and is above 0 and below the curve's order"
        )
    signature = signer_of(private_key)(message_hash)
    r, s = signature[:32], signature[32:64]
    return signature[64], int.from_bytes(r, "big"), int.from_bytes(s, "big")


def recover(message_hash: Hash32, parity: int, r: int, s: int) -> Recipient:
    """Return the address whose key signed `message_hash`. Raises InvalidInput for a bad signature."""
    check_signature(parity, r, s)
    signature = r.to_bytes(32, "big") + s.to_bytes(32, "big") + bytes((parity,))
    key = recover_public_key(message_hash, signature)
    if key is None:
        raise InvalidInput("invalid signature")
    return Recipient(keccak(key)[12:])


def hash_message(message: bytes) -> Hash32:
    """Return the hash that a wallet signs for `message` (EIP-191). No transaction has such a hash."""
    return keccak(b"\x19Ethereum Signed Message:\n%d" % len(message) + message)


def sign_hash(message_hash: Hash32, private_key: bytes) -> bytes:
    """Sign `message_hash`, and return r ‖ s ‖ 27 + parity, as wallets do. Raises InvalidInput for a bad key."""
    parity, r, s = sign(message_hash, private_key)
    return r.to_bytes(32, "big") + s.to_bytes(32, "big") + bytes((27 + parity,))


def recover_hash(message_hash: Hash32, signature: bytes) -> Recipient:
    """Return the address that made `signature`, in the format of `sign_hash`. Raises InvalidInput."""
    if len(signature) != SIGNATURE_BYTES:
        raise InvalidInput(f"a signature has {SIGNATURE_BYTES} bytes, not {len(signature)}")
    r, s = int.from_bytes(signature[:32], "big"), int.from_bytes(signature[32:64], "big")
    return recover(message_hash, signature[64] - 27, r, s)


def sign_text(text: str, private_key: bytes) -> bytes:
    """Sign `text` as a wallet signs a message (EIP-191). Raises InvalidInput for a bad key."""
    return sign_hash(hash_message(text.encode()), private_key)


def signer_of_text(text: str, signature: bytes) -> Recipient:
    """Return the address that signed the message `text` (EIP-191). Raises InvalidInput."""
    return recover_hash(hash_message(text.encode()), signature)


def with_usual_parity(signature: bytes) -> bytes:
    """Return `signature` with 27 or 28 as its last byte, where some hardware wallets put 0 or 1."""
    is_bare = len(signature) == SIGNATURE_BYTES and signature[-1] < 2
    return signature[:-1] + bytes((27 + signature[-1],)) if is_bare else signature
