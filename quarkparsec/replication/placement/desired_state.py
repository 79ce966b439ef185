"""The desired state: the changes that operators have requested. They are carried out even while the autopilot is
paused.
"""

from msgspec import Struct
from msgspec.structs import replace


class Concessions(Struct, frozen=True, omit_defaults=True):
    """The risks that an operator has accepted so that hosts can retire.

    Otherwise the planner waits for a new host.
    """

    zones: bool = False
    """More replicas, masters or etcd members may share a zone."""
    hosts: bool = False
    """Replicas may share a host, and a master or an etcd member may be left without a host."""
    disks: bool = False
    """A disk may be filled beyond the high watermark."""


class DesiredState(Struct, frozen=True, omit_defaults=True):
    """The hosts that are joining or retiring. A host's entry is deleted once its change is complete."""

    joining: tuple[str, ...] = ()
    """New hosts, which get a master and an etcd member if that keeps those further apart."""
    leaving: dict[str, tuple[str, ...]] = {}
    """The hosts to retire, each with the names of its slaves and gateways."""
    concessions: Concessions = Concessions()

    def with_joining(self, host: str) -> DesiredState:
        """Return a copy with the request that `host` joins."""
        others = self.without(host)
        return replace(others, joining=(*others.joining, host))

    def with_leaving(
        self, host: str, names: tuple[str, ...], concessions: Concessions
    ) -> DesiredState:
        """Return a copy with the request that `host` retires. `concessions` replaces the earlier concessions."""
        others = self.without(host)
        return replace(others, leaving={**others.leaving, host: names}, concessions=concessions)

    def without(self, host: str) -> DesiredState:
        """Return a copy without any request for `host`."""
        leaving = {other: names for other, names in self.leaving.items() if other != host}
        joining = tuple(other for other in self.joining if other != host)
        return DesiredState(joining, leaving, self.concessions if leaving else Concessions())
