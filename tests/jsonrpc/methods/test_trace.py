"""trace_*: the calls of transactions, blocks and ranges."""

import orjson
import pytest

from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.limits import SEARCH_TIME_MS
from tests.jsonrpc.accounts import (
    ALICE,
    BOB,
    REFUSER,
    RELAY,
    TOKEN,
    computing,
    hash_of,
    sign,
    text,
    words,
)
from tests.jsonrpc.history import BLOCKS, DIRECT, HASHES, PAYMENT, RELAYED
from tests.jsonrpc.stub import Did

ANN, SENDER = "0x" + "a1" * 20, ALICE.address.lower()
FIRST = [(SENDER, text(BOB)), (SENDER, None), (SENDER, text(TOKEN))]
SECOND = [
    (SENDER, text(RELAY)),
    (text(RELAY), text(TOKEN)),
    (SENDER, text(REFUSER)),
    (SENDER, text(TOKEN)),
]
"""The callers and the targets of the calls in blocks 1 and 2."""
CALLS = [{"action": {"to": ANN}}] * 2
"""The stub's trace of every transaction."""


@pytest.fixture
def stub(stub):
    stub.trace = CALLS
    return stub


def parties(calls: list[dict]) -> list[tuple[str, str | None]]:
    return [(call["action"]["from"], call["action"].get("to")) for call in calls]


def test_the_calls_of_a_transaction_are_a_list(door) -> None:
    assert parties(door.request("trace_transaction", hash_of(RELAYED))) == SECOND[:2]
    assert door.request("trace_transaction", "0x" + "00" * 32) is None


def test_the_calls_of_a_block_are_one_list(door) -> None:
    assert parties(door.request("trace_block", "0x2")) == SECOND
    assert door.request("trace_block", "0x0") == []
    assert door.request("trace_block", "0x99") is None


def test_transactions_without_calls_leave_no_gaps_in_the_list(stub_door, stub) -> None:
    stub.trace = []
    assert stub_door.request("trace_block", "0x1") == []


def test_the_shards_choose_the_calls_and_the_gateway_counts_them(door) -> None:
    whole = door.request("trace_filter", {"fromBlock": "0x1", "toBlock": "0x2"})
    assert parties(whole) == FIRST + SECOND
    some = door.request("trace_filter", {"toAddress": [text(TOKEN)], "after": 1, "count": 2})
    assert some == [whole[4], whole[6]]


def test_a_search_ends_as_soon_as_its_client_has_no_room(door, chain) -> None:
    door.room_bytes, traces = 100, chain.spy("chosen_traces")
    with pytest.raises(Unavailable):
        door.request("trace_filter", {})
    assert traces.call_count == 1


def test_the_traces_of_all_blocks_count_together(door, chain) -> None:
    chain.limit(trace_bytes=len(orjson.dumps(door.request("trace_block", "0x2"))) + 100)
    assert [len(door.request("trace_block", number)) for number in BLOCKS] == [3, 4]
    assert door.refusal("trace_filter", {})["message"].startswith("the traces are larger than")


def test_a_search_ends_when_enough_is_found(door, chain) -> None:
    traces = chain.spy("chosen_traces")
    assert parties(door.request("trace_filter", {"count": 2})) == FIRST[:2]
    assert traces.call_count == 1


def test_a_search_pays_for_each_block_and_names_those_that_its_budget_covers(door) -> None:
    door.budget = 1_200
    assert door.refusal("trace_filter", {})["message"] == (
        "too many requests. Try with this block range [0x0, 0x1]."
    )


def test_a_search_may_cover_any_number_of_blocks(stub_door, stub) -> None:
    for _ in range(200):
        stub.seal({0: [Did(PAYMENT)]})
    assert stub_door.request("trace_filter", {}) == 206 * CALLS


