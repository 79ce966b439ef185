"""Receipts and logs in JSON. They are numbered across all shards, in the same way everywhere."""

from typing import Any

from tests.jsonrpc.accounts import CREATED, reason, text
from tests.jsonrpc.headers import GWEI


def block_with_receipts(door, number: str) -> tuple[dict[str, Any], list[dict[str, Any]]]:
    """A block, and the receipts of its transactions, requested one by one."""
    block = door.request("eth_getBlockByNumber", number, False)
    receipts = [
        door.request("eth_getTransactionReceipt", wanted) for wanted in block["transactions"]
    ]
    return block, receipts


def test_receipts_one_by_one_are_those_of_the_whole_block(any_door) -> None:
    for number in ("0x0", "0x1", "0x2"):
        _, receipts = block_with_receipts(any_door, number)
        assert any_door.request("eth_getBlockReceipts", number) == receipts


def test_gas_adds_up_over_the_shards(any_door) -> None:
    block, receipts = block_with_receipts(any_door, "0x2")
    total = 0
    for receipt in receipts:
        total += int(receipt["gasUsed"], 16)
        assert int(receipt["cumulativeGasUsed"], 16) == total
    assert int(block["gasUsed"], 16) == total > 3 * 21_000


def test_transactions_and_logs_are_counted_over_the_shards(any_door) -> None:
    for number, log_count in (("0x1", 2), ("0x2", 3)):
        _, receipts = block_with_receipts(any_door, number)
        assert [int(receipt["transactionIndex"], 16) for receipt in receipts] == [0, 1, 2]
        logs = [log for receipt in receipts for log in receipt["logs"]]
        assert [int(log["logIndex"], 16) for log in logs] == list(range(log_count))


def test_logs_in_receipts_are_those_that_a_search_finds(any_door) -> None:
    found = any_door.request("eth_getLogs", {"fromBlock": "earliest"})
    shown = [
        log
        for number in ("0x1", "0x2")
        for receipt in block_with_receipts(any_door, number)[1]
        for log in receipt["logs"]
    ]
    assert found == shown
    assert len(found) == 5


def test_the_bloom_of_a_block_covers_those_of_its_receipts(door) -> None:
    block, receipts = block_with_receipts(door, "0x2")
    union = 0
    for receipt in receipts:
        union |= int(receipt["logsBloom"], 16)
    assert int(block["logsBloom"], 16) == union != 0


def test_a_creation_shows_the_contract_and_no_destination(door) -> None:
    _, receipts = block_with_receipts(door, "0x1")
    assert receipts[1]["to"] is None
    assert receipts[1]["contractAddress"] == text(CREATED)
    assert receipts[0]["contractAddress"] is None


def test_a_failed_transaction_has_status_0_and_its_reason(door) -> None:
    _, receipts = block_with_receipts(door, "0x2")
    assert [receipt["status"] for receipt in receipts] == ["0x1", "0x0", "0x1"]
    assert receipts[1]["revertReason"] == text(reason("user error"))


def test_the_price_paid_is_the_same_in_receipt_and_transaction(door) -> None:
    for number in ("0x1", "0x2"):
        block = door.request("eth_getBlockByNumber", number, True)
        receipts = door.request("eth_getBlockReceipts", number)
        prices = [shown["gasPrice"] for shown in block["transactions"]]
        assert [receipt["effectiveGasPrice"] for receipt in receipts] == prices
    assert prices == [hex(int(block["baseFeePerGas"], 16) + 2 * GWEI)] * 3
