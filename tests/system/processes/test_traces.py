"""The traces of a block fit together in the order of its transactions, as on one EVM."""

import contextlib
from collections import Counter
from itertools import product

import pytest

from quarkparsec.state.spreading import SPREAD_ADDRESS
from tests.runners.assembler import assemble, deploying
from tests.system.processes.json_rpc import JsonRpc
from tests.system.processes.operator import Operator
from tests.system.processes.running_cluster import RunningCluster
from tests.system.processes.wallet import somebody
from tests.system.processes.web3_wallets import ETHER, FEES

pytestmark = pytest.mark.processes

USERS = [somebody(f"payer {n}", n % 4) for n in range(6)]
CALLERS = [somebody(f"caller {n}", n) for n in range(4)]
NEW = somebody("new", 2).address
COUNTERS = [f"0x{0x200 + shard:040x}" for shard in (3, 0)]


def fill_block(cluster):
    """One block in which everybody pays everybody, and callers of all shards take turns at two contracts."""
    for account in (*USERS, *CALLERS):
        cluster.rpc("anvil_setBalance", account.address, hex(ETHER))
    for counter in COUNTERS:
        cluster.rpc("anvil_setCode", counter, "0x" + assemble("0 SLOAD 1 ADD 0 SSTORE").hex())
    cluster.rpc("evm_setAutomine", False)
    coinbase = cluster.web3().to_checksum_address(cluster.rpc("eth_coinbase"))
    payees = [*(each.address for each in USERS), NEW, coinbase, NEW]
    plan = [*product(CALLERS, COUNTERS), *product(USERS, payees)]
    nonces, chain_id = Counter(), cluster.web3().eth.chain_id
    for value, (sender, to) in enumerate(plan, 1):
        fields = {
            "to": bytes.fromhex(to[2:]),
            "value": value,
            "gas": 90_000,
            "nonce": nonces[sender.address],
        }
        signed = sender.sign_transaction({"chainId": chain_id, **fields, **FEES})
        cluster.rpc("eth_sendRawTransaction", signed.raw_transaction.to_0x_hex())
        nonces[sender.address] += 1
    cluster.rpc("evm_mine")
    block = cluster.rpc("eth_getBlockByNumber", "latest", True)
    assert len(block["transactions"]) >= len(USERS) * len(payees)
    return block


def expected_accounts(client, block):
    """The balance and the nonce of both parties before each transaction. The coinbase is paid after the last."""
    parent, state = hex(int(block["number"], 16) - 1), {}
    receipts = client.request("eth_getBlockReceipts", block["number"])
    for sent, receipt in zip(block["transactions"], receipts, strict=True):
        parties = sent["from"], sent["to"]
        for who in set(parties) - state.keys():
            asked = [
                (method, [who, parent]) for method in ("eth_getBalance", "eth_getTransactionCount")
            ]
            state[who] = [int(each, 16) for each in client.request_all(asked)]
        yield {who: tuple(state[who]) for who in parties if any(state[who]) or who in COUNTERS}
        fee = int(receipt["gasUsed"], 16) * int(receipt["effectiveGasPrice"], 16)
        state[sent["from"]][0] -= fee + int(sent["value"], 16)
        state[sent["from"]][1] += 1
        state[sent["to"]][0] += int(sent["value"], 16)


def check(client, block):
    hashes, options = (
        [each["hash"] for each in block["transactions"]],
        {"tracer": "prestateTracer"},
    )
    traces = client.request("debug_traceBlockByNumber", block["number"], options)
    assert [each["txHash"] for each in traces] == hashes
    found = [
        {
            who: (int(one["balance"], 16), one.get("nonce", 0))
            for who, one in each["result"].items()
        }
        for each in traces
    ]
    assert found == list(expected_accounts(client, block))
    for each in traces[::7]:
        assert client.request("debug_traceTransaction", each["txHash"], options) == each["result"]
    calls = client.request("trace_block", block["number"])
    assert [(each["transactionPosition"], each["transactionHash"]) for each in calls] == list(
        enumerate(hashes)
    )
    assert [client.request("trace_transaction", each)[0] for each in hashes[::7]] == calls[::7]
    replays = client.request("trace_replayBlockTransactions", block["number"], ["stateDiff"])
    for sent, replay, before in zip(block["transactions"], replays, found, strict=True):
        change = replay["stateDiff"][sent["to"]]["balance"]
        was = int(change["*"]["from"], 16) if "*" in change else None
        assert sent["to"] == block["miner"] or was == before.get(sent["to"], [None])[0]
    check_coinbase(client, block, replays)


