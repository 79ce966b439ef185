"""One of three hosts has a disk of its own, which fills up or loses its power. The others go on.

QUARKPARSEC_FAULT_ROUNDS sets the number of power cuts; the default is one.
"""

import os
import shutil
import signal
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import pytest

from cluster.disk.faults import DISK_RESERVE_BYTES
from tests.patience import wait_for
from tests.settings import amount
from tests.system.faults.damage import fill
from tests.system.faults.disk_image import (
    DiskImage,
    mounted_image,
    run,
    try_unmount,
    unmount_in_other_namespaces,
)
from tests.system.faults.rounds import Rounds
from tests.system.processes.failover import gateways, leader
from tests.system.processes.running_cluster import RunningCluster

ROUNDS: Final = max(1, amount("FAULT_ROUNDS", 0) // 4)
SIZE_BYTES: Final = DISK_RESERVE_BYTES + 512 * 2**20

pytestmark = [pytest.mark.processes, pytest.mark.timeout(900 + 60 * ROUNDS)]


class HostDisk:
    """A disk for the data of host 0."""

    NAMES: Final = ("slave-0", "master-0", "etcd-0")

    def __init__(self, image: DiskImage, data_dir: Path) -> None:
        self.image: Final = image
        self.path: Final = image.path
        self._data_dir: Final = data_dir

    def move_in(self) -> None:
        """Move the host's data to the disk."""
        for name in self.NAMES:
            shutil.copytree(self._data_dir / name, self.path / name)
        run("sync", "--file-system", str(self.path))  # the originals were durable, too
        self.bind()

    def bind(self) -> None:
        """Mount the disk's folders where the host's processes expect their data."""
        for name in self.NAMES:
            run("mount", "--bind", str(self.path / name), str(self._data_dir / name))

    def unbind(self) -> None:
        for name in self.NAMES:
            if try_unmount(self._data_dir / name, "--lazy"):
                unmount_in_other_namespaces(self._data_dir / name)


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[HostDisk]:
    with mounted_image(tmp_path, SIZE_BYTES) as image:
        disk = HostDisk(image, tmp_path / "data")
        yield disk
        disk.unbind()


@pytest.fixture
def cluster(tmp_path: Path, disk: HostDisk) -> Iterator[RunningCluster]:
    """A cluster with three replicas."""
    with RunningCluster(tmp_path / "data", "--replicas", "3") as cluster:
        leader(cluster)
        cluster.stop()
        disk.move_in()
        cluster.start()
        leader(cluster)
        yield cluster


def test_the_power_of_one_host_is_cut_and_nothing_acknowledged_is_lost(
    cluster: RunningCluster, disk: HostDisk
) -> None:
    rounds = Rounds(cluster, gateways(cluster))
    host = [*disk.NAMES, "gateway-0"]
    for _ in range(ROUNDS):
        rounds.go_on()
        with cluster.launcher_paused():
            for name in host:  # first, or one could confirm a sync that only seems to succeed
                os.kill(cluster.pid(name), signal.SIGKILL)
            disk.image.cut_power()
            rounds.measure("the power of a host is cut", host)
            disk.unbind()
            disk.image.restore_power()
            disk.bind()
        leader(cluster)
    rounds.go_on()
    rounds.check(cluster.data_dir, cluster.stop)


def test_a_host_with_a_full_disk_leads_nothing_until_there_is_room(
    cluster: RunningCluster, disk: HostDisk
) -> None:
    rounds = Rounds(cluster, gateways(cluster))
    rounds.go_on()
    for left_bytes in (DISK_RESERVE_BYTES // 2, 0):
        filler = fill(disk.path, left_bytes)
        wait_for(lambda: not leads(cluster, disk.NAMES), "the host with a full disk leads")
        rounds.measure("a disk is full")
        rounds.go_on()
        filler.unlink()
        wait_for(lambda: "slave-0" in shard_leaders(cluster), "slave-0 never leads again")
    rounds.check(cluster.data_dir, cluster.stop)


def shard_leaders(cluster: RunningCluster) -> list[str]:
    return [shard["slave"] for shard in cluster.rpc("qp_getCluster")["shards"]]


def leads(cluster: RunningCluster, names: tuple[str, ...]) -> bool:
    """Whether one of these processes leads the chain or a shard."""
    return bool({leader(cluster), *shard_leaders(cluster)} & set(names))
