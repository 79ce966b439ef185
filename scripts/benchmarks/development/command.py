"""What the steps of a test suite cost a development chain: one client, one request at a time, with automine."""

import platform
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from functools import partial
from http.client import HTTPConnection
from pathlib import Path
from typing import Any, Final

import click
import orjson

from benchmarks.anvil.program import find_anvil, install_anvil
from benchmarks.cpu_time import cpu_meter
from benchmarks.local_cluster import HOST, LAUNCHER, Node, free_port, running, scratch_folder
from benchmarks.npm import run_npm
from benchmarks.options import count_option, shards_option
from benchmarks.results import Results, benchmark, console
from benchmarks.rounds import summary
from cluster.commands.loadtest.token import CREATION_CODE, mint_call, transfer_call
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected
from quarkparsec.types import Recipient

PAYEE: Final = Recipient(bytes.fromhex("b1" * 20))

VERSION: Final = "3.18.0"
NODE_VERSION: Final = "22.24.0"


class Suite:
    """A client that does what tests do. Every step raises Rejected unless it has succeeded."""

    def __init__(self, connection: HTTPConnection) -> None:
        self._connection: Final = connection
        self._sender: Final = self._call("eth_accounts")[0]
        self._token: Final = self.deploy()["contractAddress"]
        holder = Recipient(bytes.fromhex(self._sender[2:]))
        self._send(to=self._token, data=data(mint_call([holder], 10**18)))

    def pay(self) -> Any:
        return self._send(to=data(PAYEE), value="0x1")

    def transfer(self) -> Any:
        return self._send(to=self._token, data=data(transfer_call(PAYEE, 1)))

    def deploy(self) -> Any:
        return self._send(data=data(CREATION_CODE))

    def pay_and_revert(self) -> None:
        """Take a snapshot, pay, and revert to the snapshot."""
        snapshot = self._call("evm_snapshot")
        self.pay()
        if not self._call("evm_revert", snapshot):
            raise Rejected("evm_revert didn't find the snapshot")

    def _send(self, **fields: str) -> Any:
        # On a busy machine, anvil may lose a transaction that comes just after a revert.
        receipt = self._try_to_send(fields) or self._try_to_send(fields)
        if not receipt or receipt["status"] != "0x1":
            raise Rejected(f"{self._call('web3_clientVersion')} gave the receipt {receipt}")
        return receipt

    def _try_to_send(self, fields: dict[str, str]) -> Any:
        sent = self._call("eth_sendTransaction", {"from": self._sender, **fields})
        for doublings in range(10):
            # anvil answers before it has mined, and polling would count as its cost.
            time.sleep(0.002 * 2**doublings)
            if receipt := self._call("eth_getTransactionReceipt", sent):
                return receipt
        return None

    def _call(self, method: str, *params: Any) -> Any:
        body = orjson.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": params})
        self._connection.request("POST", "/", body, {"Content-Type": "application/json"})
        answer = orjson.loads(self._connection.getresponse().read())
        if "error" in answer:
            raise Rejected(f"{method}: {answer['error']}")
        return answer["result"]


STEPS: Final[dict[str, Callable[[Suite], object]]] = {
    "payment and receipt": Suite.pay,
    "ERC-20 transfer and receipt": Suite.transfer,
    "deployment and receipt": Suite.deploy,
    "snapshot, payment, revert": Suite.pay_and_revert,
}


@benchmark("development")
@count_option("--rounds", 5, "times that each node takes its turn")
@count_option("--steps", 200, "steps in a turn")
@shards_option()
@click.option("--alone", is_flag=True, help="Leave hardhat and anvil out.")
def development(results: Results, rounds: int, steps: int, shards: int, alone: bool) -> None:
    """Compare a development chain with hardhat's node and anvil.

    All run on this machine with their defaults, and get the same requests in turn. The figures are the CPU time of
    all of a node's processes. npm installs hardhat and anvil if they are missing.
    """
    with ExitStack() as stack:
        ours = [sys.executable, LAUNCHER, "--dev", "--shards", shards, "--admin-port", 0]
        commands = {
            "--dev": [*ours, "--data-dir", stack.enter_context(scratch_folder()), "--rpc-port"],
            "--in-memory": [*ours, "--in-memory", "--rpc-port"],
        }
        if not alone:
            commands["hardhat"] = [*hardhat_command(), "--port"]
            commands["anvil"] = [find_anvil() or install_anvil(), "--port"]
        nodes = {
            name: stack.enter_context(_node(name, command)) for name, command in commands.items()
        }
        costs = results.saved["development"] = {}
        for name, step in STEPS.items():
            with console.status(name):
                turns = [
                    [_cpu_ms(node, step, steps) for node in nodes.values()] for _ in range(rounds)
                ]
            costs[name] = dict(zip(nodes, zip(*turns, strict=True), strict=True))
    rows = [
        [name, *(summary(ms, 1) for ms in by_node.values())] for name, by_node in costs.items()
    ]
    results.show(
        f"a development chain with {shards} shards, {rounds} rounds", ("CPU, ms", *nodes), rows
    )


@contextmanager
def _node(name: str, command: list[object]) -> Iterator[Node]:
    """Run a node for a `with` block. `command` must end with the option for the port."""
    port = free_port()
    with running(name, [*command, port]) as (pid, wait_until):
        node = Node(f"http://{HOST}:{port}", pid, ())
        wait_until(partial(node.call, "eth_chainId"))
        yield node


def _cpu_ms(node: Node, step: Callable[[Suite], object], steps: int) -> float:
    """Run `step` `steps` times, and return the node's mean CPU time for it."""
    with closing(HTTPConnection(node.url.removeprefix("http://"))) as connection:
        suite = Suite(connection)
        spent_s = cpu_meter(node.processes)
        for _ in range(steps):
            step(suite)
        time.sleep(0.3)  # what a node does after its answers counts, too
        return 1_000 * sum(spent_s().values()) / steps


def hardhat_command() -> list[object]:
    """Return the command for hardhat's node. Installs it if missing, with a recent Node.js. Raises Unavailable."""
    folder = Path(sys.prefix) / f"hardhat-{VERSION}"
    system = f"linux-{'x64' if platform.machine() == 'x86_64' else 'arm64'}"
    config, modules = folder / "hardhat.config.js", folder / "node_modules"

    def install(package: str) -> None:
        advice = "the comparison needs hardhat; install Node.js with npm"
        run_npm("install", package, "--prefix", str(folder), without_npm=advice)

    if not config.exists():
        folder.mkdir(exist_ok=True)
        (folder / "package.json").write_text('{"type": "module"}')
        install(f"hardhat@{VERSION}")
        install(f"node-{system}@{NODE_VERSION}")
        # On an older Node.js, npm leaves out hardhat's engine.
        engine = orjson.loads((modules / "@nomicfoundation/edr/package.json").read_bytes())
        install(f"{engine['name']}-{system}-gnu@{engine['version']}")
        config.write_text("export default {};")
    # hardhat runs only within its project.
    return [
        "env",
        "-C",
        folder,
        modules / f"node-{system}/bin/node",
        modules / "hardhat/dist/src/cli.js",
        "node",
    ]
