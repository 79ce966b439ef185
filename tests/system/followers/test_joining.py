"""The ways into a network: snap sync, and several clusters from one command."""

import re
import threading
from types import SimpleNamespace

import pytest

from cluster.local.directory.layout import DataDirectory
from tests.cluster.devnet import ORDINARY
from tests.conformance.blocks.load import Load
from tests.patience import PATIENCE_S, wait_for
from tests.system.followers.clusters import (
    catch_up,
    cluster_in,
    devnet_with,
    follower_of,
    log_of,
    network_of,
    pay_at,
    run_script,
    succeeds,
)
from tests.system.followers.sources import changing, source
from tests.system.processes.history import first_kept
from tests.system.processes.json_rpc import JsonRpc
from tests.system.processes.operator import Operator

pytestmark = pytest.mark.processes


def test_snap_sync_joins_a_pruned_chain_despite_a_wrong_state_and_an_interruption(tmp_path):
    flags = devnet_with(tmp_path)
    with cluster_in(tmp_path, "producer", *flags, "--keep-blocks", "40") as producer:
        load = Load(producer.url, 0, spreads=True)
        created = [each["contractAddress"] for each in load.set_up() if each["contractAddress"]]
        Operator(producer).reshard(4)
        load.send(40)
        load.settle()
        wait_for(lambda: pay_at(producer, 5) or first_kept(producer) > 10, "nothing is pruned")
        with follower_of(producer, tmp_path, name="full") as full:
            wait_for(
                lambda: "--sync snap" in (network_of(full)["trouble"] or ""),
                "it isn't told what to do",
            )
        asked, is_held, goes_on = [], threading.Event(), threading.Event()

        def state(page, params):
            asked.append(params[1])
            if params[1] == 3 and not goes_on.is_set():
                is_held.set()
                goes_on.wait(PATIENCE_S)
            if params[1] == 2 and asked.count(2) == 1:
                return producer.rpc("qp_getState", params[0], 1, "0x")
            return page

        with source(changing(producer.url, qp_getState=state)) as url:
            follower = cluster_in(tmp_path, "snap", *flags, "--follow", url, "--sync", "snap")
            follower.launch()
            wait_for(lambda: is_held.is_set() and asked.count(2) > 1, "the wrong state is taken")
            follower.kill_everything()
            goes_on.set()
            with follower:
                assert "Resuming the download of the state" in log_of(follower)
                load.rpc = JsonRpc(follower.url)
                load.send(40)
                load.settle()
                head = hex(catch_up(follower, producer))
                queries = [("eth_getProof", (each, ["0x0"], head)) for each in created]
                assert load.rpc.request_all(queries) == JsonRpc(producer.url).request_all(queries)
                succeeds(follower, "audit")


def test_one_command_runs_three_clusters(tmp_path):
    first = cluster_in(
        tmp_path, "all", "--shards", "2", "--clusters", "3", "--port", "0", "--admin-port", "0"
    )
    first.launch()
    try:
        wait_for(
            lambda: all(f"follower-{n} http" in log_of(first) for n in (1, 2)), "no followers"
        )
        clusters = [
            SimpleNamespace(url=url) for url in re.findall(r"follower-\d (http\S+)", log_of(first))
        ]
        pay_at(clusters[0])
        assert catch_up(clusters[1], clusters[0]) > 0
        assert [network_of(each)["role"] for each in clusters] == ["follower", "follower"]
    finally:
        first.stop()


@pytest.mark.parametrize(
    ("flags", "words"),
    [
        (("--clean", "--sync", "snap"), "--sync need --follow"),
        (("--clean", "--genesis", "{}/genesis.json"), "--clean would delete"),
        ((), "must be a private key"),
    ],
)
def test_a_refused_start_deletes_nothing(tmp_path, flags, words):
    DataDirectory(tmp_path).prepare(ORDINARY)
    (tmp_path / "producer.key").write_text("garbage")
    flags = [each.format(tmp_path) for each in flags]
    code, said = run_script("run_cluster", "--data-dir", tmp_path, "--port", 0, *flags)
    assert (code, words in said) == (2, True), said
    assert (tmp_path / "producer.key").read_text() == "garbage"
