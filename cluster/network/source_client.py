"""A JSON-RPC client for another cluster, over HTTP(S) or a WebSocket. It trusts nothing that comes back.

Every answer has a limit of size and of time, and is decoded straight into the type that is expected. Redirects aren't
followed, and nothing is inflated. HTTP_PROXY and HTTPS_PROXY count, except for this machine's own addresses.
A source gets only the login or the token that its URL names, and no error repeats a secret of that URL.
"""

import asyncio
import re
import ssl
from collections.abc import Sequence
from contextlib import suppress
from http import HTTPStatus
from pathlib import Path
from typing import Final
from urllib.parse import SplitResult, urlsplit
from urllib.request import proxy_bypass

import aiohttp
import msgspec
from aiohttp.helpers import proxies_from_env

from cluster.access.certificates import default_ssl_for
from cluster.access.rpc_client import Call, encode_batch, encode_call, post, refused_certificate
from cluster.disk import bounded
from cluster.disk.watched import Watched
from quarkparsec.codec.json_text import USUAL_LIMITS, JsonPastLimit, read_typed_json
from quarkparsec.codec.text import as_utf8
from quarkparsec.errors import MALFORMED, InvalidInput, Unavailable
from quarkparsec.jsonrpc.policy import is_loopback
from quarkparsec.jsonrpc.rpc_error import METHOD_NOT_FOUND, UNAUTHORIZED, RpcError
from quarkparsec.network.urls import HTTP_SCHEMES, shown_url, token_file_of, without_secrets

ANSWER_BYTES_MAX: Final = 8 * 2**20
"""Twice the largest answer that a follower asks for."""

ANSWER_TIMEOUT_MS: Final = 10_000
"""The time for one answer, beyond the time that the source was asked to wait. That allows 3 Mbit/s."""

