"""The topology: the slaves of a cluster, and which of them hold each shard.

The root chain says how many shards there are; the topology says where they are. It is stored next to the root chain
and never in a block, because the place of a shard doesn't change its results. Each change makes a new version.

Each shard has a group of replicas, on different slaves. One of them leads: it takes part in the epochs, and the
others copy what it writes (`quarkparsec.replication`). Each new leader begins a new term of its group.

When a shard is split, both halves stay on its slaves, where the data is. Moving them to other slaves is a separate
step, one shard at a time.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from typing import NamedTuple

import msgspec
from msgspec import Struct

from quarkparsec.errors import Corrupt, InvalidInput, Rejected, malformed_as
from quarkparsec.types import ShardId
from quarkparsec.wire.autopilot import AutopilotSettings


class SlavePlace(Struct, frozen=True, array_like=True, omit_defaults=True):
    """A slave, and the address on which it listens."""

    name: str
    host: str
    port: int
    zone: str = ""
    """Hosts with the same zone can fail together. A host without one is a zone of its own."""


class Sharing(NamedTuple):
    """The numbers of a shard's replicas on each host and in each zone, in descending order. A tuple that compares
    smaller is the safer placement."""

    hosts: list[int]
    zones: list[int]

    def is_as_safe_as(self, other: Sharing) -> bool:
        """Return whether the loss of any number of hosts, or of zones, takes no more replicas than with `other`."""
        return all(
            sum(own[:lost]) <= sum(others[:lost])
            for own, others in zip(self, other, strict=True)
            for lost in range(1, len(own) + 1)
        )


def sharing(slaves: Sequence[SlavePlace]) -> Sharing:
    """Count how many of `slaves` are on each host and in each zone, to rate a placement of replicas on them."""
    hosts = Counter([slave.host for slave in slaves])
    zones = Counter([slave.zone or (slave.host,) for slave in slaves])
    return Sharing(sorted(hosts.values(), reverse=True), sorted(zones.values(), reverse=True))


class Move(NamedTuple):
    """A replica of a shard that should be on another slave."""

    shard_id: ShardId
    slave: str
    instead_of: str = ""
    """The slave that loses its replica; "" for the leader."""
    is_more: bool = False
    """Whether the new replica is an additional one, and replaces none."""
    is_preferred: bool = False
    """Whether the new replica should lead, although it doesn't replace the leader's."""


class ShardGroup(Struct, frozen=True, array_like=True):
    """The replicas of one shard."""

    term: int
    """How often its leader has changed, plus 1."""
    leader: str
    """The slave whose replica leads."""
    replicas: tuple[str, ...]
    """The slaves of all replicas. The first is the preferred leader."""

    def led_by(self, slave: str) -> ShardGroup:
        """Return this group with another leader."""
        return ShardGroup(self.term + 1, slave, self.replicas)

    def moved(self, old: str, new: str) -> ShardGroup:
        """Return this group with a replica on another slave."""
        replicas = tuple(new if name == old else name for name in self.replicas)
        if self.leader == old:
            return ShardGroup(self.term + 1, new, replicas)
        return ShardGroup(self.term, self.leader, replicas)

    def grown(self, slave: str) -> ShardGroup:
        """Return this group with one more replica."""
        return ShardGroup(self.term, self.leader, (*self.replicas, slave))

    def preferring(self, slave: str) -> ShardGroup:
        """Return this group with the replica on `slave` as the one that should lead."""
        others = tuple(name for name in self.replicas if name != slave)
        return ShardGroup(self.term, self.leader, (slave, *others))

    def alone(self) -> ShardGroup:
        """Return this group with the leader's replica only."""
        return ShardGroup(self.term, self.leader, (self.leader,))


