"""A development chain does what hardhat's and foundry's tests expect, over all shards, and survives `kill -9`."""

from __future__ import annotations

import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Final

import pytest

from quarkparsec.limits import CHOSEN_TIME_S_MAX
from tests.patience import wait_for
from tests.processes.listener import listening
from tests.processes.running_cluster import RunningCluster
from tests.processes.test_restart import launch
from tests.processes.test_wallets import counter_code, word

pytestmark = pytest.mark.processes

STRANGERS: Final = [f"0x{shard:040x}" for shard in range(0x20, 0x24)]
"""One in each shard."""


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RunningCluster]:
    with RunningCluster(tmp_path_factory.mktemp("development") / "data", "--dev") as running:
        yield running


def send(cluster: RunningCluster, **fields: Any) -> Any:
    """The receipt of a transaction. It is there as soon as the transaction is sent."""
    sent = cluster.rpc("eth_sendTransaction", {"gas": "0x493e0", **fields})
    receipt = cluster.rpc("eth_getTransactionReceipt", sent)
    assert receipt["status"] == "0x1"
    return receipt


def state(cluster: RunningCluster) -> Any:
    """The latest block, and the money of some accounts."""
    balances = [cluster.rpc("eth_getBalance", each, "latest") for each in STRANGERS]
    return cluster.rpc("eth_getBlockByNumber", "latest", False), balances


def test_a_snapshot_outlives_every_process_and_brings_everything_back(
    cluster: RunningCluster,
) -> None:
    contract = send(cluster, data="0x" + counter_code().hex())["contractAddress"]
    before, snapshot = state(cluster), cluster.rpc("evm_snapshot")
    late = [send(cluster, to=each, value="0x7")["transactionHash"] for each in STRANGERS]
    send(cluster, to=contract, data="0x" + word(42).hex())
    cluster.rpc("hardhat_setBalance", STRANGERS[0], "0x1")
    cluster.rpc("hardhat_mine", "0x64", "0x3c")
    cluster.kill_everything()
    cluster.start()
    assert state(cluster) != before
    assert cluster.rpc("evm_revert", snapshot) is True
    assert state(cluster) == before
    assert cluster.rpc("evm_revert", snapshot) is False
    assert int(cluster.rpc("eth_call", {"to": contract}, "latest"), 16) == 0
    assert cluster.rpc("eth_getTransactionReceipt", late[0]) is None
    send(cluster, to=contract, data="0x" + word(44).hex())
    assert int(cluster.rpc("eth_call", {"to": contract}, "latest"), 16) == 44


def test_blocks_that_replace_reverted_ones_are_news(cluster: RunningCluster) -> None:
    filter_id, made = cluster.rpc("eth_newBlockFilter"), []
    with listening(cluster.url) as listener:
        (heads,) = listener.subscribe(("eth_subscribe", ["newHeads"]))
        for value in ("0x1", "0x2"):
            snapshot = cluster.rpc("evm_snapshot")
            made.append(send(cluster, to=STRANGERS[0], value=value)["blockHash"])
            assert cluster.rpc("eth_getFilterChanges", filter_id) == made[-1:]
            wait_for(lambda: [each["hash"] for each in heads] == made, "a block wasn't told")
            cluster.rpc("evm_revert", snapshot)


def test_a_call_sees_nothing_of_a_reverted_block_on_any_shard(cluster: RunningCluster) -> None:
    for value in (5, 6):
        snapshot = cluster.rpc("evm_snapshot")
        for who in STRANGERS:
            cluster.rpc("hardhat_setBalance", who, hex(value))
        for who in STRANGERS:
            code = f"0x73{who[2:]}3160005260206000f3"  # returns the balance
            assert int(cluster.rpc("eth_call", {"data": code}, "latest"), 16) == value
        cluster.rpc("evm_revert", snapshot)


def test_accounts_change_in_every_shard(cluster: RunningCluster) -> None:
    code = "0x60005460005260206000f3"  # returns slot 0
    for who in STRANGERS:
        cluster.rpc("hardhat_setBalance", who, hex(10**18))
        cluster.rpc("anvil_setNonce", who, "0x9")
        cluster.rpc("hardhat_setStorageAt", who, "0x0", "0x" + word(77).hex())
        cluster.rpc("hardhat_setCode", who, code)
        assert int(cluster.rpc("eth_getBalance", who, "latest"), 16) == 10**18
        assert cluster.rpc("eth_getTransactionCount", who, "latest") == "0x9"
        assert cluster.rpc("eth_getCode", who, "latest") == code
        assert int(cluster.rpc("eth_call", {"to": who}, "latest"), 16) == 77


