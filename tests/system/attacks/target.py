"""The attacked cluster: its ports, its health, and its honest clients."""

import itertools
import os
from typing import Any, Final

import orjson
from eth_account import Account
from eth_account.signers.local import LocalAccount

from cluster.bus.identity import Identity, load_identity
from quarkparsec.crypto.mnemonic import TEST_MNEMONIC, derive_keys
from tests.patience import wait_for
from tests.system.attacks.http_client import Reply, post
from tests.system.processes.freezes import Watch
from tests.system.processes.payers import Payers
from tests.system.processes.running_cluster import RunningCluster

HONEST: Final[LocalAccount] = Account.from_key(derive_keys(TEST_MNEMONIC, 10)[9])

GAS_PRICE: Final = 10**12
GAS: Final = 2**24
"""The transaction gas limit."""
FAULT_SIGNS: Final = ("Traceback", "CRITICAL", " ERROR ")
"""Words that are in a log only after an unexpected error."""


class Target:
    """A running cluster, as seen by attackers and by its operator."""

    def __init__(self, cluster: RunningCluster) -> None:
        self.port: Final = cluster.port
        self.admin_port: Final = cluster.admin_port
        self.identity: Final[Identity] = load_identity(cluster.data_dir / "cluster.json")
        self.cluster: Final = cluster
        self.watch: Final = Watch(cluster.data_dir)
        """While its context is open, it notes each freeze during a request or before a receipt."""
        self._read: Final[dict[str, int]] = {}
        self._ids: Final = itertools.count(1)

    # --- its ports

    @property
    def bus_ports(self) -> dict[str, int]:
        """The bus port of each process."""
        config = self.identity.config
        return {one.name: one.port for one in (*config.masters, *config.slaves)}

    def post(self, body: bytes, **headers: str) -> Reply:
        """Send a JSON body to the public port. A large one waits if earlier attacks have spent the budget."""

        def attempt() -> Reply | None:
            with self.watch.waiting("a request"):
                reply = post(self.port, body, headers)
            return None if reply.body.startswith(b"too many large ") else reply

        return wait_for(attempt, "the budget didn't recover", 0.2)

    def request(self, method: str, *params: Any) -> dict[str, Any]:
        """Send a valid request. Returns the whole answer."""
        request = {"jsonrpc": "2.0", "id": next(self._ids), "method": method, "params": params}
        answer: dict[str, Any] = self.post(orjson.dumps(request)).json()
        return answer

    def refusal(self, method: str, *params: Any) -> tuple[int, str]:
        """Send a request that must fail. Returns the error's code and message."""
        error = self.request(method, *params)["error"]
        return error["code"], error["message"]

    # --- its health

    def pids(self) -> dict[str, int]:
        """The process id of each process."""
        return {name: self.cluster.pid(name) for name in self.cluster.names()}

    def resident_bytes(self) -> dict[str, int]:
        """The resident memory of each process."""
        return {name: _resident_bytes(pid) for name, pid in self.pids().items()}

    def new_faults(self) -> list[str]:
        """New log lines with errors that no external input may cause."""
        faults = []
        for path in sorted((self.cluster.data_dir / "logs").glob("*.log")):
            text = path.read_text()
            fresh = text[self._read.get(path.name, 0) :]
            self._read[path.name] = len(text)
            faults += [
                f"{path.name}: {line}"
                for line in fresh.splitlines()
                if any(sign in line for sign in FAULT_SIGNS)
            ]
        return faults

    # --- an honest client

    def transfer(self) -> None:
        """Make a payment, and fail if there is no receipt."""
        self.send(to=HONEST.address, value=1, gas=21_000)

    def send(self, **fields: Any) -> dict[str, Any]:
        """Send a transaction that must succeed. Returns its receipt."""
        nonce = int(
            self.request("eth_getTransactionCount", HONEST.address, "pending")["result"], 16
        )
        fees = {"maxFeePerGas": GAS_PRICE, "maxPriorityFeePerGas": 10**9}
        fields = {"value": 0, "gas": GAS, "nonce": nonce, "chainId": 20803} | fees | fields
        raw = HONEST.sign_transaction(fields).raw_transaction
        transaction_hash = self.request("eth_sendRawTransaction", raw.to_0x_hex())["result"]
        with self.watch.waiting("an honest transaction"):
            receipt = wait_for(
                lambda: self.request("eth_getTransactionReceipt", transaction_hash)["result"],
                "an honest client got no receipt",
                0.02,
            )
        assert receipt["status"] == "0x1"
        found: dict[str, Any] = receipt
        return found

    def payers(self) -> Payers:
        """Honest clients on every shard, which pay while the context is open."""
        return Payers(self.cluster, HONEST)


def _resident_bytes(pid: int) -> int:
    with open(f"/proc/{pid}/statm") as statm:
        return int(statm.read().split()[1]) * os.sysconf("SC_PAGE_SIZE")
