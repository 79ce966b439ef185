"""The certificates of etcd on several hosts.

A cluster has one authority, whose key every host has. Its own certificate names the first hosts, and serves their
members and all masters. etcd checks the address of each peer, so a member on a later host gets a certificate of its
own from that authority. So does a member whose packets leave from another address than the one at which it listens.
The running members trust such a certificate without any change.

No certificate has a common name: beside a password, etcd accepts none that has.
"""

import re
from collections.abc import Sequence
from ipaddress import ip_address
from pathlib import Path
from typing import Final

from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.hashes import SHA256

from cluster.bus.certificate import VALID_FROM, VALID_UNTIL
from cluster.disk import bounded
from cluster.disk.durable import write_file
from quarkparsec.errors import InvalidInput

AUTHORITY: Final = "etcd/cert.pem"
AUTHORITY_KEY: Final = "etcd/key.pem"

_ORGANIZATION: Final = x509.NameAttribute(x509.NameOID.ORGANIZATION_NAME, "quarkparsec")
_MEMBER: Final = x509.NameAttribute(x509.NameOID.ORGANIZATIONAL_UNIT_NAME, "member")
_HOST_NAME: Final = re.compile(r"[A-Za-z0-9_.-]{1,253}")


def create_authority(folder: Path, hosts: Sequence[str]) -> None:
    """Write the authority of a new cluster into its data directory. Raises InvalidInput, OSError."""
    key, name = ec.generate_private_key(ec.SECP256R1()), x509.Name([_ORGANIZATION])
    draft = _draft(name, name, key, hosts).add_extension(x509.BasicConstraints(True, None), True)
    write_file(folder / AUTHORITY_KEY, _private(key), private=True)
    write_file(folder / AUTHORITY, _signed(draft, key))


def certify(folder: Path, host: str, sources: Sequence[str] = ()) -> tuple[str, str]:
    """Return the paths of the certificate and the key for the etcd member on `host`, issuing them if necessary.

    `sources`: further addresses that the certificate must name. Raises InvalidInput, OSError.
    """
    own, wanted = f"etcd/member-{host}.pem", set(map(certified_name, (host, *sources)))
    try:
        authority = x509.load_pem_x509_certificate(
            bounded.read_file(folder / AUTHORITY, bounded.PEM)
        )
        named = _names_in(authority)
        signer = serialization.load_pem_private_key(
            bounded.read_file(folder / AUTHORITY_KEY, bounded.PEM), None
        )
    except (ValueError, TypeError, x509.ExtensionNotFound) as error:
        raise InvalidInput(f"{folder / AUTHORITY} or its key is damaged: {error}") from error
    if wanted <= named:
        return AUTHORITY, AUTHORITY_KEY
    if not isinstance(signer, ec.EllipticCurvePrivateKey):
        raise InvalidInput(f"{folder / AUTHORITY_KEY} isn't a key of quarkparsec new-cluster")
    if not wanted <= _names_in_file(folder / own):
        key = ec.generate_private_key(ec.SECP256R1())
        draft = _draft(
            x509.Name([_ORGANIZATION, _MEMBER]), authority.subject, key, [host, *sources]
        )
        write_file(folder / own, _signed(draft, signer) + _private(key), private=True)
    return own, own


def certified_name(host: str) -> x509.GeneralName:
    """Return `host` as a subject alternative name. Raises InvalidInput."""
    try:
        return x509.IPAddress(ip_address(host))
    except ValueError:
        if not _HOST_NAME.fullmatch(host):
            raise InvalidInput(f"{host!r} is neither an IP address nor a host's name") from None
        return x509.DNSName(host)


def _names_in(certificate: x509.Certificate) -> set[x509.GeneralName]:
    return set(certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value)


def _names_in_file(path: Path) -> set[x509.GeneralName]:
    try:
        return _names_in(x509.load_pem_x509_certificate(bounded.read_file(path, bounded.PEM)))
    except FileNotFoundError, ValueError, x509.ExtensionNotFound:
        return set()


def _draft(
    subject: x509.Name, issuer: x509.Name, key: ec.EllipticCurvePrivateKey, hosts: Sequence[str]
) -> x509.CertificateBuilder:
    """Prepare a certificate for `hosts` that never expires. Nothing would warn of an expiry, and only these hosts
    trust it."""
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(VALID_FROM)
        .not_valid_after(VALID_UNTIL)
        .add_extension(x509.SubjectAlternativeName(map(certified_name, hosts)), False)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), False)
    )


def _signed(draft: x509.CertificateBuilder, signer: ec.EllipticCurvePrivateKey) -> bytes:
    issuer = x509.AuthorityKeyIdentifier.from_issuer_public_key(signer.public_key())
    certificate = draft.add_extension(issuer, False).sign(signer, SHA256())
    return certificate.public_bytes(serialization.Encoding.PEM)


def _private(key: ec.EllipticCurvePrivateKey) -> bytes:
    return key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
