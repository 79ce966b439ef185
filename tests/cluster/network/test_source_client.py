"""A source gets the secrets of its own URL and no others, and no error repeats them."""

import os
import socket
import ssl
import threading
from base64 import b64encode
from contextlib import suppress
from pathlib import Path

import pytest
from aiohttp import web

from cluster.access.certificates import client_context, server_context
from cluster.network import source_client as module
from cluster.network.source_client import SourceClient
from quarkparsec.errors import InvalidInput, QuarkparsecError, Unavailable
from quarkparsec.network.urls import check_url
from tests.cluster.access.keys import write_certificate
from tests.cluster.free_port import free_port
from tests.cluster.steady_loop import run_steadily
from tests.system.followers.sources import serving

ANSWER = {"id": 0, "result": 7}


@pytest.fixture(autouse=True)
def elsewhere(monkeypatch, tmp_path):
    """The servers of these tests count as other machines, for which ~/.netrc has a login."""
    for name in [each for each in os.environ if each.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)
    monkeypatch.setattr(module, "is_loopback", lambda _: False)
    (tmp_path / "netrc").write_text("machine 127.0.0.1 login mine password private\n")
    monkeypatch.setenv("NETRC", str(tmp_path / "netrc"))


def poll(url, tls=None):
    async def ask():
        client = SourceClient(url, tls)
        try:
            return await client.poll(int, 0, "method")
        finally:
            await client.close()

    return run_steadily(ask())


def recording(seen):
    async def handle(request):
        seen.append(request.headers)
        if request.method == "POST":
            return web.json_response(ANSWER)
        socket = web.WebSocketResponse()
        await socket.prepare(request)
        async for _ in socket:
            await socket.send_json(ANSWER)
        return socket

    return handle


def basic(login):
    return f"Basic {b64encode(login.encode()).decode()}"


@pytest.mark.parametrize("scheme", ["http", "ws"])
def test_a_source_gets_the_login_of_its_url_and_not_that_of_netrc(scheme):
    seen = []
    with serving(recording(seen)) as port:
        assert [poll(f"{scheme}://{login}127.0.0.1:{port}") for login in ("", "a:b@")] == [7, 7]
    assert [each.get("Authorization") for each in seen] == [None, basic("a:b")]


@pytest.mark.parametrize("scheme", ["http", "ws"])
@pytest.mark.parametrize("status", [301, 302, 303, 307, 308])
def test_a_redirect_is_not_followed(scheme, status):
    async def redirect(_):
        return web.Response(status=status, headers={"Location": f"http://127.0.0.1:{other}"})

    seen = []
    with (
        serving(recording(seen)) as other,
        serving(redirect) as port,
        pytest.raises(Unavailable, match=f"{status}, and redirects aren't followed"),
    ):
        poll(f"{scheme}://127.0.0.1:{port}")
    assert seen == []


@pytest.mark.filterwarnings("ignore:.*BasicAuth:DeprecationWarning")
@pytest.mark.parametrize("scheme", ["http", "ws"])
def test_the_proxy_of_the_environment_is_used_with_its_login(scheme, monkeypatch):
    seen, source = [], f"127.0.0.1:{free_port()}"
    with serving(recording(seen)) as port:
        monkeypatch.setenv("HTTP_PROXY", f"http://me:p%40ss@127.0.0.1:{port}")
        assert poll(f"{scheme}://{source}") == 7
        monkeypatch.setenv("NO_PROXY", "127.0.0.1")
        with pytest.raises(Unavailable, match="can't be reached"):
            poll(f"{scheme}://{source}")
    (headers,) = seen
    found = [headers.get(name) for name in ("Host", "Proxy-Authorization", "Authorization")]
    assert found == [source, basic("me:p@ss"), None]


