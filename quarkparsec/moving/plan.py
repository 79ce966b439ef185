"""Where shards should go: which moves are possible, how a slave is drained, and how the load is balanced.

*Load.* A shard's weight is the work that it did lately, plus a little for being there. So busy shards are kept apart,
and idle ones are spread by number. `level` is greedy: it moves a shard from the slave with the highest load to the
one with the lowest, and picks the shard that brings the two closest together. It stops when the heavier one would no
longer become lighter by a good part of a shard.
"""

from __future__ import annotations

from collections.abc import Sequence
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


def check_drain(fleet: Fleet, name: str) -> None:
    """Raise Rejected unless the slave can be drained: its first replica can move, or it has none."""
    if fleet.topology.slave(name) is None:
        raise Rejected(f"there is no slave {name}")
    if len(fleet.topology.slaves) == 1:
        raise Rejected(f"{name} is the only slave")
    next_of_drain(fleet, name)


def next_of_drain(fleet: Fleet, name: str) -> Move | None:
    """The next move of a slave that is being drained; None once it has no replicas.

    Raises Rejected if the shard can't go anywhere.
    """
    shards = fleet.topology.held_by(name)
    if not shards:
        return None
    target = best_target(fleet, shards[0])
    if target is None:
        raise Rejected(f"no other slave is connected that could take the shards of {name}")
    move = Move(shards[0], target, instead_of=name)
    check_move(fleet, move)
    return move


def best_target(fleet: Fleet, shard_id: ShardId) -> str | None:
    """Where another replica of a shard should go: to a host without one if possible, and to the emptiest slave."""
    replicas = fleet.topology.groups[shard_id].replicas
    hosts = {slave.host for slave in fleet.topology.slaves if slave.name in replicas}
    targets = [
        slave
        for slave in fleet.topology.slaves
        if slave.name in fleet.connected and slave.name not in replicas
    ]
    best = min(
        targets,
        key=lambda each: (each.host in hosts, fleet.load(each.name), each.name),
        default=None,
    )
    return None if best is None else best.name


def next_to_grow(fleet: Fleet, replicas: int) -> Move | None:
    """A shard that has fewer replicas than it should, with the place for one more. None if there is none."""
    for shard_id, group in enumerate(fleet.topology.groups):
        target = best_target(fleet, ShardId(shard_id))
        if len(group.replicas) < replicas and target is not None:
            return Move(ShardId(shard_id), target, is_more=True)
    return None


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
    """The moves that balance the load, in order. `loads` is the recent work of each shard, in any unit."""
    weights = _weights(loads)
    moves: list[Move] = []
    while len(moves) < topology.shard_count:
        option = _best(topology, weights)
        if option is None:
            break
        moves.append(option.move)
        topology = topology.moved(option.move)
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
