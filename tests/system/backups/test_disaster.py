"""A cluster under load is destroyed, and one command brings its receipts back from an encrypted bucket."""

import json
import shutil
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from cluster.commands.backups.backup import main as backup
from tests.cluster.backups.s3_server import ACCESS_KEY, BUCKET, SECRET_KEY, s3_server, troubled
from tests.cluster.commands.backups.restoring import run
from tests.patience import PATIENCE_S, wait_for
from tests.pausing import paused
from tests.system.backups.steps import (
    backup_of,
    metric_of,
    new_key,
    refused,
    restored,
    until_backup,
    until_stored,
)
from tests.system.followers.clusters import (
    check_kept,
    cluster_in,
    devnet_with,
    fails,
    head_of,
    pay_at,
    paying,
    succeeds,
    wait_for_more,
)
from tests.system.processes.operator import Operator
from tests.system.processes.running_cluster import RunningCluster, launch

pytestmark = pytest.mark.processes


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with s3_server(tmp_path_factory.mktemp("s3")) as started:
        yield started


def test_all_stored_receipts_outlive_the_data_directory(server, tmp_path):
    place, key = server.url("disaster/chain"), tmp_path / "key.txt"
    flags = "--backup-to", place, "--backup-recipients", new_key(key), "--log-level", "debug"
    with cluster_in(tmp_path, "lost", *devnet_with(tmp_path), *flags) as lost:
        full_block = until_stored(lost)["fullBlock"]
        with paying(lost, lost, lost) as receipts:
            wait_for_more(receipts)
            Operator(lost).reshard(4)
            Operator(lost).wait_until_swept()
            succeeds(lost, "change_rules", "--gas-limit", "20000000", "--yes")
            lost.kill("master-0")
            wait_for_more(receipts)
            succeeds(lost, "loadtest", "--kind", "erc20", "--transactions", "200", "--senders", "20",
                     "--cross-shard", "50", "--probes", "0")  # fmt: skip
            stored = until_stored(lost)
            wait_for_more(receipts)
            lost.kill_everything()
    assert (stored["timeline"], stored["fullBlock"]) == (1, full_block)
    logs = [*(lost.data_dir / "logs").iterdir(), lost.data_dir.parent / "launcher.log"]
    for path in (*logs, lost.data_dir / "cluster.json"):
        assert ACCESS_KEY not in path.read_text()
        assert SECRET_KEY not in path.read_text()
    shutil.rmtree(lost.data_dir)

    assert "--identity" in refused(place, tmp_path, status=2)
    cluster, said = restored(place, tmp_path / "restored", "--identity", key)
    assert f"the full backup of block {full_block}" in said
    with cluster:
        head = head_of(cluster)
        assert head >= stored["block"]
        kept = [receipt for receipt in receipts if int(receipt["blockNumber"], 16) <= head]
        assert len(kept) >= 16
        check_kept(kept, cluster)
        view = cluster.rpc("qp_getCluster")
        assert (view["shardCount"], view["rules"]["gasLimit"]) == ("0x4", hex(20_000_000))
        pay_at(cluster)
    check_age_decrypts(server, "disaster/chain/", key, tmp_path)


def test_a_place_from_cluster_json_never_gets_plain_files_beside_encrypted_ones(
    tmp_path,
):
    (place := tmp_path / "place").mkdir()
    key = tmp_path / "key.txt"
    flags = "--backup-to", str(place), "--backup-recipients", new_key(key)
    with cluster_in(tmp_path, "lost", *devnet_with(tmp_path), *flags) as lost:
        assert until_stored(lost)["encrypted"]
    files = set(place.rglob("*"))
    cluster, _ = restored(place, tmp_path / "restored", "--identity", key)

    def configure(**fields):
        path = cluster.data_dir / "cluster.json"
        path.write_text(json.dumps(json.loads(path.read_text()) | {"backup": fields}))

    for without_keys in ({}, {"recipients": []}):
        configure(to=str(place), **without_keys)
        with cluster:
            pay_at(cluster)
            until_backup(
                cluster, lambda backup: "are encrypted" in str(backup["trouble"]), "no refusal"
            )
            assert "backup.recipients" in succeeds(cluster, "status")
        assert set(place.rglob("*")) == files


