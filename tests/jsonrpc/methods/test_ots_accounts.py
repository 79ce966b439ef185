"""ots_*: the pages of an account's transactions, and the limits of a search."""

from typing import Any
from unittest.mock import AsyncMock

import pytest

from quarkparsec.errors import Rejected
from quarkparsec.jsonrpc.limits import SEARCH_TIME_MS
from quarkparsec.jsonrpc.method import Cost
from quarkparsec.jsonrpc.searches import history
from quarkparsec.shard.queries.shard import Shard
from tests.jsonrpc.accounts import ALICE, CREATED, TOKEN, hash_of, sign, text
from tests.jsonrpc.history import CREATION, REVERTED
from tests.jsonrpc.stub import Did

BEFORE, AFTER = "ots_searchTransactionsBefore", "ots_searchTransactionsAfter"
STRANGER = "0x" + "55" * 20


def outline(page: dict[str, Any]) -> tuple[list[int], bool, bool]:
    return [int(sent["nonce"], 16) for sent in page["txs"]], page["firstPage"], page["lastPage"]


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
    door, method: str, block: int, size: int, expected: object
) -> None:
    assert outline(door.request(method, ALICE.address, block, size)) == expected


def test_a_page_agrees_with_the_other_methods_but_has_less(door) -> None:
    page = door.request(BEFORE, ALICE.address, 0, 25)
    for sent, receipt in zip(page["txs"], page["receipts"], strict=True):
        whole = door.request("eth_getTransactionByHash", sent["hash"])
        assert sent == whole | {"input": whole["input"][:10]}
        whole = door.request("eth_getTransactionReceipt", sent["hash"])
        whole.pop("revertReason", None)
        assert receipt == whole | {
            "logs": [],
            "logsBloom": None,
            "timestamp": sent["blockTimestamp"],
        }


def seal_calls(stub, count, *, is_old_release=False):
    """Blocks in which a contract calls the stranger."""
    stub.is_old_release = is_old_release
    for _ in range(count):
        nonce = 3 + len(stub.roots)
        stub.seal({nonce % 4: [Did(sign(nonce=nonce), 30_000, callees=(b"\x55" * 20,))]})


def test_creations_and_internal_calls_are_found_without_a_trace(door, chain) -> None:
    traces = chain.spy("traces")
    assert outline(door.request(BEFORE, text(CREATED), 0, 25)) == ([1], True, True)
    page = door.request(BEFORE, text(TOKEN), 0, 25)
    assert (outline(page), page["internalCalls"]) == (([5, 3, 2], True, True), True)
    assert not traces.called


@pytest.mark.slow
@pytest.mark.parametrize("search_ms", [0, 1])
@pytest.mark.parametrize("size", [1, 3, 50])
def test_the_pages_of_all_shards_are_merged(stub_door, stub, size, search_ms) -> None:
    seal_calls(stub, 20)
    stub.search_ms = search_ms
    for method, step, end in ((BEFORE, 1, "lastPage"), (AFTER, -1, "firstPage")):
        pages = [stub_door.request(method, STRANGER, 0, size)]
        while not pages[-1][end]:
            assert len(pages[-1]["txs"]) == size
            number = int(pages[-1]["txs"][::step][-1]["blockNumber"], 16)
            pages.append(stub_door.request(method, STRANGER, number, size))
        assert [nonce for page in pages[::step] for nonce in outline(page)[0]] == [
            *range(25, 5, -1)
        ]


def test_blocks_of_an_earlier_release_are_traced(stub_door, stub) -> None:
    seal_calls(stub, 2, is_old_release=True)
    stub.trace = True
    page = stub_door.request(BEFORE, STRANGER, 0, 25)
    assert (outline(page), page["internalCalls"]) == (([7, 6], True, True), True)


@pytest.mark.parametrize("obstacle", ["too many", "no state", "a timeout"])
def test_a_page_says_if_it_covers_a_block_that_was_not_traced(
    stub_door, stub, monkeypatch, obstacle
):
    seal_calls(stub, 1)
    seal_calls(stub, 1, is_old_release=True)
    seal_calls(stub, 1)
    if obstacle == "too many":
        monkeypatch.setattr(history, "SEARCH_TRACES_MAX", 0)
    elif obstacle == "no state":
        stub.oldest_state = 4
    else:
        monkeypatch.setattr(stub, "traces", AsyncMock(side_effect=Rejected("execution timeout")))
    pages = [stub_door.request(BEFORE, STRANGER, 0, size) for size in (1, 25)]
    assert [(outline(page)[0], page["internalCalls"]) for page in pages] == [
        ([8], True),
        ([8, 6], False),
    ]


def test_a_page_is_shorter_when_the_time_is_over(stub_door, stub) -> None:
    seal_calls(stub, 20)
    stub.search_ms = SEARCH_TIME_MS + 1
    assert outline(stub_door.request(BEFORE, STRANGER, 0, 25)) == ([25], True, False)


def test_a_search_that_gives_up_says_where_to_continue(stub_door, stub) -> None:
    stub.search_ms = SEARCH_TIME_MS + 1
    words = "no transaction found yet, continue from block 2"
    assert stub_door.refusal(BEFORE, STRANGER, 0, 25) == {"code": -32005, "message": words}


def test_the_client_pays_for_each_block_and_trace(stub_door, stub) -> None:
    seal_calls(stub, 2, is_old_release=True)
    stub.trace = True
    stub_door.budget = Cost.SEARCH + 2 * (Cost.BLOCK + Cost.TRACE) - 1
    assert stub_door.refusal(BEFORE, STRANGER, 0, 25)["message"] == "too many requests"


def test_a_nonce_is_unknown_if_it_is_unused_and_an_error_if_it_is_too_old(door, monkeypatch):
    method = "ots_getTransactionBySenderAndNonce"
    monkeypatch.setattr(Shard, "oldest_state", lambda _: 1)
    assert door.request(method, ALICE.address, 4) == hash_of(REVERTED)
    assert door.request(method, ALICE.address, 6) is None
    assert "pruned history" in door.refusal(method, ALICE.address, 0)["message"]


def test_only_a_contract_that_a_transaction_has_made_has_a_creator(door) -> None:
    creation = {"hash": hash_of(CREATION), "creator": ALICE.address.lower()}
    assert door.request("ots_getContractCreator", text(CREATED)) == creation
    assert door.request("ots_getContractCreator", ALICE.address) is None
    assert door.request("ots_getContractCreator", "0x" + TOKEN.hex()) is None


@pytest.mark.parametrize("method", [BEFORE, AFTER])
def test_a_block_that_is_pruned_during_a_search_is_passed_over(
    stub_door, stub, monkeypatch: pytest.MonkeyPatch, method: str
) -> None:
    read = stub.root_blocks

    async def read_after_pruning(epochs: list[Any]) -> object:
        stub.first_kept = 2
        return await read(epochs)

    monkeypatch.setattr(stub, "root_blocks", read_after_pruning)
    assert outline(stub_door.request(method, ALICE.address, 0, 25)) == ([5, 4, 3], True, True)
