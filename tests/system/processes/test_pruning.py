"""`--keep-blocks` in real clusters: what clients see, and what operators can still do."""

import json
import os
import shutil
import signal
import subprocess
import sys
import time

import pytest

from cluster.configuration.genesis_file import DEVNET
from quarkparsec.root.schedule import SLOW_EPOCH_MS
from quarkparsec.state.history_contract import HISTORY_ADDRESS
from tests.patience import PATIENCE_S, wait_for
from tests.runners.assembler import assemble, deploying
from tests.system.processes.failover import leader, replace_leader
from tests.system.processes.history import first_kept
from tests.system.processes.json_rpc import JsonRpc, Refused
from tests.system.processes.operator import Operator
from tests.system.processes.running_cluster import ROOT, RunningCluster
from tests.system.processes.wallet import rich
from tests.system.processes.web3_wallets import FEES, send

pytestmark = pytest.mark.processes

ALICE = rich()
LOGS = assemble("0 SLOAD 1 ADD 0 SSTORE 0 0 LOG0")


def with_heartbeat(tmp_path, heartbeat_ms):
    """The flags for a chain that keeps 40 blocks. A heartbeat of 0 makes it stand still."""
    path = tmp_path / "genesis.json"
    pace = {"heartbeat_ms": heartbeat_ms, "confirmations": 12 if heartbeat_ms else 0}
    path.write_text(json.dumps(json.loads(DEVNET.read_bytes()) | pace | {"shard_count": 2}))
    return "--genesis", str(path), "--keep-blocks", "40"


def stands_still(cluster):
    head = cluster.rpc("eth_blockNumber")
    time.sleep(2 * SLOW_EPOCH_MS / 1000)
    return cluster.rpc("eth_blockNumber") == head


def call(cluster, contract, times=1):
    return [send(cluster.web3(), ALICE, to=contract, gas=100_000, **FEES) for _ in range(times)][
        -1
    ]


def succeeds(cluster, script, *arguments):
    code, said = Operator(cluster).run_script(script, *arguments)
    assert code == 0, said
    return " ".join(said.split())


def check_pruned(rpc, contract, number, first):
    """Nothing is told of the old block `number`, or of the one before the `first` that is kept."""
    for method, *arguments in (
        ("eth_getBlockByNumber", number, True),
        ("eth_getBlockReceipts", hex(first - 1)),
        ("eth_getLogs", {"fromBlock": "earliest"}),
        ("eth_getBalance", contract, number),
        ("debug_traceBlockByNumber", number),
        ("eth_feeHistory", "0x1", number, []),
    ):
        with pytest.raises(Refused, match="pruned history unavailable") as refusal:
            rpc.request(method, *arguments)
        assert refusal.value.code == 4444


