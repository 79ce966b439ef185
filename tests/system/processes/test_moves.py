"""Shards move between slaves, and slaves join and leave, while wallets continue to work."""

from pathlib import Path

import pytest

from tests.patience import wait_for
from tests.system.faults.killing import check_books, pending_fees
from tests.system.processes.crowd import Crowd
from tests.system.processes.operator import Operator
from tests.system.processes.running_cluster import RunningCluster
from tests.system.processes.running_slave import running_slave

pytestmark = pytest.mark.processes

CLIENTS = 8


def test_slaves_are_added_and_removed_under_load_and_nothing_is_lost(tmp_path: Path) -> None:
    data_dir = tmp_path / "data"
    with RunningCluster(data_dir) as cluster:
        crowd = Crowd(cluster, [cluster.url], CLIENTS)
        crowd.start()
        operator = Operator(cluster)
        with running_slave(cluster, "slave-2") as newcomer:
            assert "slave-2" not in operator.holders()
            code, said = operator.run_script("rebalance", "--yes")
            assert code == 0, said
            assert "slave-2" in operator.holders()
            code, said = operator.run_script("rebalance", "--remove", "slave-0", "--yes")
            assert code == 0, said
            assert set(operator.holders()) == {"slave-1", "slave-2"}
            before = len(crowd.receipts)
            crowd.work_until(lambda: len(crowd.receipts) >= before + 3 * CLIENTS)
            crowd.stop()
            crowd.check_receipts()
            crowd.check_nonces()
            crowd.check_money(pending_fees(data_dir))
            crowd.check_order()
            left = data_dir / "slave-0"
            wait_for(
                lambda: not list(left.glob("shard-*")), "a moved shard's old folder still exists"
            )
            assert newcomer.poll() is None
        cluster.stop()
        check_books(data_dir, whole=True)


def test_a_shard_moves_there_and_back_and_a_restart_finds_it(
    tmp_path: Path,
) -> None:
    with RunningCluster(tmp_path / "data") as cluster:
        operator = Operator(cluster)
        first = operator.holders()
        assert operator.move(2, "slave-1")["stage"] == "done"
        assert operator.move(2, "slave-0")["stage"] == "done"
        assert operator.holders() == first
        assert operator.move(3, "slave-0")["stage"] == "done"
        cluster.stop()
        cluster.start()
        assert operator.holders() == ["slave-0", "slave-1", "slave-0", "slave-0"]


def test_an_unknown_slave_cannot_be_removed_and_a_running_one_cannot_start_again(
    tmp_path: Path,
) -> None:
    with RunningCluster(tmp_path / "data") as cluster:
        operator = Operator(cluster)
        code, said = operator.run_script("rebalance", "--remove", "slave-77")
        assert (code, said.splitlines()[-1]) == (1, "Error: there is no slave slave-77")
        code, said = operator.run_script("rebalance", "--remove", "slave-1")
        assert (code, said.endswith("add --yes")) == (1, True), said
        assert operator.run_script("rebalance", "--remove", "slave-1", "--dry-run")[0] == 0
        assert "slave-1" in operator.holders()
        pid_file = tmp_path / "data" / "run" / "slave-1.pid"
        before = pid_file.read_text()
        assert operator.run_script("run_slave", "--name", "slave-1") == (
            1,
            "Error: slave-1 is already running",
        )
        assert pid_file.read_text() == before
