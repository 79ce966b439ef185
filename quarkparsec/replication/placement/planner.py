"""The planner: the next move of a replica, and its reason. The first of these rules that finds one decides.

1. Replace a replica whose slave is lost, or that has stalled.
2. Move a replica off a host that is being retired.
3. Separate replicas that share a host or a zone.
4. Relieve a disk that is nearly full.
5. Level the leaders by their work, if possible among the replicas that a shard has, because that needs no copy.
6. Level the other replicas by their number and size.

**No move lowers what the cluster survives,** unless an operator has made that concession to rule 2. A new replica is
complete before the old one goes. Rule 1 gives up only a replica that doesn't work, and never puts more on one host.
Rules 3 to 6 move only shards whose replicas all work, and never put more on one host or in one zone.

**Rules 1 and 2 find moves beside those that are under way.** A host sends one copy at a time, and receives one.

**The moves end.** No rule undoes what an earlier one has gained, and each move gains something for its own rule.

`control_planner` has the rules for masters and etcd members.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from functools import cached_property
from typing import Final, NamedTuple

from quarkparsec.codec.plurals import counted
from quarkparsec.replication.moves.plan import SHARDS_PER_SLAVE_MAX, move_to_lead
from quarkparsec.replication.placement.survey import Replica, Survey
from quarkparsec.replication.placement.wishes import Concessions
from quarkparsec.root.topology import Move
from quarkparsec.types import ShardId

HIGH_WATERMARK: Final = 0.85
"""Replicas leave a disk that is fuller than this."""

LOW_WATERMARK: Final = 0.75
"""Only the urgent rules may fill a disk further, so that what arrives needn't leave again soon."""

REPLAN_MS: Final = 60_000
"""Every block changes sizes and free space. That alone leads to a new plan only after this time."""

IDLE_WEIGHT: Final = 0.1
"""An idle shard's weight, relative to an average shard. It takes its part of the memory, and wakes rarely."""

LEAST_GAIN: Final = 0.25
"""A move must gain this share of the weight that it moves, or it isn't worth its work."""

TOLERANCE: Final = 0.1
"""Slaves that differ by a smaller share are even. Measurements vary by that much."""

SIZE_UNIT_BYTES: Final = 256 * 2**20
"""Replicas are weighed in whole units, so small ones are spread by their number, and growth rarely moves one."""

_ROUNDING: Final = 1e-9


class Step(NamedTuple):
    """A move, and why it is made. Unless it is `instead_of` a replica, its slave will lead the shard."""

    move: Move
    source: str
    """The slave that gives up its replica, or the lead."""
    reason: str
    dropped: str = ""
    """If `source` gives up only the lead to a new replica: the slave whose replica that one replaces."""
    is_temporary: bool = False
    """Whether the shard may return for the sake of balance as soon as the reason has passed."""

    @property
    def action(self) -> str:
        """The move in words."""
        what = "a replica" if self.move.instead_of else "the leader"
        return f"move {what} of shard {self.move.shard_id} from {self.source} to {self.move.slave}"


def replace_lost(survey: Survey) -> Step | None:
    """Rule 1. The shards that have lost most come first."""
    targets = _Targets(survey, concessions=Concessions(zones=True))  # better than a lost replica
    groups = survey.topology.groups
    for shard_id, old in sorted(
        survey.to_replace, key=lambda it: -len(survey.away & {*groups[it[0]].replicas})
    ):
        if survey.can_begin_copy(shard_id) and (new := targets.best(shard_id, old)):
            why = f"{old} stays away" if old in survey.lost else "that replica makes no progress"
            return Step(Move(shard_id, new, old), old, survey.faults.get(old, why))
    return None


def drain(survey: Survey) -> Step | None:
    """Rule 2."""
    targets = _Targets(survey, concessions=survey.concessions_now)
    for shard_id, old in survey.to_drain:
        if survey.can_begin_copy(shard_id) and (new := targets.best(shard_id, old)):
            reason = f"the host of {old} is being retired"
            return Step(Move(shard_id, new, old), old, reason, is_temporary=True)
    return None


def why_unreplaced(survey: Survey) -> str:
    """Why rule 1 finds no move for a lost replica; "" if there is none."""
    return _obstacle(survey, survey.to_replace)


