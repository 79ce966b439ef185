"""Which processes are away, which of those are lost, and which have been back for long enough to get work."""

from __future__ import annotations

from collections.abc import Iterable, Set
from typing import Final

from quarkparsec.wire.health import ProcessView

ARRIVAL_MS: Final = 10_000
"""A slave that connects gets replicas after this time, in which the others of its host have come, too."""


class Absences:
    """A process that is connected but makes no progress counts as away (`root.health`)."""

    def __init__(self) -> None:
        self.away_since_ms: dict[str, int] = {}
        """By the names of the processes that are away."""
        self.fit_from_ms: dict[str, int] = {}
        """By the names of all other processes: from when they may get work."""
        self.distrusted: Set[str] = frozenset()
        """The processes that have been lost, and haven't become fit since."""
        self.hosts: dict[str, str] = {}
        """Where each process was at the last look."""

    @property
    def lost(self) -> Set[str]:
        """The processes whose work is to be done elsewhere."""
        return self.distrusted & self.away_since_ms.keys()

    def look(
        self, now_ms: int, now_s: int, processes: Iterable[ProcessView], patience_ms: int
    ) -> None:
        """Note who is away now. The wall clock, `now_s`, only says how long that was so before this master.

        A process is lost after `patience_ms`, and must then stay for as long to be fit again.
        """
        views = {process.name: process for process in processes}
        self._forget_moved({name: process.host for name, process in views.items()})
        self.away_since_ms = away = {
            name: self.away_since_ms.get(
                name, now_ms - 1_000 * max(0, now_s - (process.away_since_s or now_s))
            )
            for name, process in views.items()
            if not process.works
        }
        self.fit_from_ms = {
            name: self.fit_from_ms.get(
                name, now_ms + (patience_ms if name in self.distrusted else ARRIVAL_MS)
            )
            for name in views.keys() - away.keys()
        }
        fit = {name for name, from_ms in self.fit_from_ms.items() if now_ms >= from_ms}
        overdue = {name for name, since_ms in away.items() if now_ms >= since_ms + patience_ms}
        self.distrusted = (views.keys() & self.distrusted) - fit | overdue

    def _forget_moved(self, hosts: dict[str, str]) -> None:
        """A process on a new host isn't to blame for its old one."""
        moved = {name for name, host in hosts.items() if self.hosts.get(name, host) != host}
        self.hosts, self.distrusted = hosts, self.distrusted - moved
        for name in moved:
            self.away_since_ms.pop(name, None)
            self.fit_from_ms.pop(name, None)
