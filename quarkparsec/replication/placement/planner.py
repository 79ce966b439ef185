"""The placement planner: the next move of a replica, and its reason. The first rule that finds a move decides.

0. Give each shard the configured number of replicas. Only the master does that, so `RULES` lacks this rule.
1. Replace a replica whose slave has failed, or that has stalled.
2. Move a replica off a host that is being retired.
3. Separate replicas that share a host or a zone.
4. Relieve a disk that is nearly full.
5. Balance the leaders by their work, if possible among the replicas that a shard has, because that needs no copy.
6. Balance the other replicas by their number and size.

**No move lowers the fault tolerance,** unless an operator has made that concession to rule 2, or has gone back to
one replica. A new replica is complete before the old one goes. Rule 1 drops only a replica that doesn't work, and
never puts more on one host. Rules 3 to 6 move only shards whose replicas all work, and never put more on one host or
in one zone.

**Rules 1 and 2 find moves beside those that are under way.** A host sends one copy at a time, and receives one.

**The moves end.** No rule undoes what an earlier one has gained, and each move gains something for its own rule.

`control_planner` has the rules for masters and etcd members.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from functools import cached_property, partial
from typing import Final, NamedTuple

from quarkparsec.codec.plurals import counted
from quarkparsec.replication.moves.plan import (
    SHARDS_PER_SLAVE_MAX,
    Fleet,
    best_target,
    move_to_lead,
)
from quarkparsec.replication.placement.cluster_snapshot import ClusterSnapshot, Replica
from quarkparsec.replication.placement.desired_state import Concessions
from quarkparsec.root.topology import Move, Topology
from quarkparsec.types import ShardId

HIGH_WATERMARK: Final = 0.85
"""Replicas leave a disk that is fuller than this."""

LOW_WATERMARK: Final = 0.75
"""Only the urgent rules may fill a disk further, so that what arrives needn't leave again soon."""

REPLAN_MS: Final = 60_000
"""Every block changes sizes and free space. That alone leads to a new plan only after this time."""

IDLE_WEIGHT: Final = 0.1
"""An idle shard's weight, relative to an average shard. It still takes its share of the memory, but rarely runs."""

LEAST_GAIN: Final = 0.25
"""A move must gain this share of the weight that it moves, or it isn't worth its work."""

TOLERANCE: Final = 0.1
"""Slaves whose loads differ by less than this share count as balanced. Measurements vary by that much."""

SIZE_UNIT_BYTES: Final = 256 * 2**20
"""Replicas are weighed in whole units, so small ones are spread by their number, and growth rarely moves one."""

_ROUNDING: Final = 1e-9


class Step(NamedTuple):
    """A move with its reason. The target will lead the shard, unless the move has `instead_of` or `is_more`."""

    move: Move
    source: str
    """The slave that loses its replica, or only the leadership. For an additional replica, the shard's leader."""
    reason: str
    dropped: str = ""
    """If `source` loses only the leadership to a new replica: the slave whose replica is replaced."""
    is_temporary: bool = False
    """Whether load balancing may move the shard back as soon as the reason has passed."""

    @property
    def action(self) -> str:
        """The move in words."""
        if self.move.is_more:
            return f"add a replica of shard {self.move.shard_id} on {self.move.slave}"
        what = "a replica" if self.move.instead_of else "the leader"
        return f"move {what} of shard {self.move.shard_id} from {self.source} to {self.move.slave}"


class Shrink(NamedTuple):
    """The step that removes all replicas of a shard except the leader's."""

    shard_id: ShardId
    reason: str = "each shard should have 1 replica"

    @property
    def action(self) -> str:
        """The step in words."""
        return f"remove the secondaries of shard {self.shard_id}"


def to_resize(topology: Topology, replicas: int) -> list[ShardId]:
    """Return the shards that have fewer than `replicas`, or have secondaries although `replicas` is 1.

    A group can only shrink to its leader, the one replica that is known to have every block. So five stay five.
    """
    sizes = enumerate(len(group.replicas) for group in topology.groups)
    return [
        ShardId(shard) for shard, size in sizes if size < replicas or (replicas == 1 and size > 1)
    ]


