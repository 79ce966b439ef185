"""Every view of a block has the order of execution, also if its shards take turns."""

from __future__ import annotations

from itertools import accumulate

import orjson
import pytest
import rlp

from quarkparsec.chain.log import LogFilter
from quarkparsec.crypto.keccak import keccak
from quarkparsec.jsonrpc.pubsub.log_pages import find_pages
from tests.cluster.steady_loop import run_steadily
from tests.jsonrpc.cluster import ALICE, Did, Door, MemoryCluster, sign, transfer_log

SHARDS = (3, 0, 3, 3, 1, 0, 3)
LOG_COUNTS = (2, 1, 0, 1, 3, 1, 1)
FIRST_LOGS = (0, *accumulate(LOG_COUNTS))
DONE = [
    Did(sign(nonce=n), 30_000 + n, logs=tuple(map(transfer_log, range(*FIRST_LOGS[n : n + 2]))))
    for n in range(len(SHARDS))
]
"""The nonce of a transaction is its index, and the amount in a log is the log's."""
HASHES = ["0x" + keccak(each.raw).hex() for each in DONE]
INDEXES = [hex(n) for n in range(len(DONE))]
CUMULATIVE = list(accumulate(each.gas_used for each in DONE))


@pytest.fixture(params=[None, 7], ids=["cluster", "key"])
def door(request, cluster) -> Door:
    return Door(cluster, request.param)


@pytest.fixture
def cluster(cluster: MemoryCluster) -> MemoryCluster:
    """Block 1 has all transactions of the sender."""
    fresh = MemoryCluster()
    fresh.accounts = {who: one._replace(nonce=len(DONE)) for who, one in cluster.accounts.items()}
    fresh.seal_in_order(*zip(SHARDS, DONE, strict=True))
    return fresh


def test_transactions_have_the_same_index_however_they_are_found(door) -> None:
    block = door.request("eth_getBlockByNumber", "0x1", True)
    listed = block["transactions"]
    assert [(each["hash"], each["transactionIndex"]) for each in listed] == list(
        zip(HASHES, INDEXES, strict=True)
    )
    for index, each, done in zip(INDEXES, listed, DONE, strict=True):
        assert door.request("eth_getTransactionByHash", each["hash"]) == each
        assert door.request("eth_getTransactionByBlockNumberAndIndex", "0x1", index) == each
        assert door.request("eth_getTransactionByBlockHashAndIndex", block["hash"], index) == each
        assert door.request("qp_getTransactionStatus", each["hash"])["transactionIndex"] == index
        raw = door.request("eth_getRawTransactionByBlockNumberAndIndex", "0x1", index)
        assert raw == "0x" + done.raw.hex()
    assert door.request("eth_getTransactionByBlockNumberAndIndex", "0x1", hex(len(DONE))) is None


def test_receipts_count_gas_and_logs_over_all_shards(door) -> None:
    receipts = door.request("eth_getBlockReceipts", "0x1")
    assert receipts == [door.request("eth_getTransactionReceipt", each) for each in HASHES]
    assert [int(each["cumulativeGasUsed"], 16) for each in receipts] == CUMULATIVE
    logs = [log for each in receipts for log in each["logs"]]
    numbers = [(int(log["logIndex"], 16), int(log["data"], 16)) for log in logs]
    assert numbers == [(n, n) for n in range(sum(LOG_COUNTS))]


def test_searches_filters_and_subscriptions_have_the_logs_of_the_receipts(door, cluster) -> None:
    logs = [log for each in door.request("eth_getBlockReceipts", "0x1") for log in each["logs"]]
    assert door.request("eth_getLogs", {"fromBlock": "0x0"}) == logs
    everything = LogFilter(frozenset(), ())
    pages, _ = run_steadily(find_pages(cluster, cluster.head(), [everything]))[everything]
    assert [orjson.loads(log) for page in pages for log in page.reports(everything)] == logs
    name = door.request("eth_newFilter", {})
    later = [each._replace(raw=sign(nonce=10 + n)) for n, each in enumerate(DONE)]
    cluster.seal_in_order(*zip(SHARDS, later, strict=True))
    changes = door.request("eth_getFilterChanges", name)
    assert [(log["logIndex"], log["data"]) for log in changes] == [
        (log["logIndex"], log["data"]) for log in logs
    ]


def test_raw_blocks_and_receipts_have_that_order(door) -> None:
    _, transactions, *_ = rlp.decode(bytes.fromhex(door.request("debug_getRawBlock", "0x1")[2:]))
    assert transactions == [each.raw for each in DONE]
    receipts = [
        rlp.decode(bytes.fromhex(each[4:])) for each in door.request("debug_getRawReceipts", "0x1")
    ]
    assert [int.from_bytes(each[1]) for each in receipts] == CUMULATIVE


def test_explorers_get_that_order(door) -> None:
    page = door.request("ots_getBlockTransactions", 1, 0, 25)
    assert [each["hash"] for each in page["fullblock"]["transactions"]] == HASHES
    assert [int(each["cumulativeGasUsed"], 16) for each in page["receipts"]] == CUMULATIVE
    for method in ("ots_searchTransactionsBefore", "ots_searchTransactionsAfter"):
        found = door.request(method, ALICE.address, 0, 25)
        assert [each["hash"] for each in found["txs"]] == HASHES[::-1]
        assert [each["transactionIndex"] for each in found["receipts"]] == INDEXES[::-1]
