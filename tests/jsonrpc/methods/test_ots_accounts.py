"""ots_*: the pages of an account's transactions, and the limits of a search."""

from __future__ import annotations

from typing import Any
from unittest.mock import AsyncMock

import pytest

from quarkparsec.errors import Rejected
from quarkparsec.jsonrpc import account_search
from quarkparsec.jsonrpc.method import Cost
from quarkparsec.queries.changes import CHANGES_MAX
from tests.jsonrpc.cluster import ALICE, TOKEN, Did, Door, MemoryCluster, sign

BEFORE, AFTER = "ots_searchTransactionsBefore", "ots_searchTransactionsAfter"
STRANGER = "0x" + "55" * 20


def outline(page: dict[str, Any]) -> tuple[list[int], bool, bool]:
    return [int(each["nonce"], 16) for each in page["txs"]], page["firstPage"], page["lastPage"]


@pytest.mark.parametrize(
    ("method", "block", "size", "expected"),
    [
        (BEFORE, 0, 25, ([5, 4, 3, 2, 1, 0], True, True)),
        (AFTER, 0, 25, ([5, 4, 3, 2, 1, 0], True, True)),
        (BEFORE, 0, 1, ([5, 4, 3], True, False)),
        (BEFORE, 2, 1, ([2, 1, 0], False, True)),
        (BEFORE, 1, 1, ([], False, True)),
        (BEFORE, 2**64 - 1, 1, ([5, 4, 3], False, False)),
        (AFTER, 0, 1, ([2, 1, 0], False, True)),
        (AFTER, 1, 1, ([5, 4, 3], True, False)),
        (AFTER, 2**64 - 1, 1, ([], True, False)),
    ],
)
def test_a_page_has_whole_blocks_and_the_newest_first(
    door: Door, method: str, block: int, size: int, expected: object
) -> None:
    assert outline(door.request(method, ALICE.address, block, size)) == expected


def test_a_page_agrees_with_the_other_methods(door: Door) -> None:
    page = door.request(BEFORE, ALICE.address, 0, 25)
    for sent, receipt in zip(page["txs"], page["receipts"], strict=True):
        assert sent == door.request("eth_getTransactionByHash", sent["hash"])
        short = {"logs": [], "logsBloom": None, "timestamp": sent["blockTimestamp"]}
        assert receipt == door.request("eth_getTransactionReceipt", sent["hash"]) | short


def test_a_creation_and_logs_are_found_without_a_trace(door: Door, cluster: MemoryCluster) -> None:
    assert outline(door.request(BEFORE, "0x" + TOKEN.hex(), 0, 25)) == ([5, 3, 2, 1], True, True)
    assert cluster.traced == []


@pytest.mark.parametrize("limit", ["SEARCHED_ITEMS_MAX", "SEARCH_TRACES_MAX"])
def test_a_page_is_shorter_at_a_limit(
    door: Door, cluster: MemoryCluster, monkeypatch: pytest.MonkeyPatch, limit: str
) -> None:
    monkeypatch.setattr(account_search, limit, 1)
    cluster.trace = True
    assert outline(door.request(BEFORE, STRANGER, 0, 25)) == ([5, 4, 3], True, False)


def test_a_search_that_gives_up_says_where_to_continue(door: Door, cluster: MemoryCluster) -> None:
    payment = Did(sign(nonce=6))
    cluster.seal({0: [payment]})
    for _ in range(CHANGES_MAX - 1):
        cluster.seal({0: []})
    words = "no transaction found yet, continue from block 3"
    assert door.refusal(BEFORE, STRANGER, 0, 25) == {"code": -32005, "message": words}
    assert cluster.traced == []


def test_a_block_that_cannot_be_traced_is_passed_over(
    door: Door, cluster: MemoryCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(cluster, "traces", AsyncMock(side_effect=Rejected("execution timeout")))
    assert outline(door.request(BEFORE, STRANGER, 0, 25)) == ([], True, True)


def test_the_client_pays_for_each_block_and_trace(door: Door) -> None:
    door.budget = Cost.SEARCH + 2 * (Cost.BLOCK + Cost.TRACE) - 1
    assert door.refusal(BEFORE, STRANGER, 0, 25)["message"] == "too many requests"


def test_a_nonce_is_unknown_if_it_is_unused_and_an_error_if_it_is_too_old(
    door: Door, cluster: MemoryCluster
) -> None:
    method = "ots_getTransactionBySenderAndNonce"
    cluster.oldest_state = 1
    assert door.request(method, ALICE.address, 6) is None
    assert "pruned history" in door.refusal(method, ALICE.address, 0)["message"]


def test_users_and_contracts_of_the_genesis_block_have_no_creator(door: Door) -> None:
    assert door.request("ots_getContractCreator", ALICE.address) is None
    assert door.request("ots_getContractCreator", "0x" + TOKEN.hex()) is None


@pytest.mark.parametrize("method", [BEFORE, AFTER])
def test_a_block_that_is_pruned_during_a_search_is_passed_over(
    door: Door, cluster: MemoryCluster, monkeypatch: pytest.MonkeyPatch, method: str
) -> None:
    read = cluster.root_blocks

    async def read_after_pruning(epochs: list[Any]) -> object:
        cluster.first_kept = 2
        return await read(epochs)

    monkeypatch.setattr(cluster, "root_blocks", read_after_pruning)
    assert outline(door.request(method, ALICE.address, 0, 25)) == ([5, 4, 3], True, True)
