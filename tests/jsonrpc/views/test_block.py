"""Blocks in JSON."""

from quarkparsec.chain.block import BodyEntry, RootBlock, ShardSummary
from quarkparsec.chain.header import Header
from quarkparsec.jsonrpc.views.block import block_view
from quarkparsec.types import Recipient, ShardId, ShardKey, Wei
from tests.jsonrpc import execution_apis
from tests.jsonrpc.accounts import text
from tests.jsonrpc.history import HASHES


@execution_apis.needed
def test_a_recorded_block_looks_the_same_field_by_field_even_its_size() -> None:
    _, answer = execution_apis.conversation("eth_getBlockByNumber", "get-block-prague-fork")
    number = int(answer["result"]["number"], 16)
    header_bytes, raws = list(execution_apis.blocks())[number - 1]
    header = Header.decode(header_bytes)
    entries = tuple(BodyEntry(raw, Recipient(bytes(20)), ShardKey(0)) for raw in raws)
    summary = ShardSummary(ShardId(0), header_bytes, len(raws), 0, Wei(0), Wei(0), ())
    block = RootBlock(header, (summary,), (ShardId(0),), 1, Wei(0), Wei(0))
    view = block_view(block, entries, full=False)
    assert view == answer["result"]


def test_a_block_of_an_earlier_release_shows_its_transactions_in_shard_order(
    stub_door,
) -> None:
    transactions = stub_door.request("eth_getBlockByNumber", "0x1", True)["transactions"]
    assert [shown["hash"] for shown in transactions] == HASHES["0x1"]
    assert [shown["transactionIndex"] for shown in transactions] == ["0x0", "0x1", "0x2"]


def test_hashes_and_full_transactions_tell_of_the_same(door) -> None:
    hashes = door.request("eth_getBlockByNumber", "0x2", False)
    full = door.request("eth_getBlockByNumber", "0x2", True)
    assert hashes["transactions"] == [shown["hash"] for shown in full["transactions"]]
    assert hashes | {"transactions": None} == full | {"transactions": None}


def test_a_blocks_hash_is_the_root_blocks(door, chain) -> None:
    assert door.request("eth_getBlockByNumber", "0x2", False)["hash"] == text(
        chain.node.head().hash
    )
