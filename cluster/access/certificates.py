"""TLS contexts: the hot-reloaded certificate of the client ports, and the trust settings of the node's own
clients."""

import hashlib
import re
import ssl
from contextlib import suppress
from functools import cache, partial
from pathlib import Path
from typing import Final, NoReturn
from urllib.parse import urlsplit

from cluster.bus.tls import piped
from cluster.configuration.cluster_file import Tls
from cluster.disk import bounded
from cluster.disk.watched import Watched
from quarkparsec.codec.text import plain_text
from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.policy import is_loopback

PEM_BYTES_MAX: Final = 2**15
"""A file must fit into a pipe. A chain of four large certificates has a third of this."""

_CERTIFICATE: Final = re.compile(rb"-----BEGIN CERTIFICATE-----.+?-----END CERTIFICATE-----", re.S)
_KEY: Final = re.compile(rb"-----END [A-Z ]*PRIVATE KEY-----")


class ServerContext(ssl.SSLContext):
    """A server's TLS context, with the expiry dates of its certificate chain."""

    valid_until_s: int | None = None
    """When the server's own certificate expires, in seconds since 1970."""
    issuer_expiry: tuple[int, str] | None = None
    """The expiry time and the subject of the chain's first certificate to expire, unless that is the server's own.
    Clients may not need that certificate: they stop at the first authority that they trust."""


def watch_certificate(folder: Path, settings: Tls) -> Watched[ServerContext]:
    """Return a server context that is reloaded when its files change. `folder` is the data directory. Raises
    InvalidInput."""
    files = folder / settings.cert, folder / settings.key
    return Watched(files, partial(server_context, *files))


def server_context(cert: Path, key: Path) -> ServerContext:
    """Build a server context from the PEM files `cert` and `key`. Raises InvalidInput."""
    chain, private = _read(cert), _read(key)
    begun, complete = chain.count(b"-----BEGIN CERT"), len(_CERTIFICATE.findall(chain))
    if not complete or complete != begun:
        raise InvalidInput(f"{cert} holds no complete certificate in PEM")
    if not _KEY.search(private):
        raise InvalidInput(f"{key} holds no complete private key in PEM")

    def refuse_password() -> NoReturn:
        """Raise InvalidInput, because OpenSSL would otherwise prompt for the password in the terminal."""
        raise InvalidInput(f"{key} has a password; `openssl pkey` writes the key without one")

    context = ServerContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.options |= ssl.OP_NO_RENEGOTIATION  # so writing never has to wait for the client
    context.set_alpn_protocols(["http/1.1"])
    try:
        with piped(chain) as chain_path, piped(private) as key_path:
            context.load_cert_chain(chain_path, key_path, refuse_password)
    except OSError as error:
        raise InvalidInput(
            f"TLS can't use {cert} and {key}: {_explain_key_error(chain, private)}"
        ) from error
    _set_expiries(context, chain)
    return context


def _set_expiries(context: ServerContext, chain: bytes) -> None:
    """Set the expiry attributes of `context` from the PEM certificates in `chain`, if they can be parsed."""
    from cryptography import x509

    with suppress(ValueError, x509.InvalidVersion):  # OpenSSL is more lenient
        certificates = x509.load_pem_x509_certificates(chain)
        ends_s = [max(1, int(link.not_valid_after_utc.timestamp())) for link in certificates]
        context.valid_until_s = ends_s[0]
        if first := ends_s.index(min(ends_s)):
            context.issuer_expiry = ends_s[first], certificates[first].subject.rfc4514_string()


def _explain_key_error(chain: bytes, private: bytes) -> str:
    """Return why OpenSSL rejects `chain` with the key `private`. Python loses the reason when it reads from pipes."""
    from cryptography import x509
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives.serialization import load_pem_private_key

    try:
        certified = x509.load_pem_x509_certificates(chain)[0].public_key()
        if certified != load_pem_private_key(private, None).public_key():
            return "that isn't the key of the first certificate"
    except ValueError, TypeError, UnsupportedAlgorithm:
        return "one of them is damaged"
    return "OpenSSL refuses them, as it does with a key or a signature that is too weak"


def fingerprint(cert: Path) -> str:
    """Return the SHA-256 of the first certificate in the PEM file `cert`, in hex. Raises InvalidInput."""
    found = _CERTIFICATE.search(_read(cert))
    try:
        encoded = ssl.PEM_cert_to_DER_cert(found[0].decode() if found else "")
    except ValueError as error:
        raise InvalidInput(f"{cert} holds no complete certificate in PEM") from error
    return hashlib.sha256(encoded).hexdigest()


def _read(path: Path) -> bytes:
    try:
        text = plain_text(bounded.read_file(path, bounded.PEM))
    except OSError as error:
        raise InvalidInput(f"can't read {path}: {error.strerror}") from error
    if len(text) > PEM_BYTES_MAX:
        raise InvalidInput(f"{path} has more than {PEM_BYTES_MAX:,} bytes, which no chain needs")
    return text


def client_context(authorities: Path | str | None) -> ssl.SSLContext:
    """Return a new client context that trusts the PEM file `authorities`, or else the system's certificates. Raises
    OSError.

    Sources, remote signers, etcd and commands all use this rule: a server's chain must lead to a listed certificate,
    which needn't be a root, nor have all extensions of RFC 5280. Python's default requires those extensions.
    """
    path = bounded.checked_path(authorities, bounded.PEM) if authorities else None
    context = ssl.create_default_context(cafile=path)
    context.verify_flags = ssl.VERIFY_X509_TRUSTED_FIRST | ssl.VERIFY_X509_PARTIAL_CHAIN
    return context


def load_client_certificate(
    context: ssl.SSLContext,
    cert: Path | str,
    key: Path | str | None,
    password: bytes | None = None,
) -> None:
    """Load the client certificate `cert` into `context`. Without `key`, the same PEM file holds the private key.
    Raises OSError."""
    key_path = None if key is None else bounded.checked_path(key, bounded.PEM)
    context.load_cert_chain(bounded.checked_path(cert, bounded.PEM), key_path, password)


def default_ssl_for(url: str) -> ssl.SSLContext | bool:
    """Return aiohttp's `ssl` argument for `url`: a context with the system's certificate authorities. A proxy or a
    redirect may bring TLS to any URL.

    Loading them would delay every command, so plain HTTP to this machine keeps aiohttp's own settings.
    """
    parts = urlsplit(url)
    return (parts.scheme == "http" and is_loopback(parts.hostname or "")) or _system_context()


@cache  # aiohttp only uses a connection again for the same object
def _system_context() -> ssl.SSLContext:
    return client_context(None)