class Topology(Struct, frozen=True, array_like=True, omit_defaults=True):
    """One version of the topology."""

    version: int
    slaves: tuple[SlavePlace, ...]
    groups: tuple[ShardGroup, ...]
    """The replicas of each shard, in shard order."""
    autopilot: AutopilotSettings | None = None
    """None until an operator changes what cluster.json says."""

    @property
    def shard_count(self) -> int:
        return len(self.groups)

    @property
    def holders(self) -> tuple[str, ...]:
        """The slave that leads each shard, in shard order."""
        return tuple(group.leader for group in self.groups)

    def slave(self, name: str) -> SlavePlace | None:
        """Return the slave with that name."""
        return next((slave for slave in self.slaves if slave.name == name), None)

    def holder(self, shard_id: ShardId) -> str:
        """Return the name of the slave that leads a shard."""
        return self.groups[shard_id].leader

    def is_led_by(self, shard_id: ShardId, name: str) -> bool:
        """Return whether the shard `shard_id` exists, and the slave `name` leads it."""
        return 0 <= shard_id < len(self.groups) and self.holder(shard_id) == name

    def shards_of(self, name: str) -> tuple[ShardId, ...]:
        """Return the shards that a slave leads, ascending."""
        numbered = enumerate(self.groups)
        return tuple(ShardId(shard_id) for shard_id, group in numbered if group.leader == name)

    def held_by(self, name: str) -> tuple[ShardId, ...]:
        """Return the shards of which a slave has a replica, ascending."""
        numbered = enumerate(self.groups)
        return tuple(ShardId(shard_id) for shard_id, group in numbered if name in group.replicas)

    def followed_by(self, name: str) -> tuple[ShardId, ...]:
        """Return the shards of which a slave has a replica that doesn't lead, ascending."""
        return tuple(shard_id for shard_id in self.held_by(name) if self.holder(shard_id) != name)

    def hosts(self) -> tuple[tuple[str, ...], ...]:
        """Return the names of the slaves on each host."""
        found: dict[str, list[str]] = {}
        for slave in self.slaves:
            found.setdefault(slave.host, []).append(slave.name)
        return tuple(map(tuple, found.values()))

    def sharing(self, names: Collection[str]) -> Sharing:
        """Count how many of the slaves in `names` are on each host and in each zone, to rate a placement of replicas
        on them."""
        return sharing([slave for slave in self.slaves if slave.name in names])

    def with_autopilot(self, settings: AutopilotSettings) -> Topology:
        """Return this topology with other settings of the autopilot."""
        return Topology(self.version + 1, self.slaves, self.groups, settings)

    def divided(self) -> Topology:
        """Return this topology after a split: both halves of each shard stay on that shard's slaves."""
        return self._next(groups=self.groups * 2)

    def led(self, shard_id: ShardId, slave: str) -> Topology:
        """Return this topology with `slave` as the leader of `shard_id`, in a new term. Raises Rejected."""
        group = self._group(shard_id)
        if slave not in group.replicas:
            raise Rejected(f"{slave} has no replica of shard {shard_id}")
        if slave == group.leader:
            raise Rejected(f"{slave} already leads shard {shard_id}")
        return self._with(shard_id, group.led_by(slave))

    def preferring(self, shard_id: ShardId, slave: str) -> Topology:
        """Return this topology with `slave` as the preferred leader of `shard_id`. The current leader stays. Raises
        Rejected."""
        group = self._group(shard_id)
        if slave not in group.replicas:
            raise Rejected(f"{slave} has no replica of shard {shard_id}")
        return self._with(shard_id, group.preferring(slave))

    def alone(self, shard_id: ShardId) -> Topology:
        """Return this topology without the secondaries of `shard_id`, so that only the leader's replica remains."""
        return self._with(shard_id, self._group(shard_id).alone())

    def moved(self, move: Move) -> Topology:
        """Return this topology after `move`: the replica on `move.slave` replaces another one, or is added. Raises
        Rejected."""
        if self.slave(move.slave) is None:
            raise Rejected(f"there is no slave {move.slave}")
        group = self._group(move.shard_id)
        if move.slave in group.replicas:
            raise Rejected(f"{move.slave} already holds shard {move.shard_id}")
        old = move.instead_of or group.leader
        if old not in group.replicas:
            raise Rejected(f"{old} has no replica of shard {move.shard_id}")
        changed = group.grown(move.slave) if move.is_more else group.moved(old, move.slave)
        if move.is_preferred:
            changed = changed.preferring(move.slave)
        return self._with(move.shard_id, changed)

    def joined(self, slave: SlavePlace) -> Topology:
        """Return this topology with one more slave, which holds no shards yet. Raises Rejected."""
        if self.slave(slave.name) is not None:
            raise Rejected(f"there is already a slave {slave.name}")
        if any((other.host, other.port) == (slave.host, slave.port) for other in self.slaves):
            raise Rejected(f"another slave already listens on {slave.host}:{slave.port}")
        return self._next(slaves=(*self.slaves, slave))

    def readdressed(self, slave: SlavePlace) -> Topology:
        """Return this topology with another address or zone of a slave. Raises Rejected.

        Another slave may still be recorded there, because two that swap their addresses report one after the other.
        """
        if self.slave(slave.name) is None:
            raise Rejected(f"there is no slave {slave.name}")
        return self._next(
            slaves=tuple(slave if other.name == slave.name else other for other in self.slaves)
        )

    def left(self, name: str) -> Topology:
        """Return this topology without a slave that holds no shards. Raises Rejected."""
        if self.slave(name) is None:
            raise Rejected(f"there is no slave {name}")
        if self.held_by(name):
            raise Rejected(f"{name} still holds shards {list(self.held_by(name))}")
        return self._next(slaves=tuple(slave for slave in self.slaves if slave.name != name))

    def is_older(self, known: Topology) -> bool:
        """Return whether this topology is older than `known`. Slaves ignore older topologies, so that they never
        follow a former leader again."""
        return self.version < known.version

    def encode(self) -> bytes:
        """Return the form in which it is stored and sent."""
        return msgspec.msgpack.encode(self)

    @classmethod
    def decode(cls, encoded: bytes) -> Topology:
        """Read what `encode` wrote. Raises Corrupt for anything else."""
        with malformed_as(Corrupt, "the topology is malformed"):
            return msgspec.msgpack.decode(encoded, type=cls)

    def _group(self, shard_id: ShardId) -> ShardGroup:
        if not 0 <= shard_id < self.shard_count:
            raise Rejected(
                f"there is no shard {shard_id}; the cluster has {self.shard_count} shards"
            )
        return self.groups[shard_id]

    def _with(self, shard_id: ShardId, group: ShardGroup) -> Topology:
        return self._next(groups=(*self.groups[:shard_id], group, *self.groups[shard_id + 1 :]))

    def _next(
        self,
        slaves: tuple[SlavePlace, ...] | None = None,
        groups: tuple[ShardGroup, ...] | None = None,
    ) -> Topology:
        slaves = self.slaves if slaves is None else slaves
        groups = self.groups if groups is None else groups
        return Topology(self.version + 1, slaves, groups, self.autopilot)


