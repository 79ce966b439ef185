"""The token for the admin port: a JSON Web Token, as in Ethereum's engine API (engine/authentication.md).

It is signed with HS256 and a shared 32-byte secret. Its `iat` field has the time of creation, which must be within a
minute of now, so a token that leaks into a log is soon worthless. Other algorithms, including `none`, are refused.

PyJWT isn't used here: it refuses some secrets that these functions have promised to take, and its import would delay
every command.
"""

import hmac
from base64 import urlsafe_b64decode, urlsafe_b64encode
from typing import Any, Final

import msgspec

from quarkparsec.codec.json_text import read_typed_json
from quarkparsec.errors import MALFORMED, InvalidInput

AGE_S_MAX: Final = 60
"""How far the time in a token may be from ours, as in the engine API."""

WRONG_SIGNATURE: Final = "the token's signature is wrong"

_HEADER: Final = b'{"alg":"HS256","typ":"JWT"}'


class _Header(msgspec.Struct):
    alg: str


class _Payload(msgspec.Struct):
    iat: int


def make_token(secret: bytes, now_s: int) -> str:
    """Return a token that is signed with `secret`, and valid for a minute from `now_s`."""
    payload = msgspec.json.encode(_Payload(now_s))
    signed = _encode(_HEADER) + "." + _encode(payload)
    return signed + "." + _encode(_sign(secret, signed))


def check_token(token: str, secret: bytes, now_s: int) -> None:
    """Raise InvalidInput unless `token` is signed with `secret`, and was issued within a minute of `now_s`."""
    if not token.isascii():
        raise InvalidInput("the token is malformed")
    signed, _, signature = token.rpartition(".")
    header, _, payload = signed.partition(".")
    if _read(header, _Header).alg != "HS256":
        raise InvalidInput("the token's algorithm must be HS256")
    if not hmac.compare_digest(_decode(signature), _sign(secret, signed)):
        raise InvalidInput(WRONG_SIGNATURE)
    if abs(_read(payload, _Payload).iat - now_s) > AGE_S_MAX:
        raise InvalidInput("the token is stale")


def _sign(secret: bytes, signed: str) -> bytes:
    return hmac.digest(secret, signed.encode(), "sha256")


def _read(part: str, kind: Any) -> Any:
    try:
        return read_typed_json(_decode(part), kind)
    except MALFORMED as error:
        raise InvalidInput("the token is malformed") from error


def _encode(part: bytes) -> str:
    return urlsafe_b64encode(part).rstrip(b"=").decode()


def _decode(part: str) -> bytes:
    try:
        return urlsafe_b64decode(part + "=" * (-len(part) % 4))
    except ValueError as error:
        raise InvalidInput("the token is malformed") from error
