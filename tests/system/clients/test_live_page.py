"""The live page in a real browser, and what its port and its token allow."""

import re
import threading
from collections.abc import Iterator
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import orjson
import pytest
from click.testing import CliRunner

from cluster import ROOT
from cluster.commands import compile_lua
from cluster.commands.access import new_token
from cluster.network.evidence_files import EVIDENCE_FOLDER
from tests.patience import PATIENCE_S, wait_for
from tests.system.clients.toolbox import CHROMIUM, KEYS, Toolbox, chromium_needed, node_needed
from tests.system.processes.running_cluster import RunningCluster

pytestmark = [pytest.mark.processes, node_needed, chromium_needed]

MARKUP = f"<img src=x>{'w' * 80}"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RunningCluster]:
    """One of its own, because it is split. It allows no web page, so the live page must do without."""
    folder = tmp_path_factory.mktemp("page")
    with RunningCluster(folder / "data", "--http.corsdomain", "") as running:
        yield running


class MarkupSource(BaseHTTPRequestHandler):
    """Answers every request with an error that looks like HTML."""

    def do_POST(self) -> None:
        request = orjson.loads(self.rfile.read(int(self.headers["Content-Length"])))
        error = {"code": -32000, "message": MARKUP}
        body = orjson.dumps({"jsonrpc": "2.0", "id": request["id"], "error": error})
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


@pytest.fixture
def markup_source() -> Iterator[str]:
    with ThreadingHTTPServer(("127.0.0.1", 0), MarkupSource) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}/secret"
        server.shutdown()


def printed_link(cluster: RunningCluster) -> str:
    log = cluster.data_dir.parent / "launcher.log"
    return wait_for(lambda: re.search(r"live page +(\S+)", log.read_text()), "no link")[1]


def ask(port: int, path: str, method: str = "", **headers: str) -> str:
    """The whole answer to a GET, or to the call of a method."""
    connection = HTTPConnection("127.0.0.1", port, timeout=PATIENCE_S)
    body = orjson.dumps({"jsonrpc": "2.0", "id": 1, "method": method}) if method else None
    connection.request(
        "POST" if method else "GET", path, body, {"Content-Type": "application/json", **headers}
    )
    answer = connection.getresponse()
    text = f"{answer.status}\n{answer.headers}{answer.read().decode()}"
    connection.close()
    return text


def test_a_visitor_watches_explores_and_splits(cluster: RunningCluster, toolbox: Toolbox) -> None:
    toolbox.run(
        cluster,
        "live_page",
        KEYS[0],
        CHROMIUM=str(CHROMIUM),
        KEY_IN_SHARD_0="0x" + KEYS[1].hex(),
        PAGE_LINK=printed_link(cluster),
        DATA_DIR=str(cluster.data_dir),
        LAUNCHER_PID=str(cluster.launcher_pid),
    )


def test_only_browsers_get_the_page_and_only_its_own_files(cluster: RunningCluster) -> None:
    assert "This is a JSON-RPC server" in ask(cluster.port, "/", Accept="*/*")
    assert "default-src 'none'" in ask(cluster.port, "/", Accept="text/html")
    assert ask(cluster.port, "/page/../files.py").startswith("404")
    assert ask(cluster.port, "/page/settings.json", Host="evil.example").startswith("403")


def test_the_token_is_secret_and_allows_only_a_split(cluster: RunningCluster) -> None:
    _, token = printed_link(cluster).split("#token=")
    admin, bearer = cluster.admin_port, f"Bearer {token}"
    assert token not in ask(cluster.port, "/page/settings.json")
    assert "-32602" in ask(admin, "/split", "admin_reshard", Authorization=bearer)
    assert "-32601" in ask(admin, "/split", "admin_removeSlave", Authorization=bearer)
    assert "-32601" in ask(cluster.port, "/", "admin_reshard", Authorization=bearer)
    assert ask(admin, "/", "admin_status", Authorization=bearer).startswith("401")
    for wrong in ("", "Bearer ", "Bearer é", bearer[:-1]):
        refusal = ask(
            admin, "/split", "admin_reshard", Authorization=wrong, Origin="https://evil.example"
        )
        assert refusal.startswith("401")
        assert "Access-Control" not in refusal


