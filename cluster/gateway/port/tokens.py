"""Where a request that aiohttp has read carries a user's token, and what it gets without a valid one.

`/health` and preflight requests need no token, because balancers and browsers send none. Pages need any valid one.
"""

from __future__ import annotations

import asyncio
from http import HTTPStatus
from typing import Final

from aiohttp import web

from cluster.access.users import RECHECK_MS, Users
from cluster.gateway.port.http_connection import HttpConnection
from quarkparsec.jsonrpc.policy import AccessPolicy, cors_headers
from quarkparsec.jsonrpc.protocol import encode_error
from quarkparsec.jsonrpc.rpc_error import RpcError
from quarkparsec.jsonrpc.users import (
    READ_METRICS,
    Caller,
    bearer_token,
    split_path,
    unauthorized,
)

CHALLENGE: Final = {"WWW-Authenticate": "Bearer"}


def take_token(request: web.BaseRequest) -> tuple[str | None, web.BaseRequest]:
    """A request's token, and the request with the usual path. A token in the path goes before one in a header."""
    token, path = split_path(request.rel_url.raw_path)
    if token is None:
        return bearer_token(request.headers.get("Authorization")), request
    return token, request.clone(rel_url=request.rel_url.with_path(path, encoded=True))


def refusal_of(request: web.BaseRequest, caller: Caller, *, is_socket: bool) -> RpcError | None:
    """Why a request is refused before its body is read; None if it isn't."""
    if is_socket or request.method == "POST":
        is_allowed = not caller.is_shut_out
    elif request.path == "/metrics":
        return caller.refusal(READ_METRICS)
    else:
        is_allowed = caller.grant is not None or request.path == "/health"
    return None if is_allowed else unauthorized(caller.fault)


def refuse_with(error: RpcError, request: web.BaseRequest, policy: AccessPolicy) -> web.Response:
    """The answer 401: JSON-RPC's error for a POST, and otherwise a text."""
    headers = cors_headers(request.headers.get("Origin"), policy) | CHALLENGE
    if request.method != "POST":
        return web.Response(
            status=HTTPStatus.UNAUTHORIZED, text=f"{error.data}\n", headers=headers
        )
    headers["Content-Type"] = "application/json"
    body = encode_error(None, error)
    return web.Response(status=HTTPStatus.UNAUTHORIZED, body=body, headers=headers)


def with_slash(request: web.BaseRequest) -> web.Response | None:
    """A redirect if a browser asks for /token/TOKEN. The page's links are relative, and would lose the token."""
    token, _ = split_path(request.rel_url.raw_path)
    is_browser = request.method == "GET" and "text/html" in request.headers.get("Accept", "")
    if token and is_browser and request.rel_url.raw_path.count("/") == 2:
        return web.Response(status=HTTPStatus.FOUND, headers={"Location": f"./{token}/"})
    return None


async def until_invalid(users: Users, connection: HttpConnection) -> str:
    """Wait until the token of a WebSocket has expired or is withdrawn, and return which."""
    while (caller := users.identify(connection.token)).grant is not None:  # noqa: ASYNC110 - files tell nobody
        await asyncio.sleep(RECHECK_MS / 1000)
    connection.caller = caller
    return caller.fault
