"""Which certificates the node's TLS clients trust: one rule for sources, signers, etcd and commands.

A server's chain must lead to a listed certificate, which needn't be a root, nor have all extensions of RFC 5280.
Python's defaults differ in both points: before 3.13 it demands a root, and since then the extensions.
"""

from __future__ import annotations

import ssl
from functools import cache
from pathlib import Path
from urllib.parse import urlsplit

from cluster.disk import bounded
from quarkparsec.jsonrpc.policy import is_loopback


def client_context(authorities: Path | str | None) -> ssl.SSLContext:
    """New settings that trust the certificates in a PEM file, or else the system's. Raises OSError."""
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
    """Let a client show the certificate in a PEM file. Without `key`, that file has the key, too. Raises OSError."""
    key_path = None if key is None else bounded.checked_path(key, bounded.PEM)
    context.load_cert_chain(bounded.checked_path(cert, bounded.PEM), key_path, password)


def usual_trust(url: str) -> ssl.SSLContext | bool:
    """aiohttp's `ssl` for a URL, with the system's authorities. A proxy or a redirect may bring TLS to any URL.

    Loading them would delay every command, so plain HTTP to this machine keeps aiohttp's own settings.
    """
    parts = urlsplit(url)
    return (parts.scheme == "http" and is_loopback(parts.hostname or "")) or _system_context()


@cache  # aiohttp only uses a connection again for the same object
def _system_context() -> ssl.SSLContext:
    return client_context(None)