def resize(snapshot: ClusterSnapshot, replicas: int) -> Step | Shrink | None:
    """Return a step towards `replicas` replicas of each shard (rule 0).

    The operator has asked for them. So, unlike the other rules, this one uses a slave that is `unfit`, shares a host
    or is nearly full, if there is no better one. It waits for a slave that is away if that spares sharing a host.
    """
    connected = frozenset(snapshot.places.keys() - snapshot.away)
    fleet = Fleet(snapshot.topology, connected, partial(lacking_room, snapshot))
    for shard_id in to_resize(snapshot.topology, replicas):
        if replicas == 1:
            return Shrink(shard_id)
        if (new := best_target(fleet, shard_id)) and new in connected:
            reason = f"each shard should have {replicas} replicas"
            return Step(
                Move(shard_id, new, is_more=True), snapshot.topology.holder(shard_id), reason
            )
    return None


def replace_lost(snapshot: ClusterSnapshot) -> Step | None:
    """Return a move that replaces a failed or stalled replica (rule 1). Shards with the most replicas down come
    first.
    """
    # Two replicas in one zone are better than a failed one.
    targets = _Targets(snapshot, concessions=Concessions(zones=True))
    groups = snapshot.topology.groups
    for shard_id, old in sorted(
        snapshot.to_replace,
        key=lambda replica: -len(snapshot.away & {*groups[replica[0]].replicas}),
    ):
        if snapshot.can_begin_copy(shard_id) and (new := targets.best(shard_id, old)):
            why = (
                f"{old} has been down for too long"
                if old in snapshot.lost
                else "that replica makes no progress"
            )
            return Step(Move(shard_id, new, old), old, snapshot.faults.get(old, why))
    return None


def drain(snapshot: ClusterSnapshot) -> Step | None:
    """Return a move that takes a replica off a retiring host (rule 2)."""
    targets = _Targets(snapshot, concessions=snapshot.concessions_now)
    for shard_id, old in snapshot.to_drain:
        if snapshot.can_begin_copy(shard_id) and (new := targets.best(shard_id, old)):
            reason = f"the host of {old} is being retired"
            return Step(Move(shard_id, new, old), old, reason, is_temporary=True)
    return None


def why_unreplaced(snapshot: ClusterSnapshot) -> str | None:
    """Return why a failed or stalled replica can't be replaced now, or None if there is no such replica."""
    return _obstacle(snapshot, snapshot.to_replace)


def why_undrained(snapshot: ClusterSnapshot) -> str | None:
    """Return why the replicas on retiring hosts can't be moved now, or None if there are none."""
    if step := drain(
        replace(snapshot, concessions=Concessions(zones=True, hosts=True, disks=True))
    ):
        return (
            f"moving the replicas of {step.source} would lower the cluster's fault tolerance, or fill a disk; "
            "add a host, or run retire-host again to accept that"
        )
    return _obstacle(snapshot, snapshot.to_drain)


def _obstacle(snapshot: ClusterSnapshot, replicas: Sequence[Replica]) -> str | None:
    """Return why the first of `replicas` can't be moved, or None if `replicas` is empty."""
    for shard_id, name in replicas:
        if not snapshot.has_quorum(shard_id):
            return f"shard {shard_id} can't be copied without {name}"
        if any(failed == shard_id for failed, _ in snapshot.failed):
            return f"a copy of shard {shard_id} has failed, and will be tried again"
        return f"no other host has room for the replicas of {name}; add one"
    return None


def lacking_room(snapshot: ClusterSnapshot, shard_id: ShardId) -> set[str]:
    """Return the slaves that a new replica of `shard_id` would have to leave again: nearly full and retiring ones."""
    full = {name for name in snapshot.places if snapshot.fullness(name, shard_id) > HIGH_WATERMARK}
    return full | snapshot.leaving


def separate(snapshot: ClusterSnapshot) -> Step | None:
    """Return a move that separates replicas which share a host or a zone (rule 3)."""
    return next(separations(snapshot), None)


def separations(snapshot: ClusterSnapshot) -> Iterator[Step]:
    """Yield one move for each shard whose replicas could be spread over more hosts or zones."""
    targets = _Targets(snapshot)
    for shard_id in snapshot.whole_shards:
        before, group = snapshot.sharing(shard_id), snapshot.topology.groups[shard_id]
        # Replicas on one host also share a zone. The preferred leader comes first in its group, and moves last.
        for old in reversed(group.replicas) if before.zones[0] > 1 else ():
            new = targets.best(shard_id, old)
            if new and (after := snapshot.sharing(shard_id, old, new)) < before:
                place = "zone" if after.hosts == before.hosts else "host"
                yield Step(Move(shard_id, new, old), old, f"its replicas share a {place}")
                break