def test_a_search_that_takes_too_long_names_a_range_that_works(stub_door, stub) -> None:
    for nonce in range(20):
        stub.seal({0: [Did(sign(nonce=100 + nonce))]})
    stub.search_ms = SEARCH_TIME_MS // 8
    works = stub_door.refusal("trace_filter", {"fromBlock": "0x3"})["data"]
    assert works == {"from": "0x3", "to": "0x5"}
    assert stub_door.request("trace_filter", {"fromBlock": "0x3", "toBlock": "0x5"}) == 3 * CALLS


@pytest.mark.parametrize(
    ("wanted", "calls", "traced"),
    [
        ({"toAddress": [text(TOKEN)]}, [FIRST[2], SECOND[1], SECOND[3]], 3),
        ({"fromAddress": [text(RELAY)], "toAddress": [text(BOB)]}, [], 0),
        (
            {"fromAddress": [text(RELAY)], "toAddress": [text(BOB)], "mode": "union"},
            [FIRST[0], SECOND[1]],
            2,
        ),
        ({"fromAddress": [ALICE.address]}, [*FIRST, SECOND[0], *SECOND[2:]], 6),
    ],
)
def test_only_the_transactions_of_the_accounts_are_traced(door, chain, wanted, calls, traced):
    traces = chain.spy("chosen_traces")
    assert parties(door.request("trace_filter", wanted)) == calls
    chosen = [positions for call in traces.call_args_list for positions in call.args[1].values()]
    assert sum(map(len, chosen)) == traced


def test_a_search_that_is_slow_for_untraced_blocks_says_that_this_will_pass(stub_door, stub):
    stub.is_old_release, stub.search_ms = True, SEARCH_TIME_MS // 8
    for nonce in range(20):
        stub.seal({0: [Did(sign(nonce=100 + nonce), 30_000)]})
    refusal = stub_door.refusal("trace_filter", {"toAddress": [ANN]})
    assert "until the index has traced" in refusal["message"]


def test_a_block_of_an_earlier_release_is_traced_whole_or_refused(stub_door, stub) -> None:
    stub.is_old_release = True
    stub.seal({0: [Did(sign(nonce=6)), Did(sign(nonce=7), 30_000)]})
    assert stub_door.request("trace_filter", {"toAddress": [ANN]}) == 2 * CALLS
    stub.oldest_state = 3
    assert stub_door.refusal("trace_filter", {"toAddress": [ANN]})["code"] == 4444


def parts_in(replay: dict) -> set[str]:
    return {part for part in ("trace", "stateDiff", "vmTrace") if replay[part]}


def test_a_replay_shows_the_parts_that_are_asked_for(door) -> None:
    replay = door.request("trace_replayTransaction", hash_of(DIRECT), ["stateDiff"])
    assert (replay["output"], parts_in(replay)) == (text(words(7)), {"stateDiff"})
    assert replay["stateDiff"][SENDER]["nonce"] == {"*": {"from": "0x5", "to": "0x6"}}
    replays = door.request("trace_replayBlockTransactions", "0x2", ["trace", "vmTrace"])
    assert [replay["transactionHash"] for replay in replays] == HASHES["0x2"]
    assert list(map(parts_in, replays)) == [{"trace", "vmTrace"}] * 3
    assert door.request("trace_replayTransaction", "0x" + "00" * 32, []) is None
    assert door.request("trace_replayBlockTransactions", "0x99", []) is None


@pytest.mark.parametrize("parts", [["traces"], "trace", [["trace"]], [None], {}])
def test_a_replay_refuses_other_parts(door, parts) -> None:
    refusal = door.refusal("trace_replayBlockTransactions", "0x1", parts)
    assert refusal["code"] == -32602
    assert "some of trace, stateDiff, vmTrace" in refusal["message"]


def test_a_call_is_replayed_with_the_parts_that_are_asked_for(door) -> None:
    replay = door.request("trace_call", computing("NUMBER"), ["vmTrace"], "0x1")
    assert (replay["output"], parts_in(replay)) == (text(words(1)), {"vmTrace"})
