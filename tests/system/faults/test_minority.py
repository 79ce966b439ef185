"""Any minority of a cluster with three replicas is killed, paused or damaged, while clients of all gateways read and
write.

The chain goes on by itself. Nothing acknowledged is lost or changed, and everything that clients saw has a serial
order in real time. So no process that woke up ever wrote or showed something old as the latest.

QUARKPARSEC_FAULT_ROUNDS sets the number of rounds, QUARKPARSEC_FAULT_SEED chooses the victims. The default is a few.
The recoveries are printed with `pytest -s`.
"""

import os
import random
import shutil
import signal
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Final

import pytest

from tests.patience import wait_for
from tests.settings import amount
from tests.system.faults.damage import ruin
from tests.system.faults.killing import SEED, ask_until_split
from tests.system.faults.rounds import Rounds
from tests.system.processes.failover import etcd_leader, gateways, leader, paused
from tests.system.processes.operator import Operator
from tests.system.processes.running_cluster import RunningCluster

HOSTS: Final = 3
KINDS: Final = ("slave", "master", "etcd", "gateway")
SHARDS_MAX: Final = 16
"""Further splits would only make the rounds slower."""


class Scene:
    """A cluster, and the chance by which its victims are chosen."""

    def __init__(self, cluster: RunningCluster, rounds: Rounds, seed: int) -> None:
        self.cluster: Final = cluster
        self.rounds: Final = rounds
        self.chance: Final = random.Random(seed)

    def shard_leader(self) -> str:
        """A slave that leads a shard."""
        return str(self.chance.choice(self.cluster.rpc("qp_getCluster")["shards"])["slave"])

    def host(self) -> list[str]:
        """The processes that would share one host."""
        number = self.chance.randrange(HOSTS)
        return [f"{kind}-{number}" for kind in KINDS]

    def kill(self, fault: str, names: Sequence[str]) -> None:
        """kill -9 some processes at once."""
        with ThreadPoolExecutor(len(names)) as threads:
            killing = [threads.submit(self.cluster.kill, name) for name in names]
            self.rounds.measure(fault, names)
            for one in killing:
                one.result()

    def pause(self, fault: str, names: Sequence[str]) -> None:
        """Pause some processes until the others go on without them, and clients, too."""
        with all_paused(self.cluster, names):
            self.rounds.measure(fault, names)
            if not any(name.startswith("gateway") for name in names):
                self.rounds.go_on()

    def replica(self) -> tuple[str, Path]:
        """A replica of a shard: its slave and its folder."""
        view = self.chance.choice(self.cluster.rpc("qp_getCluster")["shards"])
        slave = f"slave-{self.chance.randrange(HOSTS)}"
        return slave, self.cluster.data_dir / slave / f"shard-{int(view['shardId'], 16):04}"


@contextmanager
def all_paused(cluster: RunningCluster, names: Sequence[str]) -> Iterator[None]:
    with ExitStack() as stack:
        for name in names:
            stack.enter_context(paused(cluster, name))
        yield


# --- what happens


def a_shards_leader_is_killed(scene: Scene) -> None:
    scene.kill("a slave that leads shards is killed", [scene.shard_leader()])


def a_shards_leader_hangs(scene: Scene) -> None:
    scene.pause("a slave that leads shards hangs", [scene.shard_leader()])


def the_leading_master_is_killed(scene: Scene) -> None:
    old = leader(scene.cluster)
    scene.kill("the leading master is killed", [old])


def the_leading_master_hangs(scene: Scene) -> None:
    """The master wakes up when another one has long been leading."""
    old = leader(scene.cluster)
    log = scene.cluster.data_dir / "logs" / f"{old}.log"
    read = len(log.read_text())
    scene.pause("the leading master hangs", [old])
    wait_for(lambda: "doesn't lead any more" in log.read_text()[read:], f"{old} still leads")


def the_leaders_of_the_chain_and_of_a_shard_are_killed(scene: Scene) -> None:
    victims = [leader(scene.cluster), scene.shard_leader()]
    scene.kill("the leading master and a shard's leader are killed", victims)


def etcds_leader_is_killed(scene: Scene) -> None:
    scene.kill("the leading etcd member is killed", [etcd_leader(scene.cluster)])


def a_host_is_killed(scene: Scene) -> None:
    scene.kill("all processes of a host are killed", scene.host())


def a_host_hangs(scene: Scene) -> None:
    scene.pause("all processes of a host hang", scene.host())


def everything_is_killed(scene: Scene) -> None:
    scene.cluster.kill_everything()
    scene.cluster.start()
    scene.rounds.measure("everything is killed and started again")


def a_replica_is_deleted(scene: Scene) -> None:
    _, folder = scene.replica()
    shutil.rmtree(folder)
    scene.rounds.measure("the database of a replica is deleted")
    wait_for(folder.exists, f"{folder} wasn't copied again")


def an_etcd_member_loses_its_data(scene: Scene) -> None:
    name = f"etcd-{scene.chance.randrange(HOSTS)}"
    folder = scene.cluster.data_dir / name
    with scene.cluster.launcher_paused():
        os.kill(scene.cluster.pid(name), signal.SIGKILL)
        shutil.rmtree(folder)
        scene.rounds.measure("an etcd member loses its data")
    wait_for((folder / "member").exists, f"{name} didn't join again")


def a_replica_is_damaged(scene: Scene) -> None:
    """Bytes of its tables change on the disk. It is read again after a restart at the latest."""
    slave, folder = scene.replica()
    for table in folder.glob("*.ldb"):
        ruin(table)
    scene.kill("a replica's tables are damaged", [slave])


def the_shards_split_while_a_slave_hangs(scene: Scene) -> None:
    operator, victim = Operator(scene.cluster), scene.shard_leader()
    shard_count = 2 * operator.shard_count()
    if shard_count > SHARDS_MAX:
        return
    with paused(scene.cluster, victim):
        scene.rounds.measure("a slave hangs before a split", [victim])
        ask_until_split(operator, shard_count)
        scene.rounds.go_on()
    operator.wait_until_swept()


FAULTS: Final[list[Callable[[Scene], None]]] = [
    a_shards_leader_is_killed,
    a_host_hangs,
    a_replica_is_damaged,
    the_leaders_of_the_chain_and_of_a_shard_are_killed,
    the_shards_split_while_a_slave_hangs,
    a_shards_leader_hangs,
    the_leading_master_is_killed,
    the_leading_master_hangs,
    etcds_leader_is_killed,
    a_host_is_killed,
    everything_is_killed,
    a_replica_is_deleted,
    an_etcd_member_loses_its_data,
]

ROUNDS: Final = amount("FAULT_ROUNDS", 5)

pytestmark = [pytest.mark.processes, pytest.mark.timeout(900 + 60 * ROUNDS)]


def test_any_minority_can_be_lost_and_nothing_that_was_acknowledged(tmp_path: Path) -> None:
    with RunningCluster(tmp_path / "data", "--replicas", str(HOSTS)) as cluster:
        leader(cluster)
        rounds = Rounds(cluster, gateways(cluster))
        scene = Scene(cluster, rounds, SEED)
        for round_number in range(ROUNDS):
            rounds.go_on()
            FAULTS[round_number % len(FAULTS)](scene)
            leader(cluster)
        rounds.go_on()
        rounds.check(tmp_path / "data", cluster.stop)
