"""The autopilot: when the leading master takes the planner's next step, or doubles the shards, by itself.

1. Only the planner's urgent steps run side by side. Any other waits until nothing moves. An operator goes first.
2. A slave that doesn't work (`root.health`) is waited for, and nothing is leveled meanwhile. After
   `replace_after_ms`, it is lost. So is a single replica that neither works nor makes progress for that long.
3. A new slave is filled after a moment. One that was lost must first stay for as long as it may be away.
4. Leaders are spread by their number until there is a lasting backlog, and then by the work under such backlogs.
   So a quiet night undoes nothing. And while the slaves are the same, no shard returns to a place that it has left.
5. The shards double only when all else is done, and there are fewer of them than slaves (`backlog`).
6. A move that has failed is tried again after a pause, which doubles each time.
7. While the autopilot is paused, it only grants wishes.
8. Masters and etcd members have quorums of their own, so they needn't wait for a copy. They change one at a time.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Hashable, Iterable, Mapping, Sequence, Set
from typing import Final, Generic, NamedTuple, TypeVar

from msgspec.structs import replace

from quarkparsec.limits import STALL_MS
from quarkparsec.replication.moves.movers import MOVES_MAX, move_of
from quarkparsec.replication.moves.plan import SHARDS_PER_SLAVE_MAX
from quarkparsec.replication.placement.backlog import Backlog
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
)
from quarkparsec.replication.placement.control_planner import Circumstances, Wait, next_change
from quarkparsec.replication.placement.planner import (
    REPAIRS,
    RULES,
    URGENT,
    Replanner,
    Rule,
    Step,
    drain,
    lacking_room,
    replace_lost,
    why_undrained,
    why_unreplaced,
)
from quarkparsec.replication.placement.survey import Replica, Survey
from quarkparsec.replication.placement.wishes import Wishes
from quarkparsec.root.failover.stalls import StallDetector
from quarkparsec.root.load.minute import WINDOW_MS, LastMinute
from quarkparsec.root.topology import Move, Topology
from quarkparsec.types import ShardId
from quarkparsec.wire.autopilot import AutopilotSettings, AutopilotView, CopyView, StepView
from quarkparsec.wire.health import (
    ClusterHealth,
    ProcessView,
    ReplicaReport,
    ReplicaStage,
    SlaveReport,
    Upkeep,
)

LOOK_MS: Final = 2_000
"""The time between two looks. By then, the slaves have reported what the last step has led to."""

OPERATOR_MS: Final = 30_000
"""After an operator's move or split, only lost replicas are replaced for so long: more requests may follow."""

RETURN_S: Final = 7 * 86_400
"""For so long, a shard doesn't return for the sake of balance. Loads repeat with the days and the weeks."""

LOAD_MINUTES: Final = 30
"""The shards' loads are an average over about so many minutes of backlog."""

IDLE_CORES: Final = 0.5
"""A slave without a shard to lead is idle if it could have this much of a core."""

STEPS_SHOWN: Final = 8
"""The last steps, which operators see. The log has all."""

_FETCHING: Final = (ReplicaStage.COPYING, ReplicaStage.CATCHING_UP)

ARRIVAL_MS: Final = 10_000
"""A slave that connects gets replicas after this time, in which the others of its host have come, too."""

RETRY_MS: Final = (10_000, 3_600_000)
"""The first and the longest pause before a move that has failed is tried again."""

Target = TypeVar("Target", bound=Hashable)


class Split(NamedTuple):
    """The step that doubles the shards."""

    shard_count: int
    reason: str

    @property
    def action(self) -> str:
        """The step in words."""
        return f"split the shards into {self.shard_count}"


class Situation(NamedTuple):
    """What the rest of the master knows."""

    topology: Topology
    status: ClusterHealth
    able: Set[str]
    """The slaves that can lead (`root.failover.eligibility`)."""
    is_changing: bool = False
    """Whether a shard is moving, or being split."""
    no_split: str = ""
    """Why the root chain would refuse a split, if it would."""
    calls_leave: bool = True
    """Whether the chain's rules let calls run outside their contracts' shards."""
    moves: Sequence[Move] = ()
    """The moves that are under way, whoever has begun them."""