def first_topology(
    slaves: tuple[SlavePlace, ...], shard_count: int, replicas: int = 1
) -> Topology:
    """Return the topology of a new chain: leaders are assigned to `slaves` round-robin, and each shard's `replicas`
    are spread over hosts and zones. Raises InvalidInput."""
    if replicas > len(slaves):
        raise InvalidInput(
            f"{replicas} replicas of each shard need as many slaves, not {len(slaves)}"
        )
    chosen = [_spread(slaves, shard_id % len(slaves), replicas) for shard_id in range(shard_count)]
    return Topology(1, slaves, tuple(ShardGroup(1, names[0], names) for names in chosen))


def alone(holders: Iterable[str]) -> tuple[ShardGroup, ...]:
    """Return a shard group for each slave in `holders`, with that slave as its only replica."""
    return tuple(ShardGroup(1, name, (name,)) for name in holders)


def _spread(slaves: Sequence[SlavePlace], first: int, count: int) -> tuple[str, ...]:
    """Choose `count` of `slaves` for one shard's replicas, starting at the index `first`, and spread as evenly as
    possible over hosts and zones. Return their names."""
    in_turn = [*slaves[first:], *slaves[:first]]
    chosen: list[SlavePlace] = []
    while len(chosen) < count:
        left = [slave for slave in in_turn if slave not in chosen]
        chosen.append(min(left, key=lambda slave: sharing([*chosen, slave])))
    return tuple(slave.name for slave in chosen)