def test_the_page_follows_a_development_chain_back(tmp_path: Path, toolbox: Toolbox) -> None:
    with RunningCluster(tmp_path / "data", "--dev", "--http.corsdomain", "*") as cluster:
        settings = ask(cluster.port, "/page/settings.json", Origin="https://evil.example")
        assert "Access-Control" not in settings
        toolbox.run(cluster, "live_page_development", KEYS[0], CHROMIUM=str(CHROMIUM))


def test_a_developer_debugs_with_the_page(tmp_path: Path, toolbox: Toolbox) -> None:
    tutorial = (ROOT / "docs" / "getting-started" / "tutorial.md").read_text()
    (token,) = re.findall(r"(?s)cat > Token.sol <<'END'\n(.*?)\nEND", tutorial)
    (toolbox.folder / "explored" / "src" / "Token.sol").write_text(token)
    build = ("build", "--root", "explored", "--use", str(toolbox.folder / "solc.cjs"))
    toolbox.command(toolbox.foundry_program("forge"), *build)
    with RunningCluster(tmp_path / "data", "--dev") as cluster:
        toolbox.run(
            cluster,
            "live_page_explorer",
            KEYS[0],
            CHROMIUM=str(CHROMIUM),
            KEY_IN_SHARD_0="0x" + KEYS[1].hex(),
            LUA_TOKEN=CliRunner().invoke(compile_lua.main, "--example token").output,
        )


def test_lists_tell_methods_ages_and_names(tmp_path: Path, toolbox: Toolbox) -> None:
    with RunningCluster(tmp_path / "data", "--dev", "--http.vhosts", "explorer.test") as cluster:
        genesis = str(ROOT / "genesis" / "devnet.json")
        toolbox.run(cluster, "live_page_lists", KEYS[0], CHROMIUM=str(CHROMIUM), GENESIS=genesis)


def test_the_page_shows_the_busiest_contracts(tmp_path: Path, toolbox: Toolbox) -> None:
    with RunningCluster(tmp_path / "data", "--shards", "1") as cluster:
        toolbox.run(cluster, "live_page_load", KEYS[0], CHROMIUM=str(CHROMIUM))


def test_the_page_says_what_is_pruned(tmp_path: Path, toolbox: Toolbox) -> None:
    with RunningCluster(tmp_path / "data", "--keep-blocks", "32") as cluster:
        toolbox.run(cluster, "live_page_pruned", KEYS[0], CHROMIUM=str(CHROMIUM))
        assert "the last 32 blocks; earlier" in (tmp_path / "launcher.log").read_text()


def test_the_page_shows_the_network(tmp_path: Path, toolbox: Toolbox, markup_source: str) -> None:
    (tmp_path / "follower").mkdir()
    with RunningCluster(tmp_path / "data", "--slaves", "1") as producer:
        flags = "--slaves", "1", "--follow", producer.url, "--follow", markup_source
        with RunningCluster(tmp_path / "follower" / "data", *flags) as follower:
            toolbox.run(
                producer,
                "live_page_network",
                KEYS[0],
                CHROMIUM=str(CHROMIUM),
                FOLLOWER_URL=follower.url,
                FOLLOWER_DIR=str(follower.data_dir),
                FOLLOWER_PID=str(follower.launcher_pid),
                EVIDENCE_DIR=str(follower.data_dir / EVIDENCE_FOLDER),
                MARKUP=MARKUP,
            )


def test_a_flag_turns_the_page_off(tmp_path: Path) -> None:
    with RunningCluster(tmp_path / "data", "--no-page", "--slaves", "1") as cluster:
        assert "This is a JSON-RPC server" in ask(cluster.port, "/", Accept="text/html")
        assert ask(cluster.port, "/page/main.js").startswith("404")
        assert "-32601" in ask(cluster.port, "/", "page_getHistory")


def test_the_page_of_a_development_chain_with_users_works_with_a_token(
    tmp_path: Path, toolbox: Toolbox
) -> None:
    flags = "--dev", "--rpc-http-authentication-enabled"
    chain = RunningCluster(tmp_path / "data", *flags)
    chain.launch()
    try:
        link = printed_link(chain)
        made = CliRunner().invoke(new_token.main, ["ann", "--data-dir", str(chain.data_dir)])
        url = link.replace("TOKEN", made.output.strip()).rstrip("/")
        toolbox.run(chain, "live_page_users", KEYS[0], CHROMIUM=str(CHROMIUM), RPC_URL=url)
    finally:
        chain.stop()
