"""HTTP and WebSockets share a port, but each has its own namespaces and web pages."""

import orjson
import pytest
import requests
from websockets.exceptions import InvalidStatus
from websockets.sync.client import connect

from tests.patience import PATIENCE_S
from tests.system.processes.running_cluster import RunningCluster

pytestmark = pytest.mark.processes

OF_HTTP, OF_SOCKETS = "https://http.example", "https://sockets.example"
FLAGS = (
    *("--dev", "--http.api", "eth,qp,net", "--ws.api", "eth,qp,txpool,miner"),
    *("--http.corsdomain", OF_HTTP, "--ws.origins", OF_SOCKETS),
)


def body(method):
    return {"jsonrpc": "2.0", "id": 1, "method": method, "params": []}


def test_neither_list_widens_the_other(tmp_path):
    with RunningCluster(tmp_path / "data", *FLAGS) as cluster:
        for url in (cluster.url, f"{cluster.url}/key/00000001"):
            for method, is_of_http in (("net_version", True), ("txpool_status", False)):
                answer = requests.post(url, json=body(method), timeout=PATIENCE_S).json()
                assert ("result" in answer) == is_of_http
                with connect(url.replace("http", "ws"), origin=OF_SOCKETS) as socket:
                    socket.send(orjson.dumps(body(method)).decode())
                    assert ("result" in orjson.loads(socket.recv(PATIENCE_S))) != is_of_http
        for origin in (OF_HTTP, OF_SOCKETS):
            answer = requests.options(cluster.url, headers={"Origin": origin}, timeout=PATIENCE_S)
            assert ("Access-Control-Allow-Origin" in answer.headers) == (origin == OF_HTTP)
        with pytest.raises(InvalidStatus, match="403"):
            connect(cluster.url.replace("http", "ws"), origin=OF_HTTP)
