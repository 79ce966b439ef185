"""A cluster as the planner sees it: where replicas are, which of them work, and where there is room."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence, Set
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Final

from quarkparsec.replication.moves.plan import after_move
from quarkparsec.replication.placement.wishes import Concessions
from quarkparsec.root.survival import majority
from quarkparsec.root.topology import Move, Sharing, SlavePlace, Topology, sharing
from quarkparsec.types import ShardId

RESERVE_BYTES: Final = 256 * 2**20
"""What counts as used on any disk: twice the free space below which a slave refuses new work."""

Replica = tuple[ShardId, str]
"""A shard, and a slave that has it or could have it."""


@dataclass(frozen=True)
class Survey:
    """Whatever is left out is taken to be equal, plenty or well."""

    topology: Topology
    loads: Sequence[float] = ()
    """The recent work of each shard, in any unit."""
    sizes_bytes: Mapping[ShardId, int] = field(default_factory=dict)
    free_bytes: Mapping[str, int] = field(default_factory=dict)
    """By host. Its slaves share a disk."""
    away: Set[str] = frozenset()
    """The slaves that aren't connected, or whose disks take no writes."""
    lost: Set[str] = frozenset()
    """The slaves that have been away for so long that their replicas are to be replaced."""
    unfit: Set[str] = frozenset()
    """The slaves that get a replica only instead of a lost one: they can't lead, or have only just come."""
    detached: Set[Replica] = frozenset()
    """The replicas that don't count for their quorum, although their slaves are connected."""
    failed: Set[Replica] = frozenset()
    """Where moves have failed lately."""
    vacated: Set[Replica] = frozenset()
    """The places that shards have lately left. They don't return there for the sake of balance."""
    stalled: Set[Replica] = frozenset()
    """The replicas that have neither worked nor made progress for so long that they are to be replaced."""
    faults: Mapping[str, str] = field(default_factory=dict)
    """What is wrong with the disks of slaves that count as away, by slave."""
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
        """None is made while a slave is expected back, because that slave may make it needless."""
        return Concessions() if self.away - self.lost - self.leaving else self.concessions

    def can_begin_copy(self, shard_id: ShardId) -> bool:
        """Whether a shard can be copied now: it has a quorum, and its leader's host sends no other copy."""
        sending = {self._leaders_host(move.shard_id) for move in self.moves}
        return self.has_quorum(shard_id) and self._leaders_host(shard_id) not in sending

    def is_receiving(self, slave: str) -> bool:
        """Whether a copy is being made on the host of `slave`."""
        host = self.places[slave].host
        return any(self.places[move.slave].host == host for move in self.moves)

    @cached_property
    def to_replace(self) -> list[Replica]:
        """The replicas that have stalled, and those of the lost slaves, in the order of their slaves."""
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
        return {each.name: each for each in self.topology.slaves}

    @cached_property
    def counts(self) -> Counter[str]:
        """How many replicas each slave has."""
        return Counter([name for group in self.topology.groups for name in group.replicas])

    @cached_property
    def whole_shards(self) -> list[ShardId]:
        """The shards all of whose replicas work."""
        shards = map(ShardId, range(self.topology.shard_count))
        return [it for it in shards if self._working(it) == self.topology.groups[it].replicas]

    def has_quorum(self, shard_id: ShardId) -> bool:
        """Whether a shard makes blocks, so that it can be copied."""
        group, working = self.topology.groups[shard_id], self._working(shard_id)
        return group.leader in working and len(working) >= majority(len(group.replicas))

    def sharing(self, shard_id: ShardId, old: str = "", new: str = "") -> Sharing:
        """How a shard's replicas share hosts and zones, perhaps with one on `new` instead of `old`."""
        replicas = self.topology.groups[shard_id].replicas
        slaves = [self.places[new if each == old else each] for each in replicas]
        key = tuple(sorted([(each.host, each.zone) for each in slaves]))
        if key not in self._sharings:
            self._sharings[key] = sharing(slaves)
        return self._sharings[key]

    def fullness(self, slave: str, arriving: ShardId | None = None) -> float:
        """How much of the disk space that they can have the shards on a slave's host take, perhaps with one more."""
        host = self.places[slave].host
        if host not in self.free_bytes:
            return 0
        held = self.held_bytes[host]
        more = 0 if arriving is None else self.sizes_bytes.get(arriving, 0)
        return (held + more + RESERVE_BYTES) / max(1, held + self.free_bytes[host])

    @property
    def has_room_for_split(self) -> bool:
        """Whether the shards could take twice their space, as they may until both halves have been swept."""
        held = self.held_bytes
        return all(
            free >= held[it] + RESERVE_BYTES for it, free in self.free_bytes.items() if it in held
        )

    def after(self, move: Move) -> Survey:
        """This cluster once a move is done."""
        return self.with_topology(after_move(self.topology, move))

    def with_topology(self, topology: Topology) -> Survey:
        """This cluster with its replicas elsewhere, and with the free space that this leaves."""
        then = replace(self, topology=topology)
        free_bytes = {
            host: free + self.held_bytes[host] - then.held_bytes[host]
            for host, free in self.free_bytes.items()
        }
        return replace(then, free_bytes=free_bytes)

    def _leaders_host(self, shard_id: ShardId) -> str:
        return self.places[self.topology.holder(shard_id)].host

    def _working(self, shard_id: ShardId) -> tuple[str, ...]:
        present = [it for it in self.topology.groups[shard_id].replicas if it not in self.away]
        return tuple([it for it in present if (shard_id, it) not in self.detached])

    @cached_property
    def _sharings(self) -> dict[tuple[tuple[str, str], ...], Sharing]:
        """Most shards have their replicas on the same few sets of hosts."""
        return {}

    @cached_property
    def held_bytes(self) -> Counter[str]:
        """The size of the replicas on each host."""
        held = Counter[str]()
        for shard_id, group in enumerate(self.topology.groups):
            for name in group.replicas:
                held[self.places[name].host] += self.sizes_bytes.get(ShardId(shard_id), 0)
        return held
