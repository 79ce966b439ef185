"""A migrated chain can be operated like any other, and with the command lines of the old release."""

import json
import shutil
import subprocess
import sys
from contextlib import ExitStack
from itertools import product

import pytest
from eth_abi import decode

from tests.patience import wait_for
from tests.releases.counters import FIRST_BLOCK, USERS, count_everywhere, data_of
from tests.releases.old_answers import MUST_DIFFER, differing, holds, pay, script
from tests.releases.stored import MULTICALL, recorded, unpack
from tests.system.processes.running_cluster import ROOT, RunningCluster

pytestmark = pytest.mark.processes


def wait_until_well(data_dir):
    script("confirm-clock", "--data-dir", data_dir, "--yes")  # the stored chain may be very old
    status = [sys.executable, "scripts/status.py", "--data-dir", data_dir]
    wait_for(
        lambda: subprocess.run(status, cwd=ROOT, capture_output=True).returncode == 0,
        "the status didn't become good",
    )


def test_a_chain_of_a_release_is_split_repaired_restored_and_replicated(tmp_path):
    data_dir, backup = unpack("505ee70-killed", tmp_path), tmp_path / "chain.qpbackup"
    then = recorded(data_dir)
    with RunningCluster(data_dir) as cluster:
        script("reshard", "--data-dir", data_dir, "--shards", 8)
        count_everywhere(cluster)
        script("backup", backup, "--data-dir", data_dir)
    for shard_id in (1, 3, 6):
        said = script("repair", "--data-dir", data_dir, "--shard", shard_id)
        assert f"Its states before block {FIRST_BLOCK}" in said
    with RunningCluster(data_dir, "--shards", "8") as cluster:
        # Without a backup, a repair can't make the states from before the migration again.
        found = differing(cluster, then["calls"])
        reads = ("eth_getBalance", "eth_getTransactionCount", "eth_getCode", "eth_getStorageAt")
        assert {method for method, _, _ in found} == {*reads, "eth_call"}
        wrong = [each for each in found if not holds({"error": {"code": 4444}}, each[2])]
        assert all(tuple(each) in MUST_DIFFER["505ee70-killed"] for each in wrong)
        count_everywhere(cluster)
    restored = tmp_path / "restored"
    cluster = RunningCluster(restored)
    script("restore", backup, "--data-dir", restored, "--replicas", 3, "--rpc-port", cluster.port)
    shutil.rmtree(restored / "master-2")
    shutil.rmtree(restored / "slave-2" / "shard-0000")
    with cluster:
        count_everywhere(cluster)
        pay(cluster, then["payment"])
        assert differing(cluster, then["calls"]) == list(map(list, MUST_DIFFER["505ee70-killed"]))
        wait_until_well(restored)
    report = json.loads(script("audit", "--data-dir", restored, "--all", "--json"))
    assert report["checked"]["blocks run again"] > 0
    assert f"blocks 0 to {FIRST_BLOCK} are from before" in report["unchecked"][0]


@pytest.mark.parametrize("gateway_in_master", [True, False])
def test_the_old_command_lines_start_the_old_cluster(tmp_path, gateway_in_master):
    data_dir = unpack("505ee70", tmp_path)
    first, second = RunningCluster(data_dir), RunningCluster(data_dir)
    path = data_dir / "cluster.json"
    config = json.loads(path.read_text()) | {"gateway_in_master": gateway_in_master}
    config["gateway"]["port"], config["admin"]["port"] = first.port, first.admin_port
    config["master"]["port"] = second.admin_port
    path.write_text(json.dumps(config))
    commands = [["master"], ["slave", "--name", "slave-0"], ["slave", "--name", "slave-1"]]
    commands += [["gateway", "--host", "127.0.0.1", "--port", str(second.port)]]
    commands += [] if gateway_in_master else [["gateway"]]
    with ExitStack() as stack:
        for command in commands:
            line = [sys.executable, "-m", "cluster", *command, "--config", path]
            process = stack.enter_context(subprocess.Popen(line, cwd=ROOT))
            stack.callback(process.terminate)
        first.wait_until_ready()
        second.wait_until_ready()
        pay(second, recorded(data_dir)["payment"])
        assert first.rpc("eth_chainId") == hex(4711)
        wait_until_well(data_dir)


def test_calls_at_old_blocks_find_the_contracts_of_all_shards(tmp_path):
    """The homes had stubs then, so they can't supply the code. Only the contract's own key could call it."""
    data_dir = unpack("505ee70", tmp_path)
    receipts = [
        each["answer"]["result"]
        for each in recorded(data_dir)["calls"]
        if each["method"] == "eth_getTransactionReceipt"
    ]
    counters = {
        log["address"] for each in receipts for log in each["logs"] if len(log["topics"]) == 1
    }
    creators = {
        each["contractAddress"]: each["from"] for each in receipts if each["contractAddress"]
    }
    counters &= creators.keys()
    assert counters
    with RunningCluster(data_dir) as cluster:
        for user, counter in product(USERS, sorted(counters)):
            data = data_of("tryAggregate", ["bool", "(address,bytes)[]"], False, [(counter, b"")])
            output = cluster.rpc("eth_call", {"from": user, "to": MULTICALL, "data": data}, "0x26")
            (((succeeded, _),),) = decode(["(bool,bytes)[]"], bytes.fromhex(output[2:]))
            assert succeeded == (user == creators[counter])
