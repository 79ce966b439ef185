"""The URLs of nodes. All but the scheme, the host and the port may be a secret, and is never shown."""

from base64 import b64encode
from typing import Final
from urllib.parse import quote, unquote, urlsplit

from quarkparsec.errors import InvalidInput

HTTP_SCHEMES: Final = {"http": "http", "https": "https", "ws": "http", "wss": "https"}
"""The schemes that a source may have. A node serves HTTP and WebSockets at the same address."""

HIDDEN: Final = "…"

_PART_CHARACTERS_MIN: Final = 4
"""A shorter password, path or query is found in any text by chance."""

_WORD_CHARACTERS_MIN: Final = 8
"""A shorter word in a path or a query, such as `v3` or `key`, is no token."""

_AS_SLASHES: Final = str.maketrans("&=;", "///")


def check_url(url: str) -> None:
    """Raise InvalidInput unless `url` is a valid HTTP or WebSocket URL of a node. The message omits its secrets."""
    try:
        parts = urlsplit(url)
        is_right = parts.scheme in HTTP_SCHEMES and bool(parts.hostname) and parts.port != 0
    except ValueError:
        is_right = False
    if not is_right or not url.isprintable() or " " in url:
        raise InvalidInput(
            f"{shown_url(url)[:100]!r} is no URL such as https://rpc.example or ws://127.0.0.1:8545. "
            "In a password or a path, write spaces and signs such as / as %20 and %2F"
        )
    if (path := token_file_of(url)) is not None and not path.startswith("/"):
        raise InvalidInput(f"#token-file= after {shown_url(url)[:100]} needs an absolute path")


def token_file_of(url: str) -> str | None:
    """Return the file with a source's token, if its URL ends with `#token-file=PATH`. No server is sent that part."""
    name, _, path = url.partition("#")[2].partition("=")
    return unquote(path) if name == "token-file" else None


def shown_url(url: str) -> str:
    """Return `url` without its login, path and query, which may be secret. Of a malformed one, at most the scheme."""
    try:
        parts = urlsplit(url)
        _ = parts.port
    except ValueError:
        return HIDDEN
    if not parts.netloc:
        return HIDDEN
    if url.count("@") > parts.netloc.count("@"):  # a / in a login makes its start look like a host
        return f"{parts.scheme}://{HIDDEN}"
    return f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}"


def may_have_secret(url: str) -> bool:
    """Return whether `url` has more than a scheme, a host and a port, and so may hold a credential."""
    return url.rstrip("/") != shown_url(url)


def without_secrets(text: str, url: str) -> str:
    """Return `text`, a server's message, with the login, path and query of `url` hidden, also in encoded forms.

    Many servers repeat the path or the login that they refuse.
    """
    try:
        parts = urlsplit(url)
    except ValueError:
        return HIDDEN
    user, password = parts.username or "", parts.password or ""
    whole = [password, parts.path.strip("/"), parts.query]
    pieces = f"{user}/{parts.path}/{parts.query}".translate(_AS_SLASHES).split("/")
    found = [part for part in whole if len(part) >= _PART_CHARACTERS_MIN]
    found += [piece for piece in pieces if len(piece) >= _WORD_CHARACTERS_MIN]
    forms = {
        form for secret in found for form in (secret, unquote(secret), quote(unquote(secret)))
    }
    if user or password:
        login = unquote(f"{user}:{password}").encode("latin-1", "replace")
        forms.add(b64encode(login).decode())
    for form in sorted(forms, key=lambda secret: (-len(secret), secret)):
        text = text.replace(form, HIDDEN)
    return text
