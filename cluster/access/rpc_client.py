"""The client's side of JSON-RPC over HTTP: single calls and batches, over connections that stay open.

The commands use `RpcClient`, which takes no proxy from the environment. A follower sends the same requests with the
same `post`, but with tighter limits (cluster/network/source_client.py).

The URL of a cluster's own gateway may have a fragment that says how to recognise its certificate
(cluster/local/directory/own_urls.py).
"""

import itertools
import re
import ssl
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import lru_cache, partial
from http import HTTPStatus
from typing import Any, Final
from urllib.parse import urlsplit

import aiohttp
import msgspec

from cluster.access.certificates import default_ssl_for
from cluster.access.refusals import refusal_kind
from quarkparsec.codec.json_text import (
    USUAL_LIMITS,
    JsonLimits,
    JsonPastLimit,
    check_size,
    read_json,
)
from quarkparsec.crypto.json_web_token import make_token
from quarkparsec.errors import QuarkparsecError, Rejected, Unavailable
from quarkparsec.jsonrpc.plain_http import SPEAKS_TLS
from quarkparsec.jsonrpc.rpc_error import UNAUTHORIZED, UNAVAILABLE
from quarkparsec.jsonrpc.users import is_unauthorized
from quarkparsec.network.urls import shown_url, without_secrets

CONNECT_TIMEOUT_MS: Final = 2_000
"""A gateway that doesn't accept a connection within this time counts as unreachable, and commands try another one."""

CALLS_PER_BATCH: Final = 100
"""Every node accepts a batch of this size."""

THIS_MACHINE: Final = "this-machine"
"""The fragment of a URL whose packets never leave this machine, so that any certificate will do."""

PINNED: Final = "sha256="
"""The prefix of a URL fragment that pins a certificate by its hash. That certificate is accepted for any host
name."""

_PIN: Final = re.compile(PINNED + "([0-9a-f]{64})")
_KEY_PATH: Final = re.compile(r"(/key/[0-9a-fA-F]{8})?/?$")

_TIMEOUT: Final = aiohttp.ClientTimeout(total=300, sock_connect=CONNECT_TIMEOUT_MS / 1000)
"""A call may move a shard, which takes a while."""

_NOT_SENT: Final = (aiohttp.ClientConnectorError, aiohttp.ConnectionTimeoutError)
"""Errors after which the request can be sent to another URL."""

Call = tuple[str, Sequence[Any]]
"""Method and parameters."""


class LoginRefused(Unavailable):
    """A server has answered with HTTP 401 and without an error of JSON-RPC, as an admin port or a proxy does."""


class Unauthorized(Rejected):
    """A gateway needs a user's token for the method, or one with more permissions."""


def encode_call(method: str, params: Sequence[Any]) -> bytes:
    """Encode the body of a request with one call."""
    return msgspec.json.encode(_request(0, method, params))


def encode_batch(calls: Sequence[Call]) -> bytes:
    """Encode the body of a batch request. The id of each call is its index."""
    return msgspec.json.encode([_request(number, *call) for number, call in enumerate(calls)])


async def post(
    session: aiohttp.ClientSession,
    url: str,
    body: bytes,
    headers: Mapping[str, str],
    limits: JsonLimits,
    time_limits: aiohttp.ClientTimeout,
    tls: ssl.SSLContext | None = None,
) -> tuple[int, bytes]:
    """Send `body` to `url`, and return the HTTP status and the response body. `tls` replaces the default TLS context.

    Raises JsonPastLimit as soon as too many bytes have arrived, and aiohttp's errors.
    """
    headers = {"Content-Type": "application/json", "Accept-Encoding": "identity", **headers}
    send = partial(session.post, url, data=body, headers=headers, timeout=time_limits)
    trust = _trust(url.partition("#")[2])
    try:
        response = await send(ssl=(tls or default_ssl_for(url)) if trust is True else trust)
    except aiohttp.ServerFingerprintMismatch:  # nothing was sent
        response = await send(ssl=tls or default_ssl_for(url))
    async with response:
        answer = bytearray()
        async for piece in response.content.iter_any():
            answer += piece
            check_size(len(answer), limits)
        return response.status, bytes(answer)


@lru_cache  # aiohttp only uses a connection again for the same object
def _trust(fragment: str) -> aiohttp.Fingerprint | bool:
    """Return aiohttp's certificate check for a URL's `fragment`: a pinned hash, False for none, True for the
    default."""
    pin = _PIN.fullmatch(fragment)
    return aiohttp.Fingerprint(bytes.fromhex(pin[1])) if pin else fragment != THIS_MACHINE


