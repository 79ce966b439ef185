"""The self-signed certificate with which the processes of a cluster authenticate each other in TLS.

Its key is derived from the cluster's secret, and Ed25519 signs without randomness. So every process makes the same
certificate, and trusts no other one. There is nothing to hand out or to renew, and a new secret replaces it.

It names no host: whoever has the secret belongs to the cluster, at any address. Peers compare it byte for byte, so
releases that make different ones can't work together.
"""

import hmac
from datetime import UTC, datetime
from typing import Final

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

VALID_FROM: Final = datetime(1970, 1, 1, tzinfo=UTC)
VALID_UNTIL: Final = datetime(9999, 12, 31, 23, 59, 59, tzinfo=UTC)
"""No expiry (RFC 5280, section 4.1.2.5). Whoever has the key could sign a new date anyway."""


def certificate_with_key(secret: bytes) -> bytes:
    """Derive the certificate and its private key from `secret`, and return both as PEM."""
    key = Ed25519PrivateKey.from_private_bytes(hmac.digest(secret, b"TLS key", "sha256"))
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "QuarkParsec bus")])
    certificate = (
        x509.CertificateBuilder()
        .subject_name(name)
        .issuer_name(name)
        .public_key(key.public_key())
        .serial_number(1)
        .not_valid_before(VALID_FROM)
        .not_valid_after(VALID_UNTIL)
        .sign(key, None)
    )
    private = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    return certificate.public_bytes(Encoding.PEM) + private