ANSWER_LIMITS: Final = USUAL_LIMITS._replace(values_max=ANSWER_BYTES_MAX // 8)
"""Most of a long answer is Base64 or hexadecimal. Its size is limited while it arrives."""

TEXT_CHARACTERS_MAX: Final = 300
"""Characters of a source's message that are passed on."""


TOKEN_BYTES_MAX: Final = 2**14
"""No server takes a longer URL."""

_TOKEN: Final = re.compile(rb"[\w-]+\.[\w-]+\.[\w-]+")
"""The form of a JWT. So a mistaken path can't send a private key to the source."""


class _Error(msgspec.Struct):
    code: int
    message: str = ""
    data: object = None


class _Refusal(msgspec.Struct):
    """The body with which Web3Signer and many proxies refuse a request."""

    message: str


class Reply(msgspec.Struct):
    """The answer to one call."""

    id: int | None = None
    result: msgspec.Raw = msgspec.Raw(b"null")
    error: _Error | None = None

    def value[Result](self, kind: type[Result]) -> Result:
        """Decode the result as `kind`. Raises RpcError for an error response, and Unavailable for another type."""
        if self.error is not None:
            text = printable(self.error.message)
            if self.error.code == UNAUTHORIZED:  # this node's fault, not that of its own client
                raise Unavailable(f"it refuses this node ({text})")
            if self.error.code == METHOD_NOT_FOUND:
                text += "; it is no QuarkParsec node, runs an older release, or doesn't serve this namespace"
            raise RpcError(self.error.code, text)
        return _decode(bytes(self.result), kind)


def printable(text: str) -> str:
    """Return the untrusted `text` as one short line without control characters."""
    return "".join(
        character if character.isprintable() else " " for character in text[:TEXT_CHARACTERS_MAX]
    ).strip()


class SourceClient:
    """The connections to one URL. All methods raise Unavailable if there is no proper answer."""

    def __init__(self, url: str, tls: ssl.SSLContext | None = None) -> None:
        """`tls` replaces the default context, which trusts the system's certificate authorities."""
        self._tls: Final = tls
        parts, token_file = urlsplit(url), token_file_of(url)
        self.name: Final = shown_url(url)
        self._url = self._former_url = parts._replace(
            scheme=HTTP_SCHEMES[parts.scheme],
            fragment=parts.fragment if token_file is None else "",
        )
        self._path: Final = parts.path.rstrip("/")
        self._token: Final = None if token_file is None else TokenFile(Path(token_file))
        self._is_socket: Final = parts.scheme.startswith("ws")
        self._session: aiohttp.ClientSession | None = None
        self._socket: aiohttp.ClientWebSocketResponse | None = None

    async def call[Result](
        self,
        kind: type[Result],
        method: str,
        *params: object,
        path: str = "",
        bytes_max: int = ANSWER_BYTES_MAX,
    ) -> Result:
        """Call `method` over HTTP, and return the result as `kind`. `path` is appended to the URL's path. Raises
        RpcError, too."""
        answer = await self._send(encode_call(method, params), 0, path, bytes_max)
        return self._reply(answer).value(kind)

    async def find[Result](
        self, kind: type[Result], method: str, *params: object
    ) -> Result | None:
        """Call `method` like `call`, but return None if the result is null. Raises RpcError, too."""
        reply = self._reply(await self._send(encode_call(method, params), 0))
        is_null = reply.error is None and bytes(reply.result) == b"null"
        return None if is_null else reply.value(kind)

    async def poll[Result](
        self, kind: type[Result], wait_ms: int, method: str, *params: object
    ) -> Result:
        """Long-poll `method`, allowing `wait_ms` of extra time, over the WebSocket if the URL names one. Only one
        call may run at a time."""
        request = encode_call(method, params)
        return self._reply(await self._send(request, wait_ms, over_socket=self._is_socket)).value(
            kind
        )

    async def batch(self, calls: Sequence[Call]) -> list[Reply]:
        """Send `calls` as one batch, and return the replies in order. Raises RpcError, too."""
        body = await self._send(encode_batch(calls), 0)
        if body.lstrip()[:1] == b"{":
            self._reply(body).value(type(None))
        by_id = {reply.id: self._redacted(reply) for reply in _decode(body, list[Reply])}
        if not all(number in by_id for number in range(len(calls))):
            raise Unavailable("it left out an answer of a batch")
        return [by_id[number] for number in range(len(calls))]

    async def close(self) -> None:
        """Close the connections. The next call makes new ones."""
        session, self._session, self._socket = self._session, None, None
        if session is not None:
            await session.close()

    def _reply(self, answer: bytes) -> Reply:
        return self._redacted(_decode(answer, Reply))

    def _redacted(self, reply: Reply) -> Reply:
        if reply.error is not None:
            if reply.error.code == UNAUTHORIZED and isinstance(reply.error.data, str):
                reply.error.message += f": {reply.error.data}"
            reply.error.message = self._without_secrets(reply.error.message)
        return reply

    def _without_secrets(self, text: str) -> str:
        """Redact the secrets of the current and the previous URL from `text`. A request may have been in flight while
        the token was renewed."""
        return without_secrets(
            without_secrets(text, self._url.geturl()), self._former_url.geturl()
        )

    async def _renew_token(self) -> None:
        if self._token is None:
            return
        url = self._url._replace(path=f"{self._path}/token/{self._token()}/")
        if url != self._url:
            self._former_url, self._url = self._url, url
            socket, self._socket = self._socket, None
            if socket is not None:  # the source would close it when the former token expires
                await socket.close()

    async def _send(
        self,
        body: bytes,
        wait_ms: int,
        path: str = "",
        bytes_max: int = ANSWER_BYTES_MAX,
        *,
        over_socket: bool = False,
    ) -> bytes:
        try:
            if self._session is None:
                self._session = aiohttp.ClientSession(
                    connector=aiohttp.TCPConnector(
                        ssl=self._tls or default_ssl_for(self._url.geturl())
                    ),
                    auto_decompress=False,
                    cookie_jar=aiohttp.DummyCookieJar(),
                    middlewares=(_refuse_redirects,),
                    proxy=_proxy_for(self._url),
                )
            async with asyncio.timeout((wait_ms + ANSWER_TIMEOUT_MS) / 1000):
                await self._renew_token()
                if over_socket:
                    return await self._exchange(self._session, body)
                return await self._post(self._session, body, path, bytes_max)
        except TimeoutError as error:
            raise Unavailable("it doesn't answer in time") from error
        except aiohttp.ClientConnectorCertificateError as error:
            raise Unavailable(refused_certificate(error)) from error
        except (aiohttp.ClientError, OSError, ValueError) as error:
            raise Unavailable(
                _describe_failure(error, has_tls=self._url.scheme == "https")
            ) from None

    async def _post(
        self, session: aiohttp.ClientSession, body: bytes, path: str, bytes_max: int
    ) -> bytes:
        url = self._url._replace(path=self._url.path.rstrip("/") + path) if path else self._url
        limits = USUAL_LIMITS._replace(bytes_max=bytes_max)
        try:
            status, answer = await post(
                session, url.geturl(), body, {}, limits, session.timeout, self._tls
            )
        except JsonPastLimit as error:
            raise Unavailable(f"its answer has more than {bytes_max:,} bytes") from error
        if status != HTTPStatus.OK and (message_text := _http_refusal(answer)) is not None:
            text = printable(self._without_secrets(message_text))
            raise Unavailable(f"it answers with HTTP status {status} {text}".strip())
        return answer

    async def _exchange(self, session: aiohttp.ClientSession, body: bytes) -> bytes:
        # After an error, an old answer may still arrive on it.
        socket, self._socket = self._socket, None
        if socket is None:
            socket = await self._open_socket(session)
        await socket.send_str(body.decode())
        message = await socket.receive()
        if message.type is not aiohttp.WSMsgType.TEXT:
            raise Unavailable("its WebSocket was closed, or sent something else than an answer")
        self._socket = socket
        return str(message.data).encode()

    async def _open_socket(
        self, session: aiohttp.ClientSession
    ) -> aiohttp.ClientWebSocketResponse:
        try:
            return await session.ws_connect(self._url.geturl(), max_msg_size=ANSWER_BYTES_MAX)
        except aiohttp.WSServerHandshakeError as error:
            if error.status != HTTPStatus.UNAUTHORIZED:
                raise Unavailable(f"it opens no WebSocket (HTTP status {error.status})") from None
            raise Unavailable(
                "it refuses this node (Unauthorized: its URL has no valid token or login)"
            ) from None


def _http_refusal(body: bytes) -> str | None:
    """Return the human-readable message in the `body` of an HTTP error, or None if it is a JSON-RPC error."""
    with suppress(Unavailable):
        if _decode(body, Reply).error is not None:
            return None
    with suppress(Unavailable):
        return _decode(body, _Refusal).message
    return "" if body[:1] == b"<" else body.decode(errors="replace")


def _describe_failure(error: Exception, *, has_tls: bool) -> str:
    """Describe a connection `error`, without its own message, which may contain the URL's secrets."""
    cause = error.__cause__ or error
    advice = ", as when it wants a client certificate, or another one"
    if isinstance(cause, ssl.SSLError) and (reason := getattr(cause, "reason", None)):
        is_about_certificate = any(
            alert in reason for alert in ("CERTIFICATE", "UNKNOWN_CA", "HANDSHAKE_FAILURE")
        )
        return f"TLS has failed ({reason}){advice * is_about_certificate}"
    # A server may close without an alert, or its reset may overtake that.
    if has_tls and isinstance(
        cause, ConnectionResetError | BrokenPipeError | aiohttp.ServerDisconnectedError
    ):
        return f"it has closed the connection{advice}"
    if isinstance(error, aiohttp.ClientConnectorError):
        return "it can't be reached"
    return f"the connection failed ({type(error).__name__})"


def _proxy_for(url: SplitResult) -> str | None:
    """Return the proxy that the environment names for `url`. aiohttp's `trust_env` would also send ~/.netrc to the
    source."""
    host = url.hostname or ""
    found = None if is_loopback(host) else proxies_from_env().get(url.scheme)
    if found is None or proxy_bypass(host):
        return None
    proxy, login = found.proxy, found.proxy_auth
    return str(proxy.with_user(login.login).with_password(login.password) if login else proxy)


async def _refuse_redirects(
    request: aiohttp.ClientRequest, send: aiohttp.ClientHandlerType
) -> aiohttp.ClientResponse:
    """Raise Unavailable on a redirect. This is a middleware, because aiohttp's WebSockets have no option for it."""
    response = await send(request)
    if response.status // 100 == 3:
        response.close()
        raise Unavailable(
            f"it answers with HTTP status {response.status}, and redirects aren't followed"
        )
    return response


def _decode[Result](text: bytes, kind: type[Result]) -> Result:
    try:
        return read_typed_json(text, kind, ANSWER_LIMITS)
    except MALFORMED as error:
        raise Unavailable(f"its answer is malformed: {printable(str(error))}") from error


class TokenFile:
    """The last valid token for a source, from a file that an operator may renew at any time."""

    def __init__(self, path: Path) -> None:
        self._path: Final = path
        self._watched: Watched[str] | None = None

    def __call__(self) -> str:
        """Return the token. Raises Unavailable while the file has never had a token."""
        try:
            self._watched = self._watched or Watched([self._path], self._read)
        except InvalidInput as error:
            raise Unavailable(str(error)) from error
        return self._watched()

    def _read(self) -> str:
        """Read and validate the token. Errors don't name the path, because the follower's clients see them."""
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
