"""A shard moves between slaves of the last release and of this one, whichever the master runs."""

import subprocess
import sys
from contextlib import closing
from types import SimpleNamespace

import pytest

from cluster.configuration.cluster_file import load_config
from quarkparsec.codec.quantities import data
from tests.cluster.one_loop import BOB, KEYS, transfer
from tests.patience import wait_for
from tests.system.processes.json_rpc import JsonRpc
from tests.system.processes.mixed_cluster import MixedCluster
from tests.system.processes.operator import Operator
from tests.system.processes.payers import ask
from tests.system.processes.running_cluster import ROOT, RunningCluster

pytestmark = pytest.mark.processes

PREPARE = """
import sys
from pathlib import Path
from cluster.local.directory.layout import DataDirectory, Options
port = int(sys.argv[2])
DataDirectory(Path(sys.argv[1])).prepare(Options(None, 2, 2, port, port + 1, 100))
"""
"""This runs in the last release, and gives two slaves a shard each."""


def swap_and_return(operator):
    for shard_id, target in ((0, "slave-1"), (1, "slave-0"), (0, "slave-0"), (1, "slave-1")):
        assert operator.move(shard_id, target)["stage"] == "done"
        assert operator.holders()[shard_id] == target


def test_a_shard_moves_both_ways_with_its_waiting_transaction(tmp_path, last_code):
    data_dir, port = tmp_path / "data", RunningCluster(tmp_path).port
    subprocess.run([sys.executable, "-c", PREPARE, data_dir, str(port)], cwd=last_code, check=True)
    with closing(MixedCluster(data_dir)) as cluster:
        for name in cluster.arguments:
            cluster.start(name, ROOT if name == "slave-0" else last_code)
        wait_for(lambda: cluster.view()["shards"], "the cluster doesn't start")
        rpc, admin = (
            JsonRpc(cluster.urls[0]),
            load_config(cluster.directory.config).gateways[0].admin,
        )
        operator = Operator(SimpleNamespace(data_dir=data_dir, admin_port=admin.port))

        gapped = ask(rpc, "eth_sendRawTransaction", data(transfer(KEYS[0], BOB, nonce=1)))
        swap_and_return(operator)
        cluster.stop("master-0")
        cluster.start("master-0")
        swap_and_return(operator)

        ask(rpc, "eth_sendRawTransaction", data(transfer(KEYS[0], BOB, nonce=0)))
        receipt = wait_for(lambda: ask(rpc, "eth_getTransactionReceipt", gapped), "it was lost")
        assert receipt["status"] == "0x1"
