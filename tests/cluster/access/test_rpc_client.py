"""The client returns a batch's answers in order, and tells refusals from temporary errors."""

from collections.abc import Awaitable, Callable
from typing import Any

import aiohttp
import orjson
import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer

from cluster.access.rpc_client import RpcClient
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.jsonrpc.rpc_error import SERVER_ERROR, UNAVAILABLE
from tests.cluster.free_port import free_port
from tests.cluster.steady_loop import run_steadily
from tests.system.hosts.network import Network, address

ERRORS = {"refuse": SERVER_ERROR, "wait": UNAVAILABLE}


def answer(call: dict[str, Any]) -> dict[str, Any]:
    """Return the parameters, or the error that belongs to the method's name."""
    code = ERRORS.get(call["method"])
    if code is not None:
        return {"id": call["id"], "error": {"code": code, "message": call["method"]}}
    return {"id": call["id"], "result": call["params"]}


async def serve(request: web.Request) -> web.Response:
    """Return a batch's answers in reverse order, and none for `lose`."""
    body = orjson.loads(await request.read())
    if isinstance(body, dict):
        return web.json_response(answer(body))
    return web.json_response([answer(each) for each in body[::-1] if each["method"] != "lose"])


def with_client(use: Callable[[RpcClient], Awaitable[Any]]) -> Any:
    async def scene() -> Any:
        application = web.Application()
        application.router.add_post("/", serve)
        async with TestServer(application) as server, aiohttp.ClientSession() as session:
            return await use(RpcClient(session, str(server.make_url("/"))))

    return run_steadily(scene())


def test_results_are_in_the_order_of_the_calls() -> None:
    calls = [("echo", [number]) for number in range(250)]
    assert with_client(lambda client: client.all(calls)) == [[number] for number in range(250)]


def test_another_gateway_answers_if_the_first_one_is_down() -> None:
    async def ask(client: RpcClient) -> Any:
        nowhere = f"http://127.0.0.1:{free_port()}"
        async with aiohttp.ClientSession() as session:
            return await RpcClient(session, nowhere, others=[client.url]).call("echo", 1)

    assert with_client(ask) == [1]


def test_another_gateway_answers_if_the_first_ones_host_is_cut_off() -> None:
    async def ask(client: RpcClient) -> Any:
        async with aiohttp.ClientSession() as session:
            url = f"http://{address(1)}:8546"
            return await RpcClient(session, url, others=[client.url]).call("echo", 1)

    with Network(1) as network, network.cut(target=1):
        assert with_client(ask) == [1]


def test_errors_in_a_batch_are_in_the_order_of_the_calls() -> None:
    calls = [("echo", [1]), ("refuse", []), ("wait", []), ("lose", [])]
    result, *errors = with_client(lambda client: client.batch(calls))
    assert result == [1]
    assert [type(error) for error in errors] == [Rejected, Unavailable, Unavailable]


@pytest.mark.parametrize(("method", "kind"), [("refuse", Rejected), ("wait", Unavailable)])
def test_a_failed_call_raises_the_servers_error(method: str, kind: type[Exception]) -> None:
    with pytest.raises(kind, match=method):
        with_client(lambda client: client.call(method))
    with pytest.raises(kind, match=method):
        with_client(lambda client: client.all([("echo", []), (method, [])]))
