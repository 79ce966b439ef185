"""The disk of a running cluster fills up. The cluster refuses new work, loses nothing, and resumes by itself."""

import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
import requests
from eth_account.signers.local import LocalAccount

from cluster.disk.faults import DISK_RESERVE_BYTES
from cluster.local.console.problems import problems_in
from quarkparsec.jsonrpc.answers.cluster import ClusterState
from tests.system.faults.damage import fill, small_disk
from tests.system.processes.json_rpc import JsonRpc, Refused
from tests.system.processes.payers import ETHER, pay, sign
from tests.system.processes.running_cluster import RunningCluster
from tests.system.processes.wallet import SHARDS, rich, somebody

PATIENCE_S = 60.0
HEARTBEATS_S = 5.0
"""The development chain makes two blocks in this time."""


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[Path]:
    """A small separate disk."""
    with small_disk(tmp_path):
        yield tmp_path


def payer(shard: int) -> LocalAccount:
    return somebody("payer on a full disk", shard)


def wait_until(holds: Callable[[], bool]) -> None:
    deadline = time.monotonic() + PATIENCE_S
    while not holds():
        assert time.monotonic() < deadline
        time.sleep(0.05)


def trouble(cluster: RunningCluster) -> str:
    """The reason why the chain or one of its shards has stopped, or ""."""
    return "; ".join(problems_in(ClusterState.read(cluster.rpc("qp_getCluster"))).values())


def test_a_full_disk_only_stops_new_work(disk: Path) -> None:
    with RunningCluster(disk / "data") as cluster:
        rpc = JsonRpc(cluster.url)
        for shard in range(SHARDS):
            pay(rpc, rich(), payer(shard).address, ETHER)
        processes = [cluster.pid(name) for name in cluster.names()]
        filler = fill(disk, DISK_RESERVE_BYTES // 2)
        # The master stops the blocks, and a slave may notice before it does.
        wait_until(lambda: "nearly full" in (cluster.rpc("qp_getCluster")["trouble"] or ""))
        with pytest.raises(Refused, match="nearly full"):
            rpc.request("eth_sendRawTransaction", sign(payer(0), payer(0).address, 1, 0))
        head = int(rpc.request("eth_blockNumber"), 16)
        time.sleep(HEARTBEATS_S)
        assert int(rpc.request("eth_blockNumber"), 16) <= head + 1, "only an open epoch may end"
        assert int(rpc.request("eth_getBalance", payer(0).address, "latest"), 16) == ETHER
        filler.unlink()
        wait_until(lambda: not trouble(cluster))
        for shard in range(SHARDS):
            pay(rpc, payer(shard), payer(shard).address, 1)
        assert [cluster.pid(name) for name in cluster.names()] == processes


def test_processes_that_start_on_a_full_disk_begin_to_work_once_there_is_room(disk: Path) -> None:
    with RunningCluster(disk / "data") as cluster:
        rpc = JsonRpc(cluster.url)
        for shard in range(SHARDS):
            pay(rpc, rich(), payer(shard).address, ETHER)
        filler = fill(disk, 0)
        for name in cluster.names():
            cluster.kill(name)
        time.sleep(HEARTBEATS_S)
        processes = [cluster.pid(name) for name in cluster.names()]
        filler.unlink()
        cluster.wait_until_ready()
        wait_until(lambda: not trouble(cluster))
        for shard in range(SHARDS):
            assert int(rpc.request("eth_getBalance", payer(shard).address, "latest"), 16) == ETHER
            pay(rpc, payer(shard), payer(shard).address, 1)
        assert [cluster.pid(name) for name in cluster.names()] == processes


def test_a_development_chain_is_unhealthy_while_its_disk_is_full(disk):
    with RunningCluster(disk / "data", "--dev") as cluster:

        def health():
            return requests.get(f"{cluster.url}/health", timeout=PATIENCE_S)

        filler = fill(disk, DISK_RESERVE_BYTES // 2)
        wait_until(lambda: health().status_code == 503)
        assert "the disk of master-0 is nearly full" in health().text
        filler.unlink()
        wait_until(lambda: health().ok)
        pay(JsonRpc(cluster.url), rich(), payer(0).address, 1)
