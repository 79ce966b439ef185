"""Load leveling: what each slave and each host carries, and what it gains to move a shard's weight between two.

A move gains if it lowers the sum of the squares of what the slaves carry. If it leaves that as it is, as between a
slave with one shard and a slave with none, the hosts decide in the same way. So no series of moves comes back to
where it began.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from typing import Final

from quarkparsec.placement.survey import Survey
from quarkparsec.types import ShardId

IDLE_WEIGHT: Final = 0.1
"""An idle shard's weight, relative to an average shard. It takes its part of the memory, and wakes rarely."""

LEAST_GAIN: Final = 0.25
"""A move must gain this share of the weight that it moves, or it isn't worth its work."""

TOLERANCE: Final = 0.1
"""Slaves that differ by a smaller share are even. Measurements vary by that much."""

SIZE_UNIT_BYTES: Final = 256 * 2**20
"""Replicas are weighed in whole units, so small ones are spread by their number, and growth rarely moves one."""

_ROUNDING: Final = 1e-9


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