def test_a_pruned_chain_answers_audits_backs_up_and_repairs(tmp_path):
    with RunningCluster(tmp_path / "data", *with_heartbeat(tmp_path, 0)) as cluster:
        rpc, operator = JsonRpc(cluster.url), Operator(cluster)
        contract = send(cluster.web3(), ALICE, data=deploying(LOGS), **FEES)["contractAddress"]
        old = call(cluster, contract)
        number = hex(old["blockNumber"])
        succeeds(cluster, "backup", str(tmp_path / "early"))
        operator.reshard(4)
        operator.wait_until_swept()
        wait_for(lambda: stands_still(cluster), "the garbage of the split is never deleted")
        call(cluster, contract, 45)
        first, head = first_kept(cluster), int(rpc.request("eth_blockNumber"), 16)
        assert first == head - 39
        check_pruned(rpc, contract, number, first)
        assert rpc.request("eth_getTransactionReceipt", old["transactionHash"].to_0x_hex()) is None
        assert (
            rpc.request("eth_getStorageAt", f"0x{HISTORY_ADDRESS.hex()}", number)
            == old["blockHash"].to_0x_hex()
        )
        assert len(rpc.request("eth_getLogs", {"fromBlock": hex(first)})) == 40
        assert len(rpc.request("debug_traceBlockByNumber", hex(first))) == 1
        assert (
            int(rpc.request("eth_feeHistory", "0x64", "latest", [50])["oldestBlock"], 16) == first
        )
        assert rpc.request("eth_getBlockByNumber", "0x0", False)
        assert rpc.request("eth_config")
        assert operator.request("admin_getBlocks", 0)
        assert f"before {first} are pruned" in succeeds(cluster, "audit", "--all")
        succeeds(cluster, "backup", str(tmp_path / "late"))
        call(cluster, contract, 2)
    (database,) = (tmp_path / "data").glob("slave-*/shard-*2")
    assert (
        "use a later backup"
        in operator.run_script("repair", "--shard", "2", "--backup", str(tmp_path / "early"))[1]
    )
    succeeds(cluster, "repair", "--shard", "2")
    succeeds(cluster, "repair", "--shard", "2", "--backup", str(tmp_path / "late"))
    succeeds(cluster, "audit", "--all")
    shutil.rmtree(database.parent.parent)
    restore = [
        sys.executable,
        ROOT / "scripts" / "restore.py",
        tmp_path / "late",
        "--data-dir",
        cluster.data_dir,
    ]
    said = subprocess.check_output(
        [*restore, "--rpc-port", str(cluster.port)], text=True, timeout=PATIENCE_S
    )
    assert ("nothing is pruned until" in said, "copy faucet.key" in said) == (True, True)
    assert "limits such as --cache.size" in said
    with RunningCluster(cluster.data_dir, port=cluster.port) as restored:
        call(restored, contract)
        assert (
            first_kept(restored),
            int(restored.rpc("eth_getStorageAt", contract, "0x0"), 16),
        ) == (first, 47)
        succeeds(restored, "audit", "--all")


def test_a_replica_that_missed_the_whole_window_is_copied_anew(tmp_path):
    def everything_works():
        return Operator(cluster).run_script("status")[0] == 0

    def replicas_have_the_head():
        shards = cluster.rpc("qp_getCluster")["shards"]
        return all(
            each["state"] in ("leading", "following") and each["lag"] == "0x0"
            for shard in shards
            for each in shard["replicas"]
        )

    slave = tmp_path / "data" / "slave-2"
    with RunningCluster(
        tmp_path / "data", "--replicas", "3", *with_heartbeat(tmp_path, 0)
    ) as cluster:
        leader(cluster)
        contract = send(cluster.web3(), ALICE, data=deploying(LOGS), **FEES)["contractAddress"]
        wait_for(replicas_have_the_head, "a replica has no block yet")
        with cluster.launcher_paused():
            os.kill(cluster.pid("slave-2"), signal.SIGKILL)
            call(cluster, contract, 50)
            slave.rename(tmp_path / "behind")
        cluster.stop()  # the leaders forget the writes that they have kept for it
        shutil.rmtree(slave, ignore_errors=True)
        (tmp_path / "behind").rename(slave)
        cluster.start()
        log = cluster.data_dir / "logs" / "slave-2.log"
        wait_for(lambda: "is copied anew: block" in log.read_text(), "it isn't copied")
        wait_for(everything_works, "it never came back", 1)
        replace_leader(cluster)
        call(cluster, contract)
    succeeds(cluster, "audit", "--all")


def test_an_idle_chain_gives_the_space_back(tmp_path):
    def size():
        files = [
            path
            for folder in cluster.data_dir.glob("slave-*/shard-*")
            for path in folder.iterdir()
        ]
        return sum(os.stat(path).st_size for path in files)

    with RunningCluster(tmp_path / "data", *with_heartbeat(tmp_path, 0)[:2]) as cluster:
        succeeds(cluster, "loadtest", "--transactions", "6000", "--batch", "100", "--probes", "0")
    full = size()
    with RunningCluster(tmp_path / "data", *with_heartbeat(tmp_path, 50)) as cluster:
        wait_for(lambda: settled(size) < 0.7 * full, "the databases stay large", 0.5)


def settled(size):
    try:
        return size()
    except FileNotFoundError:  # a compaction has just replaced it
        return float("inf")
