"""Estimates, pending calls and simulations see the block that comes next, also where the rules change."""

import pytest

from tests.runners.assembler import assemble, deploying, returning
from tests.system.processes.operator import Operator
from tests.system.processes.wallet import rich
from tests.system.processes.web3_wallets import FEES, send

pytestmark = pytest.mark.processes

SEEN = {
    "number": "NUMBER",
    "baseFeePerGas": "BASEFEE",
    "mixHash": "PREVRANDAO",
    "miner": "COINBASE",
    "gasLimit": "GASLIMIT",
    "parentHash": "1 NUMBER SUB BLOCKHASH",
}
LOOKS = "0x" + assemble(" ".join(reversed(SEEN.values())) + f" {returning(len(SEEN))}").hex()
COINBASE = "0x" + "07" * 20


def values(block):
    return [int(block[name], 16) for name in SEEN]


def words(output):
    return [int(output[at : at + 64], 16) for at in range(2, len(output), 64)]


def pay(cluster):
    """Make one block."""
    return send(cluster.web3(), rich(), to=rich().address, **FEES)["blockNumber"]


def test_a_contract_that_works_once_a_block_gets_enough_gas(cluster) -> None:
    w3, code = cluster.web3(), deploying(assemble("NUMBER 0 SSTORE NUMBER 1 SSTORE"))
    contract = send(w3, rich(), data=code, **FEES)["contractAddress"]
    for _ in range(3):
        listed = w3.eth.create_access_list({"from": rich().address, "to": contract})
        receipt = send(w3, rich(), to=contract, **FEES)
        assert receipt["status"] == 1
        assert abs(listed["gasUsed"] - receipt["gasUsed"]) < 2_900


def test_pending_is_what_the_next_block_turns_out_to_be(cluster) -> None:
    call = {"from": rich().address, "data": LOOKS, "gas": "0x30000", "maxFeePerGas": hex(10**10)}
    for change in (None, {"gasLimit": 2**25, "coinbase": COINBASE}):
        if change:
            Operator(cluster).request("admin_changeRules", change)
        latest = cluster.web3().eth.block_number
        output = cluster.rpc("eth_call", call, "pending")
        traced = cluster.rpc("debug_traceCall", call, "pending", {"tracer": "callTracer"})
        pending = cluster.rpc("eth_getBlockByNumber", "pending", False)
        coinbase = cluster.rpc("eth_coinbase")
        made = cluster.rpc("eth_getBlockByNumber", hex(pay(cluster)), False)
        for seen in (words(output), words(traced["output"]), values(pending)):
            assert seen[0] > latest
            assert seen == values(cluster.rpc("eth_getBlockByNumber", hex(seen[0]), False))
        assert coinbase == made["miner"]
    assert (made["miner"], made["gasLimit"]) == (COINBASE, hex(4 * 2**25))


def test_simulated_blocks_have_the_rules_of_their_numbers(cluster) -> None:
    latest = cluster.rpc("eth_getBlockByNumber", hex(pay(cluster)), False)
    first = int(latest["number"], 16) + 250
    change = {"gasLimit": 2**26, "coinbase": "0x" + "08" * 20, "atBlock": first}
    Operator(cluster).request("admin_changeRules", change)
    planned = [{"blockOverrides": {"number": hex(first - 1)}}, {}, {}]
    blocks = cluster.rpc("eth_simulateV1", {"blockStateCalls": planned})[-3:]
    old, new = (latest["miner"], latest["gasLimit"]), (change["coinbase"], hex(4 * 2**26))
    assert [(each["miner"], each["gasLimit"]) for each in blocks] == [old, new, new]
