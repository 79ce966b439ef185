"""A continuous backup through a cluster's life: stops, restores, pruning, retention and failovers."""

import contextlib
import hashlib
import re

import psutil
import pytest
from msgspec import UNSET
from msgspec.structs import replace

from cluster.commands.backups.restore import main as restore
from cluster.configuration.cluster_file import load_config, save_config
from tests.cluster.commands.backups.restoring import run
from tests.patience import wait_for
from tests.pausing import paused
from tests.system.backups.steps import (
    block_at,
    metric_of,
    refused,
    restored,
    until_backup,
    until_stored,
)
from tests.system.followers.clusters import (
    check_kept,
    cluster_in,
    devnet_with,
    head_of,
    log_of,
    pay_at,
    paying,
    wait_for_more,
)
from tests.system.processes.failover import leader, replace_leader
from tests.system.processes.operator import Operator
from tests.system.processes.running_cluster import RunningCluster

pytestmark = pytest.mark.processes


@pytest.fixture
def place(tmp_path):
    (tmp_path / "repository").mkdir()
    return tmp_path / "repository"


def checksums(folder):
    files = (path for path in folder.rglob("*") if path.is_file())
    return {path: hashlib.sha256(path.read_bytes()).digest() for path in files}


def writers_of(cluster):
    """The masters that have a writer."""
    masters = []
    for process in psutil.Process(cluster.launcher_pid).children(recursive=True):
        with contextlib.suppress(psutil.Error):
            if any(word.endswith("continuous.writer") for word in process.cmdline()):
                masters.append(process.cmdline()[-2])
                assert not [file for file in process.open_files() if "MANIFEST" in file.path]
    return masters


def test_a_chain_that_is_restored_to_an_earlier_block_leaves_the_old_history_alone(
    place, tmp_path
):
    flags = "--backup-to", str(place)
    with cluster_in(tmp_path, "old", *devnet_with(tmp_path, producer=None), *flags) as old:
        until_stored(old)
        pay_at(old, 2)
        time_s = int(block_at(old, head_of(old))["timestamp"], 16)
        while int(block_at(old, head_of(old))["timestamp"], 16) == time_s:
            pay_at(old)
        *_, last = blocks = [block_at(old, number) for number in range(head_of(old) + 1)]
        *_, branch = (block for block in blocks if int(block["timestamp"], 16) <= time_s)
        until_stored(old)
    old_files = checksums(place / "timelines/1")

    flags += "--backup-keep", "1", "--backup-every", "1s"
    new, said = restored(place, tmp_path / "new", "--to-time", time_s, flags=flags)
    assert branch["hash"] in said
    with new:
        pay_at(new, 2, value=2)
        assert until_stored(new)["timeline"] == 2
        pay_at(new, value=2)
        new_last = block_at(new, head_of(new))
        number = int(new_last["number"], 16)
        until_backup(new, lambda backup: backup["fullBlock"] == number, "no later full backup")
        stems = {path.stem for path in (place / "timelines/2/full").iterdir()}
        assert {int(stem[:12]) for stem in stems} == {number}
    assert checksums(place / "timelines/1") == old_files
    assert "timeline 2, begun at" in run(restore, place, "--list")
    assert new_last["hash"] in restored(place, tmp_path / "latest")[1]
    assert last["hash"] in restored(place, tmp_path / "first", "--timeline", 1)[1]


def test_a_full_backup_that_is_deleted_is_made_anew(place, tmp_path):
    with cluster_in(
        tmp_path, "chain", *devnet_with(tmp_path), "--backup-to", str(place)
    ) as cluster:
        until_stored(cluster)
        for path in place.glob("timelines/1/full/*"):
            path.unlink()
        wait_for(lambda: any(place.glob("timelines/1/full/*.json")), "the loss isn't noticed")
    restored(place, tmp_path / "restored")
    with cluster:  # a stop looks at the place, so it notices a loss at once
        until_stored(cluster)
        pay_at(cluster)
        until_stored(cluster)
        for path in place.glob("timelines/1/full/*"):
            path.unlink()
    said = " ".join((cluster.data_dir.parent / "launcher.log").read_text().split())
    is_made_anew = any(place.glob("timelines/1/full/*.json"))
    assert is_made_anew or re.search("Warning: .*(complete full backup|full backup yet)", said)


