"""Runs Ethereum's executable specification (EELS) through its own daemon.

It reports that it rejects a transaction, but still includes the transaction in the transactions root, which no real
block would do.
"""

import json
import socket
import subprocess
from collections.abc import Sequence
from http.client import HTTPConnection
from pathlib import Path
from types import TracebackType
from typing import Any, Self

import rlp

from tests.conformance import block_case
from tests.conformance.block_case import AccountContents, BlockCase, Ended, Executed
from tests.conformance.oracles import PROGRAMS
from tests.patience import PATIENCE_S, wait_for
from tests.runners.scene import BASE_FEE, CHAIN_ID, COINBASE

TOOL = PROGRAMS / "ethereum-spec-evm"
IDLE_S = 600
"""The daemon stops after this long without a request."""


class _Connection(HTTPConnection):
    """HTTP over a Unix socket."""

    def __init__(self, path: Path) -> None:
        super().__init__("localhost", timeout=PATIENCE_S)
        self._path = path

    def connect(self) -> None:
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(self.timeout)
        self.sock.connect(str(self._path))


class Specification:
    """Runs the daemon as a context manager."""

    def __init__(self, folder: Path) -> None:
        self._socket = folder / "daemon"
        self._log = folder / "daemon.log"
        self._daemon: subprocess.Popen[bytes] | None = None

    def __enter__(self) -> Self:
        command = [str(TOOL), "daemon", "--uds", str(self._socket), "--timeout", str(IDLE_S)]
        with self._log.open("wb") as log:
            self._daemon = subprocess.Popen(command, stdout=log, stderr=log)
        wait_for(self._is_there, "the specification's daemon didn't start")
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        assert self._daemon is not None
        self._daemon.kill()
        self._daemon.wait()

    def _is_there(self) -> bool:
        assert self._daemon is not None
        assert self._daemon.poll() is None, self._log.read_text()
        return self._socket.exists()

    def run(self, case: BlockCase, environment: Any = None, chain_id: int = CHAIN_ID) -> Ended:
        """The block's result according to the specification. The default environment is that of `block_case`."""
        accounts = {_hex(at): _described(holding) for at, holding in case.holdings.items()}
        query = {
            "state": {"fork": case.fork.capitalize(), "chainid": chain_id, "reward": -1},
            "input": {
                "env": environment or _environment(),
                "alloc": accounts,
                "txs": _hex(_listed(case.transactions)),
            },
        }
        answer = self._ask(query)
        result = answer["result"]
        assert "blockException" not in result, result["blockException"]
        return Ended(
            tuple(sorted(refused["index"] for refused in result["rejected"])),
            tuple(map(_executed, result["receipts"])),
            {_octets(at): _holding(account) for at, account in answer["alloc"].items()},
            _octets(result["stateRoot"]),
            _octets(result["receiptsRoot"]),
            _octets(result["txRoot"]),
            _octets(result["logsBloom"]),
        )

    def _ask(self, query: Any) -> Any:
        connection = _Connection(self._socket)
        try:
            connection.request("POST", "/", json.dumps(query))
            return json.loads(connection.getresponse().read())
        finally:
            connection.close()


def _environment() -> dict[str, Any]:
    before = range(block_case.NUMBER - 256, block_case.NUMBER)
    return {
        "currentCoinbase": _hex(COINBASE),
        "currentGasLimit": hex(block_case.GAS_LIMIT),
        "currentNumber": hex(block_case.NUMBER),
        "currentTimestamp": hex(block_case.TIMESTAMP),
        "currentRandom": _hex(block_case.PREVRANDAO),
        "currentBaseFee": hex(BASE_FEE),
        "currentExcessBlobGas": "0x0",
        "parentBeaconBlockRoot": _hex(bytes(32)),
        "blockHashes": {hex(number): _hex(block_case.block_hash(number)) for number in before},
        "withdrawals": [],
    }


def _listed(transactions: Sequence[bytes]) -> bytes:
    """An item of a block's list: legacy transactions are lists, typed ones are byte strings."""
    listed = [rlp.decode(raw) if raw[0] >= 0xC0 else raw for raw in transactions]
    return bytes(rlp.encode(listed))


def _described(holding: AccountContents) -> dict[str, Any]:
    return {
        "nonce": hex(holding.nonce),
        "balance": hex(holding.balance),
        "code": _hex(holding.code),
        "storage": {hex(slot): hex(word) for slot, word in holding.storage.items()},
    }


def _holding(account: dict[str, Any]) -> AccountContents:
    storage = {int(slot, 16): int(word, 16) for slot, word in account.get("storage", {}).items()}
    nonce, balance = int(account.get("nonce", "0x0"), 16), int(account.get("balance", "0x0"), 16)
    return AccountContents(nonce, balance, _octets(account.get("code", "0x")), storage)


def _executed(receipt: dict[str, Any]) -> Executed:
    logs = tuple(
        (_octets(log["address"]), tuple(map(_octets, log["topics"])), _octets(log["data"]))
        for log in receipt["logs"]
    )
    return Executed(receipt["succeeded"], int(receipt["cumulativeGasUsed"], 16), logs)


def _hex(data: bytes) -> str:
    return "0x" + data.hex()


def _octets(text: str) -> bytes:
    return bytes.fromhex(text[2:])
