"""Either side is killed, or loses its power, while a wallet pays through the follower. Or the follower has a bug."""

import shutil

import pytest

from tests.patience import wait_for
from tests.system.faults.disk_image import mounted_image
from tests.system.followers.clusters import (
    catch_up,
    check_kept,
    cluster_in,
    devnet_with,
    follower_of,
    head_of,
    launcher_of,
    log_of,
    network_of,
    pay_at,
    paying,
    succeeds,
    wait_for_more,
)
from tests.system.processes.operator import Operator
from tests.system.processes.running_cluster import ROOT

pytestmark = pytest.mark.processes


def survive(producer, follower, *faults):
    """Receipts go on after each fault, and both clusters keep all that the follower has given."""
    with paying(follower) as receipts:
        for fault in faults:
            wait_for_more(receipts)
            fault()
        wait_for_more(receipts)
    catch_up(follower, producer)
    check_kept(receipts, producer, follower)
    assert not network_of(follower)["evidence"]
    succeeds(follower, "audit", "--all")


def test_kill_on_either_side_loses_no_receipt(tmp_path):
    with (
        cluster_in(tmp_path, "producer", *devnet_with(tmp_path)) as producer,
        follower_of(producer, tmp_path) as follower,
    ):
        survive(
            producer,
            follower,
            lambda: follower.kill("slave-0"),
            lambda: producer.kill("master-0"),
            lambda: follower.kill("master-0"),
            lambda: producer.kill("slave-0"),
        )


def test_a_follower_with_replicas_survives_its_leading_master(tmp_path):
    with (
        cluster_in(tmp_path, "producer", *devnet_with(tmp_path)) as producer,
        follower_of(producer, tmp_path, "--replicas", "3", "--slaves", "3") as follower,
    ):
        survive(producer, follower, lambda: follower.kill(follower.rpc("qp_getCluster")["master"]))


@pytest.mark.parametrize("side", ["producer", "follower"])
def test_a_power_cut_on_either_side_loses_no_receipt(tmp_path, side):
    with mounted_image(tmp_path, 4 * 2**30) as disk:
        folders = {"producer": tmp_path, "follower": tmp_path, side: disk.path}
        with (
            cluster_in(folders["producer"], "producer", *devnet_with(tmp_path)) as producer,
            follower_of(producer, folders["follower"]) as follower,
        ):
            victim = producer if side == "producer" else follower

            def cut():
                # A process that outlived the disk could pass on a block whose sync only seems to succeed.
                victim.kill_descendants()
                disk.cut_power()
                disk.restore_power()
                victim.start()

            survive(producer, follower, cut)


BUG = """
def run_lanes(*arguments, sound=run_lanes, **options):
    if __import__("os").path.exists({switch!r}):
        raise KeyError("planted")
    return sound(*arguments, **options)
"""


def test_a_follower_with_a_bug_says_so_and_accuses_nobody(tmp_path):
    code, switch, chain = tmp_path / "code", tmp_path / "switch", devnet_with(tmp_path)
    for name in ("cluster", "quarkparsec", "genesis"):
        shutil.copytree(ROOT / name, code / name)
    with (code / "quarkparsec/shard/blocks/replay.py").open("a") as module:
        module.write(BUG.format(switch=str(switch)))
    with (
        cluster_in(tmp_path, "producer", *chain) as producer,
        cluster_in(
            tmp_path, "follower", *chain, "--follow", producer.url, installed=launcher_of(code)
        ) as follower,
    ):
        switch.touch()
        pay_at(producer)
        words = "which may well be valid (KeyError: 'planted')"
        wait_for(lambda: words in (network_of(follower)["trouble"] or ""), "it doesn't say why")
        wait_for(lambda: words in log_of(follower), "the console says nothing")
        status, said = Operator(follower).run_script("status")
        assert (status, words in " ".join(said.split())) == (1, True)
        assert "in run_lanes" in (follower.data_dir / "logs" / "slave-0.log").read_text()
        assert head_of(follower) < head_of(producer)
        switch.unlink()
        follower.kill("slave-0")  # after several failures, a shard waits for a restart
        catch_up(follower, producer)
        wait_for(lambda: not network_of(follower)["trouble"], "it still complains")
    assert not (follower.data_dir / "evidence").exists()
