"""Shards with three replicas: one of them may be lost at any time, and all of them stay equal."""

import json
import shutil
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

import pytest

from quarkparsec.types import ShardId
from tests.cluster.commands.auditing.tampering import a_wei_more, audit, with_store
from tests.patience import wait_for
from tests.system.faults.killing import check_books
from tests.system.faults.rounds import wait_until_settled
from tests.system.processes.crowd import ACCOUNTS
from tests.system.processes.failover import leader, paused
from tests.system.processes.json_rpc import JsonRpc
from tests.system.processes.operator import Operator
from tests.system.processes.payers import Payers, pay
from tests.system.processes.replicas import REPLICAS, check_replicas
from tests.system.processes.running_cluster import RunningCluster
from tests.system.processes.web3_wallets import ALICE, BOB, CAROL, FEES, send

pytestmark = pytest.mark.processes

SHARDS: Final = 8
"""After the split."""


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[RunningCluster]:
    with RunningCluster(tmp_path / "data", "--replicas", str(REPLICAS)) as running:
        leader(running)
        yield running


def test_operators_see_who_is_away_and_since_when(cluster: RunningCluster) -> None:
    def away() -> dict[str, int]:
        view = cluster.rpc("qp_getCluster")
        return {
            each["name"]: int(each["awaySince"], 16)
            for each in view["processes"]
            if each["awaySince"]
        }

    wait_for(lambda: not away(), "somebody is still away")
    began_s = int(time.time())
    with paused(cluster, "slave-2"), paused(cluster, "gateway-1"), paused(cluster, "etcd-2"):
        wait_for(lambda: set(away()) == {"slave-2", "gateway-1", "etcd-2"}, "nobody seems away")
        assert all(began_s <= since_s <= time.time() for since_s in away().values())
    wait_for(lambda: not away(), "somebody is still away")


def test_replicas_stay_equal_through_a_split_a_failover_and_lost_databases(cluster) -> None:
    split_between_payments(cluster)
    kill_a_leader_during_payments(cluster)
    lose_two_replicas(cluster)
    wait_for(lambda: len(set(leaders(cluster))) == REPLICAS, "the leaders aren't spread")
    wait_until_settled(cluster.url)
    cluster.stop()
    check_replicas(cluster.data_dir, SHARDS)
    check_that_the_audit_names_bad_replicas(cluster)


def split_between_payments(cluster: RunningCluster) -> None:
    operator, rpc = Operator(cluster), JsonRpc(cluster.url)
    for account in ACCOUNTS:
        pay(rpc, account, account.address, 1)
    operator.reshard(SHARDS)
    for account in ACCOUNTS:
        pay(rpc, account, account.address, 1)
    operator.wait_until_swept()


def kill_a_leader_during_payments(cluster: RunningCluster) -> None:
    wait_for(lambda: first_replicas_lead(cluster), "the first replicas don't lead")
    victim = leaders(cluster)[0]
    with Payers(cluster, CAROL):  # each of its payments gets a receipt
        cluster.kill(victim)
        wait_for(lambda: victim not in leaders(cluster), "nobody else leads")
        wait_for(lambda: first_replicas_lead(cluster), "the first replicas don't lead again")


def lose_two_replicas(cluster: RunningCluster) -> None:
    w3: Any = cluster.web3()
    receipt = send(w3, ALICE, to=BOB.address, value=1, **FEES)
    first, second, _ = leaders(cluster)[:3]
    delete(cluster, folder(cluster, first, 1))  # a follower's
    delete(cluster, folder(cluster, second, 1))  # the leader's
    for slave in (first, second):
        wait_for(folder(cluster, slave, 1).exists, f"{slave} has no replica of shard 1 again")
    leader(cluster)
    send(w3, ALICE, to=BOB.address, value=1, **FEES)
    assert w3.eth.get_transaction_receipt(receipt["transactionHash"]) == receipt


def delete(cluster: RunningCluster, database: Path) -> None:
    """Delete an open database. It is moved first, because a compaction may add and remove files."""
    shutil.rmtree(database.rename(cluster.data_dir.with_name("deleted")))


def check_that_the_audit_names_bad_replicas(cluster: RunningCluster) -> None:
    check_books(cluster.data_dir, whole=True)
    with_store(folder(cluster, "slave-2", 0), a_wei_more)  # a follower
    shutil.rmtree(folder(cluster, "slave-0", 1))
    found = json.loads(audit(cluster.data_dir, "--json").stdout)
    assert {(each["shard_id"], each["slave"]) for each in found["findings"]} == {(0, "slave-2")}
    assert found["unchecked"] == [
        "slave-0's replica of shard 1 is not here, so it was not checked"
    ]


def leaders(cluster: RunningCluster) -> list[str]:
    """The slave that leads each shard; "" for a shard that is away."""
    shards = cluster.rpc("qp_getCluster")["shards"]
    return [shard["slave"] if shard["available"] else "" for shard in shards]


def first_replicas_lead(cluster: RunningCluster) -> bool:
    shards = cluster.rpc("qp_getCluster")["shards"]
    return leaders(cluster) == [shard["replicas"][0]["name"] for shard in shards]


def folder(cluster: RunningCluster, slave: str, shard_id: int) -> Path:
    return cluster.data_dir / slave / f"shard-{ShardId(shard_id):04}"
