"""The power of a whole cluster is cut on a real file system, at the moments when most can go wrong.

After every cut, the cluster starts by itself, has every receipt that a client got, and commits on all shards. At the
end of each chain, all its blocks are replayed.

QUARKPARSEC_POWER_CUTS sets the number of cuts; the default is one for each kind of moment.
"""

import contextlib
import itertools
import random
import sys
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, Final

import pytest
from eth_account.signers.local import LocalAccount

from tests.patience import wait_for
from tests.settings import amount
from tests.system.faults.disk_image import DiskImage, mounted_image
from tests.system.faults.killing import SEED, ask_once, check_books
from tests.system.processes.crowd import ACCOUNTS
from tests.system.processes.failover import leader
from tests.system.processes.json_rpc import JsonRpc, NoAnswer, Refused
from tests.system.processes.operator import Operator
from tests.system.processes.payers import FEES, pay
from tests.system.processes.running_cluster import RunningCluster

CUTS: Final = amount("POWER_CUTS", 6, gate=4)
MOMENTS: Final = (
    *("first start", "log switch", "move", "split", "flush", "compaction"),
    *("log switch", "split", "move", "log switch"),
)
"""The cuts of one chain."""
REPLICATED_ONE_IN: Final = 5
"""One in so many chains has three replicas, all on the same disk."""
FIRST_FILES: Final = (
    *("genesis.json", "secret", "cluster.json", "master-0/LOCK", "master-0/CURRENT"),
    *("slave-*/topology", "slave-*/shard-*/LOCK", "slave-*/shard-*/CURRENT"),
)
"""Steps of the first start."""
SIZE_BYTES: Final = 4 * 2**30
BULK: Final = bytes(100_000)
"""The data of transactions that fill a write buffer within seconds."""
BULK_GAS: Final = 1_100_000
AT_ONCE: Final = 4
POLL_S: Final = 0.001

pytestmark = [pytest.mark.processes, pytest.mark.timeout(1_800)]


class Client(threading.Thread):
    """Pays all accounts in turn, several at once, and keeps the receipts."""

    def __init__(self, url: str, account: LocalAccount, data: bytes, receipts: list[Any]) -> None:
        super().__init__(daemon=True)
        self.is_over: Final = threading.Event()
        self._rpc: Final = JsonRpc(url)
        self._account: Final = account
        self._data: Final = data
        self._receipts: Final = receipts
        self._receivers: Final = itertools.cycle([account] if data else ACCOUNTS)

    def run(self) -> None:
        while not self.is_over.wait(0.02):
            with contextlib.suppress(Refused, NoAnswer):
                first = self._rpc.request(
                    "eth_getTransactionCount", self._account.address, "pending"
                )
                for sent in [self._send(int(first, 16) + more) for more in range(AT_ONCE)]:
                    self._keep_receipt(sent)

    def _send(self, nonce: int) -> Any:
        fields: Any = {"to": next(self._receivers).address, "value": 1, "data": self._data, **FEES}
        fields |= {"gas": BULK_GAS if self._data else 21_000, "nonce": nonce, "chainId": 20803}
        raw = self._account.sign_transaction(fields).raw_transaction
        return self._rpc.request("eth_sendRawTransaction", raw.to_0x_hex())

    def _keep_receipt(self, transaction_hash: str) -> None:
        while (
            receipt := self._rpc.request("eth_getTransactionReceipt", transaction_hash)
        ) is None:
            if self.is_over.wait(0.02):
                return
        self._receipts.append(receipt)


