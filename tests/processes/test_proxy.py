"""Behind nginx, configured as docs/how-to/deploying.md shows, each user is a client of its own."""

from __future__ import annotations

import asyncio
import gc
import io
import re
import shutil
import socket
import ssl
import subprocess
import warnings
from collections.abc import Coroutine, Iterator
from contextlib import AsyncExitStack, contextmanager
from pathlib import Path
from typing import Any, Final, NamedTuple

import aiohttp
import orjson
import pytest
import requests

from quarkparsec.jsonrpc.limits import (
    RPC_BODY_BYTES_MAX,
    SUBSCRIPTIONS_MAX,
    SUBSCRIPTIONS_PER_CONNECTION_MAX,
)
from tests.cluster.free_port import free_port
from tests.patience import wait_for
from tests.processes.running_cluster import ROOT, RunningCluster

pytestmark = pytest.mark.processes

NAME: Final = "rpc.example.org"
SUBSCRIBE: Final = {"jsonrpc": "2.0", "id": 1, "method": "eth_subscribe", "params": ["newHeads"]}
AROUND: Final = """daemon off; master_process off; pid nginx.pid; events {{}}
http {{
    access_log off; client_body_temp_path body; proxy_temp_path proxy;
    fastcgi_temp_path fastcgi; uwsgi_temp_path uwsgi; scgi_temp_path scgi;
{site}
}}"""
"""What a system's nginx.conf adds, for a user without privileges."""


class Site(NamedTuple):
    """nginx before a cluster."""

    url: str
    trust: ssl.SSLContext

    def user(self, address: str, **headers: str) -> aiohttp.ClientSession:
        connector = aiohttp.TCPConnector(local_addr=(address, 0), ssl=self.trust)
        return aiohttp.ClientSession(
            self.url, connector=connector, headers={"Host": NAME, **headers}
        )


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    folder = tmp_path_factory.mktemp("proxy")
    section = (ROOT / "docs/how-to/deploying.md").read_text().partition("## Behind a proxy")[2]
    command, text, *_ = re.findall(r"```\w+\n(.*?)```", section, re.DOTALL)
    with RunningCluster(folder / "data", "--shards", "1", *command.split()[2:]) as cluster:
        wait_for(lambda: requests.get(f"{cluster.url}/health", timeout=60).ok, "it isn't healthy")
        with serving_site(folder, text.replace(":8545", f":{cluster.port}")) as served:
            yield served


@contextmanager
def serving_site(folder: Path, text: str) -> Iterator[Site]:
    """nginx with a site from the manual, on a free port."""
    program, port = shutil.which("nginx") or shutil.which("nginx", path="/usr/sbin"), free_port()
    if program is None:
        pytest.skip("nginx isn't installed")
    made = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2"
    made += " -keyout rpc.key -out rpc.pem -subj /CN=rpc -addext subjectAltName=IP:127.0.0.1"
    subprocess.run(made.split(), cwd=folder, check=True, capture_output=True)
    text = text.replace("/etc/nginx", str(folder)).replace(
        "listen 443", f"listen 127.0.0.1:{port}"
    )
    (folder / "nginx.conf").write_text(AROUND.format(site=text))
    with running_nginx(program, folder, port):
        yield Site(
            f"https://127.0.0.1:{port}", ssl.create_default_context(cafile=folder / "rpc.pem")
        )


@contextmanager
def running_nginx(program: str, folder: Path, port: int) -> Iterator[None]:
    with subprocess.Popen([program, "-p", folder, "-c", "nginx.conf", "-e", "stderr"]) as nginx:

        def is_listening() -> bool:
            assert nginx.poll() is None, "nginx has exited"
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", port)) == 0

        try:
            wait_for(is_listening, "nginx doesn't listen")
            yield
        finally:
            nginx.terminate()


def run(scene: Coroutine[Any, Any, None]) -> None:
    """The loop may end before nginx has answered the end of TLS. That socket mustn't fail a later test."""
    with warnings.catch_warnings(action="ignore", category=ResourceWarning):
        asyncio.run(scene)
        gc.collect()


def test_a_user_who_takes_its_share_of_subscriptions_leaves_some_for_others(site: Site) -> None:
    async def subscribe(user: aiohttp.ClientSession, stack: AsyncExitStack, count: int) -> int:
        """How many subscriptions another WebSocket gets."""
        opened = await stack.enter_async_context(user.ws_connect("/", origin=f"https://{NAME}"))
        await opened.send_json([SUBSCRIBE] * count)
        answers: Any = {}
        while not isinstance(answers, list):  # else it is a notification
            answers = await opened.receive_json()
        return sum("result" in answer for answer in answers)

    async def scene() -> None:
        async with AsyncExitStack() as stack:
            greedy, disguised, other = [
                await stack.enter_async_context(user)
                for user in (
                    site.user("127.0.0.2"),
                    site.user("127.0.0.2", **{"X-Forwarded-For": "192.0.2.1"}),
                    site.user("127.0.0.3"),
                )
            ]
            taken = 0
            while more := await subscribe(greedy, stack, SUBSCRIPTIONS_PER_CONNECTION_MAX):
                taken += more
            assert taken == SUBSCRIPTIONS_MAX // 2
            assert await subscribe(disguised, stack, 1) == 0
            assert await subscribe(other, stack, 1) == 1

    run(scene())


def test_the_largest_body_and_the_page_pass_but_not_the_metrics(site: Site) -> None:
    body = orjson.dumps({"jsonrpc": "2.0", "id": 1, "method": "eth_chainId"})
    payload = aiohttp.BytesIOPayload(
        io.BytesIO(body.ljust(RPC_BODY_BYTES_MAX)), content_type="application/json"
    )

    async def scene() -> None:
        async with site.user("127.0.0.4") as user:
            async with user.post("/", data=payload, expect100=True) as response:
                assert (await response.json())["result"] == "0x5143"
            for path, status in (("/", 200), ("/health", 200), ("/metrics", 403)):
                async with user.get(path) as response:
                    assert response.status == status

    run(scene())
