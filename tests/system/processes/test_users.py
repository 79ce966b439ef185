"""A cluster with users and TLS: its commands, its followers and its gateways' processes."""

import re
import ssl
import subprocess
import sys

import pytest
import urllib3

from cluster import ROOT
from tests.cluster.access.keys import foreign_token, private_key, public_pem, write_certificate
from tests.patience import PATIENCE_S, wait_for
from tests.system.processes.running_cluster import RunningCluster

pytestmark = pytest.mark.processes

PAYEE = "0x" + "ab" * 20
SMALL = "--shards", "1"


def command(*words):
    line = [sys.executable, "-c", "from cluster.commands.entry import main; main()"]
    done = subprocess.run(
        [*line, *map(str, words)], cwd=ROOT, capture_output=True, text=True, timeout=PATIENCE_S
    )
    return done.returncode, done.stdout + done.stderr


def ask(url, token, method, *params):
    """The answer over a new connection, which any process of the gateway may take."""
    with urllib3.PoolManager(ssl_context=ssl.create_default_context(), timeout=PATIENCE_S) as pool:
        body = {"jsonrpc": "2.0", "id": 1, "method": method, "params": params}
        headers = {"Authorization": f"Bearer {token}"}
        return pool.request("POST", url, json=body, headers=headers).json()


def printed(cluster, pattern):
    def look():
        text = (cluster.data_dir.parent / "launcher.log").read_text()
        assert "Error: " not in text, text
        return re.search(pattern, text)

    return wait_for(look, f"the launcher doesn't print {pattern}")


@pytest.fixture
def cluster(tmp_path):
    """A cluster whose certificate doesn't name its address, and has no authority that its commands know."""
    tls, issuer = write_certificate(tmp_path), tmp_path / "issuer.pem"
    issuer.write_bytes(public_pem(private_key("RS256")))
    running = RunningCluster(
        tmp_path / "data",
        *(*SMALL, "--gateways", "2", "--clusters", "2", "--log-level", "debug"),
        *("--rpc-http-authentication-jwt-public-key-file", str(issuer)),
        *("--rpc-http-tls-cert-file", tls.cert, "--rpc-http-tls-key-file", tls.key),
    )
    running.launch()
    yield running
    running.stop()


def test_users_commands_and_followers_get_in_and_no_token_is_logged(
    cluster, tmp_path, monkeypatch
):
    here = "--data-dir", cluster.data_dir
    second = printed(cluster, r"follower-1 +(https://\S+)")[1].replace("127.0.0.1", "localhost")
    url = f"https://localhost:{cluster.port}"
    assert command("replace-secrets", *here)[0] == 0
    pay = "send", "--devnet-account", "0", "--to", PAYEE, "--value", "1"
    wait_for(lambda: command("status", *here)[0] == 0, "status finds a problem")
    assert command(*pay, *here)[0] == 0

    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "cert.pem"))
    status, said = command("status", "--url", url)
    assert status == 2
    assert "Unauthorized: this node needs a token" in said
    token = command("new-token", "ann", "--permissions", "eth:*,qp:*", *here)[1].strip()
    assert "shardKey" in ask(url, token, "qp_chooseKey", "network")["result"]
    paid = ask(url, foreign_token(), "eth_getBalance", PAYEE, "latest")["result"]
    wait_for(
        lambda: ask(second, token, "eth_getBalance", PAYEE, "latest").get("result") == paid, ""
    )
    assert ask(second, "", "eth_chainId")["error"]["code"] == -40100
    assert ask(url, token, "qp_chooseKey", "random")["result"]

    source = f"wss://localhost:{cluster.port}/token/{token}"
    with RunningCluster(tmp_path / "third", "--follow", source, "--sync", "snap") as third:
        wait_for(lambda: third.rpc("eth_syncing") is False, "the follower stays behind")
        assert command(*pay, "--url", third.url)[0] == 0
        genesis = cluster.data_dir / "genesis.json"
        assert command("verify", "--genesis", genesis, "--url", source, "--account", PAYEE)[0] == 0
        assert command("withdraw-token", "--user", "ann", *here)[0] == 0
        wait_for(lambda: "Unauthorized" in str(third.rpc("qp_getCluster")), "it still gets in")
        shown = [
            str(third.rpc("qp_getCluster")),
            urllib3.request("GET", f"{third.url}/metrics").data,
        ]
    for each in (url, second):
        wait_for(
            lambda each=each: all("error" in ask(each, token, "eth_chainId") for _ in range(4)), ""
        )

    logs = [path.read_text() for path in tmp_path.rglob("*.log") if path.parent.name == "logs"]
    assert len(logs) >= 8
    assert not re.search(r"eyJ\w+\.", str([shown, logs, (tmp_path / "launcher.log").read_text()]))
