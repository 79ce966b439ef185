"""The file with the token for a source, which an operator may renew at any time."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Final

from cluster.disk import bounded
from cluster.disk.watched import Watched
from quarkparsec.codec.text import as_utf8
from quarkparsec.errors import InvalidInput, Unavailable

TOKEN_BYTES_MAX: Final = 2**14
"""No server takes a longer URL."""

_TOKEN: Final = re.compile(rb"[\w-]+\.[\w-]+\.[\w-]+")
"""The form of a JWT. So a mistaken path can't send a private key to the source."""


class TokenFile:
    """The last valid token in a file."""

    def __init__(self, path: Path) -> None:
        self._path: Final = path
        self._watched: Watched[str] | None = None

    def __call__(self) -> str:
        """Raises Unavailable while the file has never had a token."""
        try:
            self._watched = self._watched or Watched([self._path], self._read)
        except InvalidInput as error:
            raise Unavailable(str(error)) from error
        return self._watched()

    def _read(self) -> str:
        """Errors don't name the path, because the follower's clients see them."""
        try:
            is_short = self._path.stat().st_size <= TOKEN_BYTES_MAX and self._path.is_file()
            token = (
                as_utf8(bounded.read_file(self._path, bounded.TOKEN)).strip() if is_short else b""
            )
        except OSError as error:
            raise InvalidInput(
                f"the source's token file can't be read: {error.strerror}"
            ) from error
        if not _TOKEN.fullmatch(token):
            raise InvalidInput("the source's token file must hold one token, and nothing else")
        return token.decode()
