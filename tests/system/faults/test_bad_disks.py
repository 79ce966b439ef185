"""Real file systems hang, or turn read-only. Whatever doesn't need them goes on, and the rest resumes by itself."""

import shutil
import subprocess
from contextlib import contextmanager, suppress

import pytest
import requests
from click.testing import CliRunner

from cluster.commands.operating import status
from cluster.disk.faults import find_read_only_error, probe
from tests.patience import PATIENCE_S, wait_for
from tests.system.faults.disk_image import mounted_image
from tests.system.faults.rounds import PROBERS, Rounds
from tests.system.processes.failover import gateways, leader
from tests.system.processes.json_rpc import JsonRpc, Refused
from tests.system.processes.payers import pay, sign
from tests.system.processes.running_cluster import RunningCluster

pytestmark = [pytest.mark.processes, pytest.mark.timeout(900)]


@pytest.fixture
def disk(tmp_path):
    with mounted_image(tmp_path, 2**30) as image:
        yield image


def move_to(disk, cluster, *folders):
    cluster.stop()
    for folder in folders:
        (cluster.data_dir / folder).symlink_to(shutil.move(cluster.data_dir / folder, disk.path))
    cluster.start()
    # Until then, a gateway holds back the requests for a shard.
    wait_for(cluster.has_all_shards, "a shard takes no part")


def chattr(change, folder):
    """Returns False if a file was deleted meanwhile."""
    return subprocess.run(["chattr", "-R", "-f", change, folder], check=False).returncode == 0


@contextmanager
def immutable(folder):
    """Refuse every write, also to open files. Unlike a file system that has turned read-only, this can be undone."""
    wait_for(lambda: chattr("+i", folder), f"{folder} stays writable")
    try:
        yield
    finally:
        wait_for(lambda: chattr("-i", folder), f"{folder} stays immutable")


def until_status_says(cluster, *phrases):
    def says():
        said = CliRunner().invoke(status.main, ["--data-dir", str(cluster.data_dir)]).output
        return all(phrase in " ".join(said.split()) for phrase in phrases)

    wait_for(says, f"status doesn't say {phrases}", poll_s=1)


def test_receipts_go_on_while_the_disk_of_a_host_hangs_and_its_late_writes_do_no_harm(
    tmp_path, disk
):
    with RunningCluster(tmp_path / "data", "--replicas", "3") as cluster:
        move_to(disk, cluster, "slave-0", "master-0", "etcd-0")
        leader(cluster)
        rounds = Rounds(cluster, gateways(cluster))
        rounds.go_on()
        with disk.frozen():
            rounds.measure("a disk hangs")
            until_status_says(
                cluster,
                "slave-0 is stalled: the disk of slave-0 hangs",
                "master-0 is stalled: the disk of master-0 hangs",
            )
            rounds.go_on()
        rounds.go_on()
        rounds.check(cluster.data_dir, cluster.stop)


def test_without_replicas_the_disk_is_named_and_the_chain_resumes_with_it(tmp_path, disk):
    with RunningCluster(tmp_path / "data", "--slaves", "2") as cluster:
        move_to(disk, cluster, "slave-1", "master-0", "logs")
        rpc, processes = JsonRpc(cluster.url), [*map(cluster.pid, cluster.names())]
        for name in "slave-1", "master-0":
            with immutable(disk.path / name), immutable(disk.path / "logs"):
                until_status_says(
                    cluster,
                    f"the disk of {name} refuses writes: Operation not permitted",
                    *["isn't being written"] * (name == "slave-1"),
                )
            until_status_says(cluster, "Everything works")
            for prober in PROBERS:
                pay(rpc, prober, prober.address, 1)
        assert [*map(cluster.pid, cluster.names())] == processes


def test_health_names_the_disk_on_which_the_only_master_cannot_start(tmp_path, disk):
    with RunningCluster(tmp_path / "data", "--slaves", "1") as cluster:
        move_to(disk, cluster, "master-0")

        def health():
            with suppress(requests.ConnectionError):
                return requests.get(f"{cluster.url}/health", timeout=PATIENCE_S).text
            return ""

        with immutable(disk.path / "master-0"):
            for name in "master-0", "gateway-0":
                cluster.kill(name)
                wait_for(lambda: "the disk of master-0 refuses writes" in health(), "no reason")
        wait_for(lambda: health() == "ok\n", "the chain doesn't resume")


def test_without_replicas_the_other_shards_go_on_beside_a_hanging_disk(tmp_path, disk):
    with RunningCluster(tmp_path / "data", "--slaves", "2") as cluster:
        move_to(disk, cluster, "slave-1", "logs")
        rpc, shards = JsonRpc(cluster.url), cluster.rpc("qp_getCluster")["shards"]
        probers = {shard["slave"]: prober for shard, prober in zip(shards, PROBERS, strict=True)}
        with disk.frozen():
            with suppress(Refused):  # on a busy machine, the hang may be known already
                rpc.request(
                    "eth_sendRawTransaction", sign(probers["slave-1"], PROBERS[0].address, 1, 0)
                )
            until_status_says(cluster, "the disk of slave-1 hangs", "the disk of the log hangs")
            pay(rpc, probers["slave-0"], probers["slave-0"].address, 1)
        until_status_says(cluster, "Everything works")


@pytest.mark.parametrize("option", ["ro", "abort"])
def test_a_read_only_disk_is_recognised_without_a_write(disk, option):
    assert not find_read_only_error(disk.path)
    subprocess.run(["mount", "-o", f"remount,errors=remount-ro,{option}", disk.path], check=False)
    assert find_read_only_error(disk.path) == "Read-only file system"
    assert "refuses writes" in str(probe(disk.path))
