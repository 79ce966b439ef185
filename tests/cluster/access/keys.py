"""Tokens as another program makes them, without PyJWT, and certificates for tests."""

import base64
import json
import time
from datetime import UTC, datetime, timedelta
from functools import cache
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, padding, rsa
from cryptography.hazmat.primitives.asymmetric.utils import decode_dss_signature

from cluster.configuration.cluster_file import Tls

PEM = serialization.Encoding.PEM
CURVES = {"ES256": ec.SECP256R1, "ES384": ec.SECP384R1, "ES512": ec.SECP521R1}


@cache
def _rsa_key():
    return rsa.generate_private_key(65537, 2048)


@cache
def private_key(algorithm):
    return ec.generate_private_key(CURVES[algorithm]()) if algorithm in CURVES else _rsa_key()


def public_pem(key):
    return key.public_key().public_bytes(PEM, serialization.PublicFormat.SubjectPublicKeyInfo)


def private_pem(key, password=None):
    lock = serialization.BestAvailableEncryption(password) if password else None
    return key.private_bytes(
        PEM, serialization.PrivateFormat.PKCS8, lock or serialization.NoEncryption()
    )


def encoded(part):
    return base64.urlsafe_b64encode(part).rstrip(b"=").decode()


def foreign_token(algorithm="RS256", key=None, **claims):
    """A token by RFC 7515. It permits everything for an hour, unless `claims` say otherwise; None leaves one out."""
    claims = {"permissions": ["*:*"], "exp": int(time.time()) + 3600} | claims
    parts = {"alg": algorithm, "typ": "JWT"}, {k: v for k, v in claims.items() if v is not None}
    signed = ".".join(encoded(json.dumps(part).encode()) for part in parts)
    key, digest = key or private_key(algorithm), getattr(hashes, f"SHA{algorithm[2:]}")()
    if algorithm in CURVES:
        numbers = decode_dss_signature(key.sign(signed.encode(), ec.ECDSA(digest)))
        signature = b"".join(each.to_bytes((key.key_size + 7) // 8) for each in numbers)
    else:
        signature = key.sign(signed.encode(), padding.PKCS1v15(), digest)
    return f"{signed}.{encoded(signature)}"


def write_certificate(folder: Path, name="localhost", days=1) -> Tls:
    """Write a new certificate that has signed itself, and its key."""
    key, now = ec.generate_private_key(ec.SECP256R1()), datetime.now(UTC)
    subject = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name)])
    certificate = (
        x509.CertificateBuilder(subject, subject, key.public_key(), x509.random_serial_number())
        .not_valid_before(now - timedelta(2))
        .not_valid_after(now + timedelta(days))
        .add_extension(x509.SubjectAlternativeName([x509.DNSName(name)]), critical=False)
        .sign(key, hashes.SHA256())
    )
    for file, text in (("key.pem", private_pem(key)), ("cert.pem", certificate.public_bytes(PEM))):
        (folder / "draft").write_bytes(text)
        (folder / "draft").replace(folder / file)
    return Tls(str(folder / "cert.pem"), str(folder / "key.pem"))


def as_windows_saves(path: Path, encoding="utf-8-sig"):
    path.write_bytes((path.read_text() + "\n\n").replace("\n", "\r\n").encode(encoding))
