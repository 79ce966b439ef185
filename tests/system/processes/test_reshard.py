"""The shards of a running cluster are doubled, and its users don't notice."""

from pathlib import Path
from typing import Any, Final

import pytest
from eth_account import Account

from quarkparsec.crypto.keccak import keccak
from tests.patience import PATIENCE_S
from tests.system.processes.contracts import FACTORY, KEEPS_THREE_WEI, PAYS_TWO, REMEMBERS_SENDER
from tests.system.processes.crowd import Crowd
from tests.system.processes.history import archive_without_heartbeats
from tests.system.processes.json_rpc import Refused
from tests.system.processes.native_payments import KEY, address, native, network, text
from tests.system.processes.operator import Operator
from tests.system.processes.running_cluster import RunningCluster
from tests.system.processes.running_slave import running_slave
from tests.system.processes.scrapbook import Scrapbook
from tests.system.processes.wallet import padded
from tests.system.processes.web3_wallets import (
    ALICE,
    BOB,
    CAROL,
    DAVE,
    ERIN,
    ETHER,
    FEES,
    counter_code,
    send,
    word,
)

pytestmark = pytest.mark.processes

WALLETS: Final = (ALICE, BOB, CAROL, DAVE, ERIN)
NEWCOMERS: Final = [Account.from_key(keccak(b"newcomer %d" % index)) for index in range(8)]


def test_everything_that_a_wallet_saw_stays_the_same(tmp_path: Path) -> None:
    flags = ("--shards", "2", "--genesis", str(archive_without_heartbeats(tmp_path)))
    with RunningCluster(tmp_path / "data", *flags) as cluster:
        w3: Any = cluster.web3()
        contracts = live_a_little(cluster)
        waiting = [send_too_early(w3, account) for account in (ALICE, ERIN)]
        accounts = [each.address for each in (*WALLETS, *NEWCOMERS)]
        operator = Operator(cluster)
        for count in (4, 8):
            scrapbook = Scrapbook(cluster, accounts, contracts, waiting, [KEY, 0, 5])
            split = operator.reshard(count)
            scrapbook.check()
            operator.wait_until_swept()
            scrapbook.check()
            check_logs_across(w3, contracts[0], split)
        cluster.stop()
        cluster.start()
        fill_the_gaps(w3, waiting)
        operator.wait_until_swept()
        for account in NEWCOMERS:  # what they have can be spent
            assert send(w3, account, to=ALICE.address, value=1, **FEES)["status"] == 1