def why_undrained(survey: Survey) -> str:
    """Why rule 2 finds no move for a replica on a retiring host; "" if there is none."""
    if step := drain(replace(survey, concessions=Concessions(zones=True, hosts=True, disks=True))):
        return (
            f"moving the replicas of {step.source} would lower what the cluster survives, or fill a disk; "
            "add a host, or run retire-host again to accept that"
        )
    return _obstacle(survey, survey.to_drain)


def _obstacle(survey: Survey, replicas: Sequence[Replica]) -> str:
    for shard_id, name in replicas:
        if not survey.has_quorum(shard_id):
            return f"shard {shard_id} can't be copied without {name}"
        if any(failed == shard_id for failed, _ in survey.failed):
            return f"a copy of shard {shard_id} has failed, and will be tried again"
        return f"no other host has room for the replicas of {name}; add one"
    return ""


def lacking_room(survey: Survey, shard_id: ShardId) -> set[str]:
    """The slaves that a further replica of a shard would have to leave again: full ones, and leaving ones."""
    full = {name for name in survey.places if survey.fullness(name, shard_id) > HIGH_WATERMARK}
    return full | survey.leaving


def separate(survey: Survey) -> Step | None:
    """Rule 3."""
    return next(separations(survey), None)


def separations(survey: Survey) -> Iterator[Step]:
    """One step for each shard whose replicas could be further apart."""
    targets = _Targets(survey)
    for shard_id in survey.whole_shards:
        before, group = survey.sharing(shard_id), survey.topology.groups[shard_id]
        for old in reversed(group.replicas) if before.zones[0] > 1 else ():
            new = targets.best(shard_id, old)
            if new and (after := survey.sharing(shard_id, old, new)) < before:
                place = "zone" if after.hosts == before.hosts else "host"
                yield Step(Move(shard_id, new, old), old, f"its replicas share a {place}")
                break


def relieve_disks(survey: Survey) -> Step | None:
    """Rule 4. The largest replica that fits elsewhere goes first."""
    targets = _Targets(survey)
    for shard_id in sorted(survey.whole_shards, key=lambda it: -survey.sizes_bytes.get(it, 0)):
        for old in survey.topology.groups[shard_id].replicas:
            if survey.fullness(old) > HIGH_WATERMARK and (new := targets.best(shard_id, old)):
                return Step(
                    Move(shard_id, new, old),
                    old,
                    f"the disk of {old} is nearly full",
                    is_temporary=True,
                )
    return None


def level_leaders(survey: Survey) -> Step | None:
    """Rule 5."""
    levels, groups = Levels.of_leaders(survey), survey.topology.groups
    targets = _Targets(survey, levels)
    led = [it for it in survey.whole_shards if groups[it].leader == groups[it].replicas[0]]
    transfers = (
        (it, groups[it].leader, new)
        for it in led
        for new in groups[it].replicas[1:]
        if new not in survey.unfit | survey.leaving and (it, new) not in survey.failed
    )
    for shard_id, old, new in _by_gain(survey, levels, transfers):
        return Step(Move(shard_id, new), old, _uneven(levels, old, new, "leads"))
    copies = ((it, groups[it].leader, new) for it in led for new in targets.one_of_each_host(it))
    for shard_id, old, new in _by_gain(survey, levels, copies):
        dropped = move_to_lead(survey.topology, shard_id, new).instead_of
        if targets.is_safe(shard_id, dropped or old, new):
            return Step(Move(shard_id, new), old, _uneven(levels, old, new, "leads"), dropped)
    return None


def level_replicas(survey: Survey) -> Step | None:
    """Rule 6."""
    levels, groups = Levels.of_replicas(survey), survey.topology.groups
    targets = _Targets(survey, levels)
    copies = (
        (shard_id, old, new)
        for shard_id in survey.whole_shards
        for new in targets.one_of_each_host(shard_id)
        for old in groups[shard_id].replicas[1:]
    )
    for shard_id, old, new in _by_gain(survey, levels, copies):
        if targets.is_safe(shard_id, old, new):
            return Step(Move(shard_id, new, old), old, _uneven(levels, old, new, "stores"))
    return None


Rule = Callable[[Survey], Step | None]

URGENT: Final[Sequence[Rule]] = (replace_lost, drain)
REPAIRS: Final[Sequence[Rule]] = (*URGENT, separate, relieve_disks)
RULES: Final[Sequence[Rule]] = (*REPAIRS, level_leaders, level_replicas)


