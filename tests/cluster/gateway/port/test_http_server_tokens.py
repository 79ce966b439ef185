"""A port with users asks for a token on every way in."""

import contextlib
import logging
import re

import aiohttp
import orjson
import pytest

from cluster import ROOT
from cluster.access import users
from cluster.access.rpc_client import RpcClient, Unauthorized
from cluster.access.tokens import create_key, make_token
from cluster.configuration.cluster_file import Authentication
from cluster.gateway.port import http_server
from cluster.network.source_client import SourceClient
from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.pages import Page
from tests.cluster.gateway.port.echo_server import post, run
from tests.cluster.gateway.port.live_cluster import Caller, LiveCluster, serving

pytestmark = pytest.mark.usefixtures("either_reader")


@pytest.fixture
def port(tmp_path, monkeypatch, caplog):
    monkeypatch.setattr(users, "RECHECK_MS", 0)
    monkeypatch.setattr(http_server, "RECHECK_MS", 5)
    caplog.set_level(logging.DEBUG)
    yield Port(tmp_path)
    assert "eyJ" not in "".join(each.getMessage() for each in caplog.get_records("call"))


class Port:
    def __init__(self, folder):
        self.folder = folder
        create_key(folder / "token.key")

    def token(self, *permissions, user="ann", lasts_s=3600):
        return make_token(self.folder, Authentication(), user, permissions or ["*:*"], lasts_s)

    def serving(self, *open_methods, **options):
        async def scrape(*_):
            return b"metrics"

        return serving(
            LiveCluster(),
            users=users.Users(self.folder, Authentication(open_methods=open_methods)),
            show_page=lambda path, _: Page(200, path),
            scrape=scrape,
            **options,
        )


def call(method):
    return {"jsonrpc": "2.0", "id": 1, "method": method}


async def ask(url, method="eth_chainId", token=None):
    """The HTTP status, and the reason of a refusal."""
    headers = {"Authorization": f"Bearer {token}"} if token else {}
    status, body = await post(url, orjson.dumps(call(method)), **headers)
    error = orjson.loads(body).get("error")
    assert error is None or (error["code"], error["message"]) == (-40100, "Unauthorized")
    return status, error and error["data"]


def test_a_token_works_in_a_header_and_in_the_path_and_a_bad_one_gets_401(port):
    async def scene():
        async with port.serving() as url:
            for end in ("", "/", "/key/00000001"):
                for token, expected in [
                    (port.token(), (200, None)),
                    (port.token("net:*"), (401, "the token lacks eth:chainId")),
                    (port.token(lasts_s=-1), (401, "the token has expired")),
                    ("a.b.c", (401, "the token is malformed")),
                ]:
                    assert await ask(url + end, token=token) == expected
                    assert await ask(f"{url}/token/{token}{end}") == expected
                assert await ask(url + end) == (401, users.NO_TOKEN)

    run(scene)


def test_a_port_without_users_has_no_path_for_tokens(port):
    async def scene():
        async with serving(LiveCluster()) as url:
            assert (await post(f"{url}/token/{port.token()}", b"{}"))[0] == 404
            assert await ask(url, token="a.b.c") == (200, None)

    run(scene)


def test_each_call_of_a_batch_needs_its_permission_unless_it_is_open(port):
    batch = orjson.dumps([*map(call, ["eth_chainId", "net_version", "eth_blockNumber"])])

    async def scene():
        async with port.serving("eth_chainId") as url:
            for path, allowed in [(f"/token/{port.token('net:version')}", 2), ("/", 1)]:
                status, body = await post(url + path, batch)
                codes = [each.get("error", {}).get("code") for each in orjson.loads(body)]
                assert (status, codes) == (200, [None] * allowed + [-40100] * (3 - allowed))
            assert await ask(url, "net_version") == (401, users.NO_TOKEN)

    run(scene)


def test_a_connection_does_not_keep_the_token_of_an_earlier_request(port):
    async def scene():
        async with port.serving("net_version") as url, aiohttp.ClientSession() as session:
            await RpcClient(session, f"{url}/token/{port.token()}").call("eth_chainId")
            with pytest.raises(Unauthorized, match="Unauthorized: this node needs a token"):
                await RpcClient(session, url).call("eth_chainId")

    run(scene)


def test_only_health_and_preflights_need_no_token(port):
    async def scene():
        async with port.serving("eth_chainId") as url, aiohttp.ClientSession(url) as session:
            eth, metrics = (f"/token/{port.token(each)}" for each in ("eth:*", "metrics:read"))
            for path, expected in [
                ("/health", "200 /health"),
                ("/", "401 this node needs a token"),
                ("/page/settings.json", "401 this node needs a token"),
                ("/metrics", "401 this node needs a token"),
                (f"{eth}/page/main.js", "200 /page/main.js"),
                (f"{eth}/metrics", "401 the token lacks metrics:read"),
                (f"{metrics}/metrics", "200 metrics"),
            ]:
                async with session.get(path) as answer:
                    assert f"{answer.status} {await answer.text()}".startswith(expected)
            async with session.get(eth, headers={"Accept": "text/html"}) as answer:
                assert (answer.status, answer.url.path) == (200, f"{eth}/")
            async with session.options("/") as answer:
                assert answer.status == 200

    run(scene)


