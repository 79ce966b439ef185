"""ots_*: the pages of an account's transactions, and the limits of a search."""

from __future__ import annotations

from typing import Any
from unittest.mock import AsyncMock

import pytest

from quarkparsec.errors import Rejected
from quarkparsec.jsonrpc.limits import SEARCH_TIME_MS
from quarkparsec.jsonrpc.method import Cost
from quarkparsec.jsonrpc.searches import history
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


def seal_calls(cluster, count, *, is_old_release=False):
    """Blocks in which a contract calls the stranger."""
    cluster.is_old_release = is_old_release
    for _ in range(count):
        nonce = 3 + len(cluster.roots)
        cluster.seal({nonce % 4: [Did(sign(nonce=nonce), 30_000, callees=(b"\x55" * 20,))]})


def test_creations_and_internal_calls_are_found_without_a_trace(door, cluster) -> None:
    seal_calls(cluster, 2)
    assert outline(door.request(BEFORE, "0x" + TOKEN.hex(), 0, 25)) == ([1], True, True)
    page = door.request(BEFORE, STRANGER, 0, 25)
    assert (outline(page), page["internalCalls"]) == (([7, 6], True, True), True)
    assert cluster.traced == []


@pytest.mark.slow
@pytest.mark.parametrize("search_ms", [0, 1])
@pytest.mark.parametrize("size", [1, 3, 50])
def test_the_pages_of_all_shards_are_merged(door, cluster, size, search_ms) -> None:
    seal_calls(cluster, 20)
    cluster.search_ms = search_ms
    for method, step, end in ((BEFORE, 1, "lastPage"), (AFTER, -1, "firstPage")):
        pages = [door.request(method, STRANGER, 0, size)]
        while not pages[-1][end]:
            assert len(pages[-1]["txs"]) == size
            number = int(pages[-1]["txs"][::step][-1]["blockNumber"], 16)
            pages.append(door.request(method, STRANGER, number, size))
        assert [each for page in pages[::step] for each in outline(page)[0]] == [*range(25, 5, -1)]


def test_blocks_of_an_earlier_release_are_traced(door, cluster) -> None:
    seal_calls(cluster, 2, is_old_release=True)
    cluster.trace = True
    page = door.request(BEFORE, STRANGER, 0, 25)
    assert (outline(page), page["internalCalls"]) == (([7, 6], True, True), True)


@pytest.mark.parametrize("obstacle", ["too many", "no state", "a timeout"])
def test_a_page_says_if_it_covers_a_block_that_was_not_traced(
    door, cluster, monkeypatch, obstacle
):
    seal_calls(cluster, 1)
    seal_calls(cluster, 1, is_old_release=True)
    seal_calls(cluster, 1)
    if obstacle == "too many":
        monkeypatch.setattr(history, "SEARCH_TRACES_MAX", 0)
    elif obstacle == "no state":
        cluster.oldest_state = 4
    else:
        monkeypatch.setattr(
            cluster, "traces", AsyncMock(side_effect=Rejected("execution timeout"))
        )
    pages = [door.request(BEFORE, STRANGER, 0, size) for size in (1, 25)]
    assert [(outline(each)[0], each["internalCalls"]) for each in pages] == [
        ([8], True),
        ([8, 6], False),
    ]


def test_a_page_is_shorter_when_the_time_is_over(door: Door, cluster: MemoryCluster) -> None:
    seal_calls(cluster, 20)
    cluster.search_ms = SEARCH_TIME_MS + 1
    assert outline(door.request(BEFORE, STRANGER, 0, 25)) == ([25], True, False)


def test_a_search_that_gives_up_says_where_to_continue(door: Door, cluster: MemoryCluster) -> None:
    cluster.search_ms = SEARCH_TIME_MS + 1
    words = "no transaction found yet, continue from block 2"
    assert door.refusal(BEFORE, STRANGER, 0, 25) == {"code": -32005, "message": words}


def test_the_client_pays_for_each_block_and_trace(door: Door, cluster: MemoryCluster) -> None:
    seal_calls(cluster, 2, is_old_release=True)
    cluster.trace = True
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
