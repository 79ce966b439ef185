"""Leader eligibility: which slaves can lead shards now, as they report every second.

1. A leader's disk has room for new work.
2. Leaders reach each other without packet loss, because they send each other messages in every epoch. Of two slaves
   with a bad link, the one with more bad links is left out.
3. If some of the others reach every slave, and have a replica of every shard, only those lead. A gateway shares its
   host with a slave, and needs all leaders. So all of three hosts serve wallets, even if two have no link.

A connection may break for a moment. So a link only counts as broken after several reports in a row. A slave
that is starting or overloaded takes longer to connect, and its reports come late. While those of either end do, a
report counts less. Otherwise one slow slave would depose the leaders on the healthy ones.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable
from typing import Final

from quarkparsec.root.topology import ShardGroup
from quarkparsec.wire.health import Condition

BROKEN_REPORTS: Final = 2
"""A link is broken if a slave names it in so many reports in a row, while both ends are connected to the master."""

SLOW_REPORTS: Final = 5
"""After a report that took half as long again as it should, a slave counts as slow for the time of so many. And so
many reports about a slow slave's link count as one."""


class Eligibility:
    """What the connected slaves have reported."""

    def __init__(self, report_ms: int) -> None:
        """`report_ms`: how often slaves report."""
        self._report_ms: Final = report_ms
        self._late_from_ms: Final[dict[str, int]] = {}
        """From when on each slave's next report is late."""
        self._first_late_from_ms: int | None = None
        """From when on a first report is late: its slave wasn't running with the others, and is starting."""
        self._slow_until_ms: Final[dict[str, int]] = {}
        self.lossy: Final[set[str]] = set()
        """The slaves whose link to the master loses packets."""
        self._conditions: Final[dict[str, Condition]] = {}
        self._misses: Final[dict[str, Counter[str]]] = {}
        """For each slave, the weight of the reports in a row in which it couldn't reach each other one."""
        self._fit: frozenset[str] = frozenset()
        """The slaves that keep rules 1 and 2."""
        self._central: frozenset[str] = frozenset()
        """The fit slaves that reach every slave."""

    def hear(
        self, now_ms: int, slave: str, condition: Condition, *, is_lossy: bool = False
    ) -> None:
        """A slave has reported. `is_lossy`: whether its link to the master loses packets."""
        if self._first_late_from_ms is None:
            self._first_late_from_ms = now_ms + SLOW_REPORTS * self._report_ms
        if now_ms > self._late_from_ms.get(slave, self._first_late_from_ms):
            self._slow_until_ms[slave] = now_ms + SLOW_REPORTS * self._report_ms
        self._late_from_ms[slave] = now_ms + 3 * self._report_ms // 2
        before = self._misses.get(slave, Counter())
        missed = self._conditions.keys() & condition.unreachable
        self._misses[slave] = Counter(
            {other: before[other] + self._weight(now_ms, slave, other) for other in missed}
        )
        self._conditions[slave] = condition
        (self.lossy.add if is_lossy else self.lossy.discard)(slave)
        self._compare()

    def lose(self, slave: str) -> None:
        """The connection to a slave was lost."""
        self._conditions.pop(slave, None)
        self._misses.pop(slave, None)
        self.lossy.discard(slave)
        for misses in self._misses.values():
            del misses[slave]
        self._compare()

    def able(self, groups: Iterable[ShardGroup]) -> frozenset[str]:
        """The slaves that can lead these shards."""
        if self._central != self._fit and all(self._central & {*it.replicas} for it in groups):
            return self._central
        return self._fit

    def unreachable(self, slave: str) -> tuple[str, ...]:
        """The slaves to which the link of a slave is broken, as it says itself."""
        misses = self._misses.get(slave, Counter())
        return tuple(
            sorted(other for other in misses if misses[other] >= BROKEN_REPORTS * SLOW_REPORTS)
        )

    def are_linked(self, one: str, other: str) -> bool:
        """Whether two slaves reach each other, as far as they have said."""
        return other not in self.unreachable(one) and one not in self.unreachable(other)

    def _weight(self, now_ms: int, *ends: str) -> int:
        are_prompt = all(
            self._slow_until_ms.get(end, 0) <= now_ms <= self._late_from_ms[end] for end in ends
        )
        return SLOW_REPORTS if are_prompt else 1

    def _compare(self) -> None:
        conditions = self._conditions
        broken = self._both_ways((name, self.unreachable(name)) for name in conditions)
        lossy = self._both_ways((name, each.lossy) for name, each in conditions.items())
        left = {name for name, condition in conditions.items() if not condition.shortage}

        def faults(name: str) -> tuple[int, int, bool, str]:
            bad = (broken[name] | lossy[name]) & left
            return len(bad), len(broken[name]), name in self.lossy, name

        while left and (worst := max(map(faults, left)))[0]:
            left.remove(worst[-1])
        self._fit = frozenset(left)
        self._central = frozenset(name for name in left if not broken[name])

    def _both_ways(self, said: Iterable[tuple[str, Collection[str]]]) -> dict[str, set[str]]:
        """For each connected slave, the others that it names, or that name it."""
        found = {name: set[str]() for name in self._conditions}
        for name, others in said:
            for other in found.keys() & others:
                found[name].add(other)
                found[other].add(name)
        return found
