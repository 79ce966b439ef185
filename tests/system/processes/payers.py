"""Honest clients during an attack. One on every shard pays all the time, and counts the blocks until each receipt.

Each client alternately pays an account on its own shard and one on the next. They run in a separate process, so that
an attack from the test's process doesn't slow them down. A node that freezes makes no blocks, so they also watch it
(`freezes`).
"""

import itertools
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from types import TracebackType
from typing import TYPE_CHECKING, Any, Final, Self

import orjson
from eth_account.signers.local import LocalAccount

from cluster import ROOT
from quarkparsec.chain.signer import Unsigned, sign_dynamic_fee
from quarkparsec.crypto.keccak import keccak
from quarkparsec.types import ShardId
from tests.patience import PATIENCE_S
from tests.system.processes.freezes import Watch
from tests.system.processes.json_rpc import JsonRpc, NoAnswer, Query, Refused
from tests.system.processes.wallet import SHARDS, somebody, unspelled

if TYPE_CHECKING:  # the clients' process needn't load web3.py
    from tests.system.processes.running_cluster import RunningCluster

ETHER: Final = 10**18
FEES: Final = {"maxFeePerGas": 1_000 * 10**9, "maxPriorityFeePerGas": 10**9}
PAUSE_S: Final = 0.05
POLL_S: Final = 0.01
POLL_S_MAX: Final = 0.2
"""The pauses before a receipt grow to this. Otherwise, four clients of a slow chain would keep a core busy."""
CALM_PAYMENTS: Final = 5
"""Payments of each client before the attack starts."""
LAST_PAYMENTS: Final = 2
"""Payments of each client when the context ends. An attack that is still under way must let them through."""
BLOCKS_MAX: Final = 20
"""The most blocks that may pass over a waiting payment. Unlike seconds, they don't depend on the machine's load."""
IT_ARRIVED: Final = ("already known", "nonce too low")
"""Errors for a transaction that the node already has."""


class Payers:
    """Clients that pay while the context is open. Afterwards, `waits` has their measurements."""

    def __init__(self, cluster: RunningCluster, funder: LocalAccount) -> None:
        self.waits: dict[ShardId, list[int]] = {}
        """For how many blocks each payment waited, by the payer's shard."""
        self._freezes: list[str] = []
        self._cluster: Final = cluster
        self._funder: Final = funder
        self._process: subprocess.Popen[bytes] | None = None

    def check(self) -> None:
        """Fail if a payment had to wait for too many blocks, or for a node that had frozen."""
        assert not self._freezes, self._freezes
        longest = {shard_id: max(waits) for shard_id, waits in self.waits.items()}
        assert max(longest.values()) <= BLOCKS_MAX, f"blocks until a receipt, by shard: {longest}"

    def __enter__(self) -> Self:
        _fund(self._cluster.url, self._funder)
        command = [sys.executable, "-m", "tests.system.processes.payers", self._cluster.url]
        self._process = subprocess.Popen(
            [*command, self._cluster.data_dir],
            cwd=ROOT,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
        )
        assert self._process.stdout is not None
        self._process.stdout.readline()  # every client has made a few payments
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        assert self._process is not None
        said, _ = self._process.communicate(b"stop\n", timeout=2 * PATIENCE_S)
        if error is None:
            assert self._process.returncode == 0, "an honest client got no receipt"
            waits, self._freezes = orjson.loads(said)
            self.waits = {ShardId(int(shard)): taken for shard, taken in waits.items()}


def _payer(shard: int) -> LocalAccount:
    return somebody("honest payer", shard)


def _fund(url: str, funder: LocalAccount) -> None:
    rpc = JsonRpc(url)
    for shard in range(SHARDS):
        if int(rpc.request("eth_getBalance", _payer(shard).address, "latest"), 16) < ETHER:
            pay(rpc, funder, _payer(shard).address, 100 * ETHER)