def test_the_code_of_a_contract_away_from_its_home_can_be_replaced(
    cluster: RunningCluster,
) -> None:
    accounts = cluster.rpc("eth_accounts")
    for creator in accounts[:4]:
        fields = {"from": creator, "data": "0x" + counter_code().hex()}
        contract = send(cluster, **fields)["contractAddress"]
        cluster.rpc("anvil_setCode", contract, "0x602a60005260206000f3")  # returns 42
        assert int(cluster.rpc("eth_call", {"to": contract}, "latest"), 16) == 42


def test_an_impersonated_account_sends_without_a_key(cluster: RunningCluster) -> None:
    who, to = "0x" + "ab" * 20, cluster.rpc("eth_accounts")[1]
    cluster.rpc("hardhat_setBalance", who, hex(10**18))
    cluster.rpc("hardhat_impersonateAccount", who)
    receipt = send(cluster, **{"from": who, "to": to, "value": "0x1"})
    assert receipt["from"] == who


def test_time_and_blocks_are_the_owners(cluster: RunningCluster) -> None:
    def latest() -> tuple[int, int]:
        block = cluster.rpc("eth_getBlockByNumber", "latest", False)
        return int(block["number"], 16), int(block["timestamp"], 16)

    number, time_s = latest()
    cluster.rpc("evm_setNextBlockTimestamp", time_s + 500)
    cluster.rpc("evm_mine")
    assert latest() == (number + 1, time_s + 500)
    cluster.rpc("hardhat_mine", "0xa", "0x3c")
    assert latest()[0] == number + 11
    assert latest()[1] >= time_s + 500 + 9 * 60
    cluster.rpc("evm_setAutomine", False)
    fields = {"to": STRANGERS[1], "value": "0x1"}
    waiting = cluster.rpc("eth_sendTransaction", fields)
    assert latest()[0] == number + 11
    cluster.rpc("evm_mine")
    assert cluster.rpc("eth_getTransactionReceipt", waiting)["blockNumber"] == hex(number + 12)
    cluster.rpc("evm_setAutomine", True)


def test_the_greatest_balance_and_the_latest_time_stop_nothing(cluster: RunningCluster) -> None:
    snapshot, rich = cluster.rpc("evm_snapshot"), cluster.rpc("eth_accounts")[1]
    with pytest.raises(RuntimeError, match="balance is too high") as refusal:
        cluster.rpc("hardhat_setBalance", rich, hex(2**256 - 1))
    (most,) = re.findall("at most (0x[0-9a-f]+)", str(refusal.value))
    cluster.rpc("hardhat_setBalance", rich, most)
    cluster.rpc("evm_mine", CHOSEN_TIME_S_MAX - 1)
    send(cluster, to=rich, value="0x1")
    assert int(cluster.rpc("eth_getBalance", rich, "latest"), 16) == int(most, 16) + 1
    send(
        cluster,
        **{"from": rich, "to": STRANGERS[0], "value": hex(2**255), "gasPrice": hex(2**230)},
    )
    assert cluster.rpc("evm_revert", snapshot) is True


def test_a_nonce_does_not_go_down_so_no_transaction_runs_twice(cluster: RunningCluster) -> None:
    sender = send(cluster, to=STRANGERS[0])["from"]
    with pytest.raises(RuntimeError, match="must not be smaller"):
        cluster.rpc("hardhat_setNonce", sender, "0x0")


