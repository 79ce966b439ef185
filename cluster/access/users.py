"""JSON-RPC authentication: identifies the sender of a request by its token.

A signature is verified once, and then cached. Expiry and withdrawal are checked for every request.
"""

import math
import time
from functools import partial
from pathlib import Path
from typing import Final

from cluster.configuration.cluster_file import Authentication
from cluster.disk.watched import Watched
from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.users import TOKEN_PATH, Caller, Grant
from quarkparsec.primitives.cache import Cache

RECHECK_MS: Final = 500
"""How often a gateway checks for withdrawals and new keys, and an open WebSocket rechecks its token."""

VERIFIED_MAX: Final = 8_192
"""The size of a gateway's cache of verified tokens: several for each connection that it may have."""

NO_TOKEN: Final = f"this node needs a token: send `Authorization: Bearer TOKEN`, or use the path {TOKEN_PATH}TOKEN/"


class Users:
    """The token authentication of one gateway."""

    def __init__(self, folder: Path, settings: Authentication) -> None:
        """`folder` is the data directory. Raises InvalidInput."""
        from cluster.access import tokens  # a node without users doesn't load PyJWT

        others = [folder / settings.public_key] if settings.public_key else []
        listed = folder / settings.withdrawn
        self._verify: Final = tokens.verify
        # Watched separately, so that an error in the other file can't keep a deleted key in force.
        self._own: Final = Watched(
            [folder / settings.key], partial(tokens.own_issuers, folder, settings)
        )
        self._others: Final = Watched(others, partial(tokens.other_issuers, folder, settings))
        self._read_withdrawn: Final = Watched([listed], partial(tokens.load_withdrawals, listed))
        self._issuers, self._withdrawn = self._own() + self._others(), self._read_withdrawn()
        self._read_s = -math.inf
        self._open_methods: Final = frozenset(settings.open_methods)
        self._verified: Cache[str, Grant] = Cache(VERIFIED_MAX)

    def identify(self, token: str | None) -> Caller:
        """Return the caller that `token` identifies. A missing or invalid token gives an anonymous caller with the
        reason."""
        if not token:
            return Caller(None, self._open_methods, NO_TOKEN)
        now_s = time.time()
        if abs(now_s - self._read_s) * 1000 >= RECHECK_MS:
            self._read_files(now_s)
        grant = self._verified.get(token)
        if grant is None:
            try:
                grant = self._verify(token, self._issuers)
            except InvalidInput as error:
                return Caller(None, self._open_methods, str(error))
            self._verified.put(token, grant)
        fault = grant.why_invalid(now_s, self._withdrawn)
        return Caller(None if fault else grant, self._open_methods, fault or "")

    def _read_files(self, now_s: float) -> None:
        """Reload the withdrawals and the keys. If the keys have changed, clear the cache of verified tokens."""
        self._read_s, self._withdrawn = now_s, self._read_withdrawn()
        if (issuers := self._own() + self._others()) != self._issuers:
            self._issuers, self._verified = issuers, Cache(VERIFIED_MAX)