def test_pruning_waits_for_a_folder_that_is_away_and_then_gives_up(place, tmp_path):
    genesis, away = devnet_with(tmp_path, heartbeat_ms=50), tmp_path / "away"
    flags = "--backup-to", str(place), "--keep-blocks", "32"
    with cluster_in(tmp_path, "chain", *genesis, *flags) as cluster:
        until_stored(cluster)
        place.rename(away)
        stuck = until_backup(cluster, lambda backup: backup["trouble"], "no trouble is shown")
        assert "there is no folder <--backup-to>;" in stuck["trouble"]
        wait_for(
            lambda: f"there is no folder {place};" in log_of(cluster), "the log doesn't say why"
        )
        wait_for(lambda: head_of(cluster) > stuck["block"] + 64, "the chain has stopped")
        assert block_at(cluster, stuck["block"] + 1)
        assert metric_of(cluster, "backup_failing") == 1
        assert not place.exists()
    # The folder may have gone between a file and its head.
    stored = max(int(path.name.split("-")[1]) for path in away.rglob("*.qpblocks"))

    place.mkdir()  # as a mount point without its disk
    with RunningCluster(cluster.data_dir, "--backup-wait", "1s") as cluster:
        wait_for(lambda: "had this backup" in log_of(cluster), "the empty folder is taken")

        def oldest():
            return int(cluster.rpc("eth_capabilities")["blocks"]["oldestBlock"], 16)

        wait_for(lambda: oldest() > stored + 8, "pruning waits for ever")

    place.rmdir()
    away.rename(place)
    with RunningCluster(cluster.data_dir, "--backup-wait", "1d") as cluster:
        healed = until_stored(cluster)
        assert healed["timeline"] == 1
        assert healed["fullBlock"] > stuck["block"]
        wait_for(lambda: "were pruned before the" in log_of(cluster), "the gap isn't told")
        wait_for(lambda: oldest() > healed["block"], "pruning doesn't go on")
        pay_at(cluster)
        paid = until_stored(cluster)["block"]
    said = refused(place, tmp_path, "--to-block", stored + 1)
    assert f"were pruned before they could be stored. The last good block is {stored};" in said
    restored(place, tmp_path / "restored", "--to-block", paid)


def test_the_writer_moves_with_the_leading_master(place, tmp_path):
    flags = "--replicas", "3", "--backup-to", str(place)
    with RunningCluster(tmp_path / "data", *devnet_with(tmp_path), *flags) as cluster:
        full_block, first = until_stored(cluster)["fullBlock"], leader(cluster)
        assert writers_of(cluster) == [first]
        with paying(cluster) as receipts:
            wait_for_more(receipts)
            replace_leader(cluster)
            wait_for_more(receipts)
        until_stored(cluster)
        wait_for(lambda: writers_of(cluster) == [leader(cluster)], "there isn't just one writer")
        backup = until_stored(cluster)
        assert (backup["timeline"], backup["fullBlock"]) == (1, full_block)
    with restored(place, tmp_path / "restored")[0] as cluster:
        check_kept(receipts, cluster)


def test_masters_that_lack_the_setting_are_named_before_and_after_a_failover(place, tmp_path):
    def until_status_says(words):
        wait_for(
            lambda: words in " ".join(Operator(cluster).run_script("status")[1].split()),
            f"status never says {words!r}",
        )

    flags = "--replicas", "3", "--backup-to", str(place)
    with RunningCluster(tmp_path / "data", *devnet_with(tmp_path), *flags) as cluster:
        until_stored(cluster)
        assert not any(
            process["lacksBackup"] for process in cluster.rpc("qp_getCluster")["processes"]
        )
        first, path = leader(cluster), cluster.data_dir / "cluster.json"
        standbys = sorted({"master-0", "master-1", "master-2"} - {first})
        save_config(path, replace(load_config(path), backup=UNSET))
        for name in standbys:
            cluster.kill(name)
        until_status_says(
            f"may stop after a failover: the cluster.json of {' and '.join(standbys)}"
        )
        with paused(cluster.pid(first)):
            until_status_says("The continuous backup has stopped")
            wait_for(lambda: metric_of(cluster, "backup_failing") == 1, "no alert would fire")
