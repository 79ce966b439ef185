"""Several recorders that use one cluster, and checks of everything that they recorded."""

import time
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final, Protocol

from eth_account import Account
from eth_account.signers.local import LocalAccount
from web3 import Web3

from quarkparsec.crypto.mnemonic import TEST_MNEMONIC, derive_keys
from tests.patience import PATIENCE_S, wait_for
from tests.serializability.append_checker import check
from tests.serializability.append_history import History
from tests.system.processes.contracts import KEEPS_LISTS
from tests.system.processes.json_rpc import JsonRpc, NoAnswer, Query, Refused
from tests.system.processes.ledger import Ledger
from tests.system.processes.recorder import Recorder
from tests.system.processes.web3_wallets import FEES, send

ACCOUNTS: Final[list[LocalAccount]] = [
    Account.from_key(key) for key in derive_keys(TEST_MNEMONIC, 10)
]
SUPPLY: Final = len(ACCOUNTS) * 10_000 * 10**18
CREATORS: Final = (1, 4, 0, 8)
"""Accounts on shards 0, 1, 2 and 3."""


class Node(Protocol):
    """A running cluster, on one host or several."""

    def web3(self) -> Web3:
        """web3.py at one of its gateways."""


class Crowd:
    """Clients with one funded account each, and one contract on every shard."""

    def __init__(self, cluster: Node, urls: Sequence[str], count: int, *, hasty: int = 0) -> None:
        w3 = cluster.web3()
        creations = [send(w3, ACCOUNTS[one], data=KEEPS_LISTS, **FEES) for one in CREATORS]
        ledger = Ledger([creation["contractAddress"] for creation in creations], seed=1)
        everybody = [account.address for account in ACCOUNTS]
        self.recorders: Final = [
            Recorder(urls, account, everybody, ledger, index, haste=0.5 if index < hasty else 0.0)
            for index, account in enumerate(ACCOUNTS[:count])
        ]
        self._rpc: Final = JsonRpc(urls[0])

    def start(self) -> None:
        for recorder in self.recorders:
            recorder.start()

    def work_until(self, is_enough: Callable[[], bool]) -> None:
        """Let the clients work until `is_enough` returns True."""

        def look() -> bool:
            self.raise_errors()
            return is_enough()

        wait_for(look, "too few transactions are committed")

    def stop(self) -> None:
        """Let every client finish its transaction, then read all lists and purses."""
        for recorder in self.recorders:
            recorder.stop()
        self.raise_errors()
        for recorder in self.recorders:
            recorder.read_everything()

    @property
    def history(self) -> History:
        return [each for recorder in self.recorders for each in recorder.history]

    @property
    def receipts(self) -> list[Any]:
        """The receipts of all acknowledged transactions."""
        return [each for recorder in self.recorders for each in recorder.receipts]

    def raise_errors(self) -> None:
        """Raise the error of a client that has failed."""
        for recorder in self.recorders:
            if recorder.error is not None:
                raise recorder.error

    # --- checks

    def check_order(self) -> None:
        """The history has a serial order that agrees with real time."""
        anomalies = check(self.history)
        assert anomalies == [], anomalies

    def check_money(self, pending: Mapping[int, int]) -> None:
        """At every block that a client read, the balances add up to the supply.

        `pending` has the tips that waited for the coinbase's shard, by block.
        """
        cuts = [cut for recorder in self.recorders for cut in recorder.cuts]
        head = max(cut.block for cut in cuts)
        burned = [0]
        for block in self._ask(
            [("eth_getBlockByNumber", (hex(number), False)) for number in range(1, head + 1)]
        ):
            fee = int(block["gasUsed"], 16) * int(block["baseFeePerGas"], 16)
            burned.append(burned[-1] + fee)
        missing = [
            (cut.block, lost)
            for cut in cuts
            if (lost := SUPPLY - burned[cut.block] - pending.get(cut.block, 0) - cut.total)
        ]
        assert missing == [], missing

    def check_receipts(self) -> None:
        """Receipts never change, and replaced transactions were never executed."""
        hashes = [receipt["transactionHash"] for receipt in self.receipts]
        assert self._receipts(hashes) == self.receipts
        replaced = [each for recorder in self.recorders for each in recorder.replaced]
        assert self._receipts(replaced) == [None] * len(replaced)

    def check_nonces(self) -> None:
        """Every nonce was used once, in order, and no transaction is waiting."""
        for recorder in self.recorders:
            address = recorder.account.address
            blocks = [int(receipt["blockNumber"], 16) for receipt in recorder.receipts]
            assert blocks == sorted(blocks), blocks
            tags = ("latest", "pending")
            counts = self._ask([("eth_getTransactionCount", (address, tag)) for tag in tags])
            assert [int(count, 16) for count in counts] == [recorder.next_nonce] * len(tags)

    # --- internals

    def _receipts(self, hashes: Sequence[str]) -> list[Any]:
        return self._ask([("eth_getTransactionReceipt", (each,)) for each in hashes])

    def _ask(self, queries: Sequence[Query]) -> list[Any]:
        """Repeat the queries while a shard is catching up. An error isn't the answer "no"."""
        deadline = time.monotonic() + PATIENCE_S
        while True:
            try:
                return self._rpc.request_all(queries)
            except NoAnswer, Refused:
                if time.monotonic() > deadline:
                    raise
                time.sleep(0.05)
