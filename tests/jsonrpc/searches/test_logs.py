"""One block's logs can always be read, and any other refusal names the longest range that works."""

import random

import pytest

from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.limits import SEARCH_TIME_MS
from quarkparsec.jsonrpc.searches import logs
from quarkparsec.operator_limits import Limits
from tests.jsonrpc.cluster import Did, Door, MemoryCluster, sign, transfer_log

RAW = sign()


def seal(cluster, counts):
    """A block with so many logs in each shard."""
    done = {shard: [Did(RAW, logs=(transfer_log(),) * count)] for shard, count in counts.items()}
    return cluster.seal(done)


def between(first, last):
    return {"fromBlock": hex(first), "toBlock": hex(last)}


def test_a_block_with_more_logs_than_the_limits_is_read(door, cluster):
    cluster.limits = Limits(log_count=10, log_bytes=5_000)
    block = seal(cluster, {1: 300, 2: 11})
    assert len(door.request("eth_getLogs", {})) == 311
    assert len(door.request("eth_getLogs", {"blockHash": "0x" + block.hash.hex()})) == 311


def test_a_refusal_names_its_option_and_a_range_as_indexers_read_it(door, cluster):
    cluster.limits = Limits(log_count=10)
    seal(cluster, {1: 5})
    seal(cluster, {2: 1})
    assert door.refusal("eth_getLogs", {"fromBlock": "0x0"}) == {
        "code": -32005,
        "message": "query returned more than 10 results; the node's --rpc.logcap is 10. "
        "Try with this block range [0x0, 0x3].",
        "data": {"from": "0x0", "to": "0x3", "limit": 10},
    }


def test_the_size_of_the_results_is_limited(door, cluster):
    cluster.limits = Limits(log_bytes=2_000)
    assert door.refusal("eth_getLogs", {"fromBlock": "0x0"})["message"] == (
        "response size should not greater than 2000 bytes; the node's --rpc.logsizecap is 2KB. "
        "Try with this block range [0x0, 0x1]."
    )


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(10))
def test_whoever_follows_the_named_ranges_gets_every_log_in_the_fewest_requests(seed, monkeypatch):
    monkeypatch.setattr(logs, "PAGE_LOGS_MIN", 1)
    dice, cluster = random.Random(seed), MemoryCluster()
    for _ in range(30):
        seal(cluster, {each: dice.choice((0, 1, 2, 9)) for each in dice.sample(range(4), 2)})
    door = Door(cluster)
    everything = door.request("eth_getLogs", between(0, 30))
    cluster.limits, found, first = Limits(log_count=12), [], 0
    while sum(int(each["blockNumber"], 16) >= first for each in everything) > 12 and first < 30:
        last = int(door.refusal("eth_getLogs", between(first, 30))["data"]["to"], 16)
        door.refusal("eth_getLogs", between(first, last + 1))
        found += door.request("eth_getLogs", between(first, last))
        first = last + 1
    assert found + door.request("eth_getLogs", between(first, 30)) == everything


def test_a_search_that_takes_too_long_names_what_half_of_its_time_covered(door, cluster):
    for _ in range(20):
        seal(cluster, {0: 1})
    cluster.search_ms = SEARCH_TIME_MS // 8
    refusal = door.refusal("eth_getLogs", between(3, 22))
    assert refusal["message"].startswith("the search takes more than 20 s. Try with")
    assert refusal["data"] == {"from": "0x3", "to": "0x6"}
    assert len(door.request("eth_getLogs", between(3, 6))) == 4


@pytest.mark.slow
def test_one_block_is_read_however_long_that_takes(door, cluster):
    seal(cluster, {0: 12_000})
    cluster.search_ms = 2 * SEARCH_TIME_MS
    assert len(door.request("eth_getLogs", {})) == 12_000


def test_a_search_ends_when_the_gateway_has_no_room_for_what_it_finds(door):
    door.room_bytes = 1_000
    with pytest.raises(Unavailable):
        door.request("eth_getLogs", {})
