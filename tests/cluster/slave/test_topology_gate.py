"""A slave acts on nothing that came after a topology until that is saved."""

import errno
import threading
from functools import partial

import pytest

from cluster.disk.monitor import disk_monitor
from cluster.slave import topology_gate
from cluster.slave.topology_gate import TopologyGate
from quarkparsec.wire.health import DiskState
from tests.cluster.moving_cluster import until
from tests.cluster.steady_loop import run_steadily
from tests.patience import PATIENCE_S


class Scene:
    def __init__(self, fault):
        self.events, self.disk_works, self._fault = [], threading.Event(), fault
        self.gate = TopologyGate(self._save, lambda name: self.events.append(f"followed {name}"))

    def send(self, topology, order):
        self.gate.in_order(partial(self.gate.adopt, topology))
        self.gate.in_order(partial(self.events.append, order))

    def _save(self, topology):
        if not self.disk_works.wait(0 if self._fault == "refuses" else PATIENCE_S):
            raise OSError(errno.EROFS, "Read-only file system")
        self.events.append(f"saved {topology}")


@pytest.fixture(autouse=True)
def quick_looks(monkeypatch):
    monkeypatch.setattr(topology_gate, "DISK_CHECK_MS", 1)


def test_messages_keep_their_order_behind_a_slow_disk():
    async def play():
        scene = Scene("slow")
        scene.send("a", "open")
        scene.send("b", "seal")
        await scene.gate.until_saved(20)
        assert not scene.events
        scene.disk_works.set()
        await until(lambda: "seal" in scene.events)
        assert scene.events == ["saved a", "followed a", "open", "saved b", "followed b", "seal"]
        assert not scene.gate.is_stuck.is_set()

    run_steadily(play())


@pytest.mark.parametrize("fault", ["hangs", "refuses"])
def test_a_slave_is_offline_until_its_disk_has_taken_the_topology(fault, monkeypatch):
    async def play():
        scene = Scene(fault)
        monkeypatch.setattr(disk_monitor, "state", DiskState(fault if fault == "hangs" else ""))
        scene.send("a", "open")
        await until(scene.gate.is_stuck.is_set)
        assert not scene.events
        scene.disk_works.set()
        monkeypatch.setattr(disk_monitor, "state", DiskState())
        await scene.gate.recover()
        scene.gate.in_order(partial(scene.events.append, "invite"))
        assert scene.events == ["saved a", "followed a", "invite"]

    run_steadily(play())
