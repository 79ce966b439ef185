"""Filters: each event is returned once, whatever happens between two polls."""

import pytest

from quarkparsec.jsonrpc.limits import FILTER_BLOCKS_MAX
from quarkparsec.jsonrpc.methods.eth import filters
from quarkparsec.limits import FILTER_IDLE_MS
from tests.jsonrpc import execution_apis
from tests.jsonrpc.accounts import TOKEN, hash_of, sign, sign_call, words
from tests.jsonrpc.history import NEXT_PAYMENT
from tests.jsonrpc.stub import Did, transfer_log

NOT_FOUND = {"code": -32000, "message": "filter not found"}


def mine_logs(chain, *amounts: int) -> None:
    """A block with Alice's next transaction. She has sent one in each block since the history."""
    chain.mine(sign_call(chain.node.head().number + 4, TOKEN, words(*amounts)))


def amounts(door, filter_id: str, method: str = "eth_getFilterChanges") -> list[int]:
    return [int(log["data"], 16) for log in door.request(method, filter_id)]


def test_a_block_filter_returns_each_new_block_once(door, chain) -> None:
    filter_id = door.request("eth_newBlockFilter")
    assert door.request("eth_getFilterChanges", filter_id) == []
    new = [chain.mine(), chain.mine()]
    found = door.request("eth_getFilterChanges", filter_id)
    assert found == ["0x" + block.hash.hex() for block in new]
    assert door.request("eth_getFilterChanges", filter_id) == []


def test_the_rarest_polls_keep_up_with_fifty_blocks_a_second() -> None:
    assert FILTER_BLOCKS_MAX > 50 * FILTER_IDLE_MS // 1_000


def test_a_long_pause_is_caught_up_in_parts(door, chain, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(filters, "FILTER_BLOCKS_MAX", 10)
    filter_id = door.request("eth_newBlockFilter")
    chain.mine(count=11)
    parts = [len(door.request("eth_getFilterChanges", filter_id)) for _ in range(3)]
    assert parts == [10, 1, 0]


def test_a_log_filter_returns_each_new_log_once(door, chain) -> None:
    ours = door.request("eth_newFilter", {"address": "0x" + TOKEN.hex()})
    others = door.request("eth_newFilter", {"address": "0x" + "99" * 20})
    mine_logs(chain, 6, 7)
    mine_logs(chain, 8)
    assert amounts(door, others) == []
    assert amounts(door, ours) == [6, 7, 8]
    assert amounts(door, ours) == []
    mine_logs(chain, 9)
    assert amounts(door, ours) == [9]


def test_all_logs_of_a_filter_are_those_of_its_range(door, chain) -> None:
    filter_id = door.request("eth_newFilter", {"fromBlock": "0x1", "toBlock": "0x4"})
    for amount in (6, 7, 8):
        mine_logs(chain, amount)
    assert amounts(door, filter_id, "eth_getFilterLogs") == [1, 2, 3, 4, 5, 6, 7]
    assert amounts(door, filter_id) == [6, 7]
    blocks = door.request("eth_newBlockFilter")
    assert door.refusal("eth_getFilterLogs", blocks) == NOT_FOUND


def test_a_poll_returns_as_many_blocks_as_fit_and_at_least_one(door, chain) -> None:
    chain.limit(log_count=2)
    filter_id = door.request("eth_newFilter", {})
    mine_logs(chain, 6)
    mine_logs(chain, 7)
    mine_logs(chain, 8, 9, 10)
    mine_logs(chain, 11)
    assert amounts(door, filter_id) == [6, 7]
    assert amounts(door, filter_id) == [8, 9, 10]
    assert amounts(door, filter_id) == [11]


@pytest.mark.parametrize("full", [False, True])
def test_a_transaction_filter_returns_what_the_pools_accept(door, chain, full: bool) -> None:
    filter_id = door.request("eth_newPendingTransactionFilter", full)
    raws = NEXT_PAYMENT, sign(nonce=7)
    chain.send(*raws)
    found = door.request("eth_getFilterChanges", filter_id)
    assert [shown["hash"] if full else shown for shown in found] == list(map(hash_of, raws))
    assert door.request("eth_getFilterChanges", filter_id) == []


def test_polls_at_the_same_time_share_the_events(door, chain) -> None:
    filter_id = door.request("eth_newBlockFilter")
    chain.mine()
    poll = {"jsonrpc": "2.0", "method": "eth_getFilterChanges", "params": [filter_id]}
    answers = door.exchange([{**poll, "id": index} for index in range(5)])
    assert sorted(len(answer["result"]) for answer in answers) == [0, 0, 0, 0, 1]


def test_a_filter_is_forgotten_when_it_is_uninstalled_or_not_polled(stub_door, stub) -> None:
    first, second = (
        stub_door.request("eth_newBlockFilter"),
        stub_door.request("eth_newBlockFilter"),
    )
    assert stub_door.request("eth_uninstallFilter", first) is True
    assert stub_door.request("eth_uninstallFilter", first) is False
    assert stub_door.refusal("eth_getFilterChanges", first) == NOT_FOUND
    stub.now_ms += FILTER_IDLE_MS
    assert stub_door.request("eth_getFilterChanges", second) == []
    stub.now_ms += FILTER_IDLE_MS + 1
    assert stub_door.refusal("eth_getFilterChanges", second) == NOT_FOUND


@execution_apis.needed
def test_the_answers_are_those_of_the_specification(door, chain) -> None:
    filter_id = door.request("eth_newFilter", {})
    mine_logs(chain, 6)
    assert execution_apis.complaint("eth_newFilter", filter_id) is None
    for method in ("eth_getFilterLogs", "eth_getFilterChanges"):
        logs = door.request(method, filter_id)
        assert logs
        assert execution_apis.complaint(method, logs) is None


@pytest.mark.parametrize("creation", [("eth_newBlockFilter",), ("eth_newFilter", {})])
def test_a_filter_whose_next_block_is_pruned_is_gone(stub_door, stub, creation):
    logging = {1: [Did(NEXT_PAYMENT, logs=(transfer_log(),))]}
    behind = stub_door.request(*creation)
    stub.seal(logging)
    in_time = stub_door.request(*creation)
    stub.first_kept = stub.seal(logging).number
    assert stub_door.refusal("eth_getFilterChanges", behind) == NOT_FOUND
    assert stub_door.request("eth_uninstallFilter", behind) is False
    assert len(stub_door.request("eth_getFilterChanges", in_time)) == 1


def test_a_filter_that_ends_before_it_begins_is_refused(door) -> None:
    error = door.refusal("eth_newFilter", {"fromBlock": "0x9", "toBlock": "0x8"})
    assert error == {"code": -32602, "message": "invalid block range params"}
    assert door.request("eth_newFilter", {"fromBlock": "0x9", "toBlock": "0x9"})


@pytest.mark.parametrize("query", [{"fromBlock": "0x3"}, {"fromBlock": "0x3", "toBlock": "0x3"}])
def test_a_filter_beyond_the_head_can_be_polled_but_not_searched_yet(
    door, chain, query: dict[str, str]
) -> None:
    filter_id = door.request("eth_newFilter", query)
    assert door.request("eth_getFilterChanges", filter_id) == []
    assert door.refusal("eth_getFilterLogs", filter_id) == door.refusal("eth_getLogs", query)
    assert door.refusal("eth_getFilterLogs", filter_id)["code"] == -32602
    mine_logs(chain, 8)
    assert amounts(door, filter_id, "eth_getFilterLogs") == [8]
