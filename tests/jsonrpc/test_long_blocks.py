"""A streamed block, its receipts and its logs are the same as whole ones, and come in small pieces."""

from collections.abc import Iterator
from contextlib import closing
from typing import Any

import pytest

from quarkparsec.errors import InvalidInput, Unavailable
from quarkparsec.jsonrpc import long_blocks
from quarkparsec.jsonrpc.limits import STREAM_BYTES
from quarkparsec.jsonrpc.searches import logs
from quarkparsec.shard.queries.blocks import ReadBodySize
from tests.jsonrpc.accounts import TOKEN, TOKENS, hash_of, sign_call, text, words
from tests.jsonrpc.chain import Chain
from tests.jsonrpc.history import BLOCKS, busy_block

REQUESTS = [
    ("eth_getBlockByNumber", "latest", True),
    ("eth_getBlockByNumber", "latest", False),
    ("eth_getBlockReceipts", "latest"),
    ("debug_getRawBlock", "latest"),
    ("debug_getRawReceipts", "latest"),
    ("eth_getLogs", {}),
    ("eth_getLogs", {"address": text(TOKENS[-1])}),
    ("eth_getTransactionReceipt", hash_of(busy_block()[7])),
]


@pytest.fixture(scope="module")
def shared_chain() -> Iterator[Chain]:
    """The history, and then the busy block."""
    with closing(Chain(*BLOCKS.values(), busy_block())) as chain:
        yield chain


@pytest.fixture(autouse=True)
def no_block_is_kept(monkeypatch):
    """The tests change the limits between two requests for one block."""
    monkeypatch.setattr("quarkparsec.jsonrpc.methods.eth.blocks.SHARED_ANSWER_BYTES_MAX", -1)


def stream_everything(monkeypatch: pytest.MonkeyPatch) -> None:
    for module in long_blocks, logs:
        monkeypatch.setattr(module, "RPC_RESPONSE_BYTES_MAX", 0)
    monkeypatch.setattr(long_blocks, "PAGE_BYTES_MAX", 600)
    monkeypatch.setattr(long_blocks, "PIECE_LOGS_MAX", 4)


@pytest.mark.slow
@pytest.mark.parametrize("asked", REQUESTS, ids=str)
def test_a_stream_has_the_same_result(door, monkeypatch: pytest.MonkeyPatch, asked: Any) -> None:
    whole = door.request(*asked)
    assert whole
    assert not door.pieces
    stream_everything(monkeypatch)
    assert door.request(*asked) == whole
    assert len(door.pieces) > 10
    assert max(map(len, door.pieces)) < sum(map(len, door.pieces)) / 2
    assert not door.faults


def test_a_filter_streams_the_logs_of_a_long_block(
    chain, door, monkeypatch: pytest.MonkeyPatch
) -> None:
    filter_id = door.request("eth_newFilter", {})
    chain.mine(sign_call(6 + len(busy_block()), TOKEN, words(*range(9))))
    whole = door.request("eth_getLogs", {})
    stream_everything(monkeypatch)
    assert door.request("eth_getFilterChanges", filter_id) == whole
    assert door.pieces
    assert door.request("eth_getFilterChanges", filter_id) == []


def test_a_batch_with_streams_is_in_order_and_needs_room_for_one(
    door, monkeypatch: pytest.MonkeyPatch
) -> None:
    batch = [
        {"jsonrpc": "2.0", "id": number, "method": method, "params": params}
        for number, (method, *params) in enumerate([("eth_chainId",), *REQUESTS, ("nothing",)])
    ]
    whole = door.exchange(batch)
    stream_everything(monkeypatch)
    door.room_bytes = 2 * STREAM_BYTES - 1
    assert door.exchange(batch) == whole
    for message in batch, batch[1]:
        door.room_bytes = STREAM_BYTES - 1
        with pytest.raises(Unavailable):
            door.exchange(message)


def test_a_block_that_only_its_gas_makes_seem_long_is_not_streamed(
    chain, door, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(long_blocks, "RPC_RESPONSE_BYTES_MAX", 200_000)
    assert chain.node.head().header.gas_used // 4 > 200_000
    assert len(door.request("eth_getBlockReceipts", "latest")) == 32
    assert not door.pieces


def test_slaves_without_pages_still_give_a_whole_block(
    door, monkeypatch: pytest.MonkeyPatch
) -> None:
    def unknown(*_: object) -> int:
        raise InvalidInput("a malformed query")

    stream_everything(monkeypatch)
    monkeypatch.setattr(ReadBodySize, "handle", unknown)
    assert len(door.request("eth_getBlockReceipts", "latest")) == 32
    assert not door.pieces