def test_contracts_and_the_zero_address_can_be_impersonated(cluster: RunningCluster) -> None:
    accounts, creation = cluster.rpc("eth_accounts"), "0x" + counter_code().hex()
    made = [send(cluster, **{"from": each, "data": creation}) for each in accounts[:2]]
    for who in ("0x" + "00" * 20, *(each["contractAddress"] for each in made)):
        cluster.rpc("hardhat_setBalance", who, hex(10**18))
        cluster.rpc("hardhat_impersonateAccount", who)
        wanted = [{"to": to, "value": "0x1"} for to in (*STRANGERS, *accounts[:2])]
        receipts = [
            send(cluster, **{"from": who}, **each) for each in (*wanted, {"data": creation})
        ]
        fees = sum(int(one["gasUsed"], 16) * int(one["effectiveGasPrice"], 16) for one in receipts)
        assert {each["from"] for each in receipts} == {who}
        assert int(cluster.rpc("eth_getBalance", who, "latest"), 16) == 10**18 - fees - len(wanted)


def test_a_development_account_with_code_still_sends(cluster: RunningCluster) -> None:
    who = cluster.rpc("eth_accounts")[-1]
    cluster.rpc("hardhat_setCode", who, "0x00")
    assert send(cluster, **{"from": who, "to": STRANGERS[0]})["from"] == who


def test_transactions_that_are_sent_at_once_get_their_own_nonces(cluster: RunningCluster) -> None:
    with ThreadPoolExecutor(8) as threads:
        receipts = threads.map(lambda _: send(cluster, to=STRANGERS[0]), range(8))
    assert len({each["transactionHash"] for each in receipts}) == 8


def test_estimates_and_pending_calls_have_the_next_time(cluster: RunningCluster) -> None:
    lock = {"to": "0x" + "cd" * 20}
    end = int(state(cluster)[0]["timestamp"], 16) + 10_000
    cluster.rpc("hardhat_setCode", lock["to"], f"0x63{end:08x}4210600b57005b5f5ffd")
    for order in (("evm_setNextBlockTimestamp", end), ("evm_increaseTime", 10_000)):
        snapshot = cluster.rpc("evm_snapshot")
        cluster.rpc(*order)
        cluster.rpc("evm_revert", cluster.rpc("evm_snapshot"))  # which keeps the chosen time
        with pytest.raises(RuntimeError, match="reverted"):
            cluster.rpc("eth_call", lock, "latest")
        assert cluster.rpc("eth_call", lock, "pending") == "0x"
        assert int(cluster.rpc("eth_estimateGas", lock), 16) > 21_000
        send(cluster, **lock, gas=None)
        cluster.rpc("evm_revert", snapshot)


def test_one_block_has_all_that_waits(cluster: RunningCluster) -> None:
    slow = "0x6103e85b600190038060035700"  # counts down from 1,000
    for who in STRANGERS:
        cluster.rpc("hardhat_setCode", who, slow)
    accounts = cluster.rpc("eth_accounts")[:4]
    cluster.rpc("evm_setAutomine", False)
    sent = {
        cluster.rpc("eth_sendTransaction", {"from": who, "to": to, "gas": hex(gas)})
        for who, gas in zip(accounts, (10**5, 10**6) * 2, strict=True)
        for to in (accounts[1], *STRANGERS)
    }
    cluster.rpc("evm_mine")
    mined = state(cluster)[0]["transactions"]
    cluster.rpc("evm_setAutomine", True)
    assert set(mined) == sent


def test_a_dropped_transaction_stays_away_and_keeps_its_reason(cluster: RunningCluster) -> None:
    cluster.rpc("evm_setAutomine", False)
    sent = cluster.rpc("eth_sendTransaction", {"to": STRANGERS[0], "gas": "0x493e0"})
    assert cluster.rpc("hardhat_dropTransaction", sent) is True
    cluster.rpc("hardhat_mine", "0xa")
    cluster.rpc("evm_mine")
    cluster.rpc("evm_setAutomine", True)
    assert "dropped" in cluster.rpc("qp_getTransactionStatus", sent)["reason"]


def test_a_development_chain_stays_one_and_no_other_becomes_one(tmp_path: Path) -> None:
    for first, second in ((("--dev",), ()), ((), ("--dev",))):
        folder = tmp_path / str(len(first))
        with RunningCluster(folder, *first):
            pass
        code, said = launch(folder, *second)
        assert code == 2
        assert "development chain" in said
    held = set(folder.iterdir())
    code, said = launch(folder, "--dev", "--clean", "--replicas", "3")
    assert code == 2
    assert "has one replica" in said
    assert set(folder.iterdir()) == held, "a refused start deletes nothing"