def relieve_disks(snapshot: ClusterSnapshot) -> Step | None:
    """Return a move off a nearly full disk (rule 4). The largest replica that fits elsewhere goes first."""
    targets = _Targets(snapshot)
    for shard_id in sorted(
        snapshot.whole_shards, key=lambda shard: -snapshot.sizes_bytes.get(shard, 0)
    ):
        for old in snapshot.topology.groups[shard_id].replicas:
            if snapshot.fullness(old) > HIGH_WATERMARK and (new := targets.best(shard_id, old)):
                return Step(
                    Move(shard_id, new, old),
                    old,
                    f"the disk of {old} is nearly full",
                    is_temporary=True,
                )
    return None


def level_leaders(snapshot: ClusterSnapshot) -> Step | None:
    """Return a move that balances the leaders' work (rule 5). Leader transfers are preferred, since they need no
    copy.
    """
    levels, groups = Levels.of_leaders(snapshot), snapshot.topology.groups
    targets = _Targets(snapshot, levels)
    # `levels` counts a shard at its preferred leader, so only shards that this one leads can be weighed.
    led = [
        shard
        for shard in snapshot.whole_shards
        if groups[shard].leader == groups[shard].replicas[0]
    ]
    transfers = (
        (shard, groups[shard].leader, new)
        for shard in led
        for new in groups[shard].replicas[1:]
        if new not in snapshot.unfit | snapshot.leaving and (shard, new) not in snapshot.failed
    )
    for shard_id, old, new in _by_gain(snapshot, levels, transfers):
        return Step(Move(shard_id, new), old, _describe_imbalance(levels, old, new, "leads"))
    copies = (
        (shard, groups[shard].leader, new)
        for shard in led
        for new in targets.one_of_each_host(shard)
    )
    for shard_id, old, new in _by_gain(snapshot, levels, copies):
        dropped = move_to_lead(snapshot.topology, shard_id, new).instead_of
        if targets.is_safe(shard_id, dropped or old, new):
            return Step(
                Move(shard_id, new), old, _describe_imbalance(levels, old, new, "leads"), dropped
            )
    return None


def level_replicas(snapshot: ClusterSnapshot) -> Step | None:
    """Return a move that balances the secondaries by their number and size (rule 6)."""
    levels, groups = Levels.of_replicas(snapshot), snapshot.topology.groups
    targets = _Targets(snapshot, levels)
    copies = (
        (shard_id, old, new)
        for shard_id in snapshot.whole_shards
        for new in targets.one_of_each_host(shard_id)
        for old in groups[shard_id].replicas[1:]
    )
    for shard_id, old, new in _by_gain(snapshot, levels, copies):
        if targets.is_safe(shard_id, old, new):
            return Step(
                Move(shard_id, new, old), old, _describe_imbalance(levels, old, new, "stores")
            )
    return None


Rule = Callable[[ClusterSnapshot], Step | None]

URGENT: Final[Sequence[Rule]] = (replace_lost, drain)
"""The rules whose moves run beside others."""
REPAIRS: Final[Sequence[Rule]] = (*URGENT, separate, relieve_disks)
RULES: Final[Sequence[Rule]] = (*REPAIRS, level_leaders, level_replicas)


def next_step(snapshot: ClusterSnapshot, rules: Sequence[Rule] = RULES) -> Step | None:
    """Return the step of the first of `rules` that finds one, or None."""
    return next(filter(None, (rule(snapshot) for rule in rules)), None)


def plan(snapshot: ClusterSnapshot, rules: Sequence[Rule] = RULES) -> Iterator[Step]:
    """Yield all steps that `rules` would take, assuming that nothing else changes meanwhile."""
    while step := next_step(snapshot, rules):
        yield step
        snapshot = snapshot.after(step.move)


class Replanner:
    """Skips planning while the cluster is unchanged. On a large cluster, a pass without a result takes 0.1 s."""

    def __init__(self) -> None:
        self._settled: tuple[ClusterSnapshot, Sequence[Rule], set[str]] | None = None
        """The inputs of the last pass, without the sizes; None if that pass has found a step."""
        self._sizes_bytes: tuple[object, ...] = ()
        self._planned_ms = 0

    def next_step(
        self, now_ms: int, snapshot: ClusterSnapshot, rules: Sequence[Rule]
    ) -> Step | None:
        """Return what `rules` do next, or None if they found nothing for the same cluster before."""
        nearly_full = {
            name for name in snapshot.places if snapshot.fullness(name) > HIGH_WATERMARK
        }
        inputs = replace(snapshot, sizes_bytes={}, free_bytes={}), rules, nearly_full
        sizes_bytes = snapshot.sizes_bytes, snapshot.free_bytes
        is_recent = now_ms < self._planned_ms + REPLAN_MS
        if inputs == self._settled and (is_recent or sizes_bytes == self._sizes_bytes):
            return None
        step = next_step(snapshot, rules)
        self._settled = None if step else inputs
        self._sizes_bytes, self._planned_ms = sizes_bytes, now_ms
        return step


