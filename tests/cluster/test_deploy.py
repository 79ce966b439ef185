"""The files in cluster/deploy agree with the node. tests/system/platforms/test_deployments.py runs them."""

import re
import shutil
import ssl
import subprocess
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from threading import Thread
from typing import Final

import click
import pytest
import yaml

from cluster import ROOT
from cluster.commands.entry import main
from cluster.local import launcher
from cluster.local.supervisor.watchdog import STOP_TIMEOUT_MS
from tests.cluster.access.keys import write_certificate

DEPLOY: Final = ROOT / "cluster" / "deploy"


def test_the_container_listens_where_its_port_is_published_on_loopback(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    for name, value in re.findall(r"(QUARKPARSEC_\w+)=(\S+)", (DEPLOY / "Dockerfile").read_text()):
        monkeypatch.setenv(name, value)
    node = yaml.safe_load((DEPLOY / "compose.yaml").read_text())["services"]["node"]
    options = launcher.main.make_context("run", node["command"]).params
    assert options["host"] == "0.0.0.0"  # noqa: S104 - nothing listens here
    assert "node" in options["http_vhosts"]
    (published,) = node["ports"]
    assert re.fullmatch(rf"127\.0\.0\.1:.+:{options['rpc_port']}", published)


def test_the_node_knows_the_commands_for_three_hosts() -> None:
    node = yaml.safe_load((DEPLOY / "compose.hosts.yaml").read_text())["services"]["node"]
    lines = re.findall(
        r"\$tools quarkparsec (.+)", (ROOT / "docs/how-to/three-hosts.md").read_text()
    )
    assert lines
    for name, *arguments in (node["command"], *map(str.split, lines)):
        command = main.get_command(click.Context(main), name)
        assert command is not None
        command.make_context(name, arguments)


@pytest.mark.parametrize(
    "path",
    [*sorted(DEPLOY.glob("compose*")), DEPLOY / "quarkparsec.service"],
    ids=lambda path: path.name,
)
def test_the_launcher_has_time_to_stop_its_processes(path: Path) -> None:
    (seconds,) = re.findall(r"(?:stop_grace_period: |TimeoutStopSec=)(\d+)", path.read_text())
    assert int(seconds) * 1000 > STOP_TIMEOUT_MS


def test_the_manual_enables_the_service_without_which_the_units_dont_wait_for_the_clock() -> None:
    for unit in DEPLOY.glob("*.service"):
        assert re.search(r"^After=.*time-sync\.target", unit.read_text(), re.MULTILINE)
    manual = (ROOT / "docs/how-to/deploying.md").read_text()
    assert "\nsystemctl enable systemd-time-wait-sync\n" in manual


def health_checks():
    """The commands of both checks, as the container's shell gets them."""
    (of_image,) = re.findall(r"HEALTHCHECK .*\n +CMD (.*)", (DEPLOY / "Dockerfile").read_text())
    node = yaml.safe_load((DEPLOY / "compose.hosts.yaml").read_text())["services"]["node"]
    of_host = re.sub(r"\$\{ADDRESS.*?}", "127.0.0.1", node["healthcheck"]["test"])
    return of_image, of_host.replace("$$", "$")


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("curl"), reason="needs curl")
@pytest.mark.parametrize("has_tls", [False, True])
@pytest.mark.parametrize(("status", "exit_status"), [(200, 0), (503, 1)])
def test_the_health_checks_work_with_and_without_tls(tmp_path, has_tls, status, exit_status):
    class Health(BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(status if self.path == "/health" else 404)
            self.send_header("Content-Length", "0")
            self.end_headers()

        def handle(self):
            if self.rfile.peek(1).startswith(b"G"):  # a handshake of TLS may have no line end
                super().handle()

    with HTTPServer(("127.0.0.1", 0), Health) as server:
        if has_tls:
            write_certificate(tmp_path)
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(tmp_path / "cert.pem", tmp_path / "key.pem")
            server.socket = context.wrap_socket(server.socket, server_side=True)
        Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            for check in health_checks():
                command = check.replace(":8545", f":{server.server_port}")
                assert subprocess.run(["sh", "-c", command]).returncode == exit_status
        finally:
            server.shutdown()
