"""Which certificates the node's TLS clients trust: one rule for sources, signers, etcd and commands.

A server's chain must lead to a listed certificate, which needn't be a root, nor have all extensions of RFC 5280.
Python's defaults differ in both points: before 3.13 it demands a root, and since then the extensions.
"""

from __future__ import annotations

import ssl
from functools import cache
from pathlib import Path
from urllib.parse import urlsplit

from quarkparsec.jsonrpc.policy import is_loopback


def client_context(authorities: Path | str | None) -> ssl.SSLContext:
    """New settings that trust the certificates in a PEM file, or else the system's. Raises OSError."""
    context = ssl.create_default_context(cafile=authorities)
    context.verify_flags = ssl.VERIFY_X509_TRUSTED_FIRST | ssl.VERIFY_X509_PARTIAL_CHAIN
    return context


def usual_trust(url: str) -> ssl.SSLContext | bool:
    """aiohttp's `ssl` for a URL, with the system's authorities. A proxy or a redirect may bring TLS to any URL.

    Loading them would delay every command, so plain HTTP to this machine keeps aiohttp's own settings.
    """
    parts = urlsplit(url)
    return (parts.scheme == "http" and is_loopback(parts.hostname or "")) or _system_context()


@cache  # aiohttp only uses a connection again for the same object
def _system_context() -> ssl.SSLContext:
    return client_context(None)
