"""The nodes that are compared, behind one client that treats a refusal as an answer."""

import json
import subprocess
from contextlib import closing, contextmanager, suppress
from http.client import HTTPConnection
from typing import NamedTuple
from urllib.parse import urlsplit

from tests.cluster.free_port import free_port
from tests.patience import PATIENCE_S, wait_for


class Failure(NamedTuple):
    """An error in an answer."""

    code: int
    message: str
    data: object = None


class Node:
    """One connection, and what the steps of a seed have to remember of this node."""

    def __init__(self, url):
        self._connection = HTTPConnection(urlsplit(url).netloc, timeout=PATIENCE_S)
        self.snapshots = []
        self.seen = 0
        """The last block that has been looked at."""

    def close(self):
        self._connection.close()

    def ask_all(self, requests):
        """A result or a Failure for each method with its parameters, from one batch."""
        calls = [
            {"jsonrpc": "2.0", "id": index, "method": method, "params": params}
            for index, (method, *params) in enumerate(requests)
        ]
        if not calls:
            return []
        self._connection.request(
            "POST", "/", json.dumps(calls), {"Content-Type": "application/json"}
        )
        answers = sorted(json.load(self._connection.getresponse()), key=lambda each: each["id"])
        return [
            Failure(**each["error"]) if "error" in each else each["result"] for each in answers
        ]

    def ask(self, *request):
        return self.ask_all([request])[0]

    def get(self, *request):
        """The result of a request that must succeed."""
        answer = self.ask(*request)
        assert not isinstance(answer, Failure), (request, answer)
        return answer


@contextmanager
def hardhat_node(toolbox):
    """Start hardhat's node, and yield its URL."""
    command = [
        "node",
        "node_modules/hardhat/dist/src/cli.js",
        "--config",
        "hardhat/node.config.js",
    ]
    with _serving([*command, "node", "--hostname", "127.0.0.1"], toolbox.folder) as url:
        yield url


@contextmanager
def anvil_node(toolbox, *flags):
    """Start anvil, and yield its URL."""
    with _serving(
        [toolbox.foundry_program("anvil"), "--host", "127.0.0.1", *flags], toolbox.folder
    ) as url:
        yield url


@contextmanager
def _serving(command, folder):
    port = free_port()
    url = f"http://127.0.0.1:{port}"
    process = subprocess.Popen(
        [*command, "--port", str(port)], cwd=folder, stdout=subprocess.DEVNULL
    )

    def answers():
        assert process.poll() is None, f"{command} has ended"
        with suppress(OSError), closing(Node(url)) as node:
            return node.get("eth_chainId")

    try:
        wait_for(answers, f"{command} doesn't answer")
        yield url
    finally:
        process.kill()
        process.wait()
