"""Either side is killed, or loses its power, while a wallet pays through the follower."""

import pytest

from tests.faults.disk_image import mounted_image
from tests.followers.clusters import (
    catch_up,
    check_kept,
    cluster_in,
    devnet_with,
    follower_of,
    network_of,
    paying,
    succeeds,
    wait_for_more,
)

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
                disk.cut_power()
                victim.kill_descendants()
                disk.restore_power()
                victim.start()

            survive(producer, follower, cut)