def live_a_little(cluster: RunningCluster) -> list[str]:
    """Make creations, calls and payments within and between shards, and with explicit keys. Returns the contracts."""
    w3: Any = cluster.web3()
    for account in NEWCOMERS:
        send(w3, ALICE, to=account.address, value=ETHER // 10, **FEES)
    codes = (counter_code(), REMEMBERS_SENDER, PAYS_TWO, KEEPS_THREE_WEI)
    contracts = [
        send(w3, creator, data=code, **FEES)["contractAddress"]
        for code in codes
        for creator in (CAROL, ERIN)
    ]
    for contract in contracts[:2]:
        for number in (42, 44):
            send(w3, BOB, to=contract, data=word(number), **FEES)
    send(w3, DAVE, to=contracts[2], value=1_000, **FEES)
    payments = b"".join(padded(each.address) + word(7) for each in NEWCOMERS[:2])
    send(w3, DAVE, to=contracts[4], value=14, data=payments, gas=200_000, **FEES)
    factory = send(w3, BOB, data=FACTORY, **FEES)["contractAddress"]
    send(w3, CAROL, to=factory, data=counter_code(), gas=500_000, **FEES)
    pay_a_key(cluster)
    return [*contracts, factory]


def pay_a_key(cluster: RunningCluster) -> None:
    """Alice funds an account with an explicit key."""
    w3: Any = cluster.web3()
    home = int(cluster.rpc("qp_getAddress", ALICE.address)["shardKey"], 16)
    key: Any = KEY
    account = text(address(NEWCOMERS[0], key))
    before = int(cluster.rpc("qp_getBalance", account), 16)
    raw = native(cluster, ALICE, home, address(NEWCOMERS[0], key), 5)  # type: ignore[arg-type]
    sent = w3.eth.send_raw_transaction(raw)
    assert w3.eth.wait_for_transaction_receipt(sent, PATIENCE_S, 0.01)["status"] == 1
    assert network(cluster, key).eth.chain_id == w3.eth.chain_id * 2**32 + key
    assert int(cluster.rpc("qp_getBalance", account), 16) == before + 5


def send_too_early(w3: Any, account: Any) -> str:
    """Send a payment with a nonce gap, so that it waits. Returns its hash."""
    nonce = w3.eth.get_transaction_count(account.address) + 1
    fields = {"chainId": w3.eth.chain_id, "nonce": nonce, "gas": 21_000, "to": BOB.address, **FEES}
    signed = account.sign_transaction({**fields, "value": 1})
    return str(w3.eth.send_raw_transaction(signed.raw_transaction).to_0x_hex())


def fill_the_gaps(w3: Any, waiting: list[str]) -> None:
    """The waiting transactions have outlived the splits and the restart."""
    for account, before in zip((ALICE, ERIN), waiting, strict=True):
        assert send(w3, account, to=BOB.address, value=1, **FEES)["status"] == 1
        assert w3.eth.wait_for_transaction_receipt(before, PATIENCE_S, 0.01)["status"] == 1


def check_logs_across(w3: Any, contract: str, split: int) -> None:
    """Each half of the split shard has its own log, and each log is found once."""
    before = w3.eth.get_logs({"fromBlock": 0, "toBlock": split, "address": contract})
    receipt = send(w3, BOB, to=contract, data=word(2 * split), **FEES)
    assert receipt["blockNumber"] > split
    across = w3.eth.get_logs({"fromBlock": 0, "toBlock": "latest", "address": contract})
    later = w3.eth.get_logs({"fromBlock": split + 1, "toBlock": "latest", "address": contract})
    assert across == [*before, *later]
    assert later[-1:] == receipt["logs"]


def test_many_clients_read_and_write_during_splits(tmp_path: Path) -> None:
    with RunningCluster(tmp_path / "data", "--shards", "2") as cluster:
        crowd = Crowd(cluster, [cluster.url], count=6)
        operator = Operator(cluster)
        crowd.start()
        for count in (4, 8, 16):
            enough = len(crowd.receipts) + 60
            operator.reshard(count)
            operator.wait_until_swept()
            crowd.work_until(lambda enough=enough: len(crowd.receipts) >= enough)
        crowd.stop()
        crowd.check_receipts()
        crowd.check_nonces()
        crowd.check_money({})
        crowd.check_order()
        refused = [words for recorder in crowd.recorders for words in recorder.failures]
        assert refused == []  # no client had to retry


def test_waiting_transactions_move_to_their_half_of_the_shard(tmp_path: Path) -> None:
    with RunningCluster(tmp_path / "data") as cluster:
        w3: Any = cluster.web3()
        waiting = {account.address: send_too_early(w3, account) for account in WALLETS}
        operator = Operator(cluster)
        for count in (8, 16):
            operator.reshard(count)
            for sent in waiting.values():
                assert w3.eth.get_transaction(sent)["blockHash"] is None
            operator.wait_until_swept()
        for account in WALLETS:
            assert send_next(w3, account) == 1
            receipt = w3.eth.wait_for_transaction_receipt(
                waiting[account.address], PATIENCE_S, 0.01
            )
            assert receipt["status"] == 1


def send_next(w3: Any, account: Any) -> int:
    """Send a payment with the next nonce. Returns the status of its receipt."""
    nonce = w3.eth.get_transaction_count(account.address)
    fields = {"chainId": w3.eth.chain_id, "nonce": nonce, "gas": 21_000, "to": BOB.address, **FEES}
    raw = account.sign_transaction({**fields, "value": 1}).raw_transaction
    receipt = w3.eth.wait_for_transaction_receipt(
        w3.eth.send_raw_transaction(raw), PATIENCE_S, 0.01
    )
    return int(receipt["status"])


@pytest.mark.parametrize(
    ("shard_count", "words"),
    [
        (5, "5 is not a power of two"),
        (2, "4 shards can only be split into 8"),
        (4, "4 shards can only be split into 8"),
        (16, "4 shards can only be split into 8"),
        (2**40, "not a power of two|split into 8 only"),
        (-8, "hex string|expected"),
        ("8", "hex string without 0x prefix"),
        (True, "expected|hex string"),
        (None, "missing value"),
    ],
)
def test_invalid_input_gets_a_clear_error_and_changes_nothing(
    cluster: RunningCluster, shard_count: Any, words: str
) -> None:
    operator = Operator(cluster)
    before = operator.request("admin_status")["slaves"], operator.shard_count()
    with pytest.raises(Refused, match=words):
        operator.request("admin_reshard", shard_count)
    assert (operator.request("admin_status")["slaves"], operator.shard_count()) == before


def test_the_script_doubles_the_shards_until_there_are_enough(tmp_path: Path) -> None:
    with RunningCluster(tmp_path / "data", "--shards", "2") as cluster:
        operator = Operator(cluster)
        code, said = operator.run_script("reshard", "--shards", "512")
        assert (code, "more than the maximum of 256" in said) == (1, True)
        assert len(operator.holders()) == 2
        code, said = operator.run_script("reshard", "--shards", "16")
        assert (code, said.splitlines()[-1]) == (0, "The cluster has 16 shards")
        status = operator.wait_until_swept()
        assert int(status["shardCount"], 16) == 16
        code, said = operator.run_script("reshard", "--shards", "16")
        assert (code, said.splitlines()[-1]) == (0, "The cluster has 16 shards")
        for wanted, words in (("8", "can only grow"), ("24", "24 is not a power of two")):
            code, said = operator.run_script("reshard", "--shards", wanted)
            assert (code, words in said) == (1, True)
        cluster.stop()
        assert operator.run_script("reshard", "--shards", "32")[0] == 2


def test_the_script_moves_shards_to_a_slave_without_any(tmp_path: Path) -> None:
    with RunningCluster(tmp_path / "data", "--shards", "1", "--slaves", "1") as cluster:
        operator = Operator(cluster)
        with running_slave(cluster, "slave-1"):
            for wanted in ("4", "8"):
                code, said = operator.run_script("reshard", "--shards", wanted)
                assert (code, f"The cluster has {wanted} shards" in said) == (0, True)
                assert operator.holders().count("slave-1") == int(wanted) // 2
            # nothing had to move any more
            assert said.splitlines()[-1] == "The cluster has 8 shards"