def check_coinbase(client, block, replays):
    """Each difference begins where the one before has ended, and the last ends at the balance after the block."""
    miner, number = block["miner"], int(block["number"], 16)
    balance = client.request("eth_getBalance", miner, hex(number - 1))
    for replay in replays:
        change = replay["stateDiff"][miner]["balance"]
        change = change.get("*") or {"from": "0x0", "to": change["+"]}
        assert change["from"] == balance
        balance = change["to"]
    assert balance == client.request("eth_getBalance", miner, hex(number))


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with RunningCluster(tmp_path_factory.mktemp("traces") / "data", "--dev") as running:
        yield running


def test_each_transaction_finds_what_those_before_it_have_left(cluster) -> None:
    block, client = fill_block(cluster), JsonRpc(cluster.url)
    check(client, block)
    cluster.rpc("evm_setAutomine", True)
    Operator(cluster).reshard(8)
    Operator(cluster).wait_until_swept()
    check(client, block)


def test_a_contract_is_shown_with_its_code_although_only_its_balance_was_borrowed(cluster) -> None:
    far, code = f"0x{0x301:040x}", "0x" + assemble("0xc0de POP").hex()
    cluster.rpc("anvil_setCode", far, code)
    sent = cluster.rpc("eth_sendTransaction", {"data": "0x" + assemble(f"{far} BALANCE").hex()})
    trace = cluster.rpc("debug_traceTransaction", sent, {"tracer": "prestateTracer"})
    assert trace[far]["code"] == code


def test_a_spread_contract_is_shown_with_the_ether_that_it_had_at_that_place(cluster) -> None:
    """A call without value doesn't borrow the contract's account, so its block doesn't have the balance."""
    code = deploying(assemble("CALLER SLOAD 1 ADD CALLER SSTORE"))
    listed = [{"address": "0x" + SPREAD_ADDRESS.hex(), "storageKeys": []}]
    fields = {"data": "0x" + code.hex(), "value": "0x7", "accessList": listed}
    created = cluster.rpc("eth_sendTransaction", fields)
    contract = cluster.rpc("eth_getTransactionReceipt", created)["contractAddress"]
    senders, balance = cluster.rpc("eth_accounts")[:6], 7
    options = {"tracer": "prestateTracer", "tracerConfig": {"includeEmpty": True}}
    for values in ((0,), (0, 5, 0)):
        cluster.rpc("evm_setAutomine", False)
        for value, sender in product(values, senders):
            call = {"from": sender, "to": contract, "value": hex(value), "gas": hex(90_000)}
            cluster.rpc("eth_sendTransaction", call)
        cluster.rpc("evm_mine")
        cluster.rpc("evm_setAutomine", True)
        block = cluster.rpc("eth_getBlockByNumber", "latest", True)
        traces = cluster.rpc("debug_traceBlockByNumber", block["number"], options)
        assert len(traces) == len(values) * len(senders)
        for sent, trace in zip(block["transactions"], traces, strict=True):
            assert trace["result"].keys() == {sent["from"], contract}
            assert int(trace["result"][contract]["balance"], 16) == balance
            balance += int(sent["value"], 16)


def test_a_slot_whose_read_ran_out_of_gas_is_not_shown_as_zero(cluster) -> None:
    code = assemble("7 0 SSTORE") + assemble("0x5f54 0 MSTORE 2 30 RETURN")
    listed = [{"address": "0x" + SPREAD_ADDRESS.hex(), "storageKeys": []}]
    created = cluster.rpc("eth_sendTransaction", {"data": "0x" + code.hex(), "accessList": listed})
    contract, shown = cluster.rpc("eth_getTransactionReceipt", created)["contractAddress"], set()
    for sender in cluster.rpc("eth_accounts")[:6]:
        with contextlib.suppress(RuntimeError):  # a development chain reports the failure
            cluster.rpc(
                "eth_sendTransaction", {"from": sender, "to": contract, "gas": hex(22_000)}
            )
        (trace,) = cluster.rpc("debug_traceBlockByNumber", "latest", {"tracer": "prestateTracer"})
        assert sender in trace["result"]
        shown |= {int(word, 16) for word in trace["result"][contract].get("storage", {}).values()}
    assert shown <= {7}
