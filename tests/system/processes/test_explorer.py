"""An explorer finds the transactions of accounts on any shard, before and after a split."""

from pathlib import Path
from typing import Any

import pytest
from eth_account.signers.local import LocalAccount
from jsonschema import Draft7Validator

from quarkparsec.chain.creation import create_address
from tests.system.processes.contracts import FACTORY, PAYS_TWO, REMEMBERS_SENDER
from tests.system.processes.operator import Operator
from tests.system.processes.running_cluster import RunningCluster
from tests.system.processes.wallet import padded, recipient, rich, somebody, spelled, unspelled
from tests.system.processes.web3_wallets import ETHER, FEES, send, word

pytestmark = pytest.mark.processes

# They are on different shards of two, and the split moves each to a new one.
MAKER, USER, PAYEE = somebody("maker", 2, 1), somebody("user", 3), somebody("payee", 3)
PAYER, WORKS = (spelled(create_address(recipient(MAKER), nonce)) for nonce in (0, 1))


class Diary:
    """Sends transactions, and remembers what an explorer should say about them."""

    def __init__(self, cluster: RunningCluster) -> None:
        self._cluster = cluster
        self._document = cluster.rpc("rpc.discover")
        self._lists: dict[str, list[str]] = {}
        self._sent: dict[str, list[str]] = {}
        self.creations: dict[str, tuple[str, str]] = {}

    def send(self, sender: LocalAccount, *touched: str, **fields: Any) -> str:
        receipt = send(self._cluster.web3(), sender, **fields, **FEES)
        assert receipt["status"] == 1
        sent: str = receipt["transactionHash"].to_0x_hex()
        self._sent.setdefault(sender.address, []).append(sent)
        for address in (sender.address, receipt["to"] or receipt["contractAddress"], *touched):
            self._lists.setdefault(address, []).insert(0, sent)
        return sent

    def request(self, method: str, *params: Any) -> Any:
        """A result, which must match its schema."""
        result = self._cluster.rpc(method, *params)
        (entry,) = (each for each in self._document["methods"] if each["name"] == method)
        schema = entry["result"]["schema"] | {"components": self._document["components"]}
        Draft7Validator(schema).validate(result)
        return result

    def check(self) -> None:
        for address, expected in self._lists.items():
            assert self._leaf(address, "Before", "lastPage", 1) == expected
            assert self._leaf(address, "After", "firstPage", -1) == expected[::-1]
        for address, hashes in self._sent.items():
            for nonce, sent in enumerate([*hashes, None]):
                assert self.request("ots_getTransactionBySenderAndNonce", address, nonce) == sent
        for address, (sent, creator) in self.creations.items():
            assert self.request("ots_getContractCreator", address) == {
                "hash": sent,
                "creator": creator.lower(),
            }

    def _leaf(self, address: str, direction: str, end: str, step: int) -> list[str]:
        found: list[Any] = []
        for _ in range(20):
            block = int(found[-1]["blockNumber"], 16) if found else 0
            page = self.request(f"ots_searchTransactions{direction}", address, block, 2)
            found += page["txs"][::step]
            if page[end]:
                return [each["hash"] for each in found]
        raise AssertionError("the pages don't end")


def test_the_past_of_accounts_is_found_across_shards_and_after_a_split(tmp_path: Path) -> None:
    with RunningCluster(tmp_path / "data", "--shards", "2") as cluster:
        diary, operator = Diary(cluster), Operator(cluster)
        for address in (MAKER.address, USER.address, PAYER):
            diary.send(rich(), to=address, value=ETHER)
        for address, code in ((PAYER, PAYS_TWO), (WORKS, FACTORY)):
            diary.creations[address] = diary.send(MAKER, data=code), MAKER.address
        use_the_contracts(diary, 1)
        diary.check()
        operator.reshard(4)
        diary.check()
        operator.wait_until_swept()
        last = use_the_contracts(diary, 2)
        diary.check()
        ask_as_indexers_do(diary, last)


def use_the_contracts(diary: Diary, factory_nonce: int) -> str:
    """A payment, a creation by a contract, a call, and a payment by a contract, whose hash is returned."""
    diary.send(MAKER, to=PAYEE.address, value=1)
    child = spelled(create_address(unspelled(WORKS), factory_nonce))
    sent = diary.send(USER, child, to=WORKS, data=REMEMBERS_SENDER, gas=400_000)
    diary.creations[child] = sent, WORKS
    diary.send(USER, to=child)
    payments = (padded(PAYEE.address) + word(7)) * 2
    return diary.send(USER, PAYEE.address, to=PAYER, data=payments, gas=200_000)


def ask_as_indexers_do(diary: Diary, sent: str) -> None:
    """The requests of graph-node, of Blockscout, and the other ones of Otterscan."""
    block = diary.request("eth_getTransactionReceipt", sent)["blockNumber"]
    wanted = {"fromBlock": "0x0", "toBlock": block, "fromAddress": [], "toAddress": [PAYER]}
    assert diary.request("trace_filter", wanted | {"mode": "union"})[-1]["transactionHash"] == sent
    options = {"tracer": "callTracer", "timeout": "5s"}
    trace = diary.request("debug_traceTransaction", sent, options)
    assert diary.request("debug_traceBlockByNumber", block, options) == [
        {"txHash": sent, "result": trace}
    ]
    assert len(diary.request("ots_traceTransaction", sent)) == 3
    assert len(diary.request("ots_getInternalOperations", sent)) == 2
    assert diary.request("ots_getBlockDetails", block)["block"]["transactionCount"] == 1
    assert len(diary.request("ots_getBlockTransactions", block, 0, 25)["receipts"]) == 1
    assert diary.request("erigon_getHeaderByNumber", block)["number"] == block
