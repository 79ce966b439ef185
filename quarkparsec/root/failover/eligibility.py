"""Leader eligibility: which slaves can lead shards now, as they report every second.

A slave can lead if its disk has room for new work, and if it reaches all others that can lead: the leaders of all
shards send each other messages in every epoch. A connection may break for a moment, though. So a slave that could
lead only counts as unable after several such reports in a row.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from quarkparsec.wire.member_status import Condition

UNABLE_REPORTS: Final = 2
"""A leader that was unable to lead in so many reports in a row, for two seconds, is replaced."""


class Eligibility:
    """What the connected slaves have reported."""

    def __init__(self) -> None:
        self.able: frozenset[str] = frozenset()
        """The slaves that can lead."""
        self._conditions: Final[dict[str, Condition]] = {}
        self._unable: Final[dict[str, int]] = {}
        """How many times in a row each slave has reported while it was unable."""

    def hear(self, slave: str, condition: Condition) -> None:
        """A slave has reported."""
        self._conditions[slave] = condition
        self._unable[slave] = self._unable.get(slave, 0) + 1
        self._compare()

    def lose(self, slave: str) -> None:
        """The connection to a slave was lost."""
        self._conditions.pop(slave, None)
        self._compare()

    def _compare(self) -> None:
        able_now = able_slaves(self._conditions)
        self._unable.update(dict.fromkeys(able_now, 0))
        lately = self.able & self._conditions.keys()
        self.able = able_now | {each for each in lately if self._unable[each] < UNABLE_REPORTS}


def able_slaves(conditions: Mapping[str, Condition]) -> frozenset[str]:
    """The slaves that can lead shards by these conditions.

    If the link between two slaves is cut, one of them can't lead, although both reach everybody else. As few slaves
    as possible are left out.
    """
    able = {name for name, condition in conditions.items() if not condition.shortage}
    while True:
        cuts = {name: len(_cut_off(name, able, conditions)) for name in able}
        worst = max(able, key=lambda name: (cuts[name], name), default="")
        if not cuts.get(worst):
            return frozenset(able)
        able.remove(worst)


def _cut_off(name: str, others: set[str], conditions: Mapping[str, Condition]) -> list[str]:
    """The others that don't reach a slave, or that it doesn't reach."""
    return [
        other
        for other in others
        if other in conditions[name].unreachable or name in conditions[other].unreachable
    ]
