"""ots_*: what Otterscan gets."""

import pytest

from tests.jsonrpc.accounts import ALICE, BOB, CREATED, RELAY, TOKEN, hash_of, reason, sign, text
from tests.jsonrpc.history import HASHES, RELAYED, REVERTED
from tests.runners.assembler import assemble


def test_the_interface_has_a_version(door) -> None:
    assert door.request("ots_getApiLevel") == 8


def test_contracts_have_code_and_users_have_none(door) -> None:
    assert door.request("ots_hasCode", "0x" + TOKEN.hex(), "latest") is True
    assert door.request("ots_hasCode", text(CREATED), 1) is True
    assert door.request("ots_hasCode", text(CREATED), 0) is False
    assert door.request("ots_hasCode", ALICE.address) is False


@pytest.mark.parametrize(
    "method", ["ots_traceTransaction", "ots_getInternalOperations", "ots_getTransactionError"]
)
def test_an_unknown_transaction_has_no_trace(door, method: str) -> None:
    assert door.request(method, "0x" + "00" * 32) is None


def test_a_transaction_is_traced_for_its_calls_its_payments_and_its_error(door, chain) -> None:
    calls = door.request("ots_traceTransaction", hash_of(RELAYED))
    assert [(call["depth"], call["to"]) for call in calls] == [(0, text(RELAY)), (1, text(TOKEN))]
    assert door.request("ots_getTransactionError", hash_of(REVERTED)) == text(reason("user error"))
    paying = sign(nonce=6, to=b"", data=assemble(f"0 0 0 0 1 {text(BOB)} GAS CALL"), gas=100_000)
    chain.mine(paying)
    (payment,) = door.request("ots_getInternalOperations", hash_of(paying))
    assert (payment["type"], payment["to"], payment["value"]) == (0, text(BOB), "0x1")


def test_the_details_of_a_block_are_counts_and_fees(door) -> None:
    receipts = door.request("eth_getBlockReceipts", "0x1")
    fees = sum(
        int(receipt["gasUsed"], 16) * int(receipt["effectiveGasPrice"], 16) for receipt in receipts
    )
    block_hash = door.request("eth_getBlockByNumber", "0x1", False)["hash"]
    for details in (
        door.request("ots_getBlockDetails", 1),
        door.request("ots_getBlockDetailsByHash", block_hash),
    ):
        assert details["block"]["transactionCount"] == 3
        assert "transactions" not in details["block"]
        assert int(details["totalFees"], 16) == fees
    assert door.request("ots_getBlockDetails", 99) is None


def test_the_first_page_of_a_block_has_its_last_transactions(any_door) -> None:
    whole = HASHES["0x1"]
    pages = [any_door.request("ots_getBlockTransactions", 1, page, 2) for page in range(3)]
    found = [[shown["hash"] for shown in page["fullblock"]["transactions"]] for page in pages]
    assert found == [whole[1:], whole[:1], []]
    assert [receipt["transactionHash"] for receipt in pages[0]["receipts"]] == whole[1:]
    assert pages[0]["fullblock"]["transactionCount"] == 3


def test_a_page_has_only_the_selectors_of_inputs(door) -> None:
    page = door.request("ots_getBlockTransactions", 1, 0, 9)
    assert all(len(shown["input"]) <= 10 for shown in page["fullblock"]["transactions"])
    assert all(receipt["logs"] is None for receipt in page["receipts"])
    assert door.request("ots_getBlockTransactions", 99, 0, 9) is None


def test_a_header_is_a_part_of_its_block(door) -> None:
    header = door.request("erigon_getHeaderByNumber", 2)
    assert header == door.request("erigon_getHeaderByNumber", "latest")
    assert header.items() < door.request("eth_getBlockByNumber", "0x2", False).items()
    assert door.request("erigon_getHeaderByNumber", 99) is None
