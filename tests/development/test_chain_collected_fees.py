"""A development chain collects the base fee as a cluster does, and its calls and traces show that."""

import json

import pytest

from cluster.configuration.genesis_file import DEVNET
from tests.development.audited import audited_chain

COINBASE, PAYEE = "0x" + "c0" * 20, "0x" + "b1" * 20
FEES = {"maxFeePerGas": hex(10**11), "maxPriorityFeePerGas": "0x0"}


@pytest.fixture
def chain(tmp_path):
    fields = json.loads(DEVNET.read_bytes()) | {"coinbase": COINBASE, "collect_base_fee": True}
    (path := tmp_path / "chain.json").write_text(json.dumps(fields))
    with audited_chain(4, path) as chain:
        yield chain
        assert not chain.findings()


def balance(chain):
    return int(chain.request("eth_getBalance", COINBASE, "latest"), 16)


def payment(chain, sender=0):
    return {"from": chain.accounts[sender].address, "to": PAYEE, "value": "0x1", **FEES}


def fee_of(chain, sent):
    receipt = chain.request("eth_getTransactionReceipt", sent)
    return int(receipt["gasUsed"], 16) * int(receipt["effectiveGasPrice"], 16)


def test_the_differences_of_a_block_pay_the_coinbase_one_by_one(chain):
    chain.request("eth_sendTransaction", payment(chain))
    running = balance(chain)
    chain.request("evm_setAutomine", False)
    for sender in range(5):
        chain.request("eth_sendTransaction", payment(chain, sender))
    chain.request("evm_mine")
    replays = chain.request("trace_replayBlockTransactions", "latest", ["stateDiff"])
    assert len(replays) == 5
    tracer = {"tracer": "prestateTracer", "tracerConfig": {"diffMode": True}}
    for replay in replays:
        sent = replay["transactionHash"]
        due = hex(running), hex(running := running + fee_of(chain, sent))
        change = replay["stateDiff"][COINBASE]["balance"]["*"]
        alone = chain.request("debug_traceTransaction", sent, tracer)
        assert (change["from"], change["to"]) == due
        assert tuple(alone[side][COINBASE]["balance"] for side in ("pre", "post")) == due
    assert balance(chain) == running


def test_a_simulation_on_block_0_pays_the_coinbase_after_each_call(chain):
    block = {
        "blockOverrides": {"baseFeePerGas": "0x7"},
        "stateOverrides": {
            PAYEE: {"code": "0x41315f5260205ff3"}
        },  # returns the coinbase's balance
        "calls": [payment(chain)] * 2,
    }
    (simulated,) = chain.request("eth_simulateV1", {"blockStateCalls": [block]}, "0x0")
    first, second = simulated["calls"]
    assert int(second["returnData"], 16) == 7 * int(first["gasUsed"], 16)
