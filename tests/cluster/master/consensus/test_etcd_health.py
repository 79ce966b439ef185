"""The leading master soon knows which etcd members work."""

import socket
import time
from contextlib import closing
from types import SimpleNamespace

from cluster.configuration.cluster_file import Endpoint
from cluster.master.consensus import etcd_client
from cluster.master.consensus.etcd_client import Access
from cluster.master.consensus.etcd_health import EtcdHealth
from quarkparsec.root.health import ProcessId
from tests.cluster.moving_cluster import until
from tests.cluster.steady_loop import run_steadily


def test_a_member_is_lost_at_the_first_refused_connection(monkeypatch):
    lost, retry_pauses = [], []
    clock = SimpleNamespace(monotonic=time.monotonic, sleep=retry_pauses.append)
    monkeypatch.setattr(etcd_client, "time", clock)

    async def scene(place):
        tracker, access = SimpleNamespace(lose=lost.append), Access((place,), None, None)
        with closing(EtcdHealth(tracker, access, place.host, "/")) as health:
            health.follow({"etcd-0": place})
            await until(lambda: lost)

    with socket.socket() as not_listening:
        not_listening.bind(("127.0.0.1", 0))
        run_steadily(scene(Endpoint(*not_listening.getsockname())))
    assert (lost[0], len(retry_pauses)) == (ProcessId("etcd", "etcd-0"), 0)
