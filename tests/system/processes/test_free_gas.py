"""A chain with free gas: accounts that never had any money can send transactions."""

import time
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import orjson
import pytest
from eth_account import Account

from cluster.configuration.genesis_file import DEVNET
from quarkparsec.crypto.keccak import keccak
from tests.patience import PATIENCE_S
from tests.system.processes.json_rpc import JsonRpc
from tests.system.processes.running_cluster import RunningCluster
from tests.system.processes.wallet import SHARDS, home_shard, recipient

pytestmark = pytest.mark.processes

COUNT: Final = 1_000


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RunningCluster]:
    """A freshly started cluster with a base fee of 0."""
    folder: Path = tmp_path_factory.mktemp("free")
    genesis = folder / "genesis.json"
    genesis.write_bytes(orjson.dumps({**orjson.loads(DEVNET.read_bytes()), "base_fee": "0x0"}))
    with RunningCluster(folder / "data", "--genesis", str(genesis)) as running:
        yield running


def test_a_thousand_accounts_without_money_send_transactions(
    cluster: RunningCluster,
) -> None:
    accounts = [Account.from_key(keccak(b"poor %d" % number)) for number in range(COUNT)]
    rpc, hashes = JsonRpc(cluster.url), list[str]()
    crossing = Counter[bool]()
    for sender, receiver in zip(accounts, accounts[1:] + accounts[:1], strict=True):
        fields = {"to": receiver.address, "value": 0, "gas": 21_000, "nonce": 0, "gasPrice": 0}
        signed = sender.sign_transaction({**fields, "chainId": 20803})
        hashes.append(signed.hash.to_0x_hex())
        rpc.request("eth_sendRawTransaction", signed.raw_transaction.to_0x_hex())
        crossing[home_shard(recipient(sender)) == home_shard(recipient(receiver))] += 1
    assert min(crossing.values()) > COUNT / SHARDS / 2
    deadline = time.monotonic() + PATIENCE_S
    while hashes:
        assert time.monotonic() < deadline, f"{len(hashes)} receipts never came"
        receipts = rpc.request_all([("eth_getTransactionReceipt", (each,)) for each in hashes])
        assert all(each["status"] == "0x1" for each in receipts if each is not None)
        hashes = [each for each, receipt in zip(hashes, receipts, strict=True) if receipt is None]
    counts = rpc.request_all(
        [("eth_getTransactionCount", (each.address, "latest")) for each in accounts]
    )
    assert set(counts) == {"0x1"}


def test_wallets_are_told_that_gas_costs_nothing(cluster: RunningCluster) -> None:
    rpc = JsonRpc(cluster.url)
    assert rpc.request("eth_gasPrice") == "0x0"
    assert rpc.request("eth_maxPriorityFeePerGas") == "0x0"
    assert rpc.request("eth_getBlockByNumber", "latest", False)["baseFeePerGas"] == "0x0"