class RpcClient:
    """A JSON-RPC client for one server, with optional fallback URLs.

    An error response raises Rejected, or its subclass from `refusals`, with the server's message. Unavailable is
    raised if there is no response, or if the server reports a temporary failure.
    """

    def __init__(
        self,
        session: aiohttp.ClientSession,
        url: str,
        secret: bytes | Callable[[], bytes] | None = None,
        others: Sequence[str] = (),
        time_limits: aiohttp.ClientTimeout | None = None,
    ) -> None:
        """`secret` signs the token that the admin port expects with each request; it may be a function that returns
        the current secret. `others` are URLs of the same cluster, which are tried if `url` is unreachable."""
        self.url: Final = url
        self.name: Final = shown_url(url)
        """The URL without its secrets, for messages."""
        self._session: Final = session
        self._secret: Final = secret
        self._time_limits: Final = time_limits
        self._urls: Final = [url, *others]
        """All URLs in the order in which they are tried. An unreachable one moves to the end."""

    def at(self, path: str) -> RpcClient:
        """Return a client for another `path` of this server. The prefix before `/key/…`, such as a token, is kept."""
        parts = urlsplit(self.url)
        url = parts._replace(path=_KEY_PATH.sub("", parts.path) + path).geturl()
        return RpcClient(self._session, url, self._secret)

    async def call(self, method: str, *params: Any) -> Any:
        """Call `method`, and return its result. Raises Rejected, Unavailable."""
        answer = await self._post(encode_call(method, params))
        if not isinstance(answer, dict):
            raise Unavailable(
                f"{self.name} sent an invalid response to {method}: expected a JSON object"
            )
        return _result(answer, self.url)

    async def batch(self, calls: Sequence[Call]) -> list[Any]:
        """Send `calls` as one batch, and return their results in order. A failed call has its exception in the
        list."""
        answers = await self._post(encode_batch(calls))
        if isinstance(answers, dict):
            _result(answers, self.url)
        if not isinstance(answers, list):
            raise Unavailable(f"{self.name} answered a batch with something other than a list")
        by_id = {answer.get("id"): answer for answer in answers}
        return [_outcome(by_id.get(number), self.url) for number in range(len(calls))]

    async def all(self, calls: Iterable[Call]) -> list[Any]:
        """Send any number of `calls` in batches, and return their results. Raises the first error among them."""
        results: list[Any] = []
        remaining = iter(calls)
        while chunk := list(itertools.islice(remaining, CALLS_PER_BATCH)):
            for outcome in await self.batch(chunk):
                if isinstance(outcome, QuarkparsecError):
                    raise outcome
                results.append(outcome)
        return results

    async def _post(self, body: bytes) -> Any:
        """Send `body` to the first URL that accepts a connection, and return the decoded JSON. Raises Unavailable."""
        headers = {}
        if self._secret is not None:
            secret = self._secret() if callable(self._secret) else self._secret
            headers["Authorization"] = f"Bearer {make_token(secret, int(time.time()))}"
        reason = ""
        for _ in self._urls:
            try:
                return await self._post_to(self._urls[0], body, headers)
            except _NOT_SENT as error:
                if isinstance(error, aiohttp.ClientConnectorCertificateError):
                    reason = f": {refused_certificate(error)}"
            self._urls.append(self._urls.pop(0))
        raise Unavailable(f"cannot connect to {self.name}{reason}")

    async def _post_to(self, url: str, body: bytes, headers: dict[str, str]) -> Any:
        try:
            time_limits = self._time_limits or _TIMEOUT
            status, answer = await post(
                self._session, url, body, headers, USUAL_LIMITS, time_limits
            )
            if status == HTTPStatus.UNAUTHORIZED and not is_unauthorized(answer):
                raise LoginRefused(
                    f"{shown_url(url)} refuses the login or the token. A cluster's token needs its "
                    "jwt.hex, and a clock that agrees with the cluster's"
                )
            if status == HTTPStatus.BAD_REQUEST and answer == SPEAKS_TLS:
                raise Unavailable(f"{shown_url(url)}: {SPEAKS_TLS.decode().strip()}")
            return read_json(answer)
        except _NOT_SENT:
            raise
        except (aiohttp.ClientResponseError, aiohttp.InvalidURL) as error:  # they repeat the URL
            raise Unavailable(f"{shown_url(url)}: {type(error).__name__}") from None
        except (aiohttp.ClientError, TimeoutError) as error:
            reason = without_secrets(str(error), url) or type(error).__name__
            raise Unavailable(f"{shown_url(url)}: {reason}") from None
        except JsonPastLimit as error:
            raise Unavailable(f"{shown_url(url)}: {error}") from error
        except ValueError as error:
            raise Unavailable(f"{shown_url(url)} did not answer with JSON") from error


def refused_certificate(error: aiohttp.ClientConnectorCertificateError) -> str:
    """Return a message that explains why a server's certificate was rejected, and what may help."""
    return (
        f"its certificate is refused: {error.certificate_error}; "
        "SSL_CERT_FILE can name a private certificate authority"
    )


def _request(number: int, method: str, params: Sequence[Any]) -> dict[str, Any]:
    return {"jsonrpc": "2.0", "id": number, "method": method, "params": params}


def _outcome(answer: dict[str, Any] | None, url: str) -> Any:
    """Return the result in one `answer` of a batch, or its error as an exception object."""
    if answer is None:
        return Unavailable("the server left out an answer of the batch")
    try:
        return _result(answer, url)
    except QuarkparsecError as error:
        return error


def _result(answer: dict[str, Any], url: str) -> Any:
    """Return the result in `answer`, or raise its error with the secrets of `url` redacted."""
    error = answer.get("error")
    if error is not None:
        message = str(error.get("message", error))
        kind: type[QuarkparsecError] = refusal_kind(message, error.get("data"))
        if error.get("code") == UNAVAILABLE:
            kind = Unavailable
        elif error.get("code") == UNAUTHORIZED:
            kind = Unauthorized
            message += f": {error['data']}" if error.get("data") else ""
        raise kind(without_secrets(message, url))
    return answer.get("result")