def pay(
    rpc: JsonRpc,
    sender: LocalAccount,
    to: str,
    value: int,
    gets_ahead: Callable[[], None] = lambda: None,
) -> int:
    """Make one payment. Returns for how many blocks it waited in the pool.

    `gets_ahead` is called when the payment is admitted, and for each new block that is seen afterwards.
    """
    began = time.monotonic()
    nonce = int(ask(rpc, "eth_getTransactionCount", sender.address, "pending"), 16)
    raw = sign(sender, to, value, nonce)
    ask(rpc, "eth_sendRawTransaction", raw)
    gets_ahead()
    seen = head = int(ask(rpc, "eth_blockNumber"), 16)
    transaction_hash = "0x" + keccak(bytes.fromhex(raw[2:])).hex()
    pause_s = POLL_S
    while (receipt := ask(rpc, "eth_getTransactionReceipt", transaction_hash)) is None:
        assert time.monotonic() - began < PATIENCE_S, "no receipt"
        if seen < (seen := int(ask(rpc, "eth_blockNumber"), 16)):
            gets_ahead()
        time.sleep(pause_s := min(2 * pause_s, POLL_S_MAX))
    assert receipt["status"] == "0x1"
    return max(0, int(receipt["blockNumber"], 16) - head)


def sign(sender: LocalAccount, to: str, value: int, nonce: int) -> str:
    """A signed payment. eth-account would take longer to sign it than the node to execute it."""
    tip, fee = FEES["maxPriorityFeePerGas"], FEES["maxFeePerGas"]
    unsigned = Unsigned(20803, nonce, tip, fee, 21_000, unspelled(to), value)
    return "0x" + sign_dynamic_fee(unsigned, bytes(sender.key)).hex()


def ask(rpc: JsonRpc, method: str, *arguments: Any) -> Any:
    """Send a request, and repeat it after temporary errors, as a patient wallet does."""
    deadline = time.monotonic() + PATIENCE_S
    while True:
        try:
            return rpc.request(method, *arguments)
        except (Refused, NoAnswer) as failure:
            if isinstance(failure, Refused) and failure.message.startswith(IT_ARRIVED):
                return None  # the transaction had arrived, and only the answer was lost
            is_passing = not isinstance(failure, Refused) or failure.is_passing
            if not is_passing or time.monotonic() > deadline:
                raise
            time.sleep(POLL_S)


def ask_all(rpc: JsonRpc, queries: Sequence[Query]) -> list[Any]:
    """Send requests in batches. After an error, send each as `ask` does."""
    try:
        return rpc.request_all(queries)
    except Refused, NoAnswer:
        return [ask(rpc, method, *arguments) for method, arguments in queries]


def _work(url: str, shard: int, waits: list[int], stop: threading.Event, watch: Watch) -> None:
    """Make payments until `stop` is set."""
    rpc, payer = JsonRpc(url), _payer(shard)
    receivers = itertools.cycle((payer.address, _payer((shard + 1) % SHARDS).address))

    def pay_next() -> None:
        with watch.waiting(f"a payment of shard {shard}") as wait:
            waits.append(pay(rpc, payer, next(receivers), 1, wait.gets_ahead))

    while not stop.is_set():
        pay_next()
        stop.wait(PAUSE_S)
    for _ in range(LAST_PAYMENTS):
        pay_next()


def main(url: str, data_dir: str) -> None:
    """Let all clients pay until a line arrives on standard input, then print how long they waited."""
    stop = threading.Event()
    waits: dict[str, list[int]] = {str(shard): [] for shard in range(SHARDS)}
    with Watch(data_dir) as watch, ThreadPoolExecutor(SHARDS) as threads:
        work = [
            threads.submit(_work, url, int(shard), own, stop, watch)
            for shard, own in waits.items()
        ]
        while min(map(len, waits.values())) < CALM_PAYMENTS and not any(
            one.done() for one in work
        ):
            time.sleep(POLL_S)
        sys.stdout.write("ready\n")
        sys.stdout.flush()
        sys.stdin.readline()
        stop.set()
    for one in work:
        one.result()
    sys.stdout.buffer.write(orjson.dumps([waits, watch.freezes]))


if __name__ == "__main__":
    main(*sys.argv[1:])