def next_step(survey: Survey, rules: Sequence[Rule] = RULES) -> Step | None:
    """What to do next; None if nothing is gained by any move."""
    return next(filter(None, (rule(survey) for rule in rules)), None)


def plan(survey: Survey, rules: Sequence[Rule] = RULES) -> Iterator[Step]:
    """All steps, if nothing else changes meanwhile."""
    while step := next_step(survey, rules):
        yield step
        survey = survey.after(step.move)


class Replanner:
    """Plans only after a change. On a large cluster, finding that nothing is to be done takes a tenth of a second."""

    def __init__(self) -> None:
        self._settled: tuple[Survey, Sequence[Rule], set[str]] | None = None
        """What the last plan was made from, without the sizes, if it had no step."""
        self._sizes_bytes: tuple[object, ...] = ()
        self._planned_ms = 0

    def next_step(self, now_ms: int, survey: Survey, rules: Sequence[Rule]) -> Step | None:
        """Return what `rules` do next, or None if they found nothing for the same cluster before."""
        nearly_full = {name for name in survey.places if survey.fullness(name) > HIGH_WATERMARK}
        outline = replace(survey, sizes_bytes={}, free_bytes={}), rules, nearly_full
        sizes_bytes = survey.sizes_bytes, survey.free_bytes
        is_recent = now_ms < self._planned_ms + REPLAN_MS
        if outline == self._settled and (is_recent or sizes_bytes == self._sizes_bytes):
            return None
        step = next_step(survey, rules)
        self._settled = None if step else outline
        self._sizes_bytes, self._planned_ms = sizes_bytes, now_ms
        return step


_Option = tuple[ShardId, str, str]
"""A shard, the slave that carries it, and one that could."""


def _by_gain(survey: Survey, levels: Levels, options: Iterable[_Option]) -> list[_Option]:
    """The options that are worth it, the best first."""
    allowed = (each for each in options if (each[0], each[2]) not in survey.vacated)
    gains = {each: gain for each in allowed if (gain := levels.gain(*each))}
    return sorted(gains, key=gains.__getitem__, reverse=True)


def _uneven(levels: Levels, old: str, new: str, verb: str) -> str:
    more, fewer = levels.counts[old], levels.counts[new]
    if more > fewer + 1:
        return f"{old} {verb} {counted(more, 'shard')}, and {new} {verb} {fewer or 'none'}"
    if levels.carried(old)[0] > levels.carried(new)[0] + 1:
        return f"{old} {verb} {levels.percent(old)} % of the load, and {new} {verb} {levels.percent(new)} %"
    return f"the host of {old} {verb} more than that of {new}"


class _Targets:
    """The slaves that can take a new replica."""

    def __init__(
        self, survey: Survey, levels: Levels | None = None, concessions: Concessions | None = None
    ) -> None:
        """Only the urgent rules name `concessions`. Those rules also use unfit slaves, and fill disks further."""
        self._survey: Final = survey
        self._is_urgent: Final = concessions is not None
        self._concessions: Final = concessions or Concessions()
        if levels is not None:
            self._levels = levels

    @cached_property
    def _levels(self) -> Levels:
        return Levels.of_replicas(self._survey)

    @cached_property
    def _hosts(self) -> list[list[str]]:
        """The slaves of each host that may get a replica, by what they carry."""
        survey = self._survey
        barred = survey.away | survey.leaving | (frozenset() if self._is_urgent else survey.unfit)
        return [
            sorted([it for it in names if it not in barred], key=self._levels.carried)
            for names in survey.topology.hosts()
        ]

    def one_of_each_host(self, shard_id: ShardId) -> Iterator[str]:
        """The slave that carries least, on each host with room for a shard."""
        for names in self._hosts:
            if found := next((it for it in names if self._has_room(shard_id, it)), None):
                yield found

    def is_safe(self, shard_id: ShardId, old: str, new: str) -> bool:
        """Whether a shard survives as much with a replica on `new` instead of `old`, apart from the concessions."""
        before, after = self._survey.sharing(shard_id), self._survey.sharing(shard_id, old, new)
        if self._concessions.zones:
            before = before._replace(zones=after.zones)
        return self._concessions.hosts or after.is_as_safe_as(before)

    def best(self, shard_id: ShardId, old: str) -> str | None:
        """Where the replica on `old` is furthest from the others, and then where least is carried.

        If all of the safest hosts are receiving a copy, the replica waits for one of them.
        """
        survey = self._survey

        def rank(name: str) -> tuple[object, ...]:
            is_full = survey.fullness(name, shard_id) > HIGH_WATERMARK
            hindrances = is_full, name in survey.unfit, survey.is_receiving(name)
            return survey.sharing(shard_id, old, name), *hindrances, self._levels.carried(name)

        safe = (
            name for name in self.one_of_each_host(shard_id) if self.is_safe(shard_id, old, name)
        )
        best = min(safe, key=rank, default=None)
        return None if best is None or survey.is_receiving(best) else best

    def _has_room(self, shard_id: ShardId, name: str) -> bool:
        survey, watermark = self._survey, HIGH_WATERMARK if self._is_urgent else LOW_WATERMARK
        return (
            name not in survey.topology.groups[shard_id].replicas
            and (shard_id, name) not in survey.failed
            and survey.counts[name] < SHARDS_PER_SLAVE_MAX
            and survey.fullness(name, shard_id) <= (1 if self._concessions.disks else watermark)
        )