def test_neither_a_restart_without_data_nor_an_old_copy_hides_the_backup(tmp_path):
    (place := tmp_path / "place").mkdir()
    flags, copy = (
        (*devnet_with(tmp_path, producer=None), "--backup-to", str(place)),
        tmp_path / "copy",
    )
    with cluster_in(tmp_path, "chain", *flags) as cluster:
        until_stored(cluster)
    shutil.copytree(cluster.data_dir, copy)
    with cluster:
        pay_at(cluster, 3)
        last = head_of(cluster)
    shutil.rmtree(cluster.data_dir)
    status, said = launch(cluster.data_dir, *flags)
    assert (status, f"reaches block {last}." in " ".join(said.split())) == (1, True), said
    assert not cluster.data_dir.exists()

    copy.rename(cluster.data_dir)
    with cluster:
        until_backup(cluster, lambda backup: backup["trouble"], "the old copy is content")
        said = fails(cluster, "status")
        assert ("is behind its backup" in said, "Everything works" in said) == (True, False)
        assert "backups.md#a-cluster-is-behind-its-backup" in said
    assert f"up to block {last} " in restored(place, tmp_path / "restored")[1]
    with RunningCluster(cluster.data_dir, "--backup-take-over", "1") as cluster:
        assert until_stored(cluster)["timeline"] == 2
    assert f"timeline 1 reaches block {last}," in restored(place, tmp_path / "taken over")[1]


def test_a_stop_waits_for_a_slow_bucket_and_names_the_blocks_that_a_full_one_lacks(
    server, tmp_path
):
    is_open, refusal = threading.Event(), []

    def rule(request):
        is_open.wait(PATIENCE_S)
        return request.command == "PUT" and tuple(refusal)

    def console():
        return " ".join((cluster.data_dir.parent / "launcher.log").read_text().split())

    def open_after_the_usual_limit():
        wait_for(
            lambda: console().count("Waiting for the continuous backup") >= 3, "the stop is silent"
        )
        is_open.set()

    is_open.set()
    with (
        troubled(server, lambda request: rule(request) or None) as proxy,
        ThreadPoolExecutor() as threads,
    ):
        place = proxy.url("stops")
        with cluster_in(
            tmp_path, "chain", *devnet_with(tmp_path), "--backup-to", place
        ) as cluster:
            until_stored(cluster)
            is_open.clear()
            pay_at(cluster)
            stored, opening = head_of(cluster), threads.submit(open_after_the_usual_limit)
        opening.result()
        assert "Warning: the continuous backup" not in console()
        with cluster:
            assert until_stored(cluster)["block"] == stored
            refusal[:] = 403, "QuotaExceeded"
            pay_at(cluster, 2)
            lost = head_of(cluster)
        assert f"lacks the blocks {stored + 1} to {lost} (s3://backups/stops is full" in console()


def check_age_decrypts(server, prefix, key, folder):
    client, titles = server.client(), set()
    for found in client.list_objects_v2(Bucket=BUCKET, Prefix=prefix)["Contents"]:
        if not found["Key"].endswith(".json"):
            stored = client.get_object(Bucket=BUCKET, Key=found["Key"])["Body"].read()
            command = ["age", "--decrypt", "--identity", key]
            plain = subprocess.run(command, input=stored, capture_output=True, check=True).stdout
            titles.add(plain.partition(b"\n")[0])
            if found["Key"].endswith(".qpbackup.age"):
                (folder / "plain.qpbackup").write_bytes(plain)
    assert titles == {b"QuarkParsec backup 1", b"QuarkParsec blocks 1"}
    run(backup, "--verify", folder / "plain.qpbackup")


def test_a_server_that_hangs_stops_no_block_and_shows_as_lag(server, tmp_path):
    place = server.url("hanging")
    with cluster_in(tmp_path, "chain", *devnet_with(tmp_path), "--backup-to", place) as cluster:
        before = until_stored(cluster)
        with paused(server.pid):
            pay_at(cluster, 3)
            until_backup(cluster, lambda backup: backup["lagSeconds"] > 10, "no lag is shown")
            pay_at(cluster, 3)
            assert backup_of(cluster)["block"] == before["block"]
            assert metric_of(cluster, "backup_lag_seconds") > 10
            assert "Warning: The continuous backup is" in succeeds(cluster, "status")
        until_stored(cluster)
        # The last block is old by now, but an idle chain has no lag.
        wait_for(lambda: metric_of(cluster, "backup_lag_seconds") == 0, "the lag stays")
        now_s = int(time.time())
        wait_for(
            lambda: metric_of(cluster, "backup_timestamp_seconds") >= now_s, "the backup ages"
        )
        assert "0 s behind, timeline 1; full backup of block" in succeeds(cluster, "status")
        head = head_of(cluster)
    assert f"up to block {head} " in run(backup, "--verify", place)


def test_a_new_bucket_that_refuses_is_named_at_the_start(server, tmp_path, monkeypatch):
    status, said = launch(tmp_path / "data", "--backup-to", server.url("chain", "no-such-bucket"))
    assert (status, "404 NoSuchBucket" in said) == (1, True), said
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "a-wrong-secret")
    status, said = launch(tmp_path / "data", "--backup-to", server.url("chain"))
    assert (status, "403 SignatureDoesNotMatch" in said) == (1, True), said
    assert "a-wrong-secret" not in said
    assert not (tmp_path / "data").exists()
