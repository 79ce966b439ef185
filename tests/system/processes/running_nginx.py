"""Runs nginx with the sites of the manual."""

import asyncio
import gc
import shutil
import socket
import ssl
import subprocess
import warnings
from collections.abc import Coroutine, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final, NamedTuple

import aiohttp
import pytest

from tests.cluster.free_port import free_port
from tests.patience import wait_for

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
