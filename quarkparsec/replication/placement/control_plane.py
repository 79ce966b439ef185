"""The control plane as the planner sees it: the masters and the etcd members, and how they can be changed.

Masters and members keep their names when they go to another host. The *roster* says which host has each name, and
the launchers run what it says. etcd has a list of its own, the *membership*, which the planner keeps in step with it.
"""

from collections.abc import Mapping, Set
from dataclasses import dataclass, field
from typing import NamedTuple

from msgspec import Struct

from quarkparsec.errors import invariant
from quarkparsec.replication.placement.desired_state import DesiredState


class Learner(Struct, frozen=True):
    """An etcd member that is moving to another host, or getting its first one."""

    name: str
    """The member's name, such as `etcd-2`."""
    host: str
    """The new host. The member copies the others' data there, and gets its vote when it has caught up."""


class Member(NamedTuple):
    """An entry of etcd's membership."""

    has_vote: bool
    works: bool
    """For a voter: whether it commits writes and reaches the others. For a learner: whether its ports answer."""
    has_started: bool = True


@dataclass(frozen=True)
class ControlPlane:
    """Where the masters and the etcd members are, and where they could be."""

    masters: Mapping[str, str] = field(default_factory=dict)
    """The host of each master by its name; "" for a vacant one."""
    members: Mapping[str, str] = field(default_factory=dict)
    """The host of each etcd member by its name; "" for a vacant one."""
    membership: Mapping[str, Member] | None = None
    """etcd's members by their hosts. None if the node didn't set up this etcd, whose membership it then never
    changes.
    """
    learner: Learner | None = None
    launchers: Mapping[str, bool] = field(default_factory=dict)
    """The hosts whose launchers follow the roster, each with whether its launcher also runs etcd."""
    reserved: Mapping[str, str] = field(default_factory=dict)
    """The last host of each vacant name. cluster.json still lists it there, so that host can't take a second master
    or member.
    """
    former_hosts: Set[str] = frozenset()
    """The hosts that have had an etcd member."""
    zones: Mapping[str, str] = field(default_factory=dict)
    desired: DesiredState = field(default_factory=DesiredState)

    def runs_etcd(self, host: str) -> bool:
        """Return whether the launcher, and not the operator, runs etcd on `host`.

        For an unknown host, that is assumed if it holds for all known hosts.
        """
        return self.launchers.get(host, bool(self.launchers) and all(self.launchers.values()))

    @property
    def strays(self) -> list[str]:
        """The hosts that still have a member in etcd's own membership, although the roster assigns them none.

        A member on a host that the cluster doesn't know was added by the operator, and is left out.
        """
        wanted = {*self.members.values(), self.learner.host if self.learner else ""}
        known = self.former_hosts | self.launchers.keys()
        return [host for host in self.membership or () if host in known and host not in wanted]

    @property
    def rebuilding(self) -> list[str]:
        """The hosts whose members have lost their data, and have joined again as learners."""
        listed = (self.membership or {}).items()
        return [host for host, new in listed if host in self.members.values() and not new.has_vote]

    @property
    def voters(self) -> dict[str, str]:
        """The host of each etcd member that may count for the majority, by the name that operators see.

        A moved member that votes beside its predecessor is `NAME-new`, and a voter outside the roster is
        `etcd-extra-N`.
        """
        named = {name: host for name, host in self.members.items() if host}
        membership, learner = self.membership or {}, self.learner
        voting = sorted(host for host, member in membership.items() if member.has_vote)
        if learner is not None and learner.host in voting:
            has_both = named.get(learner.name) in membership
            named[f"{learner.name}-new" if has_both else learner.name] = learner.host
        others = [host for host in voting if host not in named.values()]
        return named | {f"etcd-extra-{number}": host for number, host in enumerate(others)}


# --- changes. Each is one write, to the roster or to etcd's membership


@dataclass(frozen=True)
class BeginMove:
    """Record a learner in the roster, once the ports of its host are found open. That host's launcher starts it."""

    learner: Learner
    reason: str


@dataclass(frozen=True)
class AddLearner:
    """Add a member without a vote to the membership."""

    host: str


@dataclass(frozen=True)
class Promote:
    """Give a learner its vote. etcd refuses that until the learner has caught up."""

    host: str


@dataclass(frozen=True)
class RemoveMember:
    """Remove a member from the membership. If it leads the others, another one does so first."""

    host: str


@dataclass(frozen=True)
class FinishMove:
    """Record in the roster that the learner's host has that member."""

    learner: Learner


@dataclass(frozen=True)
class AbandonMove:
    """Delete the learner from the roster."""

    learner: Learner
    error: str
    is_host_to_blame: bool


@dataclass(frozen=True)
class MoveMaster:
    """Give a master another host in the roster, once its port is found open there."""

    name: str
    host: str
    reason: str


@dataclass(frozen=True)
class Vacate:
    """Record in the roster that the master or etcd member `name` has no host."""

    name: str


@dataclass(frozen=True)
class DismissSlave:
    """Remove a slave without replicas from the topology."""

    name: str


@dataclass(frozen=True)
class FinishRetirement:
    """Record in the roster that `host` has retired, and remove it from the desired state."""

    host: str


@dataclass(frozen=True)
class FinishJoin:
    """Remove a new `host` from the desired state, because it has all processes that it should get."""

    host: str


MembershipChange = AddLearner | Promote | RemoveMember
RosterChange = (
    BeginMove | FinishMove | AbandonMove | MoveMaster | Vacate | FinishRetirement | FinishJoin
)
ControlChange = MembershipChange | RosterChange | DismissSlave


def check_change(control: ControlPlane, change: ControlChange) -> None:
    """Raise InvariantBroken if `change` could cost etcd its majority, which no later change could undo.

    This shares no code with the planner's rules, so that a mistake in those stops here.
    """
    before = control.membership or {}
    after = dict(before)
    match change:
        case AddLearner(host):
            invariant(host not in before, "a new etcd member's host has none yet")
            after[host] = Member(has_vote=False, works=False)
            learners = [member for member in after.values() if not member.has_vote]
            invariant(len(learners) == 1, "etcd has one learner at a time")
        case Promote(host):
            is_ready = host in before and before[host].works and not before[host].has_vote
            invariant(is_ready, "only a learner that works gets a vote")
            after[host] = Member(has_vote=True, works=True)
        case RemoveMember(host):
            invariant(after.pop(host, None), "only a listed etcd member is removed")
        case FinishMove(Learner(name, host)):
            votes = host in before and before[host].has_vote
            is_alone = control.members.get(name) not in before
            invariant(votes and is_alone, "a move ends once only the new etcd member votes")
    invariant(
        _has_majority(after) or not _has_majority(before),
        "a change leaves etcd a working majority",
        change=change,
    )


def _has_majority(membership: Mapping[str, Member]) -> bool:
    votes = [member.works for member in membership.values() if member.has_vote]
    return 2 * sum(votes) > len(votes)
