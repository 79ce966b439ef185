"""Rollbacks and reorgs, and the removed logs that filters and subscriptions get."""

import json

import pytest
import requests

from cluster.configuration.genesis_file import DEVNET
from cluster.testing import start_chain
from quarkparsec.development import reorg
from quarkparsec.jsonrpc.pubsub import filter_positions
from tests.jsonrpc.methods.development.asking import (
    FIRST,
    SECOND,
    STRANGERS,
    balance,
    block,
    height,
    refusal,
    returned,
    send,
    time_of,
)
from tests.patience import PATIENCE_S, wait_for
from tests.system.processes.listener import listening
from tests.system.processes.web3_wallets import counter_code, word

LATER = 4_000_000_000
EMITTERS = STRANGERS[:2]


@pytest.fixture
def chain(chain):
    """Has two contracts in different shards that log their call's first word as a topic."""
    for each in EMITTERS:
        chain.request("anvil_setCode", each, "0x5f355f5fa1")
    return chain


def emission(topic, emitter=0, **fields):
    return {"to": EMITTERS[emitter], "data": "0x" + word(topic).hex(), **fields}


def emit(chain, topic, emitter=0):
    return send(chain, **emission(topic, emitter))["logs"][0]


def removed(*logs):
    return [each | {"removed": True} for each in logs]


def logs_since(chain, number):
    return chain.request("eth_getLogs", {"fromBlock": hex(number)})


def topics_in(chain, number):
    logs = chain.request("eth_getLogs", {"fromBlock": hex(number), "toBlock": hex(number)})
    return [int(each["topics"][0], 16) for each in logs]


def test_a_rollback_drops_blocks_and_keeps_the_changes_of_accounts_before_them(chain):
    kept = send(chain, to=STRANGERS[3], value="0x1")["blockHash"]
    chain.request("anvil_setBalance", STRANGERS[2], "0x5")
    dropped = send(chain, to=STRANGERS[3], value="0x1")
    chain.request("anvil_setBalance", STRANGERS[2], "0x6")
    assert chain.request("anvil_rollback", 0) is None
    assert balance(chain, STRANGERS[2]) == 6
    assert chain.request("anvil_rollback") is None
    assert block(chain)["hash"] == kept
    assert [balance(chain, each) for each in STRANGERS[2:]] == [5, 1]
    assert chain.request("eth_getTransactionByHash", dropped["transactionHash"]) is None
    assert chain.request("eth_getBlockByHash", dropped["blockHash"], False) is None


def test_a_rollback_forgets_later_snapshots_and_jumps_of_the_clock(chain):
    chain.request("evm_mine", LATER)
    chain.request("anvil_setBalance", STRANGERS[2], "0x5")
    earlier = chain.request("evm_snapshot")
    chain.request("evm_mine", LATER + 10**8)
    later = chain.request("evm_snapshot")
    chain.request("anvil_rollback", 1)
    chain.request("evm_mine")
    assert LATER < time_of(chain) < LATER + 10**8
    assert [chain.request("evm_revert", each) for each in (later, earlier)] == [False, True]
    assert balance(chain, STRANGERS[2]) == 5


@pytest.mark.parametrize("depth", [1, 2, 900, 999])
def test_a_rollback_can_end_in_a_gap(chain, depth):
    chain.request("anvil_mine", 1_000, 12)
    time = time_of(chain, hex(1_000 - depth))
    chain.request("anvil_rollback", depth)
    assert (height(chain), time_of(chain)) == (1_000 - depth, time)
    assert emit(chain, 1)["blockNumber"] == hex(1_001 - depth)


def test_a_rollback_ends_at_the_start_block_of_the_genesis_file(tmp_path):
    genesis = tmp_path / "genesis.json"
    genesis.write_text(json.dumps(json.loads(DEVNET.read_text()) | {"start_block": 502}))
    with start_chain(genesis=genesis) as chain:
        chain.request("evm_mine")
        assert "starts at block 502" in refusal(chain, "anvil_rollback", 2).message
        chain.request("anvil_rollback", 1)
        assert height(chain) == 502


