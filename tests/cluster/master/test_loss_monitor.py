"""etcd's leader leaves a host that loses packets, whichever master leads, or none."""

import asyncio
from contextlib import asynccontextmanager, closing
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from cluster.bus.links import PeerLink
from cluster.configuration.cluster_file import Endpoint, EtcdConfig, MasterConfig
from cluster.master import loss_monitor, standby
from cluster.master.consensus import etcd_health
from cluster.master.consensus.etcd_client import Access
from cluster.master.health import HealthMonitor
from cluster.master.loss_monitor import TRANSFER_PAUSE_MS, PacketLossMonitor
from cluster.master.standby import HEARTBEATS_PER_SAMPLE, SlaveProbe
from quarkparsec.errors import Unavailable
from quarkparsec.root.failover.packet_loss import LOSS_WINDOW_MS, LOSSY_SAMPLES, Packets
from quarkparsec.root.topology import SlavePlace, first_topology
from tests.cluster.bus.peers import MASTER, credentials
from tests.cluster.moving_cluster import until
from tests.cluster.one_loop import make_identity
from tests.cluster.steady_loop import run_steadily

TOPOLOGY = first_topology([SlavePlace(f"slave-{host}", host, 1) for host in "abc"], 4, 3)
ACCESS = Access(tuple(Endpoint(host, 1) for host in "abc"), None, None)
FIFTH = Packets(10, 2)


@pytest.fixture
def world(monkeypatch):
    """The clock, and etcd members on the hosts a, b and c, whose ids are their hosts."""
    world = SimpleNamespace(now_ms=0, leader="a", down="", questions=0)

    class EtcdMember:
        def __init__(self, access):
            (self.host,) = (each.host for each in access.endpoints)

        def identify(self):
            world.questions += 1
            return self.host, self.host == world.leader

        def expect(self, answer_s):
            pass

        def commit(self, *_):
            return True, []

        def other_members(self):
            return sorted({*"abc"} - {self.host})

        def move_leader(self, member):
            if self.host != world.leader or member == world.down:
                raise Unavailable("it doesn't work")
            world.leader = member

        def close(self):
            """Nothing is open."""

    for module in (etcd_health, loss_monitor):
        monkeypatch.setattr(module, "Etcd", EtcdMember)
        monkeypatch.setattr(module, "REPORT_MS", 1)
        monkeypatch.setattr(module, "now_ms", lambda: world.now_ms)
    return world


def lose_packets(watch, world, hosts):
    for host in hosts * LOSSY_SAMPLES:
        watch.loss.add_sample(world.now_ms, f"slave-{host}", FIFTH)


async def some_rounds(world):
    enough = world.questions + 10
    await until(lambda: world.questions >= enough)


@asynccontextmanager
async def watching():
    watch = PacketLossMonitor()
    watch.topology = TOPOLOGY
    task = asyncio.create_task(watch.run(ACCESS, "a"))
    try:
        yield watch
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)


@pytest.mark.parametrize(("down", "heir"), ["bc", "cb"])
def test_a_master_makes_its_etcd_member_step_down_once_most_links_are_lossy(world, down, heir):
    async def scene():
        world.down = down
        async with watching() as watch:
            lose_packets(watch, world, "b")
            await some_rounds(world)
            assert (world.leader, watch.has_etcd_leader) == ("a", True)
            lose_packets(watch, world, "c")
            await until(lambda: not watch.has_etcd_leader)
            assert world.leader == heir

    run_steadily(scene())


def test_etcds_leader_is_not_passed_around_if_all_hosts_lose_packets(world):
    async def scene():
        async with watching() as watch:
            lose_packets(watch, world, "bc")
            await until(lambda: world.leader != "a")
            await some_rounds(world)
            world.leader = "a"
            await some_rounds(world)
            assert world.leader == "a"
            world.now_ms += TRANSFER_PAUSE_MS
            lose_packets(watch, world, "bc")
            await until(lambda: world.leader != "a")

    run_steadily(scene())


@pytest.mark.parametrize(("age_ms", "leader"), [(0, "a"), (LOSS_WINDOW_MS, "b")])
def test_a_new_leading_master_acts_on_recent_losses_of_a_slave_that_has_not_connected(
    world, tmp_path, age_ms, leader
):
    async def scene():
        masters, etcd = [MasterConfig("master", "a", 1)], EtcdConfig(ACCESS.endpoints)
        config, watch = (
            replace(make_identity(tmp_path).config, masters=masters, etcd=etcd),
            PacketLossMonitor(),
        )
        lose_packets(watch, world, "b")
        world.leader, world.now_ms = "b", age_ms
        with closing(HealthMonitor(lambda: config, "master", ACCESS, watch=watch)) as monitor:
            monitor.avoid(TOPOLOGY, set())
            await some_rounds(world)
            await until(lambda: world.leader == leader)

    run_steadily(scene())


@pytest.mark.parametrize("has_etcd_leader", [False, True])
def test_a_standby_counts_losses_while_it_waits_and_sends_more_beside_etcds_leader(
    monkeypatch, has_etcd_leader
):
    sent, looks = [], []

    async def stay_away(*_):
        await asyncio.Event().wait()

    def take_packets(link):
        looks.append(sent.count(link.name))
        return Packets(10, 0) if link.name == "slave-a" else FIFTH

    monkeypatch.setattr("cluster.bus.links.stay_connected", stay_away)
    for module in ("cluster.bus.links", "cluster.master.loss_monitor"):
        monkeypatch.setattr(f"{module}.now_ms", lambda: 0)
    monkeypatch.setattr(PeerLink, "notify", lambda link, _: sent.append(link.name))
    monkeypatch.setattr(PeerLink, "take_packets", take_packets)
    monkeypatch.setattr(standby, "REPORT_MS", 10)
    monkeypatch.setattr(standby.RootStore, "topology", lambda _: TOPOLOGY)

    async def scene():
        watch = PacketLossMonitor()
        watch.has_etcd_leader = has_etcd_leader
        with closing(SlaveProbe(credentials(MASTER), None, watch)) as probe:
            assert not probe.has_own_loss()
            await until(watch.has_own_loss)
        assert looks[0] == (HEARTBEATS_PER_SAMPLE if has_etcd_leader else 0)

    run_steadily(scene())
