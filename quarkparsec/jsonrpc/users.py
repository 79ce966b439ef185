"""Authorisation of JSON-RPC: what a token allows, and which tokens are withdrawn.

The claims, the permissions and the error are Besu's. A permission is `*:*`, a namespace such as `eth:*`, or one
method such as `net:version`. Signatures are checked elsewhere (cluster/access/tokens.py).
"""

import re
from collections.abc import Mapping
from typing import Final, NamedTuple

from quarkparsec.codec.text import plain_text
from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.rpc_error import UNAUTHORIZED, RpcError

EVERYTHING: Final = "*:*"

READ_METRICS: Final = "metrics_read"
"""The method that `GET /metrics` counts as, so its permission is `metrics:read`."""

TOKEN_PATH: Final = "/token/"  # noqa: S105 - a token follows it
"""The beginning of a path that has a token. The usual path follows the token."""

USER_CHARACTERS_MAX: Final = 256
"""A user's name is kept with each of its connections, calls and filters."""

ISSUED_AHEAD_S_MAX: Final = 5
"""How far an issuer's clock may be ahead. A token that is dated later would escape the withdrawal of its user."""

BARRED_UNTIL_S: Final = 999_999_999_999
"""A withdrawal until this time bars its user. It is the latest that a line can name, so earlier releases obey it."""

_FOR_FOLLOWERS: Final = frozenset(
    ("debug_getRawHeader", "debug_getRawBlock", "debug_getRawReceipts")
)
"""Snap sync and `verify` need these, but no traces. They only encode what `eth:*` and `qp:*` show anyway."""

_REFUSED: Final = b'"error":{"code":%d,' % UNAUTHORIZED
_REFUSED_BYTES: Final = 512
"""The end of an answer in which the error is looked for. It is shorter, and follows the id."""

_PERMISSION: Final = re.compile(r"\*:\*|[a-zA-Z0-9]+:(\*|[a-zA-Z0-9_]+)")
_WITHDRAWAL: Final = re.compile(r"token ([0-9a-f]{32})|until ([0-9]{1,12}) user (.+)")


class Grant(NamedTuple):
    """What a token with a valid signature says. Times are Unix times."""

    token_id: str
    user: str
    permissions: frozenset[str]
    expires_s: float
    begins_s: float = 0
    issued_s: float = 0

    def permits(self, method: str) -> bool:
        """Return whether the token has a permission for `method`."""
        held = self.permissions
        return (
            EVERYTHING in held
            or f"{method.partition('_')[0]}:*" in held
            or permission_for(method) in held
            or (method in _FOR_FOLLOWERS and held >= {"eth:*", "qp:*"})
        )

    def why_invalid(self, now_s: float, withdrawn: Withdrawals) -> str | None:
        """Return why the token isn't valid at `now_s`, or None if it is."""
        if now_s >= self.expires_s:
            return "the token has expired"
        if now_s < self.begins_s:
            return "the token isn't valid yet"
        if withdrawn.bars(self.user):
            return "the token's user is barred"
        until_s = withdrawn.users.get(self.user)
        is_covered = until_s is not None and self.issued_s < until_s + 1  # iat may have a fraction
        if self.token_id in withdrawn.tokens or is_covered:
            return "the token was withdrawn"
        # The cluster dates its own token just after the user's last withdrawal, even if that lies ahead.
        if self.issued_s > max(now_s + ISSUED_AHEAD_S_MAX, (until_s or 0) + 1):
            return "the token's time of issue (iat) is in the future"
        return None


class Withdrawals(NamedTuple):
    """A revocation list."""

    tokens: frozenset[str] = frozenset()
    """The ids of single tokens."""
    users: Mapping[str, int] = {}
    """For some users, the time until which all tokens that they were issued are withdrawn."""

    def bars(self, user: str) -> bool:
        """Return whether all tokens of `user` are refused, whatever their dates."""
        return self.users.get(user) == BARRED_UNTIL_S


