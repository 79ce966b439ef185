"""The curve secp256k1, by libsecp256k1 where that can be loaded, else by eth-keys' Python code.

Both give the same bytes. A public key is x ‖ y, and a signature is r ‖ s ‖ parity. Callers check that private keys, r
and s are above 0 and below the curve's order, and that the parity is 0 or 1.
"""

from collections.abc import Callable
from contextlib import suppress
from functools import cache, partial
from typing import Final, NamedTuple

from quarkparsec.primitives.libraries import OptionalLibrary

Signer = Callable[[bytes], bytes]
"""Signs a 32-byte hash (RFC 6979, low s)."""


class RecoveryFunctions(NamedTuple):
    """The memory addresses of libsecp256k1's context and its three functions for key recovery, for kernels."""

    context: int
    parse: int
    recover: int
    serialize: int


_UNCOMPRESSED: Final = 2
"""The flag SECP256K1_EC_UNCOMPRESSED."""

with OptionalLibrary("btclib_secp256k1") as _library:
    from btclib_secp256k1 import ffi, lib
    from btclib_secp256k1.context import ctx as _context

    _SIGNATURE, _POINT, _BYTES = map(
        ffi.typeof,
        ("secp256k1_ecdsa_recoverable_signature *", "secp256k1_pubkey *", "unsigned char[65]"),
    )

    def public_key_of(private_key: bytes) -> bytes:
        """Return the public key, x ‖ y, of `private_key`."""
        point = ffi.new(_POINT)
        lib.secp256k1_ec_pubkey_create(_context, point, _secret(private_key))
        return _coordinates(point)

    def signer_of(private_key: bytes) -> Signer:
        """Return a function that signs hashes with `private_key`."""
        return partial(_sign, _secret(private_key))

    def _secret(private_key: bytes) -> bytes:
        """Return `private_key` as the 32 bytes that the library reads. Raises ValueError if it is out of range.

        No call of the library fails with a key that has passed this check.
        """
        secret = bytes(private_key).lstrip(b"\0").rjust(32, b"\0")
        if len(secret) != 32 or not lib.secp256k1_ec_seckey_verify(_context, secret):
            raise ValueError("a private key must be above 0 and below the curve's order")
        return secret

    def _sign(secret: bytes, message_hash: bytes) -> bytes:
        if len(message_hash) != 32:
            raise ValueError("a hash must have 32 bytes")
        made, numbers, parity = ffi.new(_SIGNATURE), ffi.new(_BYTES), ffi.new("int *")
        lib.secp256k1_ecdsa_sign_recoverable(
            _context, made, message_hash, secret, ffi.NULL, ffi.NULL
        )
        lib.secp256k1_ecdsa_recoverable_signature_serialize_compact(
            _context, numbers, parity, made
        )
        numbers[64] = parity[0]
        return bytes(ffi.buffer(numbers))

    def _coordinates(point: object) -> bytes:
        """Serialize the library's public key `point` as x ‖ y."""
        key = ffi.new(_BYTES)
        lib.secp256k1_ec_pubkey_serialize(_context, key, [65], point, _UNCOMPRESSED)
        coordinates: bytes = ffi.buffer(key)[1:]
        return coordinates

    def recover_public_key(message_hash: bytes, signature: bytes) -> bytes | None:
        """Return the public key that made `signature` of `message_hash`, or None if no key can have made it."""
        # The library is called directly, because the binding's wrappers are slow. It relies on these sizes.
        if len(message_hash) != 32 or len(signature) != 65 or signature[64] > 3:
            return None
        context, parsed, point = _context, ffi.new(_SIGNATURE), ffi.new(_POINT)
        if not (
            lib.secp256k1_ecdsa_recoverable_signature_parse_compact(
                context, parsed, signature, signature[64]
            )
            and lib.secp256k1_ecdsa_recover(context, point, parsed, message_hash)
        ):
            return None
        return _coordinates(point)

    # Call each function once, so that the fallback takes over if the binding has lost a name.
    public_key_of(b"\x01" * 32)
    recover_public_key(bytes(32), signer_of(b"\x01" * 32)(bytes(32)))


@cache
def recovery_functions() -> RecoveryFunctions | None:
    """Return the addresses of the library's functions, or None if it isn't loaded or its binding hides them."""
    names = "ecdsa_recoverable_signature_parse_compact", "ecdsa_recover", "ec_pubkey_serialize"
    if _library.failure is None:
        with suppress(AttributeError, TypeError, ffi.error):
            pointers = _context, *[ffi.addressof(lib, f"secp256k1_{name}") for name in names]
            return RecoveryFunctions(*[int(ffi.cast("intptr_t", pointer)) for pointer in pointers])
    return None


if _library.failure:
    from eth_keys.backends.native import ecdsa
    from eth_keys.exceptions import BadSignature

    def public_key_of(private_key: bytes) -> bytes:
        """Return the public key, x ‖ y, of `private_key`."""
        return bytes(ecdsa.private_key_to_public_key(private_key))

    def signer_of(private_key: bytes) -> Signer:
        """Return a function that signs hashes with `private_key`."""

        def sign(message_hash: bytes) -> bytes:
            parity, r, s = ecdsa.ecdsa_raw_sign(message_hash, private_key)
            return bytes(r.to_bytes(32, "big") + s.to_bytes(32, "big") + bytes((parity,)))

        return sign

    def recover_public_key(message_hash: bytes, signature: bytes) -> bytes | None:
        """Return the public key that made `signature` of `message_hash`, or None if no key can have made it."""
        r, s = int.from_bytes(signature[:32], "big"), int.from_bytes(signature[32:64], "big")
        try:
            return bytes(ecdsa.ecdsa_raw_recover(message_hash, (signature[64], r, s)))
        except BadSignature:
            return None
