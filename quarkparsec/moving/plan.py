"""Where shards should go: which moves are possible, how a slave is drained, and how the load is balanced.

*Hosts.* A host's loss takes all its replicas. So each new replica goes to a host that has fewest of its shard's, even
if that means waiting for a slave, and no move for the load puts more of them on one host.

*Load.* A shard's weight is the work that it did lately, plus a little for being there. So busy shards are kept apart,
and idle ones are spread by number. `level` is greedy: it moves a shard from the slave with the highest load to the
one with the lowest, and picks the shard that brings the two closest together. It stops when the heavier one would no
longer become lighter by a good part of a shard.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Sequence
from typing import Final, NamedTuple

from quarkparsec.errors import Rejected
from quarkparsec.root.topology import Move, Topology
from quarkparsec.types import ShardId

SHARDS_PER_SLAVE_MAX: Final = 128
"""An active shard takes a thread, a database with about 60 MB of caches, and a few dozen open files."""

# --- possible moves


class Fleet(NamedTuple):
    """The topology, and the slaves that are connected."""

    topology: Topology
    connected: frozenset[str]

    def load(self, name: str) -> int:
        """How many replicas a slave has."""
        return len(self.topology.held_by(name))


def check_move(fleet: Fleet, move: Move) -> None:
    """Raise Rejected unless the shard can move to the slave now."""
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
    """The next move of a slave that is being drained; None once it has no replicas.

    Raises Rejected if the shard can't go anywhere.
    """
    shards = fleet.topology.held_by(name)
    if not shards:
        return None
    own = next(each for each in fleet.topology.hosts() if name in each) if host_leaves else ()
    target = best_target(fleet._replace(connected=fleet.connected - {*own}), shards[0], name)
    if target is None or target not in fleet.connected:
        advice = f"; start {target}, or add a slave on another host" if target else ""
        raise Rejected(f"no other slave is connected that could take the shards of {name}{advice}")
    move = Move(shards[0], target, instead_of=name)
    check_move(fleet, move)
    return move


def best_target(fleet: Fleet, shard_id: ShardId, leaving: str = "") -> str | None:
    """Where another replica of a shard should go, perhaps instead of that on the slave `leaving`.

    Of the slaves whose hosts have fewest, it is the emptiest, and a connected one if there is any.
    """
    topology = fleet.topology
    replicas = topology.groups[shard_id].replicas
    staying = set(replicas) - {leaving}
    # If the whole host of `leaving` is lost, its other slaves aren't worth waiting for.
    lost = next(
        (it for it in topology.hosts() if leaving in it and fleet.connected.isdisjoint(it)), ()
    )

    def rank(name: str) -> tuple[list[int], bool, int, str]:
        is_away = name not in fleet.connected
        return per_host(topology, staying | {name}), is_away, fleet.load(name), name

    free = (slave.name for slave in topology.slaves if slave.name not in (*replicas, *lost))
    return min(free, key=rank, default=None)


def next_to_grow(fleet: Fleet, replicas: int) -> Move | None:
    """A shard that has fewer replicas than it should, with the place for one more. None if there is none."""
    for shard_id, group in enumerate(fleet.topology.groups):
        if len(group.replicas) < replicas:
            target = best_target(fleet, ShardId(shard_id))
            if target is not None and target in fleet.connected:
                return Move(ShardId(shard_id), target, is_more=True)
    return None


def move_to_lead(topology: Topology, shard_id: ShardId, slave: str) -> Move:
    """The move that gives a slave a shard to lead. It replaces the leader's replica, unless replacing another one
    leaves fewer on one host."""
    group = topology.groups[shard_id]
    old = min(
        (group.leader, *group.replicas),
        key=lambda name: per_host(topology, group.moved(name, slave).replicas),
    )
    if old == group.leader:
        return Move(shard_id, slave)
    return Move(shard_id, slave, instead_of=old, is_preferred=True)


def led_from(topology: Topology, move: Move) -> Topology:
    """The topology once a move's slave has the shard, and leads it."""
    shard_id, slave = move.shard_id, move.slave
    if slave not in topology.groups[shard_id].replicas:
        topology = topology.moved(move_to_lead(topology, shard_id, slave))
    return topology if topology.is_led_by(shard_id, slave) else topology.led(shard_id, slave)


# --- replicas that share a host


def per_host(topology: Topology, replicas: Collection[str]) -> list[int]:
    """How many of these replicas each of their hosts has, the most first. Of two such lists, the smaller is safer."""
    counts = Counter(slave.host for slave in topology.slaves if slave.name in replicas)
    return sorted(counts.values(), reverse=True)


def next_to_separate(topology: Topology, shard_id: ShardId) -> Move | None:
    """A move that spreads a shard's replicas more evenly over the hosts. None if there is none."""
    before = per_host(topology, topology.groups[shard_id].replicas)
    if before[0] == 1:
        return None
    target = best_target(Fleet(topology, frozenset()), shard_id)
    if target is None:
        return None
    move = Move(shard_id, target)
    after = per_host(topology, led_from(topology, move).groups[shard_id].replicas)
    return move if after < before else None


# --- the load of the slaves


IDLE_WEIGHT: Final = 0.1
"""An idle shard's weight, relative to an average shard. It takes its part of the memory, and wakes rarely."""

LEAST_GAIN: Final = 0.25
"""Relative to an average shard's weight. A move that gains less isn't worth its work."""


class _Option(NamedTuple):
    heavier: float
    """The load of the heavier slave after the move."""
    move: Move


def level(topology: Topology, loads: Sequence[int]) -> tuple[Move, ...]:
    """The moves that separate replicas on one host, and then balance the load. Each is meant as in `led_from`.

    `loads` is the recent work of each shard, in any unit.
    """
    weights = _weights(loads)
    moves: list[Move] = []
    for shard_id in map(ShardId, range(topology.shard_count)):
        while (move := next_to_separate(topology, shard_id)) is not None:
            moves.append(move)
            topology = led_from(topology, move)
    for _ in range(topology.shard_count):
        option = _best(topology, weights)
        if option is None:
            break
        moves.append(option.move)
        topology = led_from(topology, option.move)
    return tuple(moves)


def carried(topology: Topology, loads: Sequence[int]) -> dict[str, int]:
    """The recent work of each slave's shards."""
    return {
        slave.name: sum(loads[shard_id] for shard_id in topology.shards_of(slave.name))
        for slave in topology.slaves
    }


def _weights(loads: Sequence[int]) -> list[float]:
    """An average shard weighs 1."""
    average = sum(loads) / len(loads)
    busy = 1 - IDLE_WEIGHT
    return [IDLE_WEIGHT + busy * (load / average if average else 1.0) for load in loads]


def _best(topology: Topology, weights: Sequence[float]) -> _Option | None:
    sums = {
        slave.name: sum(weights[shard_id] for shard_id in topology.shards_of(slave.name))
        for slave in topology.slaves
    }
    most, least = max(sums, key=lambda name: sums[name]), min(sums, key=lambda name: sums[name])
    if len(topology.shards_of(least)) == SHARDS_PER_SLAVE_MAX:
        return None
    options = [
        _Option(max(sums[most] - weights[each], sums[least] + weights[each]), Move(each, least))
        for each in topology.shards_of(most)
    ]
    best = min(options, default=None)
    if most == least or best is None or best.heavier > sums[most] - LEAST_GAIN:
        return None
    return best
