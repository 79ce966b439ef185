"""Every view of a block has the order of execution, also if its shards take turns."""

from contextlib import closing
from itertools import accumulate

import orjson
import pytest
import rlp

from quarkparsec.chain.log import LogFilter
from quarkparsec.jsonrpc.pubsub.log_pages import find_pages
from tests.jsonrpc.accounts import ALICE, TOKENS, hash_of, sign_call, text, words
from tests.jsonrpc.chain import Chain

SHARDS = (3, 0, 3, 3, 1, 0, 3)
LOG_COUNTS = (2, 1, 0, 1, 3, 1, 1)
FIRST_LOGS = (0, *accumulate(LOG_COUNTS))


def sign_block(first_nonce: int) -> list[bytes]:
    """A call to the token of each of SHARDS. The amount in a log is the log's index."""
    return [
        sign_call(
            first_nonce + index, TOKENS[shard_id], words(*range(*FIRST_LOGS[index : index + 2]))
        )
        for index, shard_id in enumerate(SHARDS)
    ]


RAWS = sign_block(0)
HASHES = list(map(hash_of, RAWS))
INDEXES = list(map(hex, range(len(RAWS))))


@pytest.fixture(scope="module")
def shared_chain():
    """Block 1 has all transactions of the sender."""
    with closing(Chain(RAWS)) as chain:
        yield chain


@pytest.fixture(params=[None, 7], ids=["cluster", "key"])
def door(request, chain):
    return chain.door(request.param)


@pytest.fixture
def cumulative(door) -> list[int]:
    """The sums of the gas that the transactions have used."""
    receipts = [door.request("eth_getTransactionReceipt", wanted) for wanted in HASHES]
    return list(accumulate(int(receipt["gasUsed"], 16) for receipt in receipts))


def test_transactions_have_the_same_index_however_they_are_found(door) -> None:
    block = door.request("eth_getBlockByNumber", "0x1", True)
    listed = block["transactions"]
    assert [(shown["hash"], shown["transactionIndex"]) for shown in listed] == list(
        zip(HASHES, INDEXES, strict=True)
    )
    for index, shown, sent in zip(INDEXES, listed, RAWS, strict=True):
        assert door.request("eth_getTransactionByHash", shown["hash"]) == shown
        assert door.request("eth_getTransactionByBlockNumberAndIndex", "0x1", index) == shown
        assert door.request("eth_getTransactionByBlockHashAndIndex", block["hash"], index) == shown
        assert door.request("qp_getTransactionStatus", shown["hash"])["transactionIndex"] == index
        raw = door.request("eth_getRawTransactionByBlockNumberAndIndex", "0x1", index)
        assert raw == text(sent)
    assert door.request("eth_getTransactionByBlockNumberAndIndex", "0x1", hex(len(RAWS))) is None


def test_receipts_count_gas_and_logs_over_all_shards(door, cumulative) -> None:
    receipts = door.request("eth_getBlockReceipts", "0x1")
    assert receipts == [door.request("eth_getTransactionReceipt", wanted) for wanted in HASHES]
    assert [int(receipt["cumulativeGasUsed"], 16) for receipt in receipts] == cumulative
    logs = [log for receipt in receipts for log in receipt["logs"]]
    numbers = [(int(log["logIndex"], 16), int(log["data"], 16)) for log in logs]
    assert numbers == [(index, index) for index in range(sum(LOG_COUNTS))]


def test_searches_filters_and_subscriptions_have_the_logs_of_the_receipts(door, chain) -> None:
    logs = [
        log for receipt in door.request("eth_getBlockReceipts", "0x1") for log in receipt["logs"]
    ]
    assert door.request("eth_getLogs", {"fromBlock": "0x0"}) == logs
    everything = LogFilter(frozenset(), ())
    pages, _ = chain.run(find_pages(chain.node, chain.node.head(), [everything]))[everything]
    assert [orjson.loads(log) for page in pages for log in page.reports(everything)] == logs
    name = door.request("eth_newFilter", {})
    chain.mine(*sign_block(len(RAWS)))
    changes = door.request("eth_getFilterChanges", name)
    assert [(log["logIndex"], log["data"]) for log in changes] == [
        (log["logIndex"], log["data"]) for log in logs
    ]


def test_raw_blocks_and_receipts_have_that_order(door, cumulative) -> None:
    _, transactions, *_ = rlp.decode(bytes.fromhex(door.request("debug_getRawBlock", "0x1")[2:]))
    assert transactions == RAWS
    receipts = [
        rlp.decode(bytes.fromhex(receipt[4:]))
        for receipt in door.request("debug_getRawReceipts", "0x1")
    ]
    assert [int.from_bytes(receipt[1]) for receipt in receipts] == cumulative


def test_explorers_get_that_order(door, cumulative) -> None:
    page = door.request("ots_getBlockTransactions", 1, 0, 25)
    assert [shown["hash"] for shown in page["fullblock"]["transactions"]] == HASHES
    assert [int(receipt["cumulativeGasUsed"], 16) for receipt in page["receipts"]] == cumulative
    for method in ("ots_searchTransactionsBefore", "ots_searchTransactionsAfter"):
        found = door.request(method, ALICE.address, 0, 25)
        assert [shown["hash"] for shown in found["txs"]] == HASHES[::-1]
        assert [receipt["transactionIndex"] for receipt in found["receipts"]] == INDEXES[::-1]
