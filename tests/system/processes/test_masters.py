"""A chain outlives its masters, and can go from one master to three and back."""

import os
import signal
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import msgspec
import pytest
from web3 import Web3

from cluster.configuration.cluster_file import load_config
from cluster.master.consensus.etcd_client import Access, Etcd, get
from tests.cluster.free_port import free_port
from tests.patience import PATIENCE_S, wait_for
from tests.system.processes.failover import (
    gateways,
    leader,
    paused,
    replace_leader,
    until_replaced,
)
from tests.system.processes.json_rpc import JsonRpc, Refused
from tests.system.processes.operator import Operator
from tests.system.processes.payers import pay
from tests.system.processes.running_cluster import RunningCluster
from tests.system.processes.running_gateway import running_gateway
from tests.system.processes.web3_wallets import ALICE, BOB, FEES, send

pytestmark = pytest.mark.processes


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RunningCluster]:
    """A cluster with three masters."""
    data = tmp_path_factory.mktemp("masters") / "data"
    with RunningCluster(data, "--replicas", "3") as running:
        leader(running)
        yield running


def test_receipts_stay_when_the_leading_master_is_killed(cluster: RunningCluster) -> None:
    w3: Any = cluster.web3()
    receipt = send(w3, ALICE, to=BOB.address, value=1, **FEES)
    replace_leader(cluster)
    for url in gateways(cluster):
        rpc = JsonRpc(url)
        pay(rpc, ALICE, BOB.address, 1)
        found = rpc.request("eth_getTransactionReceipt", receipt["transactionHash"].to_0x_hex())
        assert int(found["blockNumber"], 16) == receipt["blockNumber"]


def test_no_master_ends_while_the_members_of_etcd_restart(cluster: RunningCluster) -> None:
    config, rpc = load_config(cluster.data_dir / "cluster.json"), JsonRpc(cluster.url)
    assert config.etcd is not None
    masters = {each.name: cluster.pid(each.name) for each in config.masters}

    def restart(name: str) -> None:
        pid = cluster.pid(name)
        os.kill(pid, signal.SIGTERM)
        wait_for(
            lambda: pay(rpc, ALICE, BOB.address, 1) and cluster.pid(name) != pid,
            f"{name} was not started again",
            0,
        )

    for name, endpoint in zip(config.etcd.names, config.etcd.endpoints, strict=True):
        restart(name)
        with closing(Etcd(Access((endpoint,), None, None))) as member:
            member.read([get("anything")], PATIENCE_S * 1_000)
    pay(rpc, ALICE, BOB.address, 1)
    assert {name: cluster.pid(name) for name in masters} == masters


def test_a_gateway_that_hears_only_from_an_old_master_calls_no_block_the_latest(
    cluster: RunningCluster,
) -> None:
    old = leader(cluster)
    config = load_config(cluster.data_dir / "cluster.json")
    masters = [  # the others can't be reached
        one if one.name == old else msgspec.structs.replace(one, port=free_port())
        for one in config.masters
    ]
    with running_gateway(cluster, masters=masters) as url:
        cut_off = JsonRpc(url)
        with paused(cluster, old):
            until_replaced(cluster, old)
            pay(JsonRpc(cluster.url), ALICE, BOB.address, 1)
            with pytest.raises(Refused, match="no master leads"):
                cut_off.request("eth_blockNumber")
        with pytest.raises(Refused, match="no master leads"):
            cut_off.request("eth_blockNumber")
        assert int(cut_off.request("eth_chainId"), 16) == 20803


def test_the_chain_stops_while_etcd_has_no_majority_and_then_goes_on(
    cluster: RunningCluster,
) -> None:
    rpc = JsonRpc(cluster.url)
    pay(rpc, ALICE, BOB.address, 1)
    with paused(cluster, "etcd-0"), paused(cluster, "etcd-1"):
        wait_for(lambda: refuses(rpc, "eth_blockNumber"), "the chain goes on without etcd")
        assert rpc.request("eth_getBlockByNumber", "0x1", False)["number"] == "0x1"
    pay(rpc, ALICE, BOB.address, 1)


def refuses(rpc: JsonRpc, method: str) -> bool:
    try:
        rpc.request(method)
    except Refused as refusal:
        return "no master leads" in refusal.message
    return False


def test_a_master_with_an_emptied_disk_is_complete_before_it_leads(
    cluster: RunningCluster, tmp_path: Path
) -> None:
    before = wait_for(
        lambda: JsonRpc(cluster.url).request("eth_getBlockByNumber", "0x1", False), "no block"
    )
    emptied, other = sorted({"master-0", "master-1", "master-2"} - {leader(cluster)})
    with cluster.launcher_paused():
        pid = cluster.pid(emptied)
        os.kill(pid, signal.SIGKILL)
        (cluster.data_dir / emptied).rename(tmp_path / "lost")
    wait_for(lambda: cluster.pid(emptied) not in (0, pid), f"{emptied} was not started again")
    with paused(cluster, other):
        replace_leader(cluster)
        assert leader(cluster) == emptied
    pay(JsonRpc(cluster.url), ALICE, BOB.address, 1)
    assert JsonRpc(cluster.url).request("eth_getBlockByNumber", "0x1", False) == before


def wait_for_groups_of(replicas: int, operator: Operator) -> None:
    def sizes() -> set[int]:
        return {len(shard["replicas"]) for shard in operator.request("admin_status")["shards"]}

    wait_for(lambda: sizes() == {replicas}, f"a shard doesn't have {replicas} replicas")


def test_one_master_becomes_three_and_then_one_again(tmp_path: Path) -> None:
    receipts: list[Any] = []
    for replicas in ("1", "3", "1"):
        with RunningCluster(tmp_path / "data", "--replicas", replicas) as cluster:
            w3: Web3 = cluster.web3()
            leader(cluster)
            receipts.append(send(w3, ALICE, to=BOB.address, value=1, **FEES))
            for receipt in receipts:
                assert w3.eth.get_transaction_receipt(receipt["transactionHash"]) == receipt
            names = {path.name for path in cluster.data_dir.glob("master-*")}
            assert len(names) == int(replicas)
            wait_for_groups_of(int(replicas), Operator(cluster))
    assert len({receipt["blockNumber"] for receipt in receipts}) == len(receipts)