class Autopilot:
    """The decisions of one leading master. Each step that `look` returns must be answered with `ended`."""

    def __init__(
        self,
        now_ms: int,
        defaults: AutopilotSettings,
        minute: LastMinute,
        before: AutopilotView | None = None,
    ) -> None:
        """`before`: what the last leading master has told."""
        before = before or AutopilotView()
        self.running: Final[list[Step | Split]] = []
        """The steps that are under way."""
        self.wishes = Wishes()
        self._defaults: Final = defaults
        self._minute: Final = minute
        self._steps: Final = deque(before.steps, maxlen=STEPS_SHOWN)
        self._waiting = ""
        self._looked_with: AutopilotSettings | None = None
        """The settings under which `_waiting` was found."""
        self._reports: Final[dict[str, SlaveReport]] = {}
        self._upkeep: Mapping[str, Upkeep] = {}
        self._absences: Final = Absences()
        """Only the slaves' absences. `_control` has those of masters and etcd members."""
        self._control: Final = ControlPilot()
        self._usable: Set[str] = frozenset()
        self._leaders: tuple[str, ...] = ()
        self._backlog = Backlog(now_ms)
        self._loads = before.loads
        self._weighed_ms = now_ms
        self._begins_ms: Final = now_ms + ARRIVAL_MS  # what the last master has told may be old
        self._look_ms = self._begins_ms
        self._settled_ms = 0
        """When the slaves will have reported what the last step has led to."""
        self._operator_until_ms = 0
        self._split_from_ms = 0
        """When the last load that didn't divide has left the minute, whose averages it distorts."""
        self._retries: Final = Retries[Replica]()
        self._vacated = before.vacated
        self._planner: Final = Replanner()
        self._stalls: Final = StallDetector[Replica]()
        self._stalled: Set[Replica] = frozenset()

    @property
    def has_backlog(self) -> bool:
        """Whether transactions have had to wait in the last second."""
        return self._backlog.is_present

    def settings(self, topology: Topology) -> AutopilotSettings:
        """The settings in force."""
        return self._defaults.changed_to(topology.autopilot)

    def view(self, topology: Topology, copies: Sequence[CopyView] = ()) -> AutopilotView:
        """What operators and the standbys are told. `copies`: those that are under way, whoever has begun them."""
        settings, wishes = self.settings(topology), self.wishes
        reasons = {
            step.move.shard_id: step.reason for step in self.running if isinstance(step, Step)
        }
        is_current = settings == self._looked_with and (settings.is_on or wishes.leaving)
        waiting = self._waiting if is_current else ""
        return AutopilotView(
            settings,
            tuple(self._steps),
            "; and ".join(filter(None, (waiting, self._control.waiting))),
            self._loads,
            self._vacated,
            copies=tuple(replace(copy, reason=reasons.get(copy.shard_id, "")) for copy in copies),
            leaving=tuple(sorted(self._leaving(topology))),
        )

    def resume(self, copy: CopyView) -> Step:
        """Take on a move that the last leading master's autopilot has begun. It must be answered with `ended`."""
        step = Step(move_of(copy), copy.instead_of or copy.source, copy.reason)
        self.running.append(step)
        return step

    def is_wished(self, step: Step | Split, topology: Topology) -> bool:
        """Whether a step serves a wish, so that a pause doesn't end it."""
        return isinstance(step, Step) and step.source in self._leaving(topology)

    def lacking_room(self, topology: Topology, shard_id: ShardId) -> set[str]:
        """The slaves that an operator's drain and a growing group should avoid."""
        survey = Survey(topology, (), *self._disks(topology), leaving=self._leaving(topology))
        return lacking_room(survey, shard_id)

    def hear(self, slave: str, report: SlaveReport) -> None:
        """A slave has reported."""
        self._reports[slave] = report

    def committed(self, transactions: Mapping[ShardId, int]) -> None:
        """A block has so many transactions in each shard."""
        self._backlog.committed(transactions)

    def give_way(self, now_ms: int) -> None:
        """An operator is moving or splitting shards; rule 1."""
        self._operator_until_ms = now_ms + OPERATOR_MS

    def look(self, now_ms: int, now_s: int, situation: Situation) -> Step | Split | None:
        """The step to begin now, if any. Call it at least once a second. `now_s` is the wall clock."""
        settings = self.settings(situation.topology)
        self._watch_slaves(now_ms, now_s, situation.status, settings)
        self._control.watch(now_ms, now_s, situation.status, settings)
        self._watch_load(now_ms, situation)
        self._upkeep = {each.name: each.upkeep for each in situation.status.processes}
        self._watch_replicas(now_ms, situation, settings)
        is_blocked = (situation.is_changing or self.running) and not 0 < len(
            situation.moves
        ) < MOVES_MAX
        if is_blocked or now_ms < self._look_ms or not (settings.is_on or self.wishes.leaving):
            return None
        self._vacated = tuple([each for each in self._vacated if now_s < each[2] + RETURN_S])
        choice = self._choose(now_ms, situation, settings)
        if isinstance(choice, str):
            self._waiting, self._looked_with = choice, settings
            self._look_ms = now_ms + LOOK_MS
            return None
        self._waiting = ""
        self.running.append(choice)
        self._steps.append(StepView(now_s, choice.action, choice.reason))
        return choice

    def ended(self, now_ms: int, now_s: int, step: Step | Split, error: str = "") -> None:
        """A step is done, or has failed."""
        self.running.remove(step)
        self._settled_ms = now_ms + LOOK_MS
        self._look_ms = now_ms + RETRY_MS[0] if error else max(now_ms, self._begins_ms)
        self._show_error(step.action, error)
        if not isinstance(step, Step):
            return
        shard_id = step.move.shard_id
        if error:
            self._retries.failed(now_ms, (shard_id, step.move.slave))
            return
        self._retries.succeeded((shard_id, step.move.slave))
        if not step.is_temporary:
            left = filter(None, (step.source, step.dropped))
            self._vacated += tuple([(shard_id, name, now_s) for name in left])

    def look_at_control_plane(
        self, now_ms: int, situation: Situation, control: ControlPlane
    ) -> tuple[ControlChange, Description | None] | None:
        """The change to make now, if any; rule 8. `control` must have been read after the last change was made."""
        if control.wishes.leaving != self.wishes.leaving:
            self._waiting, self._look_ms = "", max(now_ms, self._begins_ms)
        self.wishes = control.wishes
        if now_ms < self._begins_ms:
            return None
        survey, is_on = self._survey(now_ms, situation), self.settings(situation.topology).is_on
        change = self._control.look(now_ms, survey, control, is_on=is_on)
        return None if change is None else (change, describe(change, survey, control))

    def changed_control_plane(
        self,
        now_ms: int,
        now_s: int,
        change: ControlChange,
        words: Description | None,
        error: str = "",
    ) -> None:
        """A change was made, or its host's ports weren't found open."""
        self._control.ended(now_ms, change, has_failed=bool(error))
        if words is not None:
            self._steps.append(StepView(now_s, *words, error))

    def _show_error(self, action: str, error: str) -> None:
        shown = [index for index, view in enumerate(self._steps) if view.action == action]
        for index in shown[-1:]:
            self._steps[index] = replace(self._steps[index], error=error)

    def _leaving(self, topology: Topology) -> set[str]:
        return {place.name for place in topology.slaves if place.host in self.wishes.leaving}

    # --- watching

    def _watch_slaves(
        self, now_ms: int, now_s: int, status: ClusterHealth, settings: AutopilotSettings
    ) -> None:
        """Rules 2 and 3."""
        absences = self._absences
        slaves = [process for process in status.processes if process.kind == "slave"]
        absences.look(now_ms, now_s, slaves, settings.replace_after_ms)
        for name in self._reports.keys() - absences.fit_from_ms.keys():
            del self._reports[name]
        before, self._usable = self._usable, absences.hosts.keys() - absences.distrusted
        if (before and before != self._usable) or not (settings.is_on or self.wishes.leaving):
            self._vacated = ()
            self._retries.clear()

    def _watch_replicas(
        self, now_ms: int, situation: Situation, settings: AutopilotSettings
    ) -> None:
        """Rule 2. A replica isn't to blame while its shard has no leader to follow."""
        idle: dict[Replica, int | None] = {}
        for shard_id, views in enumerate(situation.status.replicas):
            has_leader = any(view.stage is ReplicaStage.LEADING for view in views)
            for view in views:
                if not view.stage.is_working:
                    replica = ShardId(shard_id), view.slave
                    idle[replica] = self._progress(*replica) if has_leader else None
        self._stalled = self._stalls.look(now_ms, idle, max(settings.replace_after_ms, STALL_MS))

    def _progress(self, shard_id: ShardId, slave: str) -> int | None:
        """Return how far a replica is with its copy or its missing blocks, or None if its slave can't tell."""
        for report in self._reports[slave].replicas if slave in self._reports else ():
            if report.shard_id == shard_id and report.stage in _FETCHING:
                return report.progress
        return 0

    def _watch_load(self, now_ms: int, situation: Situation) -> None:
        """Rule 4."""
        leaders, count = situation.topology.holders, situation.topology.shard_count
        if self._leaders and count != len(self._leaders):
            self._vacated = ()
        if leaders != self._leaders:
            self._leaders, self._backlog = leaders, Backlog(now_ms)
        cores = {name: each.cores for name, each in self._reports.items() if each.cores}
        spare = {name for name, use in cores.items() if use.own + use.idle >= IDLE_CORES}
        self._backlog.sample(
            now_ms,
            {each.shard_id: each.waiting for each in self._leading()},
            max([cores[name].own for name in cores.keys() & leaders], default=0),
            has_idle_slave=bool(spare.intersection(situation.able).difference(leaders)),
        )
        if now_ms >= self._weighed_ms + WINDOW_MS and self._backlog.is_lasting:
            work = self._backlog.work(self._minute.whole(now_ms), count)
            pairs = zip(self._loads if len(self._loads) == count else work, work, strict=True)
            self._loads = tuple([old + (new - old) / LOAD_MINUTES for old, new in pairs])
            self._weighed_ms = now_ms

    def _leading(self) -> list[ReplicaReport]:
        replicas = (each for report in self._reports.values() for each in report.replicas)
        return [each for each in replicas if each.stage is ReplicaStage.LEADING]

    def _disks(self, topology: Topology) -> tuple[dict[ShardId, int], dict[str, int]]:
        """The size of each shard, and the least free space that a slave of each host reports."""
        heard = self._reports.keys() & self._upkeep.keys()
        free = [
            (free_bytes, each.host)
            for each in topology.slaves
            if each.name in heard
            and (free_bytes := self._upkeep[each.name].free_bytes) is not None
        ]
        sizes = {each.shard_id: each.size_bytes for each in self._leading()}
        return sizes, {host: free_bytes for free_bytes, host in sorted(free, reverse=True)}

    # --- choosing

    def _choose(
        self, now_ms: int, situation: Situation, settings: AutopilotSettings
    ) -> Step | Split | str:
        """A step, or why something stays undone, or "" if nothing does."""
        survey = self._survey(now_ms, situation)

        def step_of(rules: Sequence[Rule]) -> Step | None:
            return self._planner.next_step(now_ms, survey, rules)

        if now_ms < self._operator_until_ms:
            step = replace_lost(survey) if settings.is_on else None
            return step or "an operator has just moved or split shards"
        if survey.moves or now_ms < self._settled_ms:
            return step_of(URGENT if settings.is_on else (drain,)) or ""
        if not settings.is_on:
            return step_of((drain,)) or why_undrained(survey)
        if unrest := self._unrest(now_ms, survey):
            return step_of(REPAIRS) or why_undrained(survey) or unrest
        return (
            step_of(RULES)
            or why_unreplaced(survey)
            or why_undrained(survey)
            or self._split(now_ms, survey, situation, settings)
        )

    def _survey(self, now_ms: int, situation: Situation) -> Survey:
        topology, reports = situation.topology, self._reports
        fit_from_ms = self._absences.fit_from_ms
        replicas = {
            (ShardId(at), it) for at, one in enumerate(topology.groups) for it in one.replicas
        }
        working = {
            (ShardId(shard_id), each.slave)
            for shard_id, views in enumerate(situation.status.replicas)
            for each in views
            if each.stage.is_working
        }
        fit = {name for name in situation.able if now_ms >= fit_from_ms.get(name, now_ms + 1)}
        names = {each.name for each in topology.slaves}
        return Survey(
            topology,
            self._loads,
            *self._disks(topology),
            away=names - reports.keys(),
            lost=names & self._absences.lost,
            unfit=names - fit,
            detached={each for each in replicas - working if each[1] in reports},
            failed=self._retries.paused(now_ms),
            vacated={each[:2] for each in self._vacated},
            stalled=self._stalled & replicas,
            faults={view.name: view.fault for view in situation.status.processes if view.fault},
            leaving=self._leaving(topology),
            concessions=self.wishes.concessions,
            moves=tuple(situation.moves),
        )

    def _unrest(self, now_ms: int, survey: Survey) -> str:
        """What is about to change the balance anyway; "" if nothing is."""
        if awaited := survey.away - survey.lost - survey.leaving:
            name = min(awaited)
            patience_ms = self.settings(survey.topology).replace_after_ms
            left_s = (
                self._absences.away_since_ms.get(name, now_ms) + patience_ms - now_ms
            ) // 1_000
            state = "has a faulty disk" if name in survey.faults else "is away"
            return f"{name} {state}, and counts as lost in {left_s} s"
        fit_from_ms = self._absences.fit_from_ms
        if coming := [name for name, from_ms in fit_from_ms.items() if now_ms < from_ms]:
            left_s = (fit_from_ms[min(coming)] - now_ms) // 1_000
            return f"{min(coming)} has just connected, and can get replicas in {left_s} s"
        if attaching := survey.detached - survey.stalled:
            shard_id, name = min(attaching)
            return f"the replica of shard {shard_id} on {name} isn't attached"
        for number, group in enumerate(survey.topology.groups):
            first = group.replicas[0]
            can_lead = first not in survey.unfit and (number, first) not in survey.stalled
            if can_lead and first != group.leader:
                return f"{first} is about to lead shard {number}"
        return ""

    def _split(
        self, now_ms: int, survey: Survey, situation: Situation, settings: AutopilotSettings
    ) -> Split | str:
        """Rule 5."""
        count, slaves = survey.topology.shard_count, len(survey.places) - len(survey.unfit)
        if not (count < slaves and self._backlog.is_lasting):
            return ""
        if not self._backlog.has_idle_slave:
            return (
                "there is a backlog, but no slave without a shard has had half a core for a minute"
            )
        minute = self._minute.whole(now_ms)
        if reason := self._backlog.why_undivided(minute, count, calls_leave=situation.calls_leave):
            self._split_from_ms = now_ms + WINDOW_MS
            return f"slaves are idle under a backlog, but a split wouldn't help: {reason}"
        if now_ms < self._split_from_ms:
            return "the backlog hasn't divided for a whole minute yet"
        if 2 * count > settings.max_shards:
            return f"a split would use idle slaves, but needs --max-shards {2 * count}"
        if 2 * max(survey.counts.values()) > SHARDS_PER_SLAVE_MAX:
            return "a split would give a slave too many replicas"
        if not survey.has_room_for_split:
            return "a split would use idle slaves, but a disk lacks the room for it"
        idle = f"{slaves - count} of {slaves} slaves lead no shard"
        reason = f"a backlog that would divide has lasted for a minute, while {idle}"
        return situation.no_split or Split(2 * count, reason)


# The autopilot's memory for the control plane: who is lost, which hosts have failed, and a learner's age.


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


# Which processes are away, which of those are lost, and which have been back for long enough to get work.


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


# Exponential back-off for moves that have failed.


class Retries(Generic[Target]):
    """The targets of failed moves. The pause doubles with each failure."""

    def __init__(self) -> None:
        self._failures: Final[dict[Target, tuple[int, int]]] = {}
        """When each target has failed last, and the pause since."""

    def failed(self, now_ms: int, target: Target) -> None:
        """Note that a move to `target` has failed."""
        _, pause_ms = self._failures.get(target, (0, RETRY_MS[0]))
        self._failures[target] = now_ms, min(2 * pause_ms, RETRY_MS[1])

    def succeeded(self, target: Target) -> None:
        """Forget the failures of `target`."""
        self._failures.pop(target, None)

    def clear(self) -> None:
        """Forget all failures."""
        self._failures.clear()

    def paused(self, now_ms: int) -> set[Target]:
        """The targets that mustn't be tried yet."""
        return {target for target, times_ms in self._failures.items() if now_ms < sum(times_ms)}
