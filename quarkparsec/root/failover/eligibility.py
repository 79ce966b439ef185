"""Leader eligibility: which slaves can lead shards now, as they report every second.

1. A leader's disk takes writes, and has free space for new work. A disk that has stalled counts against its slave
   only if other replicas have much faster ones (`stalls`). So nothing changes while all disks are slow.
2. Leaders reach each other without packet loss, because they send each other messages in every epoch. Of two slaves
   with a bad link, the one with more bad links is left out.
3. If some of the others reach every slave, and have a replica of every shard, only those lead. A gateway shares its
   host with a slave, and needs all leaders. So all of three hosts serve wallets, even if two have no link.

A connection may break for a moment. So a link only counts as broken after several reports in a row. A slave
that is starting or overloaded takes longer to connect, and its reports come late. While those of either end do, a
report counts less. Otherwise one slow slave would depose the leaders on the healthy ones.

A disk that has stalled or failed may soon do so again. So its slave gets its shards back only after a back-off.
"""

from collections import Counter
from collections.abc import Collection, Iterable
from typing import Final

from quarkparsec.limits import STALL_MS
from quarkparsec.root.failover.stalls import is_outlier
from quarkparsec.root.topology import ShardGroup
from quarkparsec.wire.health import Condition

BROKEN_REPORTS: Final = 2
"""A link is broken if a slave names it in so many reports in a row, while both ends are connected to the master."""

SLOW_REPORTS: Final = 5
"""A slave whose report comes after 1.5 intervals counts as slow for this many intervals. It also takes this many
reports of a broken link to a slow slave to count as one."""

SLOW_DISK_MS: Final = 2_000
"""A slave whose disk has recently taken this long for a write doesn't take over from a working leader."""

DISK_BACKOFF_MS: Final = (15_000, 3_600_000)
"""The first and the longest back-off. Each fault doubles it, until the disk has worked for twice the longest."""


class Eligibility:
    """Decides which slaves may lead shards, from their reports about their disks and their links to each other."""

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
        """The slaves that satisfy rules 1 and 2."""
        self._central: frozenset[str] = frozenset()
        """The fit slaves that reach every slave. Invariant: _central <= _fit."""
        self._backoffs: Final[dict[str, tuple[int, int]]] = {}
        """When each slave last reported a bad disk, and its back-off from then on."""

    def record_report(
        self, now_ms: int, slave: str, condition: Condition, *, is_lossy: bool = False
    ) -> None:
        """Record the `condition` that `slave` reports. `is_lossy`: whether its link to the master loses packets."""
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
        if condition.disk.fault or condition.disk.waiting_ms >= STALL_MS:
            self._back_off(now_ms, slave)
        (self.lossy.add if is_lossy else self.lossy.discard)(slave)
        self._recompute()

    def lose(self, slave: str) -> None:
        """Forget the reports of `slave`, whose connection was lost."""
        self._conditions.pop(slave, None)
        self._misses.pop(slave, None)
        self.lossy.discard(slave)
        for misses in self._misses.values():
            del misses[slave]
        self._recompute()

    def able(self, groups: Collection[ShardGroup]) -> frozenset[str]:
        """Return the slaves that are eligible to lead the shards in `groups`."""
        stalled = self._stalled(groups)
        fit, central = self._fit - stalled, self._central - stalled
        if central != fit and all(central & {*group.replicas} for group in groups):
            return central
        return fit

    def preferred(self, now_ms: int, groups: Collection[ShardGroup]) -> frozenset[str]:
        """Return the eligible slaves that may also take over from a working leader: their disks aren't slow, and they
        aren't in a back-off after a disk fault."""
        return frozenset(
            name
            for name in self.able(groups)
            if self._conditions[name].disk.latency_ms < SLOW_DISK_MS
            and now_ms >= sum(self._backoffs.get(name, ()))
        )

    def quorum_latency_ms(self, group: ShardGroup) -> int:
        """Return how long a write takes on a majority of the disks of `group`, or on all that are connected."""
        connected = self._conditions.keys() & group.replicas
        latencies_ms = sorted(self._conditions[name].disk.latency_ms for name in connected)
        return max(latencies_ms[: len(group.replicas) // 2 + 1], default=0)

    def unreachable(self, slave: str) -> tuple[str, ...]:
        """Return the slaves that `slave` has reported as unreachable in enough consecutive reports for the link to
        count as broken."""
        misses = self._misses.get(slave, Counter())
        return tuple(
            sorted(other for other in misses if misses[other] >= BROKEN_REPORTS * SLOW_REPORTS)
        )

    def are_linked(self, slave: str, other: str) -> bool:
        """Return True unless `slave` or `other` has reported the link between them as broken."""
        return other not in self.unreachable(slave) and slave not in self.unreachable(other)

    def _stalled(self, groups: Collection[ShardGroup]) -> set[str]:
        """Return the slaves whose disks have stalled, while a majority of the disks in one of their `groups` is much
        faster."""
        return {
            name
            for name, condition in self._conditions.items()
            if condition.disk.waiting_ms >= STALL_MS
            for group in groups
            if name in group.replicas and is_outlier(condition.disk, self.quorum_latency_ms(group))
        }

    def _back_off(self, now_ms: int, slave: str) -> None:
        """Record a disk fault of `slave`. A new fault doubles its back-off, and a long time without faults resets
        it."""
        first_ms, longest_ms = DISK_BACKOFF_MS
        bad_at_ms, backoff_ms = self._backoffs.get(slave, (now_ms, first_ms))
        if now_ms >= bad_at_ms + 2 * longest_ms:
            backoff_ms = first_ms
        elif now_ms >= bad_at_ms + backoff_ms:  # otherwise it is still the same fault
            backoff_ms = min(2 * backoff_ms, longest_ms)
        self._backoffs[slave] = now_ms, backoff_ms

    def _weight(self, now_ms: int, *ends: str) -> int:
        """Return the weight of one report of a broken link between `ends`. It is lower while either end is slow."""
        are_prompt = all(
            self._slow_until_ms.get(end, 0) <= now_ms <= self._late_from_ms[end] for end in ends
        )
        return SLOW_REPORTS if are_prompt else 1

    def _recompute(self) -> None:
        """Recompute `_fit` and `_central`, removing the slave with the most bad links until the rest have none."""
        conditions = self._conditions
        broken = self._both_ways((name, self.unreachable(name)) for name in conditions)
        lossy = self._both_ways((name, condition.lossy) for name, condition in conditions.items())
        left = {
            name
            for name, condition in conditions.items()
            if not (condition.shortage or condition.disk.refuses_writes)
        }

        def faults(name: str) -> tuple[int, int, bool, str]:
            bad = (broken[name] | lossy[name]) & left
            return len(bad), len(broken[name]), name in self.lossy, name

        while left and (worst := max(map(faults, left)))[0]:
            left.remove(worst[-1])
        self._fit = frozenset(left)
        self._central = frozenset(name for name in left if not broken[name])

    def _both_ways(self, reports: Iterable[tuple[str, Collection[str]]]) -> dict[str, set[str]]:
        """Return the bad links in `reports` as an undirected graph: for each connected slave, the connected slaves
        that it has reported, or that have reported it."""
        found = {name: set[str]() for name in self._conditions}
        for name, others in reports:
            for other in found.keys() & others:
                found[name].add(other)
                found[other].add(name)
        return found
