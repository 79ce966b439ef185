"""A gateway that was paused waits for the slaves that have dropped it. Otherwise, one that is away fails at once."""

import asyncio
from functools import partial
from types import SimpleNamespace

import pytest

from cluster.bus.lease_tracker import RECOVERY_MS
from cluster.gateway.slaves import Slaves
from cluster.gateway.startup import Startup
from quarkparsec.errors import Unavailable
from quarkparsec.root.topology import ShardGroup, SlavePlace, Topology, first_topology
from quarkparsec.wire.queries import Nothing
from tests.cluster.steady_loop import run_steadily


class Links:
    """One slave, which is connected from some time on."""

    def __init__(self, from_s, seems_connected):
        self.from_s, self.seems_connected = from_s, seems_connected

    def follow(self, topology):
        """The slave stays the same."""

    def link(self, name):
        return self

    @property
    def connected(self):
        return self.is_connected("slave-0")

    def is_connected(self, name):
        return self.seems_connected or asyncio.get_running_loop().time() >= self.from_s

    async def request(self, message):
        self.seems_connected = False
        if not self.is_connected("slave-0"):
            raise Unavailable("away")
        return Nothing()


@pytest.mark.slow
@pytest.mark.parametrize("seems_connected", [False, True])
@pytest.mark.parametrize(
    ("was_paused", "from_s", "is_answered", "waited_s"),
    [(True, 0.2, True, 0.2), (False, 0.2, False, 0), (True, 60, False, None)],
)
def test_a_query_waits_for_a_slave_only_after_a_pause(
    was_paused, from_s, is_answered, waited_s, seems_connected
):
    async def scene():
        now_s = asyncio.get_running_loop().time
        links = Links(from_s, seems_connected)
        slaves = Slaves(links, Startup(), lambda: was_paused and now_s() < RECOVERY_MS / 1000)
        slaves.follow(first_topology((SlavePlace("slave-0", "127.0.0.1", 1),), 1))
        asking = slaves.request_replica(0, Nothing(), Nothing)
        (answer,) = await asyncio.gather(asking, return_exceptions=True)
        assert isinstance(answer, Nothing if is_answered else Unavailable)
        assert now_s() == pytest.approx(
            RECOVERY_MS / 1000 if waited_s is None else waited_s, abs=0.02
        )

    run_steadily(scene())


@pytest.mark.slow
def test_a_query_that_meets_a_failover_is_answered_by_the_new_leader():
    names = ("ann", "bob", "cat")
    places = tuple(SlavePlace(name, name, 1) for name in names)
    topology = Topology(1, places, (ShardGroup(1, "ann", names),))

    async def request(name, _):
        if name == slaves.holder(0) == "bob":
            return Nothing()
        if name == "cat":
            slaves.follow(topology.led(0, "bob"))
        raise Unavailable("away, or being closed")

    links = SimpleNamespace(
        follow=lambda _: None,
        link=lambda name: SimpleNamespace(connected=True, request=partial(request, name)),
    )
    slaves = Slaves(links, Startup(), lambda: False)
    slaves.follow(topology)
    assert run_steadily(slaves.request_replica(0, Nothing(), Nothing)) == Nothing()
