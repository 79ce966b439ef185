"""A port speaks TLS within its usual limits, and takes a renewed certificate."""

import asyncio
import contextlib
import hashlib
import os
import socket
import ssl

import aiohttp
import pytest
import uvloop

from cluster.access.certificates import fingerprint, watch_certificate
from cluster.access.rpc_client import RpcClient
from cluster.gateway.port.http_server import HttpServer
from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.policy import AccessPolicy
from tests.cluster.access.keys import write_certificate
from tests.cluster.gateway.port import live_cluster
from tests.cluster.gateway.port.echo_server import JSON, echo, plain, run, shorten, talk
from tests.cluster.gateway.port.live_cluster import Caller, LiveCluster


@pytest.fixture
def tls(tmp_path):
    return watch_certificate(tmp_path, write_certificate(tmp_path))


def trusting(folder):
    return ssl.create_default_context(cafile=folder / "cert.pem")


@contextlib.asynccontextmanager
async def serving(tls, answer=echo, **options):
    server = HttpServer(answer, AccessPolicy(), tls=tls, budget=0, **options)
    try:
        yield await server.start("127.0.0.1", 0)
    finally:
        await server.stop()


@pytest.mark.usefixtures("either_reader")
@pytest.mark.parametrize("run_loop", [asyncio.run, uvloop.run])
def test_small_and_large_bodies_arrive_whole(tmp_path, tls, run_loop):
    async def scene():
        async with serving(tls) as port, aiohttp.ClientSession(headers=JSON) as session:
            url, trust = f"https://localhost:{port}", trusting(tmp_path)
            for body in map(os.urandom, (1, 20_000, 1_000_000, 1)):
                async with session.post(url, data=body, ssl=trust) as answer:
                    assert await answer.read() == body

    run_loop(scene())


def test_websockets_work(tmp_path, tls):
    async def scene():
        async with (
            live_cluster.serving(LiveCluster(), tls=tls) as url,
            aiohttp.ClientSession() as session,
            session.ws_connect(
                url.replace("http://127.0.0.1", "wss://localhost"), ssl=trusting(tmp_path)
            ) as opened,
        ):
            assert (await Caller(opened).request("eth_subscribe", "newHeads")).startswith("0x")

    run(scene)


def test_a_client_that_has_closed_its_side_gets_its_answer(tmp_path, tls, monkeypatch):
    shorten(monkeypatch, "HTTP_HALF_CLOSED_MS", 10**9)

    async def slowly(body, _):
        await asyncio.sleep(0.05)
        return body

    def ask(port):
        with (
            socket.create_connection(("127.0.0.1", port)) as raw,
            trusting(tmp_path).wrap_socket(raw, server_hostname="localhost") as client,
        ):
            client.sendall(plain(b"hello"))
            socket.socket.shutdown(client, socket.SHUT_WR)
            return b"".join(iter(client.recv, b""))

    async def scene():
        async with serving(tls, slowly) as port:
            assert (await asyncio.to_thread(ask, port)).endswith(b"hello")

    asyncio.run(scene())


def test_a_renewal_is_taken_and_a_broken_one_keeps_the_old_certificate(tmp_path, tls, caplog):
    cert = tmp_path / "cert.pem"

    async def shown(port):
        text = await asyncio.to_thread(ssl.get_server_certificate, ("127.0.0.1", port))
        return hashlib.sha256(ssl.PEM_cert_to_DER_cert(text)).hexdigest()

    async def scene():
        async with serving(tls) as port:
            first = fingerprint(cert)
            assert await shown(port) == first
            cert.write_bytes(cert.read_bytes()[:300])
            assert [await shown(port), await shown(port)] == [first, first]
            write_certificate(tmp_path)
            assert await shown(port) == fingerprint(cert) != first

    asyncio.run(scene())
    (warning,) = caplog.messages
    assert "cert.pem holds no complete certificate" in warning


def test_unfinished_handshakes_have_a_deadline_and_count_as_connections(tls, monkeypatch):
    async def scene():
        async with serving(tls, connections_max=1) as port:
            shorten(monkeypatch, "HTTP_SILENCE_TIMEOUT_MS", 10**9)
            reader, writer = await asyncio.open_connection("127.0.0.1", port)
            await asyncio.sleep(0.01)
            shorten(monkeypatch, "HTTP_SILENCE_TIMEOUT_MS", 50)
            assert await talk(f":{port}", b"\x16\x03\x01") == b""
            assert await reader.read() == b""
            writer.close()

    run(scene)


def test_a_command_knows_its_clusters_certificate_and_explains_others(tmp_path, tls):
    async def scene():
        async with (
            live_cluster.serving(LiveCluster(), tls=tls) as url,
            aiohttp.ClientSession() as session,
        ):
            secure, pin = url.replace("http", "https"), fingerprint(tmp_path / "cert.pem")
            for fragment in ("#this-machine", f"#sha256={pin}"):
                assert await RpcClient(session, secure + fragment).call("eth_chainId")
            for wrong, reason in [
                (secure, "certificate is refused.*SSL_CERT_FILE"),
                (f"{secure}#sha256={'0' * 64}", "certificate is refused"),
                (url, "speaks TLS: use https"),
            ]:
                with pytest.raises(Unavailable, match=reason):
                    await RpcClient(session, wrong).call("eth_chainId")

    run(scene)
