"""Links between hosts that break for good, each in one direction, for the bus or for etcd.

TCP needs both directions. So the bus closes a connection once it has been silent for long enough, and until then
messages still pass in the direction that works. etcd elects another leader if its present one lacks a majority.
"""

from itertools import permutations
from typing import NamedTuple

from cluster.limits import BEAT_MS, SILENCE_MS
from tests.simulation.replicas.network import ReplicaNetwork

ELECTION_MS = (700, 2_800)
"""etcd's election timeout is 700 to 1,400 ms, and one vote may be split."""


class Breaks(NamedTuple):
    """One case. A link is a pair of hosts: the sender and the receiver."""

    hosts: int
    leader: int
    """The host whose master leads when the links break."""
    bus: frozenset
    etcd: frozenset

    def __str__(self):
        bus, etcd = (
            " ".join(f"{a}>{b}" for a, b in sorted(each)) for each in (self.bus, self.etcd)
        )
        return f"leader {self.leader} of {self.hosts}, bus [{bus}], etcd [{etcd}]"


def links_of(hosts):
    return list(permutations(range(hosts), 2))


def works(broken, one, other):
    """Whether two hosts reach each other both ways."""
    return (one, other) not in broken and (other, one) not in broken


def host_of(name):
    return int(name.rpartition("-")[2])


class BrokenNetwork(ReplicaNetwork):
    """The bus."""

    def __init__(self, world):
        super().__init__(world)
        self._broken = frozenset()
        self._closed_ms = {}
        """When the connection between two processes is closed."""
        self._broke_ms = 0

    def break_links(self, broken):
        self._broken, self._broke_ms = broken, self._world.now_ms

    def heal(self):
        self._broken = frozenset()

    def is_lost(self, sender, receiver):
        is_broken = (host_of(sender), host_of(receiver)) in self._broken
        return is_broken or not self.is_connected(sender, receiver)

    def is_connected(self, one, other):
        if self.answers(one, other):
            return True
        link, world = frozenset((one, other)), self._world
        if link not in self._closed_ms:
            silence_ms = SILENCE_MS + world.random.randint(-BEAT_MS, BEAT_MS)
            self._closed_ms[link] = self._broke_ms + silence_ms
        return world.now_ms < self._closed_ms[link]

    def answers(self, one, other):
        return works(self._broken, host_of(one), host_of(other))


class BrokenEtcd:
    """Which masters can use etcd: those that reach its leader, or a member that does."""

    def __init__(self, world, hosts):
        self._world, self._hosts = world, range(hosts)
        self._broken = frozenset()
        self._leader = world.random.choice(self._hosts)

    def break_links(self, broken):
        world, self._broken = self._world, broken
        if self._leader not in self._electable():
            self._leader = None
            world.at(world.now_ms + world.random.randint(*ELECTION_MS), self._elect)

    def heal(self):
        self._broken = frozenset()
        self._elect()

    def serves(self, master):
        return self._leader is not None and any(
            works(self._broken, host_of(master), each) and works(self._broken, each, self._leader)
            for each in self._hosts
        )

    def _electable(self):
        def votes(host):
            return sum(works(self._broken, host, each) for each in self._hosts)

        return [each for each in self._hosts if 2 * votes(each) > len(self._hosts)]

    def _elect(self):
        if self._leader is None and (electable := self._electable()):
            self._leader = self._world.random.choice(electable)
            self._world.etcd_members.prolong_leases(ELECTION_MS[0])