# Load leveling: what each slave and each host carries, and what it gains to move a shard's weight between two.
#
# A move gains if it lowers the sum of the squares of what the slaves carry. If it leaves that as it is, as between a
# slave with one shard and a slave with none, the hosts decide in the same way. So no series of moves comes back to
# where it began.


class Levels:
    """The weights of some replicas, summed up by slave and by host. An average shard weighs 1."""

    def __init__(
        self, survey: Survey, amounts: Sequence[float], holders: Iterable[Iterable[str]]
    ) -> None:
        """`amounts` is each shard's weight in any unit, and `holders` are the slaves that carry it."""
        average = sum(amounts) / len(amounts)
        self._weights: Final = [
            IDLE_WEIGHT + (1 - IDLE_WEIGHT) * (it / average if average else 1) for it in amounts
        ]
        self._host_of: Final = {name: place.host for name, place in survey.places.items()}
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
    def of_leaders(cls, survey: Survey) -> Levels:
        """The shards' work, at the slaves that should lead them. A failover doesn't change that."""
        groups, loads = survey.topology.groups, survey.loads or [1]
        # After a split, both halves weigh as their parent did.
        weights = [loads[each % len(loads)] for each in range(len(groups))]
        return cls(survey, weights, [it.replicas[:1] for it in groups])

    @classmethod
    def of_replicas(cls, survey: Survey) -> Levels:
        """The shards' sizes, at all slaves that have them."""
        groups = survey.topology.groups
        sizes = [survey.sizes_bytes.get(ShardId(each), 0) for each in range(len(groups))]
        units = [1 + size // SIZE_UNIT_BYTES for size in sizes]
        return cls(survey, units, [each.replicas for each in groups])

    def carried(self, slave: str) -> tuple[float, float]:
        """What a slave carries, and what an average one of its host does."""
        host = self._host_of[slave]
        return self._slaves[slave], self._hosts[host] / self._slave_counts[host]

    def percent(self, slave: str) -> int:
        """A slave's share of all weight."""
        return round(100 * self._slaves[slave] / sum(self._hosts.values()))

    def gain(self, shard_id: ShardId, old: str, new: str) -> tuple[float, float] | None:
        """What the slaves gain if a shard's weight moves, and what the hosts do. None if that is too little."""
        weight, gap = self._weights[shard_id], self._slaves[old] - self._slaves[new]
        if gap < weight - _ROUNDING:
            return None
        # Idle shards are only spread by number. Otherwise they would all flee from each busy one.
        if weight < LEAST_GAIN and self.counts[old] < self.counts[new] + 2:
            return None
        of_slaves = _gain(weight, (self._slaves[old], 1), (self._slaves[new], 1))
        hosts = self._host_of[old], self._host_of[new]
        of_hosts = _gain(weight, *[(self._hosts[it], self._slave_counts[it]) for it in hosts])
        return (of_slaves, of_hosts) if of_slaves or of_hosts else None


def _gain(weight: float, old: tuple[float, int], new: tuple[float, int]) -> float:
    """Half of what the sum of squares falls by, or 0. Both sides are a weight, and the slaves that share it."""
    (more, its_slaves), (less, others) = old, new
    gap = (more - weight / 2) / its_slaves - (less + weight / 2) / others
    is_even = less / others > (1 - TOLERANCE) * more / its_slaves
    return 0 if is_even or gap < LEAST_GAIN * weight / max(its_slaves, others) else weight * gap
