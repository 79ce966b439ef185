"""Leader transfer: a master that reaches too few slaves yields to one that reaches more.

A lease only shows that its master reaches etcd. It may reach no slave, and then it can't tell whether they are down
or its own network is. Nor can the masters rely on reaching each other. So they compare their *reach* in etcd:

1. A leading master that lacks a slave, or a good link to a quorum, publishes its reach. A new one first gives the
   slaves some time to connect.
2. A standby that has reached more for a while names itself as the *transferee*, unless a better one has.
3. If the leading master still reaches less, it lets its lease end. Then only the transferee may take over, until its
   own mark ends.

So nothing changes while slaves are simply down. A standby can misjudge its reach, though: a firewall may let it call
the slaves, but not them call it. So a master that has given way backs off. It waits before it asks to lead again,
unless more shards would have a quorum, and it gives the slaves more time when it leads.
"""

from collections.abc import Set
from typing import Final, NamedTuple

from quarkparsec.root.topology import Topology

REACH: Final = "-reach"
TRANSFEREE: Final = "-transferee"
"""The suffixes that derive two more etcd keys from the leader key. So a watch on the leader key sees their changes,
too."""

TRANSFEREE_S: Final = 5
"""The lifetime of the transferee's key: long enough for the leading master to see it, and for that master's lease to
end."""

CONNECTING_MS: Final = 2_000
"""The time for the slaves to connect to a new leading master. They try five times a second."""

ADVANTAGE_MS: Final = 1_000
"""For how long a standby must reach more than the leading master before it asks to lead. Two masters may notice the
same change of a slave up to half of this apart."""

BACKOFF_MS: Final = 30_000
"""How long a master waits before it asks to lead again, after it has yielded for the first time."""

BACKOFF_DOUBLINGS_MAX: Final = 4
"""How often the waits of a master that yields repeatedly are doubled at most."""

FORGOTTEN_MS: Final = 3_600_000
"""After this time without yielding, a master's back-off is reset."""


class Reach(NamedTuple):
    """How well a master is connected to the slaves. A tuple that compares greater is better."""

    quorums: int
    """The shards with a quorum of their replicas on these slaves."""
    good_quorums: int
    """The shards that have such a quorum even without the slaves behind lossy links."""
    slaves: int

    def encode(self) -> bytes:
        """Return the value for etcd."""
        return b"%d %d %d" % self

    @classmethod
    def decode(cls, value: bytes) -> Reach:
        """Parse the `value` that `encode` wrote."""
        return cls(*map(int, value.split()))


class Transferee(NamedTuple):
    """A standby that asks to lead."""

    name: str
    reach: Reach

    def encode(self) -> bytes:
        """Return the value for etcd."""
        return b"%b by %b" % (self.reach.encode(), self.name.encode())

    @classmethod
    def decode(cls, value: bytes) -> Transferee:
        """Parse the `value` that `encode` wrote."""
        reach, _, name = value.partition(b" by ")
        return cls(name.decode(), Reach.decode(reach))


def reach_of(topology: Topology, connected: Set[str], lossy: Set[str] = frozenset()) -> Reach:
    """Return the reach of a master with the `connected` slaves, of which the `lossy` ones are behind lossy links."""

    def quorums(slaves: Set[str]) -> int:
        groups = (group.replicas for group in topology.groups)
        return sum(
            2 * sum(name in slaves for name in replicas) > len(replicas) for replicas in groups
        )

    reached = {slave.name for slave in topology.slaves} & connected
    return Reach(quorums(reached), quorums(reached - lossy), len(reached))


def is_own_loss(topology: Topology, lossy: Set[str]) -> bool:
    """Return whether the packet loss is on the master's own host, because the `lossy` slaves are on most hosts."""
    return 2 * len(_hosts_of(topology, lossy)) > len({slave.host for slave in topology.slaves}) > 1


def hosts_to_avoid(topology: Topology, lossy: Set[str]) -> set[str]:
    """Return the hosts that shouldn't have etcd's leader, because their packet loss would slow every commit: those of
    the `lossy` slaves. The set is empty if the loss is on the master's own host."""
    return set() if is_own_loss(topology, lossy) else _hosts_of(topology, lossy)


def _hosts_of(topology: Topology, slaves: Set[str]) -> set[str]:
    return {slave.host for slave in topology.slaves if slave.name in slaves}


class LeaderTransfer:
    """One master's side of the protocol, whether it leads or not."""

    def __init__(self, name: str) -> None:
        self._name: Final = name
        self._began_ms = 0
        """When this master began to lead last."""
        self._better_since_ms: int | None = None
        """Since when this standby has reached more than the leading master; None if it doesn't."""
        self._gave_way_ms: int | None = None
        """When this master last yielded. Invariant: _gave_way_ms is None exactly if _doublings == 0."""
        self._doublings = 0

    # --- the leading master

    def begin(self, now_ms: int) -> None:
        """Record that this master has become the leader."""
        self._began_ms, self._better_since_ms = now_ms, None
        if self._gave_way_ms is not None and now_ms - self._gave_way_ms >= FORGOTTEN_MS:
            self._gave_way_ms, self._doublings = None, 0

    def shown(self, now_ms: int, topology: Topology, reach: Reach) -> Reach | None:
        """Return `reach` if the leading master should publish it in etcd, so that a better connected standby can take
        over. Return None if it reaches all slaves well, or has only just begun to lead (rule 1)."""
        whole = reach_of(topology, {slave.name for slave in topology.slaves})
        is_new = now_ms < self._began_ms + (CONNECTING_MS << self._doublings)
        return None if is_new or reach == whole else reach

    def yields_leadership(self, now_ms: int, reach: Reach | None, transferee: Transferee) -> bool:
        """Return whether the leading master, which publishes `reach`, lets its lease end in favour of a better
        connected `transferee` (rule 3). If so, start its back-off."""
        if reach is None or transferee.reach <= reach:
            return False
        # This master has taken over, and etcd still has its old request.
        if transferee.name == self._name:
            return False
        self._gave_way_ms = now_ms
        self._doublings = min(self._doublings + 1, BACKOFF_DOUBLINGS_MAX)
        return True

    # --- a standby

    def asks(
        self, now_ms: int, reach: Reach, leader: Reach | None, transferee: Transferee | None
    ) -> bool:
        """Return whether this standby should register as the transferee now (rule 2). Its `reach` must have exceeded
        `leader`, the reach that the leading master publishes, for ADVANTAGE_MS, and must exceed that of the current
        `transferee`. During a back-off, it must also bring more quorums."""
        if leader is None or reach <= leader:
            self._better_since_ms = None
            return False
        if self._better_since_ms is None:
            self._better_since_ms = now_ms
        if now_ms < self._better_since_ms + ADVANTAGE_MS:
            return False
        if self._backs_off(now_ms) and reach.quorums == leader.quorums:
            return False
        return transferee is None or transferee.reach < reach

    def may_take_over(self, transferee: Transferee | None) -> bool:
        """Return whether this standby may lead, now that nobody does (rule 3)."""
        return transferee is None or transferee.name == self._name

    def _backs_off(self, now_ms: int) -> bool:
        if self._gave_way_ms is None:
            return False
        return now_ms < self._gave_way_ms + (BACKOFF_MS << (self._doublings - 1))
