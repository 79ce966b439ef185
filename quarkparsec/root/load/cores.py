"""How many cores the slaves can have: those that they use, and the idle ones of their hosts."""

from __future__ import annotations

from typing import Final, NamedTuple

from quarkparsec.root.topology import Topology
from quarkparsec.wire.routing import CoreUse


class CoreSample(NamedTuple):
    """A cluster's cores at one moment."""

    busiest: float = 0
    """What the busiest slave uses."""
    idle: float = 0
    total: float = 0
    """The idle ones, and what all slaves use."""


class Cores:
    """What the slaves have last reported. One that reports nothing counts as without a core."""

    def __init__(self) -> None:
        self._uses: Final[dict[str, CoreUse]] = {}
        self.sample = CoreSample()

    def hear(self, slave: str, use: CoreUse, topology: Topology) -> None:
        """A slave has reported."""
        self._uses[slave] = use
        for name in self._uses.keys() - {each.name for each in topology.slaves}:
            del self._uses[name]
        used, total = [each.own for each in self._uses.values()], self.total(topology)
        self.sample = CoreSample(max(used, default=0), total - sum(used), total)

    def used_by(self, slave: str) -> float:
        """How much of a core a slave uses that has reported."""
        return self._uses[slave].own

    def silent(self, topology: Topology) -> list[str]:
        """The slaves that lead shards, but haven't reported. One of release 0.9.0 never does."""
        return sorted(set(topology.holders) - self._uses.keys())

    def total(self, topology: Topology) -> float:
        """The cores that the slaves, and further ones on their hosts, could have."""
        return sum(map(self._on_host, topology.hosts()))

    def _on_host(self, slaves: tuple[str, ...]) -> float:
        uses = [self._uses[each] for each in slaves if each in self._uses]
        return sum(each.own for each in uses) + min((each.idle for each in uses), default=0)
