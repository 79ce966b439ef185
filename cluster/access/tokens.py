"""The tokens of JSON-RPC's users: JSON Web Tokens as Besu takes them, signed and verified by PyJWT.

A cluster has a key of its own, which signs with ES256, because short tokens suit a URL. It may also trust an external
public key. Each key has one algorithm, whatever a token's header says.

Importing PyJWT takes 50 ms, so only clusters with users import this module.
"""

import hashlib
import secrets
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final, NamedTuple

import jwt
import msgspec
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa

from cluster.configuration.cluster_file import Authentication
from cluster.disk import bounded
from cluster.disk.durable import is_private, write_file
from quarkparsec.codec.json_text import read_typed_json
from quarkparsec.codec.text import plain_text
from quarkparsec.errors import MALFORMED, InvalidInput
from quarkparsec.jsonrpc.users import Grant, Withdrawals, is_user_name, parse_withdrawals

TOKEN_CHARACTERS_MAX: Final = 8_000
"""The longest request line that aiohttp reads. A token with a hundred permissions has 4,000 characters."""

RSA_BITS_MIN: Final = 2_048
"""RFC 7518, section 3.3."""

_OWN_ALGORITHM: Final = "ES256"
_CURVES: Final = {
    "ES256": (ec.SECP256R1.name, ec.SECP256K1.name),
    "ES384": (ec.SECP384R1.name,),
    "ES512": (ec.SECP521R1.name,),
}
"""RFC 7518 has one curve for each algorithm. Besu also takes Ethereum's for ES256."""
_UNREADABLE_KEY: Final = (ValueError, TypeError, UnsupportedAlgorithm)
_MALFORMED_TOKEN: Final = "the token is malformed"  # noqa: S105 - a message


class Issuer(NamedTuple):
    """A key whose tokens are accepted."""

    key: rsa.RSAPublicKey | ec.EllipticCurvePublicKey
    algorithm: str

    def signed_payload(self, token: str) -> bytes:
        """Verify that this key has signed `token`, and return the encoded claims. Raises PyJWT's errors."""
        reader = jwt.PyJWS()
        if isinstance(getattr(self.key, "curve", None), ec.SECP256K1):
            # PyJWT takes this curve only under its standard name (RFC 8812).
            reader.unregister_algorithm(self.algorithm)
            reader.register_algorithm(self.algorithm, reader.get_algorithm_by_name("ES256K"))
        key = jwt.Key.load(self.key, self.algorithm, jws=reader)
        payload: bytes = reader.decode(token, key, [self.algorithm])
        return payload


class _Claims(msgspec.Struct):
    """The claims that are read. Others are ignored, as in Besu. PyJWT validates none, because the times are checked
    for each request."""

    exp: float | None = None
    nbf: float = 0
    iat: float = 0
    permissions: list[str] = []
    sub: Any = None
    username: Any = None


def create_key(path: Path) -> None:
    """Write a new signing key to `path`. Raises OSError, also if the file exists."""
    text = ec.generate_private_key(ec.SECP256R1()).private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    write_file(path, text, private=True, replace=False)


def make_token(
    folder: Path, settings: Authentication, user: str, permissions: Sequence[str], lasts_s: int
) -> str:
    """Issue a token for `user`, valid for `lasts_s` seconds, with the key in the data directory `folder`. Raises
    InvalidInput."""
    now_s, withdrawn = int(time.time()), load_withdrawals(folder / settings.withdrawn)
    if withdrawn.bars(user):
        raise InvalidInput(f"{user} is barred; quarkparsec withdraw-token --unbar lifts the ban")
    # A withdrawal covers its whole second, and this token comes after it.
    issued_s = max(now_s, withdrawn.users.get(user, 0) + 1)
    claims = {
        "sub": user,
        "permissions": list(permissions),
        "iat": issued_s,
        "exp": now_s + lasts_s,
        "jti": secrets.token_urlsafe(9),
    }
    return jwt.encode(claims, jwt.Key.load(load_own_key(folder / settings.key), _OWN_ALGORITHM))


def verify(token: str, issuers: Sequence[Issuer]) -> Grant:
    """Return the rights in `token`, if one of the `issuers` has signed it. Raises InvalidInput, whose message never
    contains the token."""
    if len(token) > TOKEN_CHARACTERS_MAX or not token.isascii():
        raise InvalidInput(_MALFORMED_TOKEN)
    if not issuers:
        raise InvalidInput("all tokens were withdrawn")
    algorithms = " or ".join(sorted({issuer.algorithm for issuer in issuers}))
    reason = f"the token's algorithm must be {algorithms}"
    for issuer in issuers:
        try:
            payload = issuer.signed_payload(token)
        except jwt.InvalidAlgorithmError:
            continue
        except jwt.InvalidSignatureError:
            reason = "the token's signature is wrong"
        except jwt.PyJWTError:
            raise InvalidInput(_MALFORMED_TOKEN) from None
        else:
            return _grant(token, payload)
    raise InvalidInput(reason)


