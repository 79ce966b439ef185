"""A running cluster survives its operator's mistakes: killed processes, second starts, and attempts to clean up."""

import os
import re
import socket
from pathlib import Path
from typing import Any

import pytest

from tests.cluster.alive import is_alive
from tests.patience import wait_for
from tests.system.processes.running_cluster import RunningCluster, launch
from tests.system.processes.running_slave import running_slave
from tests.system.processes.web3_wallets import ALICE, BOB, FEES, send

pytestmark = pytest.mark.processes

KILLS = 5


def pay(cluster: RunningCluster) -> Any:
    """The receipt of one payment."""
    return send(cluster.web3(), ALICE, to=BOB.address, value=7, **FEES)


def test_a_killed_launcher_leaves_no_process_behind_and_the_cluster_can_start_again(
    tmp_path: Path,
) -> None:
    with RunningCluster(tmp_path / "data") as cluster:
        paid = pay(cluster)
        before = {cluster.pid(name) for name in cluster.names()}
        cluster.kill_launcher()
        cluster.start()
        now = {cluster.pid(name) for name in cluster.names()}
        # They are orphans, which count as alive until the first process of the system has reaped them.
        wait_for(lambda: not any(map(is_alive, before)), "a process outlives its launcher")
        assert all(map(is_alive, now))
        receipt: Any = cluster.web3().eth.get_transaction_receipt(paid["transactionHash"])
        assert receipt == paid
        pay(cluster)


def test_starting_or_cleaning_a_running_cluster_again_is_refused_and_harmless(
    tmp_path: Path,
) -> None:
    with RunningCluster(tmp_path / "data") as cluster:
        paid = pay(cluster)
        before = {name: cluster.pid(name) for name in cluster.names()}
        elsewhere = "--rpc-port", str(cluster.port + 10), "--admin-port", str(cluster.port + 11)
        for flags in ((), ("--clean",), elsewhere, ("--clean", *elsewhere)):
            code, said = launch(tmp_path / "data", *flags)
            assert code == 1
            named = re.search(r"in use by a running cluster \(process (\d+)\)", said)
            assert named is not None, said
            assert is_alive(int(named[1]))
        assert {name: cluster.pid(name) for name in cluster.names()} == before
        assert all(map(is_alive, before.values()))
        pay(cluster)
        cluster.stop()
        cluster.start()
        receipt: Any = cluster.web3().eth.get_transaction_receipt(paid["transactionHash"])
        assert receipt == paid


def test_a_slave_that_is_killed_repeatedly_restarts_without_a_pause(tmp_path: Path) -> None:
    with RunningCluster(tmp_path / "data") as cluster:
        shards = cluster.rpc("qp_getCluster")["shards"]
        shard = next(int(each["shardId"], 16) for each in shards if each["slave"] == "slave-0")
        resident = f"0x{shard:040x}"
        for _ in range(KILLS):
            cluster.kill("slave-0")
            wait_for(lambda: _answers(cluster, resident), "the slave doesn't come back")
    said = (tmp_path / "launcher.log").read_text()
    assert (said.count("Restarting it"), said.count("Restarting it in")) == (KILLS, 0)


def test_a_start_on_a_used_port_names_the_port_and_the_option_to_change_it(tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as other:
        port = str(other.getsockname()[1])
        for option in ("--rpc-port", "--admin-port"):
            code, said = launch(tmp_path / "data", option, port)
            assert code == 1
            assert f"port {port} is already in use; choose another one with {option}" in said
    assert not (tmp_path / "data").exists(), "something was written"


@pytest.mark.parametrize(
    ("where", "words"),
    [
        ("letter", "this file already exists"),
        ("letter/data", "part of this path is a file"),
        ("x" * 300, "this name is too long"),
    ],
)
def test_an_impossible_data_directory_is_refused_with_one_sentence(
    tmp_path: Path, where: str, words: str
) -> None:
    (tmp_path / "letter").write_text("dear")
    code, said = launch(tmp_path / where)
    assert code == 2
    assert words in said
    assert "Traceback" not in said
    assert os.listdir(tmp_path) == ["letter"]


def _answers(cluster: RunningCluster, recipient: str) -> bool:
    try:
        cluster.rpc("eth_getBalance", recipient, "latest")
    except RuntimeError:
        return False
    return True


def test_a_slave_that_outlives_the_launcher_joins_again_and_protects_its_directory(
    tmp_path: Path,
) -> None:
    with RunningCluster(tmp_path / "data") as cluster, running_slave(cluster, "slave-2"):
        slave = cluster.pid("slave-2")
        cluster.stop()
        code, said = launch(tmp_path / "data", "--clean")
        assert (code, "in use by a running cluster" in said) == (1, True), said
        cluster.start()  # returns once every slave is connected
        assert cluster.pid("slave-2") == slave
        assert len(cluster.rpc("qp_getCluster")["slaves"]) == 3
        pay(cluster)
