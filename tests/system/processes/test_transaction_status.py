"""The life of a transaction in a real cluster: acknowledged, waiting, committed, and found ever after."""

import json
import time
from contextlib import closing
from http.client import HTTPConnection
from typing import Any

import pytest
from eth_account.signers.local import LocalAccount

from quarkparsec.jsonrpc.limits import RECEIPT_WAIT_MS
from tests.patience import PATIENCE_S, wait_for
from tests.system.attacks.bodies import request
from tests.system.processes.failover import paused
from tests.system.processes.json_rpc import JsonRpc, Refused
from tests.system.processes.running_cluster import RunningCluster
from tests.system.processes.running_gateway import running_gateway
from tests.system.processes.web3_wallets import (
    ALICE,
    BOB,
    CAROL,
    ERIN,
    FEES,
    counter_code,
    send,
    word,
)

pytestmark = pytest.mark.processes


def signed_payment(w3: Any, sender: LocalAccount, ahead: int = 0) -> str:
    """A payment to Bob whose nonce is `ahead` after the next one."""
    nonce = w3.eth.get_transaction_count(sender.address, "pending") + ahead
    terms = {"to": BOB.address, "value": 1, "gas": 21_000, "nonce": nonce, "chainId": 20803}
    raw: str = sender.sign_transaction({**terms, **FEES}).raw_transaction.to_0x_hex()
    return raw


def committed(door: JsonRpc, transaction_hash: str) -> Any:
    """Wait until the transaction is committed. Returns its status."""

    def status_if_committed() -> Any:
        status = door.request("qp_getTransactionStatus", transaction_hash)
        assert status is not None, "an acknowledged transaction must never be unknown"
        return status if status["stage"] == "committed" else None

    return wait_for(status_if_committed, "it was never committed", 0.005)


def test_any_gateway_can_follow_an_acknowledged_transaction_into_its_block(
    cluster: RunningCluster,
) -> None:
    w3: Any = cluster.web3()
    door = JsonRpc(cluster.url)
    with running_gateway(cluster) as url:
        other = JsonRpc(url)
        gapped = signed_payment(w3, ALICE, ahead=1)
        ack = door.request("qp_sendRawTransaction", gapped)
        assert (ack["stage"], ack["shardId"]) == ("admitted", "0x2")
        waiting = {
            "stage": "admitted",
            "shardId": "0x2",
            "epoch": ack["epoch"],
            "pool": "queued",
            "reason": None,
            "fingerprint": None,
            "blockHash": None,
            "transactionIndex": None,
        }
        for each in (door, other):
            assert each.request("qp_getTransactionStatus", ack["transactionHash"]) == waiting
            with pytest.raises(Refused, match="already known"):
                each.request("eth_sendRawTransaction", gapped)
        first = door.request("eth_sendRawTransaction", signed_payment(w3, ALICE))
        before, after = (committed(other, each) for each in (first, ack["transactionHash"]))
        places = [status["fingerprint"] for status in (before, after)]
        assert places[1] == {**places[0], "n": hex(int(places[0]["n"], 16) + 1)}
        assert int(after["epoch"], 16) >= int(ack["epoch"], 16)
        receipt = door.request("eth_getTransactionReceipt", ack["transactionHash"])
        assert after == committed(door, ack["transactionHash"])
        for name in ("blockHash", "transactionIndex"):
            assert after[name] == receipt[name]


def test_the_first_query_about_a_receipt_is_answered_with_it(cluster: RunningCluster) -> None:
    w3: Any = cluster.web3()
    door = JsonRpc(cluster.url)
    senders, payees = (cluster.rpc("qp_getCluster")["shards"][each]["slave"] for each in (1, 2))
    assert senders != payees

    def is_answered_at_the_first_query() -> bool:
        """The payee's slave is paused until the query is under way, so the receipt can't be there before.

        On a busy machine, the block may then take longer than a query waits, and another payment has to show it.
        """
        raw = signed_payment(w3, ERIN)
        with closing(HTTPConnection("127.0.0.1", cluster.port, PATIENCE_S)) as query:
            with paused(cluster, payees):
                sent, began_s = door.request("eth_sendRawTransaction", raw), time.monotonic()
                body = request("eth_getTransactionReceipt", [sent])
                query.request("POST", "/", body, {"Content-Type": "application/json"})
                for _ in range(3):  # these go the same way, and come later
                    assert door.request("eth_getTransactionByHash", sent)["blockHash"] is None
            receipt = json.load(query.getresponse())["result"]
        if receipt is None:
            assert time.monotonic() - began_s >= RECEIPT_WAIT_MS / 1_000, "the query doesn't wait"
            committed(door, sent)
        return receipt is not None and receipt["transactionHash"] == sent

    wait_for(is_answered_at_the_first_query, "no first query gets its receipt")
    receipt = door.request("eth_sendRawTransactionSync", signed_payment(w3, ALICE), "0x2710")
    assert receipt == door.request("eth_getTransactionReceipt", receipt["transactionHash"])
    with pytest.raises(Refused, match="waits for an earlier nonce"):
        door.request("eth_sendRawTransactionSync", signed_payment(w3, CAROL, ahead=1), 100)
    door.request("eth_sendRawTransactionSync", signed_payment(w3, CAROL), 10_000)


def test_transactions_of_all_lanes_are_found_by_position_before_and_after_a_restart(
    cluster: RunningCluster,
) -> None:
    w3: Any = cluster.web3()
    door = JsonRpc(cluster.url)
    counter = send(w3, ALICE, data=counter_code(), **FEES)["contractAddress"]
    receipts = [
        send(w3, ALICE, to=counter, data=word(42), **FEES),
        send(w3, CAROL, to=counter, data=word(44), **FEES),
        send(w3, ALICE, to=ERIN.address, value=1, **FEES),
    ]
    hashes = [receipt["transactionHash"].to_0x_hex() for receipt in receipts]
    statuses = [committed(door, each) for each in hashes]
    assert [status["fingerprint"]["lane"] for status in statuses] == ["0x1", "0x2", "0x3"]
    assert [len(receipt["logs"]) for receipt in receipts] == [1, 1, 0]
    check_executions(door, hashes, statuses)
    cluster.stop()
    cluster.start()
    check_executions(door, hashes, statuses)


def check_executions(door: JsonRpc, hashes: list[str], statuses: list[Any]) -> None:
    """Each transaction is the same by hash and by position."""
    for transaction_hash, status in zip(hashes, statuses, strict=True):
        assert committed(door, transaction_hash) == status
        receipt = door.request("eth_getTransactionReceipt", transaction_hash)
        place = (status["fingerprint"], status["shardId"])
        found = door.request("qp_getLogsByFingerprint", *place)
        assert (found["transactionHash"], found["logs"]) == (transaction_hash, receipt["logs"])
        assert found["summary"]["success"]
        assert found["summary"]["gasUsed"] == receipt["gasUsed"]
        beyond = {**status["fingerprint"], "n": "0xffffffffffffffff"}
        assert door.request("qp_getLogsByFingerprint", beyond, status["shardId"]) is None
