"""ots_*: what Otterscan gets."""

from __future__ import annotations

import pytest

from tests.jsonrpc.cluster import ALICE, TOKEN, Door, MemoryCluster


def test_the_interface_has_a_version(door: Door) -> None:
    assert door.request("ots_getApiLevel") == 8


def test_contracts_have_code_and_users_have_none(door: Door) -> None:
    assert door.request("ots_hasCode", "0x" + TOKEN.hex(), "latest") is True
    assert door.request("ots_hasCode", "0x" + TOKEN.hex(), 1) is True
    assert door.request("ots_hasCode", ALICE.address) is False


@pytest.mark.parametrize(
    ("method", "tracer"),
    [
        ("ots_traceTransaction", "otsCalls"),
        ("ots_getInternalOperations", "otsOperations"),
        ("ots_getTransactionError", "otsRevertData"),
    ],
)
def test_a_transaction_is_traced_for_it(
    door: Door, cluster: MemoryCluster, method: str, tracer: str
) -> None:
    cluster.trace = ["a trace"]
    wanted = door.request("eth_getBlockByNumber", "0x1", False)["transactions"][0]
    assert door.request(method, wanted) == ["a trace"]
    assert cluster.traced[-1].tracer == tracer
    assert door.request(method, "0x" + "00" * 32) is None


def test_the_details_of_a_block_are_counts_and_fees(door: Door) -> None:
    receipts = door.request("eth_getBlockReceipts", "0x1")
    fees = sum(int(each["gasUsed"], 16) * int(each["effectiveGasPrice"], 16) for each in receipts)
    block_hash = door.request("eth_getBlockByNumber", "0x1", False)["hash"]
    for details in (
        door.request("ots_getBlockDetails", 1),
        door.request("ots_getBlockDetailsByHash", block_hash),
    ):
        assert details["block"]["transactionCount"] == 3
        assert "transactions" not in details["block"]
        assert int(details["totalFees"], 16) == fees
    assert door.request("ots_getBlockDetails", 99) is None


def test_the_first_page_of_a_block_has_its_last_transactions(door: Door) -> None:
    whole = door.request("eth_getBlockByNumber", "0x1", False)["transactions"]
    pages = [door.request("ots_getBlockTransactions", 1, page, 2) for page in range(3)]
    found = [[each["hash"] for each in page["fullblock"]["transactions"]] for page in pages]
    assert found == [whole[1:], whole[:1], []]
    assert [each["transactionHash"] for each in pages[0]["receipts"]] == whole[1:]
    assert pages[0]["fullblock"]["transactionCount"] == 3


def test_a_page_has_only_the_selectors_of_inputs(door: Door) -> None:
    page = door.request("ots_getBlockTransactions", 1, 0, 9)
    assert all(len(each["input"]) <= 10 for each in page["fullblock"]["transactions"])
    assert all(each["logs"] is None for each in page["receipts"])
    assert door.request("ots_getBlockTransactions", 99, 0, 9) is None


def test_a_header_is_a_part_of_its_block(door: Door) -> None:
    header = door.request("erigon_getHeaderByNumber", 2)
    assert header == door.request("erigon_getHeaderByNumber", "latest")
    assert header.items() < door.request("eth_getBlockByNumber", "0x2", False).items()
    assert door.request("erigon_getHeaderByNumber", 99) is None