@pytest.mark.parametrize("reason", ["the token was withdrawn", "the token has expired"])
def test_a_socket_has_its_tokens_permissions_and_ends_with_it(port, monkeypatch, reason):
    async def scene():
        async with port.serving() as url, aiohttp.ClientSession() as session:
            with pytest.raises(aiohttp.WSServerHandshakeError, match="401"):
                await session.ws_connect(url)
            ann = Caller(await session.ws_connect(f"{url}/token/{port.token('eth:*')}"))
            header = {"Authorization": f"Bearer {port.token(user='bob', lasts_s=10**6)}"}
            bob = Caller(await session.ws_connect(url, headers=header))
            assert (await ann.request("eth_subscribe", "newHeads")).startswith("0x")
            assert (await ann.request("net_version"))["code"] == -40100
            later_s = int(users.time.time()) + 3601
            if "expired" in reason:
                monkeypatch.setattr(users.time, "time", lambda: later_s)
            else:
                (port.folder / "withdrawn-tokens.txt").write_text(f"until {later_s} user ann")
            last = await ann.socket.receive()
            assert (last.type, last.data, last.extra) == (aiohttp.WSMsgType.CLOSE, 1008, reason)
            assert (await bob.request("net_version")).isdigit()
            await bob.socket.close()

    run(scene)


def test_the_budget_is_the_users_and_not_the_addresss(port, monkeypatch):
    monkeypatch.setattr(http_server, "now_ms", lambda: 123_456_789)  # nothing is earned meanwhile
    monkeypatch.setattr(http_server._Network, "debt_ms", lambda _: 0)

    async def answered(url, token):
        _, body = await post(f"{url}/token/{token}", orjson.dumps([call("eth_chainId")] * 20))
        return sum("result" in each for each in orjson.loads(body))

    async def scene():
        async with port.serving(budget=100) as url:
            for _ in range(100):  # each with a new token
                if not await answered(url, port.token()):
                    break
            assert await answered(url, port.token()) == 0
            assert await answered(url, port.token(user="bob")) == 20

    run(scene)


@pytest.mark.parametrize("scheme", ["http", "ws"])
def test_a_follower_gets_in_with_a_token_and_is_told_why_not(port, scheme):
    async def poll(url, token):
        async with contextlib.aclosing(Source(f"{scheme}{url[4:]}/token/{token}/")) as source:
            return await source.poll(str, 0, "eth_chainId")

    async def scene():
        async with port.serving() as url:
            assert (await poll(url, port.token())).startswith("0x")
            with pytest.raises(Unavailable, match=r"refuses this node.*lacks eth:chainId"):
                await poll(url, port.token("net:*"))
            with pytest.raises(Unavailable, match=r"refuses this node.*(expired|no valid token)"):
                await poll(url, port.token(lasts_s=-1))

    run(scene)


class Source(SourceClient):
    aclose = SourceClient.close


def test_a_command_keeps_its_token_at_the_url_of_a_shard_key(port):
    async def scene():
        async with port.serving() as url, aiohttp.ClientSession() as session:
            client = RpcClient(session, f"{url}/token/{port.token()}/key/00000001")
            other = client.at("/key/00000002")
            assert await client.call("eth_chainId") != await other.call("eth_chainId")

    run(scene)


def test_whoever_knows_a_filters_id_can_use_it(port):
    async def scene():
        async with port.serving() as url, aiohttp.ClientSession() as session:
            ann, bob = (
                RpcClient(session, f"{url}/token/{port.token(user=it)}") for it in ("ann", "bob")
            )
            assert (
                await bob.call("eth_getFilterChanges", await ann.call("eth_newBlockFilter")) == []
            )

    run(scene)


WALLET_METHODS = (
    *("web3_clientVersion", "net_version", "eth_chainId", "eth_blockNumber", "eth_getBalance"),
    *("eth_getCode", "eth_call", "eth_getLogs", "eth_getBlockByNumber", "eth_feeHistory"),
    *("eth_gasPrice", "eth_maxPriorityFeePerGas", "eth_estimateGas", "eth_getTransactionCount"),
    *("eth_sendRawTransaction", "eth_getTransactionByHash", "eth_getTransactionReceipt"),
)


def test_the_permissions_that_the_manual_gives_a_wallet_open_its_methods(port):
    page = (ROOT / "docs/how-to/users.md").read_text()
    token = port.token(*re.search(r"\| a wallet \| `(.+)` \|", page)[1].split(","))

    async def scene():
        async with port.serving() as url:
            for method in WALLET_METHODS:
                _, body = await post(f"{url}/token/{token}/", orjson.dumps(call(method)))
                # A call that is refused for its arguments has got past the permissions.
                assert orjson.loads(body).get("error", {}).get("code") in (None, -32602), method
            assert (await ask(url, "qp_getCluster", token))[0] == 401

    run(scene)


def test_there_is_no_login(port):
    login = orjson.dumps({"username": "ann", "password": "secret"})

    async def scene():
        async with port.serving() as url:
            assert (await post(f"{url}/login", login))[0] == 401
            assert (await post(f"{url}/token/{port.token()}/login", login))[0] == 404

    run(scene)
