"""Authentication for the admin port, which serves JSON-RPC to operators.

Each request needs a JSON Web Token. It is signed with the secret in `jwt.hex`, as between an Ethereum node and its
consensus client. No other port has the admin methods. While the secret is being replaced, the file has several lines:
the first signs, and all are accepted.

The live page may have a token of its own (cluster/gateway/page/playground.py). It only opens a path with one method.
"""

import hmac
import re
import time
from functools import partial
from pathlib import Path
from typing import Final

from aiohttp import web

from cluster.disk import bounded
from cluster.disk.watched import Watched
from quarkparsec.codec.text import plain_text
from quarkparsec.crypto.json_web_token import WRONG_SIGNATURE, check_token
from quarkparsec.errors import InvalidInput

SPLIT_PATH: Final = "/split"

_BEARER: Final = "Bearer "
_SECRET: Final = re.compile(b"[0-9A-Fa-f]{64}")


class TokenGuard:
    """Checks the Bearer token of each request to the admin port; a `Guard`."""

    def __init__(self, path: Path, split_token: str | None = None) -> None:
        self._split_token: Final = split_token
        self._secrets: Final = watch_token_secrets(path)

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
        refusals = []
        for secret in self._secrets():
            try:
                check_token(header[len(_BEARER) :], secret, int(time.time()))
            except InvalidInput as error:
                refusals.append(str(error))
            else:
                return None
        # Only the secret that signed the token gives the real reason, such as its age.
        return next(
            (refusal for refusal in refusals if refusal != WRONG_SIGNATURE), WRONG_SIGNATURE
        )


def load_token_secret(path: Path) -> bytes:
    """Read the secret that signs tokens, which is the first one in the file. Raises InvalidInput."""
    return load_token_secrets(path)[0]


def watch_token_secrets(path: Path) -> Watched[list[bytes]]:
    """Return the secrets in `path` as a value that is reloaded when the file changes. Raises InvalidInput."""
    return Watched([path], partial(load_token_secrets, path))


def load_token_secrets(path: Path) -> list[bytes]:
    """Read all secrets whose tokens are accepted. Raises InvalidInput, also if other users can read the file."""
    try:
        if path.stat().st_mode & 0o077:
            raise InvalidInput(f"{path} is readable by others; run chmod 600 on it")
        lines = [
            line.removeprefix(b"0x")
            for line in plain_text(bounded.read_file(path, bounded.SECRET)).split()
        ]
    except OSError as error:
        raise InvalidInput(f"can't read {path}: {error.strerror}") from error
    # Above all, with an empty secret anyone could make tokens.
    if not lines or not all(map(_SECRET.fullmatch, lines)):
        raise InvalidInput(f"{path} must hold 64 hex digits")
    return [bytes.fromhex(line.decode()) for line in lines]
