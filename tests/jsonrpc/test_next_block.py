"""The tag `pending` names the next block."""

import pytest

from quarkparsec.chain.rules import RuleChange
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT
from tests.jsonrpc.accounts import CREATED, computing, text, words
from tests.jsonrpc.door import Door
from tests.jsonrpc.history import CREATED_CODE
from tests.jsonrpc.stub import StubNode

EMPTY = "0x" + EMPTY_TRIE_ROOT.hex()


def test_the_pending_block_follows_the_latest_one_under_its_own_rules(stub_door, stub) -> None:
    stub.seal_true(RuleChange(4, gas_limit=2**25, coinbase=b"\x07" * 20))
    latest, pending = (
        stub_door.request("eth_getBlockByNumber", tag, True) for tag in ("latest", "pending")
    )
    expected = {
        "number": "0x4",
        "parentHash": latest["hash"],
        "timestamp": hex(int(latest["timestamp"], 16) + 1),
        "baseFeePerGas": stub_door.request("eth_baseFee"),
        "gasLimit": hex(4 * 2**25),
        "gasUsed": "0x0",
        "miner": "0x" + "07" * 20,
        "transactions": [],
        "transactionsRoot": EMPTY,
        "receiptsRoot": EMPTY,
    }
    assert pending == pending | expected
    assert pending.keys() == latest.keys()
    assert stub_door.request("eth_coinbase") == pending["miner"]
    assert stub_door.request("eth_getBlockByNumber", "0x4", False) is None
    assert stub_door.request("eth_getBlockByHash", pending["hash"], False) is None


def test_only_a_new_chain_is_sure_to_go_on_with_a_true_block(stub_door) -> None:
    assert stub_door.request("qp_getRules", "pending")["trueBlocks"] is False
    assert Door(StubNode()).request("qp_getRules", "pending")["trueBlocks"] is True


@pytest.mark.parametrize(
    ("method", "more", "expected"),
    [
        ("eth_getBlockTransactionCountByNumber", (), "0x0"),
        ("eth_getUncleCountByBlockNumber", (), "0x0"),
        ("eth_getBlockReceipts", (), []),
        ("debug_getRawReceipts", (), []),
        ("eth_getTransactionByBlockNumberAndIndex", ("0x0",), None),
        ("eth_getRawTransactionByBlockNumberAndIndex", ("0x0",), None),
        ("debug_traceBlockByNumber", (), []),
        ("trace_block", (), []),
        ("trace_replayBlockTransactions", (["trace"],), []),
    ],
)
def test_the_pending_block_is_empty_for_every_method(door, method, more, expected) -> None:
    assert door.request(method, "pending", *more) == expected


@pytest.mark.parametrize("method", ["eth_call", "debug_traceCall"])
@pytest.mark.parametrize("key", [None, 5])
def test_a_pending_call_runs_in_the_next_block_on_the_latest_state(chain, method, key) -> None:
    call = computing(f"NUMBER {text(CREATED)} EXTCODESIZE 100 MUL ADD")
    for tag, number in (("pending", 3), ("latest", 2)):
        answer = chain.door(key).request(method, call, tag)
        output = answer if method == "eth_call" else answer["returnValue"]
        assert output == text(words(100 * len(CREATED_CODE) + number))
