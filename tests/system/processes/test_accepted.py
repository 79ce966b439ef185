"""What was accepted stays: through stops, kills, splits and new leaders, and without a gateway that remembers it."""

import os
import signal

import pytest

from cluster.slave.journal_file import JOURNAL_FILE
from quarkparsec.codec.quantities import data
from tests.cluster.one_loop import BOB, KEYS, transfer
from tests.patience import wait_for
from tests.system.processes.failover import leader
from tests.system.processes.history import archive_without_heartbeats
from tests.system.processes.json_rpc import JsonRpc, NoAnswer, Refused
from tests.system.processes.operator import Operator
from tests.system.processes.running_cluster import RunningCluster

pytestmark = pytest.mark.processes

NEVER_MS = str(10**11)


def send(cluster, nonces):
    """A payment of every account with each nonce. Returns their hashes."""
    rpc = JsonRpc(cluster.url)
    raws = [transfer(key, BOB, nonce) for nonce in nonces for key in KEYS]
    return [rpc.request("eth_sendRawTransaction", data(raw)) for raw in raws]


def stages(cluster, hashes):
    """None stands for a transaction that is unknown. Empty while a shard can't answer."""
    rpc = JsonRpc(cluster.url)
    try:
        found = [rpc.request("qp_getTransactionStatus", each) for each in hashes]
    except Refused, NoAnswer:
        return set()
    return {each and each["stage"] for each in found}


def journals(cluster):
    return {path: path.read_bytes() for path in cluster.data_dir.glob(f"*/{JOURNAL_FILE}")}


def wait_until_committed(cluster, hashes):
    assert None not in wait_for(lambda: stages(cluster, hashes), "no shard answers")
    wait_for(lambda: stages(cluster, hashes) == {"committed"}, "some have no receipt")


def test_a_backlog_outlives_a_stop_and_a_journal_fits_after_a_split(tmp_path):
    flags = "--shards", "2", "--genesis", str(archive_without_heartbeats(tmp_path))
    with RunningCluster(tmp_path / "data", *flags, "--min-epoch-ms", NEVER_MS) as slow:
        backlog, gapped = send(slow, range(4)), send(slow, [5])
        assert stages(slow, backlog) == {"admitted"}
    before_the_split = journals(slow)
    with RunningCluster(tmp_path / "data") as cluster:
        leader(cluster)
        wait_until_committed(cluster, backlog)
        Operator(cluster).reshard(4)
        cluster.kill_everything()
        for path, contents in before_the_split.items():
            path.write_bytes(contents)
        cluster.start()
        leader(cluster)
        wait_until_committed(cluster, send(cluster, [4]) + gapped)
        wait_for(lambda: not journals(cluster), "a journal stays although nothing waits")


def test_waiting_transactions_outlive_a_kill_and_a_rolling_restart(tmp_path):
    with RunningCluster(tmp_path / "data", "--replicas", "3", "--shards", "2") as cluster:
        leader(cluster)
        gapped = send(cluster, [1])

        def is_known():
            found = stages(cluster, gapped)
            assert found <= {"admitted"}
            return found and leader(cluster)

        cluster.kill("gateway-0")
        cluster.kill("slave-0")
        wait_for(is_known, "the kill has lost some")
        for name in ("slave-0", "slave-1"):
            pid = cluster.pid(name)
            with cluster.launcher_paused():
                os.kill(pid, signal.SIGTERM)
                wait_for(lambda: is_away(cluster, name), "it doesn't stop")  # noqa: B023
                wait_for(is_known, f"{name} has taken some with it")
            wait_for(lambda: is_away(cluster, name) is False, "it stays away")  # noqa: B023
        wait_for(is_known, "a leader transfer has lost some")
        send(cluster, [0])
        wait_for(lambda: stages(cluster, gapped) == {"committed"}, "some have no receipt")


def is_away(cluster, name):
    """None if the cluster doesn't say."""
    try:
        slaves = JsonRpc(cluster.url).request("qp_getCluster")["slaves"]
    except Refused, NoAnswer:
        return None
    return not next(each["connected"] for each in slaves if each["name"] == name)
