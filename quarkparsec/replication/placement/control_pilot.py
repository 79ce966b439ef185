"""The autopilot's part for masters and etcd members: when `control_planner`'s next change is made, and its texts."""

from collections import Counter
from typing import Final, NamedTuple

from quarkparsec.replication.placement.cluster_snapshot import ClusterSnapshot
from quarkparsec.replication.placement.control_plane import (
    AbandonMove,
    AddLearner,
    BeginMove,
    ControlChange,
    ControlPlane,
    DismissSlave,
    FinishJoin,
    FinishMove,
    FinishRetirement,
    Learner,
    MoveMaster,
    Promote,
    RemoveMember,
    Vacate,
    check_change,
)
from quarkparsec.replication.placement.control_planner import (
    ObservedHealth,
    Rebuild,
    Wait,
    due_choices,
    next_change,
)
from quarkparsec.replication.placement.failure_detector import FailureDetector
from quarkparsec.replication.placement.retries import Retries
from quarkparsec.wire.autopilot import AutopilotSettings
from quarkparsec.wire.health import (
    ClusterHealth,
)

READ_LOG: Final = "the leading master's log has the reason"
"""The status is public, and an error may name addresses."""


class Description(NamedTuple):
    """A change of the control plane in words. The text is public, so it names a host by one of its slaves."""

    action: str
    reason: str


class ControlPilot:
    """The autopilot's state for the control plane: failed masters and etcd members, back-offs, refused changes,
    and the ages of learners."""

    def __init__(self) -> None:
        self.waiting = ""
        """Why the change that is due can't be made yet; "" if nothing is blocked."""
        self.retries: Final = Retries[str]()
        """The back-off for each host to which a move has failed."""
        self._detector: Final = FailureDetector()
        self._leader = ""
        self._learner: Learner | None = None
        self._learner_since_ms = 0
        self._rebuilds_since_ms: dict[str, int] = {}
        self._failed_rebuilds: Final = Counter[str]()
        """By host, the rebuilds that have timed out since its member last had a vote."""
        self._refused_since_ms: dict[ControlChange, int] = {}
        """The changes that are still due although they have failed. The one that was tried last comes last."""

    def watch(
        self, now_ms: int, now_s: int, status: ClusterHealth, settings: AutopilotSettings
    ) -> None:
        """Note which masters and etcd members work."""
        processes = [view for view in status.processes if view.kind in ("master", "etcd")]
        self._detector.update(now_ms, now_s, processes, settings.replace_after_ms)
        self._leader = next(
            (view.name for view in processes if view.leads and view.kind == "master"), ""
        )

    def poll(
        self, now_ms: int, snapshot: ClusterSnapshot, control: ControlPlane, *, is_on: bool
    ) -> ControlChange | None:
        """Return the next change to the masters or etcd members, or None. If one is blocked or has been refused,
        `waiting` says so."""
        self._watch_learners(now_ms, control)
        detector, places = self._detector, {**control.masters, **control.members}
        # What is known of a process that has just moved may be about its old host.
        known = {name for name, host in places.items() if detector.hosts.get(name) == host}
        circumstances = ObservedHealth(
            is_on,
            idle=places.keys() - known | known & detector.away_since_ms.keys(),
            lost=known & detector.lost,
            failed_hosts=self.retries.paused(now_ms),
            leader=self._leader,
            learner_ms=now_ms - self._learner_since_ms,
            rebuilds={
                host: Rebuild(now_ms - since_ms, self._failed_rebuilds[host])
                for host, since_ms in self._rebuilds_since_ms.items()
            },
            refused_ms={
                change: now_ms - since_ms for change, since_ms in self._refused_since_ms.items()
            },
        )
        choice, refused = next_change(snapshot, control, circumstances), self._refused_since_ms
        due = due_choices(snapshot, control, circumstances) if refused else [choice]
        self._refused_since_ms = {change: refused[change] for change in refused if change in due}
        reasons = [_refusal_text(change, snapshot, control) for change in self._refused_since_ms]
        reasons += [wait.reason for wait in due if isinstance(wait, Wait)][:1]
        self.waiting = "; and ".join(sorted(reasons))
        if choice is None or isinstance(choice, Wait):
            return None
        check_change(control, choice)
        return choice

    def refused(self, now_ms: int, change: ControlChange) -> None:
        """Record that `change` has failed, so that all other changes go first."""
        self._refused_since_ms[change] = self._refused_since_ms.pop(change, now_ms)

    def ended(self, now_ms: int, change: ControlChange, *, has_failed: bool) -> None:
        """Start or clear the back-off of the host to which `change` moves a master or an etcd member.

        `has_failed` means that the host's ports were blocked.
        """
        self._refused_since_ms.pop(change, None)
        match change:
            case RemoveMember(host) if host in self._rebuilds_since_ms:
                del self._rebuilds_since_ms[host]
                self._failed_rebuilds[host] += 1
            case BeginMove(Learner(host=host)) | MoveMaster(host=host) if has_failed:
                self.retries.failed(now_ms, host)
            case AbandonMove(Learner(host=host), is_host_to_blame=True):
                self.retries.failed(now_ms, host)
            case FinishMove(Learner(host=host)):
                self.retries.succeeded(host)

    def _watch_learners(self, now_ms: int, control: ControlPlane) -> None:
        """Note since when `control` has had its moving member, and each member that is rebuilding itself."""
        if control.learner != self._learner:
            self._learner, self._learner_since_ms = control.learner, now_ms
        self._rebuilds_since_ms = {
            host: self._rebuilds_since_ms.get(host, now_ms) for host in control.rebuilding
        }
        for host, member in (control.membership or {}).items():
            if member.has_vote:
                self._failed_rebuilds.pop(host, None)


