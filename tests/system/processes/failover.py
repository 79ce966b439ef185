"""A cluster with several masters: who leads, and what happens to that one."""

import os
import signal
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager

from cluster.configuration.cluster_file import Endpoint, load_config
from cluster.master.consensus.etcd_client import Access, Etcd
from quarkparsec.errors import Unavailable
from tests import pausing
from tests.patience import wait_for
from tests.system.processes.json_rpc import JsonRpc, NoAnswer, Refused
from tests.system.processes.running_cluster import RunningCluster


def gateways(cluster: RunningCluster) -> list[str]:
    """The URLs of all gateways."""
    config = load_config(cluster.data_dir / "cluster.json")
    return [one.url for one in config.gateways]


def leader(cluster: RunningCluster) -> str:
    """The leading master, as soon as there is one that all shards have joined."""
    return wait_for(lambda: _leader(cluster.url), "no master leads")


def until_replaced(cluster: RunningCluster, old: str) -> tuple[str, float]:
    """Wait until another master leads. Returns its name, and how many seconds that took."""
    began_s = time.monotonic()
    found = wait_for(lambda: _other(_leader(cluster.url), old), f"{old} was not replaced", 0.01)
    return found, time.monotonic() - began_s


def replace_leader(cluster: RunningCluster) -> None:
    """Kill the leading master. It is only restarted when another one leads, because it might win again."""
    old = leader(cluster)
    pid = cluster.pid(old)
    with cluster.launcher_paused():
        os.kill(pid, signal.SIGKILL)
        until_replaced(cluster, old)
    wait_for(lambda: cluster.pid(old) != pid, f"{old} was not started again")


@contextmanager
def paused(cluster: RunningCluster, name: str) -> Iterator[None]:
    """Pause a process."""
    with pausing.paused(cluster.pid(name)):
        yield


def etcd_leader(cluster: RunningCluster) -> str:
    """The member that leads etcd."""
    config = load_config(cluster.data_dir / "cluster.json")
    assert config.etcd is not None
    members = dict(enumerate(config.etcd.endpoints))
    found = wait_for(
        lambda: [f"etcd-{number}" for number, one in members.items() if leads_etcd(one)],
        "etcd has no leader",
    )
    return found[0]


def _leader(url: str) -> str:
    """The leading master; "" if there is none, or not all shards take part yet."""
    try:
        view = JsonRpc(url).request("qp_getCluster")
    except NoAnswer, Refused:
        return ""
    is_whole = all(shard["available"] for shard in view["shards"]) and not view["trouble"]
    return str(view["master"]) if is_whole else ""


def _other(name: str, old: str) -> str:
    return "" if name == old else name


def leads_etcd(endpoint: Endpoint) -> bool:
    with closing(Etcd(Access((endpoint,), None, None))) as etcd:
        try:
            return etcd.identify()[1]
        except Unavailable:
            return False