def test_a_reorg_of_a_million_blocks_makes_a_gap(chain):
    chain.request("anvil_mine", 10**6)
    chain.request("anvil_reorg", 10**6, [[emission(1), 500_000]])
    assert (height(chain), topics_in(chain, 500_001)) == (10**6, [1])


def test_each_reorg_gives_other_blocks_even_if_their_times_and_contents_stay(chain):
    chain.request("evm_mine", LATER)
    chain.request("anvil_mine", 2)
    seen = []
    for _ in range(3):
        blocks = [block(chain, hex(each)) for each in (1, 2, 3)]
        assert [each["parentHash"] for each in blocks[1:]] == [each["hash"] for each in blocks[:2]]
        seen += [each["hash"] for each in blocks]
        assert chain.request("anvil_reorg", 2, []) is None
    assert (len(set(seen)), height(chain)) == (1 + 3 * 2, 3)


def test_new_blocks_have_the_given_transactions_in_the_given_order(chain):
    raw = chain.request("eth_signTransaction", emission(1))["raw"]
    for topic in (7, 8, 9):
        emit(chain, topic)
    dear = emission(3, 1, maxPriorityFeePerGas=hex(10**10), **{"from": SECOND})
    chain.request("anvil_reorg", 3, [[emission(4), 2], [raw, 0], [emission(2), 0], [dear, 0]])
    assert [topics_in(chain, each) for each in (1, 2, 3)] == [[1, 2, 3], [], [4]]


def test_a_reorg_takes_named_arguments_as_anvils_does(chain):
    emit(chain, 1)
    named = {"depth": 1, "tx_block_pairs": [[emission(2), 0]]}
    asked = {"jsonrpc": "2.0", "id": 1, "method": "anvil_reorg", "params": named}
    assert requests.post(chain.url, json=asked, timeout=PATIENCE_S).json()["result"] is None
    assert topics_in(chain, 1) == [2]


def test_a_reorg_can_create_a_contract_and_call_it(chain):
    creation = {"data": "0x" + counter_code().hex()}
    contract = send(chain, **creation)["contractAddress"]
    call = {"to": contract, "data": "0x" + word(42).hex()}
    chain.request("anvil_reorg", 1, [[creation, 0], [call, 0]])
    assert returned(chain, contract) == 42


def test_waiting_transactions_stay_out_of_a_reorg_and_keep_waiting(chain):
    emit(chain, 1)
    chain.request("evm_setAutomine", False)
    waiting = chain.request("eth_sendTransaction", emission(2, **{"from": SECOND}))
    chain.request("anvil_reorg", 1)
    assert block(chain)["transactions"] == []
    chain.request("evm_mine")
    assert block(chain)["transactions"] == [waiting]


@pytest.mark.parametrize(
    ("arguments", "code", "words"),
    [
        ([3], -32602, "the depth is 3, but the latest block is 2"),
        ([1, [[emission(1), 1]]], -32602, "is for block 1"),
        ([1, [emission(1)]], -32602, "a list of pairs"),
        ([1, [["0x02", 0]]], -32000, "rlp: expected a list"),
        ([1, [[emission(1, **{"from": STRANGERS[3]}), 0]]], -32000, "unknown account"),
        ([2, [[emission(1), 0], [emission(2, nonce="0x0"), 1]]], -32000, "nonce too low"),
        ([1, [[emission(1, nonce="0x9"), 0]]], -32000, "nonce too high"),
        ([1, [[emission(1, gas="0x1"), 0]]], -32000, "intrinsic gas too low"),
    ],
)
def test_a_refused_reorg_changes_nothing(chain, arguments, code, words):
    logs = [emit(chain, 1), emit(chain, 2)]
    head, filter_id = block(chain), chain.request("eth_newFilter", {})
    error = refusal(chain, "anvil_reorg", *arguments)
    assert (error.code, words in error.message) == (code, True), error.message
    assert (block(chain), logs_since(chain, 0)) == (head, logs)
    assert chain.request("eth_getFilterChanges", filter_id) == []
    assert chain.request("eth_getTransactionCount", FIRST, "latest") == "0x2"