def _refusal_text(change: ControlChange, snapshot: ClusterSnapshot, control: ControlPlane) -> str:
    """Return what the status says about a `change` that has failed, and will be tried again."""
    names = {host: name for name, host in control.voters.items()}
    names |= {control.learner.host: control.learner.name} if control.learner else {}
    match change:
        case Promote(host):
            return f"{names[host]} gets its vote once it has caught up with the other members"
        case AddLearner(host):
            action = f"add {names[host]} to etcd"
        case RemoveMember(host):
            action = f"remove {names.get(host, 'a learner')} from etcd"
        case DismissSlave(name):
            action = f"remove {name}"
        case _:
            description = describe(change, snapshot, control)
            action = description.action if description else "write the roster"
    return f"can't {action} yet; {READ_LOG}"


def describe(
    change: ControlChange, snapshot: ClusterSnapshot, control: ControlPlane
) -> Description | None:
    """Return the description of a change that starts or ends an operation, or None for an intermediate change."""

    def named(host: str) -> str:
        slaves = [place.name for place in snapshot.topology.slaves if place.host == host]
        return f"the host of {next(iter(slaves or control.desired.leaving.get(host, ())), 'no slave')}"

    match change:
        case BeginMove(Learner(name, host), reason) | MoveMaster(name, host, reason):
            return Description(f"move {name} to {named(host)}", reason)
        case AbandonMove(Learner(name, host), error):
            return Description(f"abort moving {name} to {named(host)}", error)
        case RemoveMember(host) if host in control.rebuilding:
            name = next(name for name, place in control.members.items() if place == host)
            return Description(f"abort rebuilding {name}", "it hasn't caught up in time")
        case RemoveMember(host) if control.learner and control.learner.host == host:
            action = f"remove {control.learner.name} from {named(host)} again"
            return Description(action, "etcd has refused for too long to remove the old member")
        case Vacate(name):
            return Description(f"remove {name} from its host", "that host is being retired")
        case FinishRetirement(host):
            return Description(f"retire {named(host)}", "an operator has requested it")
    return None


def outcome_text(change: ControlChange) -> str:
    """Return the log line for a change that `describe` doesn't cover. Unlike the status, the log may name
    addresses."""
    match change:
        case AddLearner(host):
            return f"etcd has a learner on {host}"
        case Promote(host):
            return f"the etcd member on {host} was promoted to a voting member"
        case RemoveMember(host):
            return f"the etcd member on {host} was removed"
        case FinishMove(Learner(name, host)):
            return f"{name} is on {host} now"
        case DismissSlave(name):
            return f"{name} was removed"
        case FinishJoin(host):
            return f"{host} has finished joining"
    return str(change)
