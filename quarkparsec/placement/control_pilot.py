"""The autopilot's memory for the control plane: who is lost, which hosts have failed, and a learner's age."""

from __future__ import annotations

from typing import Final, NamedTuple

from quarkparsec.placement.absences import Absences
from quarkparsec.placement.control_plane import (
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
)
from quarkparsec.placement.control_planner import Circumstances, Wait, next_change
from quarkparsec.placement.retries import Retries
from quarkparsec.placement.survey import Survey
from quarkparsec.wire.autopilot import AutopilotSettings
from quarkparsec.wire.health import ClusterHealth


class Description(NamedTuple):
    """A change as operators see it. Anybody can read this, so a host is named after a slave."""

    action: str
    reason: str


class ControlPilot:
    """What one leading master remembers between two looks at the control plane."""

    def __init__(self) -> None:
        self.waiting = ""
        """What the change that is due waits for, if anything."""
        self.retries: Final = Retries[str]()
        """By host."""
        self._absences: Final = Absences()
        self._leader = ""
        self._learner: Learner | None = None
        self._learner_since_ms = 0

    def watch(
        self, now_ms: int, now_s: int, status: ClusterHealth, settings: AutopilotSettings
    ) -> None:
        """Note which masters and etcd members work."""
        processes = [view for view in status.processes if view.kind in ("master", "etcd")]
        self._absences.look(now_ms, now_s, processes, settings.replace_after_ms)
        self._leader = next(
            (view.name for view in processes if view.leads and view.kind == "master"), ""
        )

    def look(
        self, now_ms: int, survey: Survey, control: ControlPlane, *, is_on: bool
    ) -> ControlChange | None:
        """Return the change to make now, if any."""
        if control.learner != self._learner:
            self._learner, self._learner_since_ms = control.learner, now_ms
        absences, places = self._absences, {**control.masters, **control.members}
        # What is known of a process that has just moved may be about its old host.
        known = {name for name, host in places.items() if absences.hosts.get(name) == host}
        circumstances = Circumstances(
            is_on,
            idle=places.keys() - known | known & absences.away_since_ms.keys(),
            lost=known & absences.lost,
            failed_hosts=self.retries.paused(now_ms),
            leader=self._leader,
            learner_ms=now_ms - self._learner_since_ms,
        )
        choice = next_change(survey, control, circumstances)
        self.waiting = choice.reason if isinstance(choice, Wait) else ""
        return None if isinstance(choice, Wait) else choice

    def ended(self, now_ms: int, change: ControlChange, *, has_failed: bool) -> None:
        """Note that `change` was made, or that its host's ports weren't found open."""
        match change:
            case BeginMove(Learner(host=host)) | MoveMaster(host=host) if has_failed:
                self.retries.failed(now_ms, host)
            case AbandonMove(Learner(host=host), is_host_to_blame=True):
                self.retries.failed(now_ms, host)
            case FinishMove(Learner(host=host)):
                self.retries.succeeded(host)


def describe(change: ControlChange, survey: Survey, control: ControlPlane) -> Description | None:
    """Return the words for a change that begins or ends something, and None for those in between."""

    def named(host: str) -> str:
        slaves = [place.name for place in survey.topology.slaves if place.host == host]
        return (
            f"the host of {next(iter(slaves or control.wishes.leaving.get(host, ())), 'no slave')}"
        )

    match change:
        case BeginMove(Learner(name, host), reason) | MoveMaster(name, host, reason):
            return Description(f"move {name} to {named(host)}", reason)
        case AbandonMove(Learner(name, host), error):
            return Description(f"give up moving {name} to {named(host)}", error)
        case Vacate(name):
            return Description(f"take {name} from its host", "that host is being retired")
        case FinishRetirement(host):
            return Description(f"retire {named(host)}", "an operator has asked for that")
    return None


def outcome_text(change: ControlChange) -> str:
    """Return what the log says after a change that `describe` has no words for. The log may name addresses."""
    match change:
        case AddLearner(host):
            return f"etcd has a learner on {host}"
        case Promote(host):
            return f"the etcd member on {host} has its vote"
        case RemoveMember(host):
            return f"the etcd member on {host} was removed"
        case FinishMove(Learner(name, host)):
            return f"{name} is on {host} now"
        case DismissSlave(name):
            return f"{name} was removed"
        case FinishJoin(host):
            return f"{host} has finished joining"
    return str(change)
