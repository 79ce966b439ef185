"""The curve secp256k1, by libsecp256k1 (coincurve) where that can be loaded, else by eth-keys' Python code.

Both give the same bytes. A public key is x ‖ y, and a signature is r ‖ s ‖ parity. Callers check that private keys, r
and s are above 0 and below the curve's order, and that the parity is 0 or 1.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from quarkparsec.libraries import OptionalLibrary

Signer = Callable[[bytes], bytes]
"""Signs a 32-byte hash (RFC 6979, low s)."""

with OptionalLibrary("coincurve") as _library:
    from coincurve import GLOBAL_CONTEXT, PrivateKey
    from coincurve._libsecp256k1 import ffi, lib

    _SIGNATURE, _POINT, _KEY = map(
        ffi.typeof,
        ("secp256k1_ecdsa_recoverable_signature *", "secp256k1_pubkey *", "unsigned char[65]"),
    )

    def public_key_of(private_key: bytes) -> bytes:
        """The public key of a private one."""
        key: bytes = PrivateKey(private_key).public_key.format(compressed=False)
        return key[1:]

    def signer_of(private_key: bytes) -> Signer:
        """What signs with this key."""
        return partial(PrivateKey(private_key).sign_recoverable, hasher=None)

    def recover_public_key(message_hash: bytes, signature: bytes) -> bytes | None:
        """The key that made a signature, or None if no key can have made it."""
        # The library is called directly, because coincurve's classes are slow. It relies on these sizes.
        if len(message_hash) != 32 or len(signature) != 65 or signature[64] > 3:
            return None
        context, parsed, point = GLOBAL_CONTEXT.ctx, ffi.new(_SIGNATURE), ffi.new(_POINT)
        if not (
            lib.secp256k1_ecdsa_recoverable_signature_parse_compact(
                context, parsed, signature, signature[64]
            )
            and lib.secp256k1_ecdsa_recover(context, point, parsed, message_hash)
        ):
            return None
        key = ffi.new(_KEY)
        lib.secp256k1_ec_pubkey_serialize(context, key, [65], point, lib.SECP256K1_EC_UNCOMPRESSED)
        coordinates: bytes = ffi.buffer(key)[1:]
        return coordinates

    # The binding is private, so a name may be gone.
    recover_public_key(bytes(32), signer_of(b"\x01" * 32)(bytes(32)))

if _library.failure:
    from eth_keys.backends.native import ecdsa
    from eth_keys.exceptions import BadSignature

    def public_key_of(private_key: bytes) -> bytes:
        """The public key of a private one."""
        return bytes(ecdsa.private_key_to_public_key(private_key))

    def signer_of(private_key: bytes) -> Signer:
        """What signs with this key."""

        def sign(message_hash: bytes) -> bytes:
            parity, r, s = ecdsa.ecdsa_raw_sign(message_hash, private_key)
            return bytes(r.to_bytes(32, "big") + s.to_bytes(32, "big") + bytes((parity,)))

        return sign

    def recover_public_key(message_hash: bytes, signature: bytes) -> bytes | None:
        """The key that made a signature, or None if no key can have made it."""
        r, s = int.from_bytes(signature[:32], "big"), int.from_bytes(signature[32:64], "big")
        try:
            return bytes(ecdsa.ecdsa_raw_recover(message_hash, (signature[64], r, s)))
        except BadSignature:
            return None
