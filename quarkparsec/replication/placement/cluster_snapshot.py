"""The planner's snapshot of a cluster: where the replicas are, which of them work, and where there is free space."""

from collections import Counter
from collections.abc import Mapping, Sequence, Set
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Final

from quarkparsec.replication.moves.plan import after_move
from quarkparsec.replication.placement.desired_state import Concessions
from quarkparsec.root.survival import majority
from quarkparsec.root.topology import Move, Sharing, SlavePlace, Topology, sharing
from quarkparsec.types import ShardId

RESERVE_BYTES: Final = 256 * 2**20
"""Space that counts as used on every disk: twice the free space below which a slave refuses new work."""

Replica = tuple[ShardId, str]
"""A shard, and a slave that has it or could have it."""


@dataclass(frozen=True)
class ClusterSnapshot:
    """The planner's input. Missing data means the best case: equal loads, enough free space, and healthy slaves."""

    topology: Topology
    loads: Sequence[float] = ()
    """The recent work of each shard, in any unit."""
    sizes_bytes: Mapping[ShardId, int] = field(default_factory=dict)
    free_bytes: Mapping[str, int] = field(default_factory=dict)
    """The free disk space of each host. The slaves of a host share a disk."""
    away: Set[str] = frozenset()
    """The slaves that aren't connected, or whose disks take no writes."""
    lost: Set[str] = frozenset()
    """The slaves that have been in `away` for so long that they count as failed, and their replicas are replaced."""
    unfit: Set[str] = frozenset()
    """The slaves that only the urgent rules may use: they can't lead, or have only just connected."""
    detached: Set[Replica] = frozenset()
    """The replicas that don't count for their quorum, although their slaves are connected."""
    failed: Set[Replica] = frozenset()
    """The targets of moves that have failed recently."""
    vacated: Set[Replica] = frozenset()
    """The slaves that shards have left recently. Load balancing doesn't move a shard back there."""
    stalled: Set[Replica] = frozenset()
    """The replicas that have neither worked nor made progress for so long that they are to be replaced."""
    faults: Mapping[str, str] = field(default_factory=dict)
    """The disk error of each slave that is in `away` because of its disk."""
    leaving: Set[str] = frozenset()
    """The slaves of the hosts that are being retired."""
    concessions: Concessions = field(default_factory=Concessions)
    moves: Sequence[Move] = ()
    """The moves that are under way."""

    @cached_property
    def to_drain(self) -> list[Replica]:
        """The replicas of the leaving slaves, in the order of those slaves."""
        held_by = self.topology.held_by
        return [(shard_id, name) for name in sorted(self.leaving) for shard_id in held_by(name)]

    @property
    def concessions_now(self) -> Concessions:
        """The losses of fault tolerance or disk space that the operator has accepted so that hosts can retire.

        None applies while a slave is expected to reconnect, because that may make them needless.
        """
        return Concessions() if self.away - self.lost - self.leaving else self.concessions

    def can_begin_copy(self, shard_id: ShardId) -> bool:
        """Return whether `shard_id` can be copied now: it has a quorum, and its leader's host sends no other copy."""
        sending = {self._leaders_host(move.shard_id) for move in self.moves}
        return self.has_quorum(shard_id) and self._leaders_host(shard_id) not in sending

    def is_receiving(self, slave: str) -> bool:
        """Return whether a shard is being copied to the host of `slave`."""
        host = self.places[slave].host
        return any(self.places[move.slave].host == host for move in self.moves)

    @cached_property
    def to_replace(self) -> list[Replica]:
        """The replicas that have stalled or are on failed slaves, sorted by slave."""
        of_lost = {
            (shard_id, name) for name in self.lost for shard_id in self.topology.held_by(name)
        }
        groups = self.topology.groups
        stalled = {
            (shard_id, name)
            for shard_id, name in self.stalled
            if name in groups[shard_id].replicas
        }
        return sorted(of_lost | stalled, key=lambda replica: replica[::-1])

    @cached_property
    def places(self) -> Mapping[str, SlavePlace]:
        """The slaves by their names."""
        return {slave.name: slave for slave in self.topology.slaves}

    @cached_property
    def counts(self) -> Counter[str]:
        """How many replicas each slave has."""
        return Counter([name for group in self.topology.groups for name in group.replicas])

    @cached_property
    def whole_shards(self) -> list[ShardId]:
        """The shards all of whose replicas work."""
        shards = map(ShardId, range(self.topology.shard_count))
        return [
            shard
            for shard in shards
            if self._working(shard) == self.topology.groups[shard].replicas
        ]

    def has_quorum(self, shard_id: ShardId) -> bool:
        """Return whether the shard's leader and a majority of its replicas work. Only then can it be copied."""
        group, working = self.topology.groups[shard_id], self._working(shard_id)
        return group.leader in working and len(working) >= majority(len(group.replicas))

    def sharing(self, shard_id: ShardId, old: str = "", new: str = "") -> Sharing:
        """Return how the shard's replicas share hosts and zones, optionally with the one on `old` moved to `new`."""
        replicas = self.topology.groups[shard_id].replicas
        slaves = [self.places[new if name == old else name] for name in replicas]
        key = tuple(sorted([(slave.host, slave.zone) for slave in slaves]))
        if key not in self._sharings:
            self._sharings[key] = sharing(slaves)
        return self._sharings[key]

    def fullness(self, slave: str, arriving: ShardId | None = None) -> float:
        """Return the share of their available disk space that the shards on the host of `slave` use.

        `arriving` adds a replica of that shard. The result is 0 if the host's free space is unknown.
        """
        host = self.places[slave].host
        if host not in self.free_bytes:
            return 0
        held = self.held_bytes[host]
        more = 0 if arriving is None else self.sizes_bytes.get(arriving, 0)
        return (held + more + RESERVE_BYTES) / max(1, held + self.free_bytes[host])

    @property
    def has_room_for_split(self) -> bool:
        """Whether each disk could hold its shards twice.

        After a split, it may have to until the garbage is collected.
        """
        held = self.held_bytes
        return all(
            free >= held[host] + RESERVE_BYTES
            for host, free in self.free_bytes.items()
            if host in held
        )

    def after(self, move: Move) -> ClusterSnapshot:
        """Return this snapshot as it would be after `move`."""
        return self.with_topology(after_move(self.topology, move))

    def with_topology(self, topology: Topology) -> ClusterSnapshot:
        """Return this snapshot with `topology`, and with the free space adjusted for the replicas that have moved."""
        then = replace(self, topology=topology)
        free_bytes = {
            host: free + self.held_bytes[host] - then.held_bytes[host]
            for host, free in self.free_bytes.items()
        }
        return replace(then, free_bytes=free_bytes)

    def _leaders_host(self, shard_id: ShardId) -> str:
        return self.places[self.topology.holder(shard_id)].host

    def _working(self, shard_id: ShardId) -> tuple[str, ...]:
        present = [
            name for name in self.topology.groups[shard_id].replicas if name not in self.away
        ]
        return tuple([name for name in present if (shard_id, name) not in self.detached])

    @cached_property
    def _sharings(self) -> dict[tuple[tuple[str, str], ...], Sharing]:
        """A cache for `sharing`. Most shards have their replicas on the same few sets of hosts."""
        return {}

    @cached_property
    def held_bytes(self) -> Counter[str]:
        """The size of the replicas on each host."""
        held = Counter[str]()
        for shard_id, group in enumerate(self.topology.groups):
            for name in group.replicas:
                held[self.places[name].host] += self.sizes_bytes.get(ShardId(shard_id), 0)
        return held
