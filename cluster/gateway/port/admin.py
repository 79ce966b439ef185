"""Authentication for the admin port, which serves JSON-RPC to operators.

Each request needs a JSON Web Token. It is signed with the secret in `jwt.hex`, as between an Ethereum node and its
consensus client. No other port has the admin methods.

The live page may have a token of its own (cluster/gateway/page/playground.py). It only opens a path with one method.
"""

from __future__ import annotations

import hmac
import re
import time
from pathlib import Path
from typing import Final

from aiohttp import web

from quarkparsec.crypto.json_web_token import check_token
from quarkparsec.errors import InvalidInput

SPLIT_PATH: Final = "/split"

_BEARER: Final = "Bearer "
_SECRET: Final = re.compile("[0-9A-Fa-f]{64}")


class TokenGuard:
    """Accepts requests with a fresh token."""

    def __init__(self, path: Path, split_token: str | None = None) -> None:
        self._split_token: Final = split_token
        self._secret: Final = load_token_secret(path)

    def __call__(self, request: web.BaseRequest) -> str | None:
        """Return why a request is refused, or None if it is accepted."""
        header = request.headers.get("Authorization", "")
        if not header.startswith(_BEARER):
            return "missing token"
        if self._split_token and request.path == SPLIT_PATH:
            is_right = header.isascii() and hmac.compare_digest(
                header, _BEARER + self._split_token
            )
            return None if is_right else "the token is not that of this chain"
        try:
            check_token(header[len(_BEARER) :], self._secret, int(time.time()))
        except InvalidInput as error:
            return str(error)
        return None


def load_token_secret(path: Path) -> bytes:
    """The secret that signs tokens. Raises InvalidInput if it is malformed, or if other users can read it."""
    try:
        if path.stat().st_mode & 0o077:
            raise InvalidInput(f"{path} is readable by others; run chmod 600 on it")
        digits = path.read_text().strip().removeprefix("0x")
    except OSError as error:
        raise InvalidInput(f"can't read {path}: {error.strerror}") from error
    if (
        _SECRET.fullmatch(digits) is None
    ):  # above all, with an empty secret anyone could make tokens
        raise InvalidInput(f"{path} must hold 64 hex digits")
    return bytes.fromhex(digits)
