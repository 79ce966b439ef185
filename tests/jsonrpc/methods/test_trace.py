"""trace_*: the calls of transactions, blocks and ranges."""

from __future__ import annotations

import pytest

from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.limits import SEARCH_TIME_MS
from quarkparsec.operator_limits import Limits
from tests.jsonrpc.cluster import ALICE, BOB, TOKEN, Did, Door, MemoryCluster, sign

ANN, BEN = "0x" + "a1" * 20, "0x" + BOB.hex()
CALLS = [{"action": {"from": ANN, "to": BEN}}, {"action": {"from": BEN, "to": BEN}}]


@pytest.fixture(autouse=True)
def _calls(cluster: MemoryCluster) -> None:
    cluster.trace = CALLS


def test_the_calls_of_a_transaction_are_a_list(door: Door) -> None:
    wanted = door.request("eth_getBlockByNumber", "0x1", False)["transactions"][0]
    assert door.request("trace_transaction", wanted) == CALLS
    assert door.request("trace_transaction", "0x" + "00" * 32) is None


def test_the_calls_of_a_block_are_one_list(door: Door, cluster: MemoryCluster) -> None:
    assert door.request("trace_block", "0x1") == 3 * CALLS
    assert door.request("trace_block", "0x0") == []
    assert door.request("trace_block", "0x99") is None
    cluster.trace = []
    assert door.request("trace_block", "0x1") == []


def test_the_shards_choose_the_calls_and_the_gateway_counts_them(
    door: Door, cluster: MemoryCluster
) -> None:
    assert door.request("trace_filter", {"fromBlock": "0x1", "toBlock": "0x2"}) == 6 * CALLS
    assert (
        door.request("trace_filter", {"toAddress": [BEN], "after": 1, "count": 2}) == CALLS[::-1]
    )
    assert cluster.traced[-1].calls.recipients == {bytes.fromhex(BEN[2:])}


def test_a_search_ends_as_soon_as_its_client_has_no_room(
    door: Door, cluster: MemoryCluster
) -> None:
    door.room_bytes = 100
    with pytest.raises(Unavailable):
        door.request("trace_filter", {})
    assert len(cluster.traced) == 1


def test_the_traces_of_all_blocks_count_together(door: Door, cluster: MemoryCluster) -> None:
    cluster.limits = Limits(trace_bytes=800)
    assert door.request("trace_block", "0x1") == door.request("trace_block", "0x2")
    assert door.refusal("trace_filter", {})["message"].startswith("the traces are larger than")


def test_a_search_ends_when_enough_is_found(door: Door, cluster: MemoryCluster) -> None:
    assert door.request("trace_filter", {"count": 2}) == CALLS
    assert len(cluster.traced) == 1


def test_a_search_pays_for_each_block_and_names_those_that_its_budget_covers(door: Door) -> None:
    door.budget = 1_200
    assert door.refusal("trace_filter", {})["message"] == (
        "too many requests. Try with this block range [0x0, 0x1]."
    )


def test_a_search_may_cover_any_number_of_blocks(door: Door, cluster: MemoryCluster) -> None:
    for nonce in range(200):
        cluster.seal({0: [Did(sign(nonce=100 + nonce))]})
    assert door.request("trace_filter", {}) == 206 * CALLS


def test_a_search_that_takes_too_long_names_a_range_that_works(door, cluster) -> None:
    for nonce in range(20):
        cluster.seal({0: [Did(sign(nonce=100 + nonce))]})
    cluster.search_ms = SEARCH_TIME_MS // 8
    works = door.refusal("trace_filter", {"fromBlock": "0x3"})["data"]
    assert works == {"from": "0x3", "to": "0x5"}
    assert door.request("trace_filter", {"fromBlock": "0x3", "toBlock": "0x5"}) == 3 * CALLS


@pytest.mark.parametrize(
    ("wanted", "transactions"),
    [
        ({"toAddress": [ANN]}, 1),
        ({"fromAddress": [ANN], "toAddress": ["0x" + TOKEN.hex()]}, 0),
        ({"fromAddress": [ANN], "toAddress": ["0x" + TOKEN.hex()], "mode": "union"}, 2),
        ({"fromAddress": [ALICE.address]}, 8),
    ],
)
def test_only_the_transactions_of_the_accounts_are_traced(door, cluster, wanted, transactions):
    cluster.seal({0: [Did(sign(nonce=6)), Did(sign(nonce=7), callees=(b"\xa1" * 20,))]})
    assert door.request("trace_filter", wanted) == transactions * CALLS


def test_a_search_that_is_slow_for_untraced_blocks_says_that_this_will_pass(door, cluster):
    cluster.is_old_release, cluster.search_ms = True, SEARCH_TIME_MS // 8
    for nonce in range(20):
        cluster.seal({0: [Did(sign(nonce=100 + nonce), 30_000)]})
    refusal = door.refusal("trace_filter", {"toAddress": [ANN]})
    assert "until the index has traced" in refusal["message"]


def test_a_block_of_an_earlier_release_is_traced_whole_or_refused(door, cluster) -> None:
    cluster.is_old_release = True
    cluster.seal({0: [Did(sign(nonce=6)), Did(sign(nonce=7), 30_000)]})
    assert door.request("trace_filter", {"toAddress": [ANN]}) == 2 * CALLS
    cluster.oldest_state = 3
    assert door.refusal("trace_filter", {"toAddress": [ANN]})["code"] == 4444


def test_a_replay_shows_the_parts_that_are_asked_for(door, cluster) -> None:
    cluster.trace = {"output": "0x"}
    hashes = door.request("eth_getBlockByNumber", "0x1", False)["transactions"]
    assert door.request("trace_replayTransaction", hashes[1], ["stateDiff"]) == cluster.trace
    replays = door.request("trace_replayBlockTransactions", "0x1", ["trace", "vmTrace"])
    assert replays == [{"output": "0x", "transactionHash": each} for each in hashes]
    assert [each.parts for each in cluster.traced] == [{"stateDiff"}, {"trace", "vmTrace"}]
    assert door.request("trace_replayTransaction", "0x" + "00" * 32, []) is None
    assert door.request("trace_replayBlockTransactions", "0x99", []) is None


@pytest.mark.parametrize("parts", [["traces"], "trace", [["trace"]], [None], {}])
def test_a_replay_refuses_other_parts(door, parts) -> None:
    refusal = door.refusal("trace_replayBlockTransactions", "0x1", parts)
    assert refusal["code"] == -32602
    assert "some of trace, stateDiff, vmTrace" in refusal["message"]


def test_a_call_is_replayed_with_the_parts_that_are_asked_for(
    door: Door, cluster: MemoryCluster
) -> None:
    assert (
        door.request("trace_call", {"to": "0x" + "11" * 20}, ["vmTrace"], "0x1") == cluster.trace
    )
    assert (cluster.traced[-1].tracer, cluster.traced[-1].parts) == ("parityReplay", {"vmTrace"})
