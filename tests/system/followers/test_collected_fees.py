"""A running chain begins to collect its base fee. Its supply, its traces and all its copies agree with that."""

import json

import pytest

from cluster.commands.auditing.command import main as audit
from cluster.commands.backups.backup import main as backup
from cluster.commands.operating.change_rules import main as change_rules
from tests.cluster.commands.backups.restoring import restored, run
from tests.conformance.blocks.load import Load
from tests.system.followers.clusters import (
    BOB,
    catch_up,
    cluster_in,
    devnet_with,
    follower_of,
    head_of,
    pay_at,
    succeeds,
)
from tests.system.processes.json_rpc import JsonRpc
from tests.system.processes.operator import Operator
from tests.system.processes.payers import ask
from tests.system.processes.wallet import rich, somebody

pytestmark = pytest.mark.processes

TREASURY = somebody("treasury", 3).address.lower()
BUSY_TRANSACTIONS = 120
"""Enough for blocks whose calls run by sums."""


def number_in(cluster, *request):
    return int(ask(JsonRpc(cluster.url), *request), 16)


def money_of(cluster):
    """The supply, and what the treasury has earned, after the latest block."""
    view = ask(JsonRpc(cluster.url), "qp_getCluster")
    balance = number_in(cluster, "eth_getBalance", TREASURY, view["epoch"])
    return int(view["supply"], 16), balance + int(view["feesPending"], 16)


def fee_of(receipt):
    return int(receipt["gasUsed"], 16) * int(receipt["effectiveGasPrice"], 16)


def check_traces(cluster, numbers, earned):
    """Check that each transaction of these blocks pays its whole fee to the treasury, which had `earned` before."""
    rpc = JsonRpc(cluster.url)
    for number in map(hex, numbers):
        receipts = ask(rpc, "eth_getBlockReceipts", number)
        replays = ask(rpc, "trace_replayBlockTransactions", number, ["stateDiff"])
        for receipt, replay in zip(receipts, replays, strict=True):
            due = {"from": hex(earned), "to": hex(earned := earned + fee_of(receipt))}
            assert replay["stateDiff"][TREASURY]["balance"] == {"*": due}
    return earned


def test_every_copy_of_a_chain_agrees_with_the_collected_fees(tmp_path):
    with cluster_in(tmp_path, "producer", *devnet_with(tmp_path, coinbase=TREASURY)) as producer:
        here, load, operator = (
            ("--data-dir", producer.data_dir),
            Load(producer.url, 0),
            Operator(producer),
        )
        load.set_up()
        said = run(change_rules, *here, "--collect-base-fee", "--yes")
        assert "are burned → go to the coinbase" in said
        first, (supply, earned) = head_of(producer) + 1, money_of(producer)
        pay_at(producer)
        _, said = operator.run_script("status")  # a new cluster's first report may lack processes
        assert "collection of the base fee" in " ".join(said.split())
        operator.request("admin_reshard", 4)
        load.send(BUSY_TRANSACTIONS)
        load.settle()
        operator.wait_until_swept()
        with follower_of(producer, tmp_path, "--sync", "snap") as joined:
            pay_at(producer)
            catch_up(joined, producer)
            earned = check_traces(producer, range(first, head_of(producer) + 1), earned)
            assert money_of(joined) == money_of(producer) == (supply, earned)
        run(backup, *here, tmp_path / "backup")
        succeeds(producer, "export-genesis", "--output", str(tmp_path / "export.json"))
        assert json.loads((tmp_path / "export.json").read_text())["collect_base_fee"] is True
    with restored(tmp_path / "backup", tmp_path / "restored") as again:
        Operator(again).request("admin_resume")
        assert money_of(again) == (supply, earned)
        run(audit, "--data-dir", again.data_dir, "--all")


def test_a_development_chain_and_its_simulations_collect_between_two_scheduled_changes(tmp_path):
    with cluster_in(tmp_path, "chain", "--dev") as chain:
        operator, start = Operator(chain), head_of(chain) + 5
        for block, collects in ((start, True), (start + 2, False)):
            change = {"coinbase": TREASURY, "collectBaseFee": collects, "atBlock": hex(block)}
            operator.request("admin_changeRules", change)
        call = {
            "from": rich().address,
            "to": BOB,
            "maxFeePerGas": hex(10**11),
            "maxPriorityFeePerGas": "0x0",
        }
        planned = {
            "blockOverrides": {"baseFeePerGas": "0x7"},
            "stateOverrides": {
                BOB: {"code": "0x41315f5260205ff3"}
            },  # returns the coinbase's balance
            "calls": [call],
        }
        numbers, simulated, real = range(head_of(chain) + 1, start + 4), 0, 0
        blocks = chain.rpc(
            "eth_simulateV1", {"blockStateCalls": [planned] * len(numbers)}, "latest"
        )
        for number, block in zip(numbers, blocks, strict=True):
            collects = start <= number < start + 2
            assert int(block["calls"][0]["returnData"], 16) == simulated
            simulated += 7 * int(block["gasUsed"], 16) * collects
            receipt = chain.rpc(
                "eth_getTransactionReceipt", chain.rpc("eth_sendTransaction", call)
            )
            real += fee_of(receipt) * collects
            assert number_in(chain, "eth_getBalance", TREASURY, hex(number)) == real
        assert min(simulated, real) > 0