class Caller(NamedTuple):
    """Who has sent a request to a port with users."""

    grant: Grant | None
    open_methods: frozenset[str]
    """The methods that need no token."""
    fault: str = ""
    """Why there is no grant."""

    @property
    def client_name(self) -> str | None:
        """The name for which limits count the request, instead of its address. It is never an address."""
        return None if self.grant is None else f"user {self.grant.user}"

    @property
    def is_shut_out(self) -> bool:
        """Whether no method can be allowed."""
        return self.grant is None and not self.open_methods

    def refusal(self, method: str) -> RpcError | None:
        """Return the error for a call of `method`, or None if it is allowed."""
        if method in self.open_methods or (self.grant and self.grant.permits(method)):
            return None
        return unauthorized(self.fault or f"the token lacks {permission_for(method)}")


def unauthorized(reason: str) -> RpcError:
    """Return Besu's "Unauthorized" error, with `reason` as its data."""
    return RpcError(UNAUTHORIZED, "Unauthorized", reason)


def is_unauthorized(answer: object) -> bool:
    """Return whether the encoded `answer` is a single "Unauthorized" error. Besu sends that with HTTP status 401, and
    a batch with 200.
    """
    return (
        isinstance(answer, bytes) and answer[:1] == b"{" and _REFUSED in answer[-_REFUSED_BYTES:]
    )


def permission_for(method: str) -> str:
    """Return the permission for just `method`."""
    return method.replace("_", ":")


def check_permission(permission: str) -> None:
    """Raise InvalidInput unless a text has the form of a permission."""
    if not _PERMISSION.fullmatch(permission):
        raise InvalidInput(f"{permission!r} is no permission such as eth:*, net:version or *:*")


def is_user_name(name: object) -> bool:
    """Return whether `name` can name a user, also in the list of withdrawals."""
    return (
        isinstance(name, str)
        and 0 < len(name) <= USER_CHARACTERS_MAX
        and name.isprintable()
        and name == name.strip()
    )


def check_user_name(name: str) -> None:
    """Raise InvalidInput unless a text can name a user."""
    if not is_user_name(name):
        raise InvalidInput(
            f"a user's name has 1 to {USER_CHARACTERS_MAX} printable characters, and no space at either end"
        )


def split_path(path: str) -> tuple[str | None, str]:
    """Split a URL's `path` into its token, or None, and the rest."""
    if not path.startswith(TOKEN_PATH):
        return None, path
    token, _, rest = path.removeprefix(TOKEN_PATH).partition("/")
    return token, f"/{rest}"


def bearer_token(authorization: str | None) -> str | None:
    """Return the token in an `authorization` header (RFC 6750), or None for other schemes, such as a proxy's
    login.
    """
    scheme, _, token = (authorization or "").partition(" ")
    return token.strip() if scheme.lower() == "bearer" else None


def token_withdrawal(token_id: str) -> str:
    """Return the line of the revocation list that withdraws one token."""
    return f"token {token_id}"


def user_withdrawal(user: str, until_s: int) -> str:
    """Return the line of the revocation list that withdraws the tokens issued to `user` until `until_s`."""
    return f"until {until_s} user {user}"


def parse_withdrawals(text: bytes) -> Withdrawals:
    """Read a list with one withdrawal in each line. `#` begins a line of comment. Raises InvalidInput."""
    tokens, users = set(), dict[str, int]()
    lines = plain_text(text).decode(errors="replace").split("\n")
    for number, line in enumerate(map(str.strip, lines), 1):
        if not line or line.startswith("#"):
            continue
        found = _WITHDRAWAL.fullmatch(line)
        if found is None:  # the line may be a whole token, so it isn't repeated
            raise InvalidInput(f"line {number} is neither `token ID` nor `until TIME user NAME`")
        if found[1]:
            tokens.add(found[1])
        else:
            users[found[3]] = max(int(found[2]), users.get(found[3], 0))
    return Withdrawals(frozenset(tokens), users)
