"""The client's side of JSON-RPC over HTTP: single calls and batches, over connections that stay open.

The commands use `RpcClient`, which takes no proxy from the environment. A follower sends the same requests with the
same `post`, but holds its sources to tighter limits (cluster/network/source_client.py).

The URL of a cluster's own gateway may have a fragment that says how to recognise its certificate
(cluster/local/directory/own_urls.py).
"""

from __future__ import annotations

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

from cluster.access.certificates import usual_trust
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
"""A gateway whose host doesn't accept a connection by then is off or cut off. Commands then ask another one."""

CALLS_PER_BATCH: Final = 100
"""Every node accepts a batch of this size."""

THIS_MACHINE: Final = "this-machine"
"""The fragment of a URL whose packets never leave this machine, so that any certificate will do."""

PINNED: Final = "sha256="
"""Begins the fragment of a URL whose server may have the certificate with that hash, instead of one for its name."""

_PIN: Final = re.compile(PINNED + "([0-9a-f]{64})")
_KEY_PATH: Final = re.compile(r"(/key/[0-9a-fA-F]{8})?/?$")

_TIMEOUT: Final = aiohttp.ClientTimeout(total=300, sock_connect=CONNECT_TIMEOUT_MS / 1000)
"""A call may move a shard, which takes a while."""

_NOT_SENT: Final = (aiohttp.ClientConnectorError, aiohttp.ConnectionTimeoutError)
"""Errors after which the request can be sent to another URL."""

Call = tuple[str, Sequence[Any]]
"""Method and parameters."""


def encode_call(method: str, params: Sequence[Any]) -> bytes:
    """The body of a request with one call."""
    return msgspec.json.encode(_request(0, method, params))


def encode_batch(calls: Sequence[Call]) -> bytes:
    """The body of a request with several calls. The id of each is its index."""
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
    """Send a request, and return the HTTP status and the body of its answer. `tls` replaces the usual trust.

    Raises JsonPastLimit as soon as too many bytes have arrived, and aiohttp's errors.
    """
    headers = {"Content-Type": "application/json", "Accept-Encoding": "identity", **headers}
    send = partial(session.post, url, data=body, headers=headers, timeout=time_limits)
    trust = _trust(url.partition("#")[2])
    try:
        response = await send(ssl=(tls or usual_trust(url)) if trust is True else trust)
    except aiohttp.ServerFingerprintMismatch:  # nothing was sent
        response = await send(ssl=tls or usual_trust(url))
    async with response:
        answer = bytearray()
        async for piece in response.content.iter_any():
            answer += piece
            check_size(len(answer), limits)
        return response.status, bytes(answer)


@lru_cache  # aiohttp only uses a connection again for the same object
def _trust(fragment: str) -> aiohttp.Fingerprint | bool:
    """How aiohttp checks the certificate of a URL with this fragment. True is the usual way."""
    pin = _PIN.fullmatch(fragment)
    return aiohttp.Fingerprint(bytes.fromhex(pin[1])) if pin else fragment != THIS_MACHINE


class RpcClient:
    """Calls the methods behind one URL.

    A refusal is Rejected, with the server's message. It is Unavailable if there is no answer, or if the server says
    that the answer isn't available now.
    """

    def __init__(
        self,
        session: aiohttp.ClientSession,
        url: str,
        secret: bytes | Callable[[], bytes] | None = None,
        others: Sequence[str] = (),
    ) -> None:
        """`secret` makes the token that the admin port expects with each request; a function returns the present one.
        `others` are URLs of the same cluster, which are tried if this one can't be reached.
        """
        self.url: Final = url
        self.name: Final = shown_url(url)
        """The URL without its secrets, for messages."""
        self._session: Final = session
        self._secret: Final = secret
        self._urls: Final = [url, *others]
        """The first one is tried first: it has answered last."""

    def at(self, path: str) -> RpcClient:
        """A client for another path of this server. What stands before a shard key's path stays, such as a token."""
        parts = urlsplit(self.url)
        url = parts._replace(path=_KEY_PATH.sub("", parts.path) + path).geturl()
        return RpcClient(self._session, url, self._secret)

    async def call(self, method: str, *params: Any) -> Any:
        """The result of one call. Raises Rejected, Unavailable."""
        answer = await self._post(encode_call(method, params))
        if not isinstance(answer, dict):
            raise Unavailable(f"{self.name} answered {method} with something other than an object")
        return _result(answer, self.url)

    async def batch(self, calls: Sequence[Call]) -> list[Any]:
        """The results of one batch, in the order of `calls`. A call that failed has its error there."""
        answers = await self._post(encode_batch(calls))
        if isinstance(answers, dict):
            _result(answers, self.url)
        if not isinstance(answers, list):
            raise Unavailable(f"{self.name} answered a batch with something other than a list")
        by_id = {answer.get("id"): answer for answer in answers}
        return [_outcome(by_id.get(number), self.url) for number in range(len(calls))]

    async def all(self, calls: Iterable[Call]) -> list[Any]:
        """The results of any number of calls, batch by batch. Raises the first error among them."""
        results: list[Any] = []
        remaining = iter(calls)
        while chunk := list(itertools.islice(remaining, CALLS_PER_BATCH)):
            for outcome in await self.batch(chunk):
                if isinstance(outcome, QuarkparsecError):
                    raise outcome
                results.append(outcome)
        return results

    async def _post(self, body: bytes) -> Any:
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
            status, answer = await post(self._session, url, body, headers, USUAL_LIMITS, _TIMEOUT)
            if status == HTTPStatus.UNAUTHORIZED and not is_unauthorized(answer):
                raise Unavailable(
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
    """Why a server's certificate is refused, and what may help."""
    return (
        f"its certificate is refused: {error.certificate_error}; "
        "SSL_CERT_FILE can name a private certificate authority"
    )


def _request(number: int, method: str, params: Sequence[Any]) -> dict[str, Any]:
    return {"jsonrpc": "2.0", "id": number, "method": method, "params": params}


def _outcome(answer: dict[str, Any] | None, url: str) -> Any:
    if answer is None:
        return Unavailable("the server left out an answer of the batch")
    try:
        return _result(answer, url)
    except QuarkparsecError as error:
        return error


def _result(answer: dict[str, Any], url: str) -> Any:
    error = answer.get("error")
    if error is not None:
        kind = Unavailable if error.get("code") == UNAVAILABLE else Rejected
        message = str(error.get("message", error))
        if error.get("code") == UNAUTHORIZED and error.get("data"):
            message += f": {error['data']}"
        raise kind(without_secrets(message, url))
    return answer.get("result")