class Outages:
    """The power cuts of one cluster."""

    def __init__(self, disk: DiskImage, chance: random.Random, replicas: int) -> None:
        flags = ("--shards", "2" if replicas == 1 else "4", "--replicas", str(replicas))
        self.cluster: Final = RunningCluster(disk.path / "data", *flags)
        self.acknowledged: Final[list[Any]] = []
        self._disk: Final = disk
        self._chance: Final = chance
        self._operator: Final = Operator(self.cluster)
        self._received: Final[list[Any]] = []

    def cut_at(self, moment: str) -> None:
        """Cut the power at such a moment, and start the cluster again."""
        if moment == "first start":
            self.cluster.launch()
            self._aim_at_first_start()
            self._cut()
        else:
            with self._load():
                self._aim(moment)
                self._cut()
        self._disk.restore_power()
        self.cluster.start()

    def check(self) -> None:
        """Every shard is available, no receipt has changed, and the chain goes on."""
        rpc = JsonRpc(self.cluster.url)
        wait_for(self._is_available, "a shard stays down")
        hashes = [receipt["transactionHash"] for receipt in self.acknowledged]
        queries = [("eth_getTransactionReceipt", (each,)) for each in hashes]
        assert wait_for(lambda: _answers(rpc, queries), "no answer")[0] == self.acknowledged
        for account in ACCOUNTS[8:]:  # on an even and an odd shard
            pay(rpc, account, account.address, 1)

    def _cut(self) -> None:
        if self._chance.random() < 0.5:
            self._disk.commit_journal()
        count = len(self._received)
        self._disk.cut_power()
        self.acknowledged.extend(self._received[:count])
        self.cluster.kill_descendants()

    @contextlib.contextmanager
    def _load(self) -> Iterator[None]:
        self._received.clear()
        clients = [
            Client(self.cluster.url, ACCOUNTS[number], data, self._received)
            for number, data in enumerate((BULK, b""))
        ]
        for client in clients:
            client.start()
        try:
            wait_for(lambda: len(self._received) > AT_ONCE, "clients get no receipts")
            yield
        finally:
            for client in clients:
                client.is_over.set()
                client.join()

    # --- aiming

    def _aim_at_first_start(self) -> None:
        step = self._chance.choice((*FIRST_FILES, *[None] * 3))
        if step is None:
            self.cluster.wait_until_ready()
            with self._load():
                pass
        else:
            self._wait_for_more(lambda: self._files(step), set(), 0.005)

    def _aim(self, moment: str) -> None:
        if moment == "log switch":
            self._wait_for_new(lambda: self._files("slave-*/*/*.log"), 0.01)
        elif moment == "flush":
            self._wait_for_new(lambda: self._noted(": started"), 0.1)
        elif moment == "compaction":
            self._wait_for_new(lambda: self._noted("Compacting "), 0.2)
        elif moment == "split":
            before, count = self._files("slave-*/shard-*"), self._operator.shard_count()
            self._operator.wait_until_swept()
            asking = threading.Thread(target=self._ask_for_split, args=(2 * count,))
            asking.start()
            self._wait_for_more(lambda: self._files("slave-*/shard-*"), before, 0.1)
        else:
            self._operator.wait_until_swept()
            holders = self._operator.holders()
            shard_id = self._chance.randrange(len(holders))
            target = "slave-1" if holders[shard_id] == "slave-0" else "slave-0"
            step = self._chance.choice((".copy-*", ".whole-*", ""))
            names = [f"{target}/shard-{shard_id:04}{suffix}" for suffix in (step, "")]
            self._operator.begin_move(shard_id, target)
            self._wait_for_more(lambda: self._files(*names), set(), 0.05)

    def _ask_for_split(self, shard_count: int) -> None:
        with contextlib.suppress(OSError):  # the power was cut
            ask_once(self._operator, shard_count)

    def _wait_for_new(self, look: Callable[[], set[Any]], latest_s: float) -> None:
        self._wait_for_more(look, look(), latest_s)

    def _wait_for_more(
        self, look: Callable[[], set[Any]], before: set[Any], latest_s: float
    ) -> None:
        """Wait until `look` finds something new, and then for up to `latest_s`."""
        wait_for(lambda: look() - before, "the moment for the cut never comes", POLL_S)
        time.sleep(latest_s * self._chance.random() ** 2)

    def _files(self, *patterns: str) -> set[Path]:
        while True:
            with contextlib.suppress(FileNotFoundError):  # a folder was renamed just now
                return {path for each in patterns for path in self.cluster.data_dir.glob(each)}

    def _noted(self, words: str) -> set[str]:
        """The lines with these words that LevelDB has written about the shards."""
        lines: list[str] = []
        for path in self._files("slave-*/*/LOG"):
            with contextlib.suppress(FileNotFoundError):
                lines += path.read_text(errors="replace").splitlines()
        return {line for line in lines if words in line}

    def _is_available(self) -> bool:
        leader(self.cluster)
        return all(shard["available"] for shard in self.cluster.rpc("qp_getCluster")["shards"])


def _answers(rpc: JsonRpc, queries: list[Any]) -> list[list[Any]]:
    """A list with the list of all answers, or an empty one while a shard is catching up."""
    try:
        return [rpc.request_all(queries)]
    except Refused as refusal:
        if refusal.is_passing:
            return []
        raise


@pytest.mark.parametrize("first_cut", range(0, CUTS, len(MOMENTS)))
def test_no_power_cut_loses_a_receipt_or_stops_the_chain(tmp_path: Path, first_cut: int) -> None:
    replicas = 3 if first_cut // len(MOMENTS) % REPLICATED_ONE_IN == 1 else 1
    moments = MOMENTS[: CUTS - first_cut]
    if replicas > 1:  # every slave has every shard
        moments = tuple("flush" if moment == "move" else moment for moment in moments)
    with mounted_image(tmp_path, SIZE_BYTES) as disk:
        outages = Outages(disk, random.Random(SEED + first_cut), replicas)
        try:
            for moment in moments:
                outages.cut_at(moment)
                outages.check()
            outages.cluster.stop()
        finally:
            outages.cluster.kill_descendants()
        check_books(outages.cluster.data_dir, whole=True)
    count = len(outages.acknowledged)
    sys.stdout.write(f"\n{len(moments)} cuts, {replicas} replicas: {count} receipts, none lost\n")
