"""The URLs of sources."""

from __future__ import annotations

from typing import Final
from urllib.parse import urlsplit

from quarkparsec.errors import InvalidInput

HTTP_SCHEMES: Final = {"http": "http", "https": "https", "ws": "http", "wss": "https"}
"""The schemes that a source may have. A node serves HTTP and WebSockets at the same address."""


def check_url(url: str) -> None:
    """Raise InvalidInput unless a source can have this URL."""
    try:
        parts = urlsplit(url)
        is_right = parts.scheme in HTTP_SCHEMES and bool(parts.hostname) and parts.port != 0
    except ValueError:
        is_right = False
    if not is_right or not url.isprintable() or " " in url:
        raise InvalidInput(
            f"{url[:100]!r} is no URL such as https://rpc.example or ws://127.0.0.1:8545"
        )


def shown_url(url: str) -> str:
    """A source's URL without its password, path and query, any of which may be a secret."""
    parts = urlsplit(url)
    return f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}"
