"""Failure detection by timeout, for slaves, masters and etcd members."""

from collections.abc import Iterable, Set
from typing import Final

from quarkparsec.wire.health import (
    ProcessView,
)

ARRIVAL_MS: Final = 10_000
"""A slave gets replicas this long after it connects. By then, the other slaves of its host have connected, too."""


class FailureDetector:
    """A failure detector with a timeout: which processes are down, which have failed, and which may get work.

    A process that is connected but makes no progress counts as down (`root.health`). After each `update`, every
    process is in exactly one of `away_since_ms` and `fit_from_ms`.
    """

    def __init__(self) -> None:
        self.away_since_ms: dict[str, int] = {}
        """For each process that is down: since when."""
        self.fit_from_ms: dict[str, int] = {}
        """For each process that works: from when it may get work."""
        self.on_probation: Set[str] = frozenset()
        """The processes that have failed, and haven't stayed up for a whole timeout since."""
        self.hosts: dict[str, str] = {}
        """The host of each process at the last update."""

    @property
    def lost(self) -> Set[str]:
        """The processes that have failed and are still down, so that they should be replaced."""
        return self.on_probation & self.away_since_ms.keys()

    def update(
        self, now_ms: int, now_s: int, processes: Iterable[ProcessView], timeout_ms: int
    ) -> None:
        """Update the state from `processes`. The wall clock `now_s` only dates outages that began under another
        master.

        A process has failed once it is down for `timeout_ms`. It must then stay up for as long before it gets work.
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
                name, now_ms + (timeout_ms if name in self.on_probation else ARRIVAL_MS)
            )
            for name in views.keys() - away.keys()
        }
        fit = {name for name, from_ms in self.fit_from_ms.items() if now_ms >= from_ms}
        overdue = {name for name, since_ms in away.items() if now_ms >= since_ms + timeout_ms}
        self.on_probation = (views.keys() & self.on_probation) - fit | overdue

    def _forget_moved(self, hosts: dict[str, str]) -> None:
        """Reset each process that `hosts` shows on a new host, because its failures were the old host's."""
        moved = {name for name, host in hosts.items() if self.hosts.get(name, host) != host}
        self.hosts, self.on_probation = hosts, self.on_probation - moved
        for name in moved:
            self.away_since_ms.pop(name, None)
            self.fit_from_ms.pop(name, None)
