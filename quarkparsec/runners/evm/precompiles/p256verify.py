"""P256VERIFY at 0x100: checks an ECDSA signature on the curve secp256r1, which passkeys use (EIP-7951).

The call never fails: any invalid input has an empty output. OpenSSL checks that r and s are in range, and that the
key is a point of the curve, with coordinates below the field's modulus.
"""

from typing import Final

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ec import ECDSA, SECP256R1, EllipticCurvePublicKey
from cryptography.hazmat.primitives.asymmetric.utils import Prehashed, encode_dss_signature
from cryptography.hazmat.primitives.hashes import SHA256

from quarkparsec.runners.evm.call_data import CallData

_INPUT_BYTES: Final = 160
_UNCOMPRESSED: Final = b"\x04"
_VALID: Final = (1).to_bytes(32, "big")
_OF_A_HASH: Final = ECDSA(Prehashed(SHA256()))
"""Any hash of 32 bytes will do."""


def run(data: CallData) -> bytes:
    """Verify hash ‖ r ‖ s ‖ x ‖ y. Returns the word 1 if the key (x, y) has signed the hash, and else no bytes."""
    if len(data) != _INPUT_BYTES:
        return b""
    r, s = int.from_bytes(data[32:64], "big"), int.from_bytes(data[64:96], "big")
    try:
        key = EllipticCurvePublicKey.from_encoded_point(SECP256R1(), _UNCOMPRESSED + data[96:160])
        key.verify(encode_dss_signature(r, s), data[:32], _OF_A_HASH)
    except InvalidSignature, ValueError:
        return b""
    return _VALID
