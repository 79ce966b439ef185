"""Slaves with replicas are replaced while clients work, even one that is lost for good."""

from pathlib import Path
from typing import Any, Final

import pytest

from tests.patience import wait_for
from tests.system.faults.killing import check_books, pending_fees
from tests.system.processes.crowd import Crowd
from tests.system.processes.failover import gateways, leader, paused
from tests.system.processes.operator import Operator
from tests.system.processes.running_cluster import RunningCluster
from tests.system.processes.running_slave import running_slave

pytestmark = [pytest.mark.processes, pytest.mark.timeout(900)]

CLIENTS: Final = 4


def test_another_slave_takes_the_replicas_of_one_that_is_lost(tmp_path: Path) -> None:
    data_dir = tmp_path / "data"
    with RunningCluster(data_dir, "--replicas", "3") as cluster:
        leader(cluster)
        operator, crowd = Operator(cluster), Crowd(cluster, gateways(cluster), CLIENTS)
        crowd.start()
        with running_slave(cluster, "slave-3"):
            with paused(cluster, "slave-1"):
                wait_for(lambda: "slave-1" not in operator.holders(), "slave-1 leads")
                code, said = operator.run_script("rebalance", "--remove", "slave-1", "--yes")
                assert code == 0, said
                assert {each for group in replicas(operator) for each in group} == {
                    "slave-0",
                    "slave-2",
                    "slave-3",
                }
            operator.request("admin_moveShard", 2, "slave-3")  # it has a replica, so it only leads
            wait_for(lambda: operator.holders()[2] == "slave-3", "slave-3 doesn't lead shard 2")
            before = len(crowd.receipts)
            crowd.work_until(lambda: len(crowd.receipts) >= before + 3 * CLIENTS)
            crowd.stop()
            crowd.check_receipts()
            crowd.check_nonces()
            crowd.check_money(pending_fees(data_dir))
            crowd.check_order()
        cluster.stop()
        check_books(data_dir, whole=True)


def test_rebalance_separates_the_replicas_of_one_host_and_a_move_keeps_them_apart(tmp_path):
    """Addresses of loopback stand for hosts."""
    with RunningCluster(tmp_path / "data", "--replicas", "3", "--shards", "1") as cluster:
        leader(cluster)
        operator = Operator(cluster)
        with (
            running_slave(cluster, "b", "--host", "127.0.0.2"),
            running_slave(cluster, "c", "--host", "127.0.0.3"),
        ):
            code, said = operator.run_script("status")
            assert (code, "Replicas of shard 0 share a host" in said) == (1, True), said
            code, said = operator.run_script("rebalance", "--yes")
            assert code == 0, said
            (group,) = replicas(operator)
            assert {"b", "c"} < set(group)
            assert "share a host" not in operator.run_script("status")[1]
            assert (
                "too few hosts without b"
                in operator.run_script("rebalance", "--remove", "b", "--dry-run")[1]
            )

            free = min({"slave-0", "slave-1"} - set(group))
            operator.request("admin_moveShard", 0, free)
            wait_for(lambda: operator.holders()[0] == free, f"{free} doesn't lead")
            assert sorted(replicas(operator)[0]) == ["b", "c", free]


def replicas(operator: Operator) -> list[list[str]]:
    """The slaves that have each shard."""
    shards: list[Any] = operator.request("admin_status")["shards"]
    return [[each["name"] for each in shard["replicas"]] for shard in shards]