_Option = tuple[ShardId, str, str]
"""A candidate move: a shard, its present slave, and a possible target."""


def _by_gain(
    snapshot: ClusterSnapshot, levels: Levels, options: Iterable[_Option]
) -> list[_Option]:
    """Return the moves in `options` that improve the balance of `levels` enough, the best first.

    Moves back to a slave that the shard has recently left are excluded.
    """
    allowed = (
        (shard_id, old, new)
        for shard_id, old, new in options
        if (shard_id, new) not in snapshot.vacated
    )
    gains = {option: gain for option in allowed if (gain := levels.gain(*option))}
    return sorted(gains, key=gains.__getitem__, reverse=True)


def _describe_imbalance(levels: Levels, old: str, new: str, verb: str) -> str:
    """Return the reason for a balancing move from slave `old` to slave `new`. `verb` is "leads" or "stores"."""
    more, fewer = levels.counts[old], levels.counts[new]
    if more > fewer + 1:
        return f"{old} {verb} {counted(more, 'shard')}, and {new} {verb} {fewer or 'none'}"
    if levels.carried(old)[0] > levels.carried(new)[0] + 1:
        return f"{old} {verb} {levels.percent(old)} % of the load, and {new} {verb} {levels.percent(new)} %"
    return f"the host of {old} {verb} more than that of {new}"


class _Targets:
    """The slaves that can take a new replica."""

    def __init__(
        self,
        snapshot: ClusterSnapshot,
        levels: Levels | None = None,
        concessions: Concessions | None = None,
    ) -> None:
        """Only the urgent rules pass `concessions`. They may also use `unfit` slaves, and fill disks further."""
        self._snapshot: Final = snapshot
        self._is_urgent: Final = concessions is not None
        self._concessions: Final = concessions or Concessions()
        if levels is not None:
            self._levels = levels

    @cached_property
    def _levels(self) -> Levels:
        return Levels.of_replicas(self._snapshot)

    @cached_property
    def _hosts(self) -> list[list[str]]:
        """For each host, its slaves that may get a replica, the least loaded first."""
        snapshot = self._snapshot
        barred = (
            snapshot.away | snapshot.leaving | (frozenset() if self._is_urgent else snapshot.unfit)
        )
        return [
            sorted([name for name in names if name not in barred], key=self._levels.carried)
            for names in snapshot.topology.hosts()
        ]

    def one_of_each_host(self, shard_id: ShardId) -> Iterator[str]:
        """Yield the least loaded slave of each host that can take a replica of `shard_id`."""
        for names in self._hosts:
            if found := next((name for name in names if self._has_room(shard_id, name)), None):
                yield found

    def is_safe(self, shard_id: ShardId, old: str, new: str) -> bool:
        """Return whether moving the replica of `shard_id` from `old` to `new` keeps the shard's fault tolerance.

        Sharing a zone or a host doesn't count against that if the concessions allow it.
        """
        before, after = (
            self._snapshot.sharing(shard_id),
            self._snapshot.sharing(shard_id, old, new),
        )
        if self._concessions.zones:
            before = before._replace(zones=after.zones)
        return self._concessions.hosts or after.is_as_safe_as(before)

    def best(self, shard_id: ShardId, old: str) -> str | None:
        """Return the best target for the replica on `old`: furthest from the other replicas, and then least loaded.

        Returns None if there is no target, or if the best one's host is receiving a copy: the replica then waits for
        it.
        """
        snapshot = self._snapshot

        def rank(name: str) -> tuple[object, ...]:
            is_full = snapshot.fullness(name, shard_id) > HIGH_WATERMARK
            hindrances = is_full, name in snapshot.unfit, snapshot.is_receiving(name)
            return snapshot.sharing(shard_id, old, name), *hindrances, self._levels.carried(name)

        safe = (
            name for name in self.one_of_each_host(shard_id) if self.is_safe(shard_id, old, name)
        )
        best = min(safe, key=rank, default=None)
        return None if best is None or snapshot.is_receiving(best) else best

    def _has_room(self, shard_id: ShardId, name: str) -> bool:
        snapshot, watermark = self._snapshot, HIGH_WATERMARK if self._is_urgent else LOW_WATERMARK
        return (
            name not in snapshot.topology.groups[shard_id].replicas
            and (shard_id, name) not in snapshot.failed
            and snapshot.counts[name] < SHARDS_PER_SLAVE_MAX
            and snapshot.fullness(name, shard_id) <= (1 if self._concessions.disks else watermark)
        )


