"""Which moves are possible, and where the replicas of a drained slave or of a growing group go.

A host fails with all its replicas. So a new replica goes to a host with the fewest replicas of that shard,
even if that means waiting for a slave. `quarkparsec.replication.placement` chooses all moves but those of a drain.
"""

from collections.abc import Callable, Container
from typing import Final, NamedTuple

from quarkparsec.errors import Rejected
from quarkparsec.root.topology import Move, Topology
from quarkparsec.types import ShardId

SHARDS_PER_SLAVE_MAX: Final = 128
"""An active shard takes a thread, a database with about 60 MB of caches, and a few dozen open files."""


LackingRoom = Callable[[ShardId], Container[str]]
"""Returns the slaves whose disks lack the free space for a replica of a shard."""


class Fleet(NamedTuple):
    """The topology, and the slaves that are connected."""

    topology: Topology
    connected: frozenset[str]
    lacking_room: LackingRoom | None = None

    def load(self, name: str) -> int:
        """Return the number of replicas on slave `name`."""
        return len(self.topology.held_by(name))


def check_move(fleet: Fleet, move: Move) -> None:
    """Raise Rejected unless `move` can start now: its target has capacity, and it and the leader are connected."""
    topology, shard_id, target = fleet.topology, move.shard_id, move.slave
    if not 0 <= shard_id < topology.shard_count:
        raise Rejected(
            f"there is no shard {shard_id}; the cluster has {topology.shard_count} shards"
        )
    if topology.slave(target) is None:
        raise Rejected(f"there is no slave {target}; add it with admin_addSlave first")
    source = topology.holder(shard_id)
    if target in topology.groups[shard_id].replicas:
        raise Rejected(f"shard {shard_id} is already on {target}")
    if move.instead_of and move.instead_of not in topology.groups[shard_id].replicas:
        raise Rejected(f"{move.instead_of} has no replica of shard {shard_id}")
    if target not in fleet.connected:
        raise Rejected(f"{target} isn't connected")
    if source not in fleet.connected:
        raise Rejected(f"{source}, which holds shard {shard_id}, isn't connected")
    if fleet.load(target) >= SHARDS_PER_SLAVE_MAX:
        raise Rejected(f"{target} is full: it holds {fleet.load(target)} shards")


def check_drain(fleet: Fleet, name: str, host_leaves: bool = False) -> None:
    """Raise Rejected unless the slave can be drained: its first replica can move, or it has none."""
    if fleet.topology.slave(name) is None:
        raise Rejected(f"there is no slave {name}")
    if len(fleet.topology.slaves) == 1:
        raise Rejected(f"{name} is the only slave")
    next_of_drain(fleet, name, host_leaves)


def next_of_drain(fleet: Fleet, name: str, host_leaves: bool = False) -> Move | None:
    """Return the next move of the drain of slave `name`, or None once that slave has no replicas.

    Raises Rejected if the shard can't go anywhere.
    """
    shards = fleet.topology.held_by(name)
    if not shards:
        return None
    own = next(names for names in fleet.topology.hosts() if name in names) if host_leaves else ()
    target = best_target(fleet._replace(connected=fleet.connected - {*own}), shards[0], name)
    if target is None or target not in fleet.connected:
        advice = f"; start {target}, or add a slave on another host" if target else ""
        raise Rejected(f"no other slave is connected that could take the shards of {name}{advice}")
    move = Move(shards[0], target, instead_of=name)
    check_move(fleet, move)
    return move


def best_target(fleet: Fleet, shard_id: ShardId, leaving: str = "") -> str | None:
    """Return the best slave for a new replica of `shard_id`, which may replace the replica on slave `leaving`.

    The criteria, in order: the fewest replicas of the shard on the same host, being connected, free disk space, the
    fewest replicas in the same zone, and the fewest replicas in all. Returns None if there is no candidate.
    """
    topology = fleet.topology
    replicas = topology.groups[shard_id].replicas
    staying = set(replicas) - {leaving}
    # If the whole host of `leaving` is down, its other slaves aren't worth waiting for.
    lost = next(
        (
            names
            for names in topology.hosts()
            if leaving in names and fleet.connected.isdisjoint(names)
        ),
        (),
    )

    full = fleet.lacking_room(shard_id) if fleet.lacking_room else ()

    def rank(name: str) -> tuple[list[int], bool, bool, list[int], int, str]:
        hosts, zones = topology.sharing(staying | {name})
        return hosts, name not in fleet.connected, name in full, zones, fleet.load(name), name

    free = (slave.name for slave in topology.slaves if slave.name not in (*replicas, *lost))
    return min(free, key=rank, default=None)


def move_to_lead(topology: Topology, shard_id: ShardId, slave: str) -> Move:
    """Return the move after which `slave` leads `shard_id`.

    The new replica replaces the leader's, unless replacing another one spreads the group better over hosts and zones.
    """
    group = topology.groups[shard_id]
    old = min(
        (group.leader, *group.replicas),
        key=lambda name: topology.sharing(group.moved(name, slave).replicas),
    )
    if old == group.leader:
        return Move(shard_id, slave)
    return Move(shard_id, slave, instead_of=old, is_preferred=True)


def after_move(topology: Topology, move: Move) -> Topology:
    """Return `topology` after `move`. Its target then leads the shard, unless it has `instead_of` or `is_more`."""
    shard_id, slave = move.shard_id, move.slave
    if move.instead_of or move.is_more:
        return topology.moved(move)
    if slave not in topology.groups[shard_id].replicas:
        topology = topology.moved(move_to_lead(topology, shard_id, slave))
    topology = topology.preferring(shard_id, slave)
    return topology if topology.is_led_by(shard_id, slave) else topology.led(shard_id, slave)