@pytest.mark.parametrize("is_json", [False, True])
@pytest.mark.parametrize(
    "url", ["a:MARK%2F1@{}", "MARK-of-user@{}", "{}/v3/MARK-of-path/", "{}?a=1&key=MARK-of-query"]
)
def test_a_refusal_that_repeats_the_request_is_shown_without_its_secrets(url, is_json):
    async def refuse(request):
        login = request.headers.get("Authorization", "Basic none")
        words = f"refused {request.path_qs} {list(request.query.values())} {login}"
        logins.append(login.removeprefix("Basic "))
        error = {"id": 0, "error": {"code": 1, "message": words}}
        return web.json_response(error) if is_json else web.Response(status=404, text=words)

    logins = []
    with serving(refuse) as port, pytest.raises(QuarkparsecError, match="refused /") as refusal:
        poll("http://" + url.format(f"127.0.0.1:{port}"))
    assert "MARK" not in str(refusal.value)
    assert logins == ["none"] or logins[0] not in str(refusal.value)


@pytest.mark.parametrize(
    "url",
    [
        "ftp://a:MARK@127.0.0.1/MARK",
        "http://a:MARK/b@127.0.0.1",
        "http://MARK:1/b c@127.0.0.1",
        "http://a:MARK@[::1",
        "http://127.0.0.1:99999?MARK",
        "MARK:MARK@127.0.0.1",
    ],
)
def test_a_malformed_url_is_refused_without_its_secrets(url):
    with pytest.raises(InvalidInput, match="is no URL") as refusal:
        check_url(url)
    assert "mark" not in str(refusal.value).lower()


@pytest.mark.parametrize(
    ("scheme", "body", "words"),
    [
        ("http", {"message": "Host not authorized."}, "HTTP status 403 Host not authorized.$"),
        ("http", {"error": "forbidden"}, "HTTP status 403 .*forbidden"),
        ("http", {}, "HTTP status 403"),
        ("http", {"id": 0, "error": {"code": -32000, "message": "no such key"}}, "^no such key$"),
        ("ws", {}, "HTTP status 403"),
    ],
)
def test_a_refusal_in_json_shows_its_status_unless_it_is_json_rpcs(scheme, body, words):
    async def refuse(_):
        return web.json_response(body, status=403)

    with serving(refuse) as port, pytest.raises(QuarkparsecError, match=words):
        poll(f"{scheme}://127.0.0.1:{port}")


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
def test_a_missing_client_certificate_is_named(tmp_path, version):
    files = write_certificate(tmp_path)
    context = server_context(Path(files.cert), Path(files.key))
    context.verify_mode, context.maximum_version = ssl.CERT_REQUIRED, version

    def refuse():
        """Unlike asyncio's server, this one sends an alert."""
        with suppress(OSError):
            context.wrap_socket(server.accept()[0], server_side=True).close()

    with (
        socket.create_server(("127.0.0.1", 0)) as server,
        serving(recording([]), context) as silent,
    ):
        threading.Thread(target=refuse, daemon=True).start()
        for port in server.getsockname()[1], silent:
            with pytest.raises(Unavailable, match="wants a client certificate"):
                poll(f"https://127.0.0.1:{port}", trusting(files.cert))


def trusting(path):
    context = client_context(path)
    context.check_hostname = False  # `localhost` may also mean ::1, where no server is
    return context


@pytest.mark.parametrize("scheme", ["http", "ws"])
def test_each_request_has_the_last_valid_token_of_the_file(scheme, tmp_path):
    paths, file = [], tmp_path / "token"

    async def handle(request):
        paths.append(request.path)
        return await recording([])(request)

    async def ask(client):
        with pytest.raises(Unavailable, match="token file can't be read"):
            await client.poll(int, 0, "method")
        for text in ("a.b.c\n", "", "0x" + "11" * 32, "dd.e.f"):
            file.write_text(text)
            assert await client.poll(int, 0, "method") == 7
        await client.close()

    with serving(handle) as port:
        run_steadily(ask(SourceClient(f"{scheme}://127.0.0.1:{port}/rpc#token-file={file}")))
    assert list(dict.fromkeys(paths)) == ["/rpc/token/a.b.c/", "/rpc/token/dd.e.f/"]
