"""Continuous backups of chains with followers and members."""

import json
import shutil

import pytest

from tests.patience import wait_for
from tests.system.backups.steps import block_at, refused, restored, until_stored
from tests.system.followers.clusters import (
    catch_up,
    cluster_in,
    devnet_with,
    fails,
    follower_of,
    head_of,
    network_of,
    pay_at,
    succeeds,
)
from tests.system.followers.members import finalized_of, give_key, listed, until_finalized
from tests.system.processes.running_cluster import RunningCluster

pytestmark = pytest.mark.processes


def test_a_follower_backs_up_its_producer_and_goes_on_after_a_handover(tmp_path):
    own, theirs = tmp_path / "own", tmp_path / "theirs"
    own.mkdir()
    theirs.mkdir()
    with (
        cluster_in(tmp_path, "old", *devnet_with(tmp_path), "--backup-to", str(own)) as old,
        follower_of(old, tmp_path, "--backup-to", str(theirs)) as heir,
    ):
        for cluster in (old, heir):
            until_stored(cluster)
        pay_at(old, 2)
        followed = block_at(heir, catch_up(heir, old))
        until_stored(heir)
        succeeds(old, "handover", heir.url)
        pay_at(heir, 2)
        last = block_at(old, catch_up(old, heir))
        for cluster in (old, heir):
            until_stored(cluster)
    assert last["hash"] in restored(theirs, tmp_path / "from the heir")[1]

    deposed, said = restored(own, tmp_path / "from the old one")
    assert last["hash"] in said
    with deposed:
        assert network_of(deposed)["role"] == "follower"

    number = int(followed["number"], 16)
    flags = "--backup-to", str(theirs)
    copy, said = restored(theirs, tmp_path / "copy", "--to-block", number, flags=flags)
    assert followed["hash"] in said
    shutil.copy(old.data_dir / "producer.key", copy.data_dir)
    with copy:
        succeeds(copy, "handover", "--resume")
        pay_at(copy, value=2)
        assert until_stored(copy)["timeline"] == 2


def test_blocks_that_a_restored_producer_does_not_sign_count_once_it_has_resumed(tmp_path):
    place = tmp_path / "repository"
    place.mkdir()
    flags = "--backup-to", str(place)
    with cluster_in(tmp_path, "first", *devnet_with(tmp_path), *flags) as first:
        until_stored(first)
    with restored(place, tmp_path / "second", flags=flags)[0] as second:
        signed = until_stored(second)["fullBlock"]
        pay_at(second, 2)
        last = block_at(second, until_stored(second)["block"])
        assert f"The last good block is {signed}" in refused(place, tmp_path)
        assert "no signature of the producer" in restored(place, tmp_path / "forced", "--force")[1]
        succeeds(second, "handover", "--resume")
        head = place / "timelines/2/head.json"
        wait_for(lambda: json.loads(head.read_text())["signature"], "no signature is stored")
    said = restored(place, tmp_path / "third")[1]
    assert last["hash"] in said
    assert "Warning" not in said


def test_certificates_after_the_full_backup_keep_their_force(tmp_path):
    place = tmp_path / "repository"
    place.mkdir()
    genesis = devnet_with(tmp_path, members=listed("a"), threshold=1)
    with cluster_in(tmp_path, "producer", *genesis, "--backup-to", str(place)) as producer:
        give_key(producer, "a")
        until_stored(producer)
        pay_at(producer, 3)
        certified = until_finalized(producer)
        head = place / "timelines/1/head.json"

        def has_certificate():
            stored = json.loads(head.read_text())["certificates"]
            return stored and int(stored[-1][16:32], 16) == certified

        wait_for(has_certificate, "the last certificate isn't stored")
        until_stored(producer)

        cluster, said = restored(place, tmp_path / "whole")
        assert f"the members have certified its blocks up to {certified}" in said
        with cluster:
            assert finalized_of(cluster) == certified

        earlier = "--to-block", certified - 1
        assert f"have certified block {certified}" in refused(place, tmp_path, *earlier)
        behind, _ = restored(place, tmp_path / "behind", *earlier, "--before-certified")
        with behind:
            assert (network_of(behind)["role"], head_of(behind)) == ("follower", certified - 1)
            assert "have certified a block" in fails(behind, "handover", "--resume")
        with RunningCluster(behind.data_dir, "--follow", producer.url) as behind:
            catch_up(behind, producer)
