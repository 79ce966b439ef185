"""One block's logs can always be read, and any other refusal names the longest range that works."""

import random

import pytest

from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.limits import SEARCH_TIME_MS
from quarkparsec.jsonrpc.searches import logs
from quarkparsec.operator_limits import Limits
from tests.jsonrpc.accounts import TOKENS, sign, sign_call, words
from tests.jsonrpc.door import Door
from tests.jsonrpc.stub import Did, StubNode, transfer_log

RAW = sign()


def seal(stub, counts):
    """A block with so many logs in each shard."""
    done = {shard: [Did(RAW, logs=(transfer_log(),) * count)] for shard, count in counts.items()}
    return stub.seal(done)


def between(first, last):
    return {"fromBlock": hex(first), "toBlock": hex(last)}


def test_a_block_with_more_logs_than_the_limits_is_read(door, chain):
    chain.limit(log_count=10, log_bytes=5_000)
    block = chain.mine(
        sign_call(6, TOKENS[1], words(7) * 300), sign_call(7, TOKENS[2], words(7) * 11)
    )
    assert len(door.request("eth_getLogs", {})) == 311
    assert len(door.request("eth_getLogs", {"blockHash": "0x" + block.hash.hex()})) == 311


def test_a_refusal_names_its_option_and_a_range_as_indexers_read_it(door, chain):
    chain.limit(log_count=10)
    chain.mine(sign_call(6, TOKENS[1], words(7) * 5))
    chain.mine(sign_call(7, TOKENS[2], words(7)))
    assert door.refusal("eth_getLogs", {"fromBlock": "0x0"}) == {
        "code": -32005,
        "message": "query returned more than 10 results; the node's --rpc.logcap is 10. "
        "Try with this block range [0x0, 0x3].",
        "data": {"from": "0x0", "to": "0x3", "limit": 10},
    }


def test_the_size_of_the_results_is_limited(door, chain):
    chain.limit(log_bytes=2_000)
    assert door.refusal("eth_getLogs", {"fromBlock": "0x0"})["message"] == (
        "response size should not greater than 2000 bytes; the node's --rpc.logsizecap is 2KB. "
        "Try with this block range [0x0, 0x1]."
    )


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(10))
def test_whoever_follows_the_named_ranges_gets_every_log_in_the_fewest_requests(seed, monkeypatch):
    monkeypatch.setattr(logs, "PAGE_LOGS_MIN", 1)
    dice, stub = random.Random(seed), StubNode()
    for _ in range(30):
        seal(stub, {shard_id: dice.choice((0, 1, 2, 9)) for shard_id in dice.sample(range(4), 2)})
    stub_door = Door(stub)
    everything = stub_door.request("eth_getLogs", between(0, 30))
    stub.limits, found, first = Limits(log_count=12), [], 0
    while sum(int(log["blockNumber"], 16) >= first for log in everything) > 12 and first < 30:
        last = int(stub_door.refusal("eth_getLogs", between(first, 30))["data"]["to"], 16)
        stub_door.refusal("eth_getLogs", between(first, last + 1))
        found += stub_door.request("eth_getLogs", between(first, last))
        first = last + 1
    assert found + stub_door.request("eth_getLogs", between(first, 30)) == everything


def test_a_search_that_takes_too_long_names_what_half_of_its_time_covered(stub_door, stub):
    for _ in range(20):
        seal(stub, {0: 1})
    stub.search_ms = SEARCH_TIME_MS // 8
    refusal = stub_door.refusal("eth_getLogs", between(3, 22))
    assert refusal["message"].startswith("the search takes more than 20 s. Try with")
    assert refusal["data"] == {"from": "0x3", "to": "0x6"}
    assert len(stub_door.request("eth_getLogs", between(3, 6))) == 4


@pytest.mark.slow
def test_one_block_is_read_however_long_that_takes(stub_door, stub):
    seal(stub, {0: 12_000})
    stub.search_ms = 2 * SEARCH_TIME_MS
    assert len(stub_door.request("eth_getLogs", {})) == 12_000


def test_a_search_ends_when_the_gateway_has_no_room_for_what_it_finds(door):
    door.room_bytes = 1_000
    with pytest.raises(Unavailable):
        door.request("eth_getLogs", {})