class Levels:
    """Load balancing: the weights of replicas, summed by slave and by host. An average shard weighs 1.

    A move gains if it lowers the sum of the squares of the slaves' loads. If it leaves that sum unchanged, as between
    a slave with one shard and a slave with none, the hosts' loads decide in the same way. So no series of moves
    returns to where it began.
    """

    def __init__(
        self, snapshot: ClusterSnapshot, amounts: Sequence[float], holders: Iterable[Iterable[str]]
    ) -> None:
        """`amounts` is each shard's weight in any unit, and `holders` are the slaves that carry it."""
        average = sum(amounts) / len(amounts)
        self._weights: Final = [
            IDLE_WEIGHT + (1 - IDLE_WEIGHT) * (amount / average if average else 1)
            for amount in amounts
        ]
        self._host_of: Final = {name: place.host for name, place in snapshot.places.items()}
        self._slave_counts: Final = Counter(self._host_of.values())
        self.counts: Final = Counter[str]()
        """How many shards each slave carries."""
        self._slaves: Final = defaultdict[str, float](float)
        self._hosts: Final = defaultdict[str, float](float)
        for weight, names in zip(self._weights, holders, strict=True):
            for name in names:
                self.counts[name] += 1
                self._slaves[name] += weight
                self._hosts[self._host_of[name]] += weight

    @classmethod
    def of_leaders(cls, snapshot: ClusterSnapshot) -> Levels:
        """Return the shards' work, counted at their preferred leaders. So a failover doesn't change the result."""
        groups, loads = snapshot.topology.groups, snapshot.loads or [1]
        # After a split, both halves weigh as their parent did.
        weights = [loads[shard_id % len(loads)] for shard_id in range(len(groups))]
        return cls(snapshot, weights, [group.replicas[:1] for group in groups])

    @classmethod
    def of_replicas(cls, snapshot: ClusterSnapshot) -> Levels:
        """Return the shards' sizes, counted at all slaves that have a replica."""
        groups = snapshot.topology.groups
        sizes = [snapshot.sizes_bytes.get(ShardId(shard_id), 0) for shard_id in range(len(groups))]
        units = [1 + size // SIZE_UNIT_BYTES for size in sizes]
        return cls(snapshot, units, [group.replicas for group in groups])

    def carried(self, slave: str) -> tuple[float, float]:
        """Return the load of `slave`, and the average load of the slaves on its host."""
        host = self._host_of[slave]
        return self._slaves[slave], self._hosts[host] / self._slave_counts[host]

    def percent(self, slave: str) -> int:
        """Return the load of `slave` as a percentage of the total load."""
        return round(100 * self._slaves[slave] / sum(self._hosts.values()))

    def gain(self, shard_id: ShardId, old: str, new: str) -> tuple[float, float] | None:
        """Return by how much moving `shard_id` from slave `old` to `new` evens out the slaves' and the hosts' loads.

        Returns None if the improvement is too small to be worth a move.
        """
        weight, gap = self._weights[shard_id], self._slaves[old] - self._slaves[new]
        if gap < weight - _ROUNDING:  # `new` would end up with more than `old` has now
            return None
        # Idle shards are only spread by number. Otherwise they would all flee from each busy one.
        if weight < LEAST_GAIN and self.counts[old] < self.counts[new] + 2:
            return None
        of_slaves = _gain(weight, (self._slaves[old], 1), (self._slaves[new], 1))
        hosts = self._host_of[old], self._host_of[new]
        of_hosts = _gain(
            weight, *[(self._hosts[host], self._slave_counts[host]) for host in hosts]
        )
        return (of_slaves, of_hosts) if of_slaves or of_hosts else None


def _gain(weight: float, old: tuple[float, int], new: tuple[float, int]) -> float:
    """Return how much moving `weight` from `old` to `new` improves the balance, or 0 if that is too little.

    The measure is half of the drop in the sum of the squared loads. `old` and `new` each are a load, and the number
    of slaves that share it.
    """
    (more, old_slaves), (less, new_slaves) = old, new
    gap = (more - weight / 2) / old_slaves - (less + weight / 2) / new_slaves
    is_even = less / new_slaves > (1 - TOLERANCE) * more / old_slaves
    return (
        0 if is_even or gap < LEAST_GAIN * weight / max(old_slaves, new_slaves) else weight * gap
    )