def _grant(token: str, payload: bytes) -> Grant:
    """Parse the verified claims in `payload`. Raises InvalidInput."""
    try:
        claims = read_typed_json(payload, _Claims)
    except (InvalidInput, *MALFORMED) as error:
        raise InvalidInput(f"the token's claims are malformed: {error}") from None
    if claims.exp is None:
        raise InvalidInput("the token has no expiry (exp)")
    # The id excludes the signature, because ECDSA signatures are malleable.
    token_id = hashlib.sha256(token.rpartition(".")[0].encode()).hexdigest()[:32]
    user = next(filter(is_user_name, (claims.sub, claims.username)), token_id)
    return Grant(token_id, user, frozenset(claims.permissions), claims.exp, claims.nbf, claims.iat)


def load_issuers(folder: Path, settings: Authentication) -> list[Issuer]:
    """Load all public keys that the cluster in the data directory `folder` trusts. Raises InvalidInput."""
    return own_issuers(folder, settings) + other_issuers(folder, settings)


def own_issuers(folder: Path, settings: Authentication) -> list[Issuer]:
    """Load the cluster's own key. The list is empty if the key was deleted to revoke its tokens. Raises
    InvalidInput."""
    path = folder / settings.key
    return [Issuer(load_own_key(path).public_key(), _OWN_ALGORITHM)] if path.exists() else []


def other_issuers(folder: Path, settings: Authentication) -> list[Issuer]:
    """Load the external public key. The list is empty if none is configured. Raises InvalidInput."""
    name = settings.public_key
    return [] if name is None else [load_public_key(folder / name, settings.algorithm)]


def load_public_key(path: Path, algorithm: str) -> Issuer:
    """Load an external public key from a PEM file. Raises InvalidInput unless it suits `algorithm`."""
    text = _read(path)
    try:
        key = serialization.load_pem_public_key(text)
    except _UNREADABLE_KEY:
        advice = "; `openssl pkey -pubout` derives it from a private key" * (b"PRIVATE" in text)
        raise InvalidInput(f"{path} holds no public key in PEM{advice}") from None
    if isinstance(key, rsa.RSAPublicKey) and algorithm not in _CURVES:
        if key.key_size < RSA_BITS_MIN:
            raise InvalidInput(f"{path} has {key.key_size} bits, but RSA needs {RSA_BITS_MIN}")
        return Issuer(key, algorithm)
    if isinstance(key, ec.EllipticCurvePublicKey) and key.curve.name in _CURVES.get(algorithm, ()):
        return Issuer(key, algorithm)
    curves = " or ".join(_CURVES.get(algorithm, ()))
    needed = f"a key on the curve {curves}" if curves else "an RSA key"
    curve = key.curve.name if isinstance(key, ec.EllipticCurvePublicKey) else None
    if not (
        isinstance(key, rsa.RSAPublicKey) or any(curve in names for names in _CURVES.values())
    ):
        raise InvalidInput(f"no algorithm takes the key in {path}; {algorithm} needs {needed}")
    raise InvalidInput(
        f"{algorithm} needs {needed}, but {path} holds another kind; "
        "name its algorithm with --rpc-http-authentication-jwt-algorithm"
    )


def load_withdrawals(path: Path) -> Withdrawals:
    """Load the list of withdrawn tokens. A missing file is an empty list. Raises InvalidInput."""
    try:
        return parse_withdrawals(bounded.read_file(path, bounded.WITHDRAWALS))
    except FileNotFoundError:
        return Withdrawals()
    except OSError as error:
        raise InvalidInput(f"can't read {path}: {error.strerror}") from error
    except InvalidInput as error:
        raise InvalidInput(f"{path}: {error}") from error


def load_own_key(path: Path) -> ec.EllipticCurvePrivateKey:
    """Load the private key with which the cluster signs tokens. Raises InvalidInput."""
    if not path.exists():
        raise InvalidInput(
            f"{path} is missing; copy it from another host, or create it with quarkparsec new-token"
        )
    text = _read(path)
    if not is_private(path):
        raise InvalidInput(f"{path} is readable by others; run `chmod 600 {path}`")
    try:
        key = serialization.load_pem_private_key(text, None)
    except _UNREADABLE_KEY:
        key = None
    if isinstance(key, ec.EllipticCurvePrivateKey) and isinstance(key.curve, ec.SECP256R1):
        return key
    raise InvalidInput(f"{path} is damaged: it must hold a private key on the curve P-256, in PEM")


def _read(path: Path) -> bytes:
    try:
        return plain_text(bounded.read_file(path, bounded.SECRET))
    except OSError as error:
        raise InvalidInput(f"can't read {path}: {error.strerror}") from error