def test_a_filter_gets_removed_logs_once_and_before_the_new_ones(chain):
    emit(chain, 1)
    queries = {}, {"address": EMITTERS[1]}, {"fromBlock": "0x3"}
    filters = [chain.request("eth_newFilter", each) for each in queries]

    def changes():
        return [chain.request("eth_getFilterChanges", each) for each in filters]

    chain.request("evm_mine")
    chain.request("anvil_reorg", 1, [[emission(2, 1), 0], [emission(3), 0], [emission(4, 1), 0]])
    emit(chain, 5)
    old = logs_since(chain, 2)
    assert changes() == [old, old[0:3:2], old[3:]]
    chain.request("anvil_reorg", 2, [[emission(6), 1]])
    new = logs_since(chain, 2)
    assert changes() == [removed(*old) + new, removed(*old[0:3:2]), removed(old[3]) + new]
    chain.request("anvil_rollback")
    assert changes() == [removed(*new), [], removed(*new)]
    assert changes() == [[], [], []]


def test_a_filter_gets_no_removed_logs_of_blocks_that_it_has_not_passed(chain):
    filter_id = chain.request("eth_newFilter", {})
    seen = emit(chain, 1)
    assert chain.request("eth_getFilterChanges", filter_id) == [seen]
    emit(chain, 2)
    chain.request("anvil_reorg", 2, [[emission(3), 0]])
    chain.request("anvil_rollback", 2)
    assert chain.request("eth_getFilterChanges", filter_id) == removed(seen)


def test_a_revert_removes_no_logs_because_the_next_test_would_see_them(chain):
    filter_id, snapshot = chain.request("eth_newFilter", {}), chain.request("evm_snapshot")
    emit(chain, 1)
    chain.request("eth_getFilterChanges", filter_id)
    chain.request("evm_revert", snapshot)
    new = emit(chain, 2)
    assert chain.request("eth_getFilterChanges", filter_id) == [new]


def test_a_filter_that_would_miss_removed_logs_is_gone(chain, monkeypatch):
    for module in (reorg, filter_positions):
        monkeypatch.setattr(module, "REMOVED_LOG_BYTES_MAX", 1_000)
    unaffected = chain.request("eth_newFilter", {})
    for topic in (1, 2, 3):
        emit(chain, topic)
    affected = chain.request("eth_newFilter", {})
    chain.request("anvil_rollback", 3)
    assert chain.request("eth_getFilterChanges", unaffected) == []
    assert refusal(chain, "eth_getFilterChanges", affected).message == "filter not found"


def test_subscribers_get_removed_logs_and_the_new_heads(chain):
    with listening(chain.url) as listener:
        heads, logs, others = listener.subscribe(
            ("eth_subscribe", ["newHeads"]),
            ("eth_subscribe", ["logs", {"address": EMITTERS[0]}]),
            ("eth_subscribe", ["logs", {"address": EMITTERS[1]}]),
        )
        old = [emit(chain, 1), emit(chain, 2, 1), emit(chain, 3)]
        wait_for(lambda: (len(logs), len(heads)) == (2, 3), "the old blocks weren't told")
        chain.request("anvil_reorg", 2, [[emission(4), 0]])
        new, hashes = logs_since(chain, 2), [block(chain, each)["hash"] for each in ("0x2", "0x3")]
        wait_for(lambda: (len(logs), len(heads)) == (4, 5), "the reorg wasn't told")
        chain.request("anvil_rollback", 2)
        wait_for(lambda: len(logs) == 5, "the rollback wasn't told")
    assert logs == [old[0], old[2], *removed(old[2]), *new, *removed(*new)]
    assert others == [old[1], *removed(old[1])]
    assert [each["hash"] for each in heads[3:]] == hashes
