"""The autopilot: when the leading master takes the planner's next step, or doubles the shards, by itself.

1. Only the planner's urgent steps run side by side. Any other waits until nothing moves. An operator goes first.
2. A slave that doesn't work (`root.health`) is waited for, and nothing is balanced meanwhile. After
   `replace_after_ms`, it counts as failed. So does a single replica that neither works nor makes progress for that
   long.
3. A new slave gets replicas after a short delay. One that had failed must first stay up for `replace_after_ms`.
4. Leaders are spread by their number until there is a lasting backlog, and then by the work under such backlogs.
   So a quiet night undoes nothing. And while the slaves are the same, no shard returns to a place that it has left.
5. The shards double only when all else is done, and there are fewer of them than slaves (`backlog`).
6. A move that has failed is tried again after a pause, which doubles each time.
7. While the autopilot is paused, it only carries out the changes that operators have requested (`desired_state`),
   and gives each shard the configured number of replicas. That comes first, once no shard has been absent lately.
8. Masters and etcd members have quorums of their own, so they needn't wait for a copy. They change one at a time.
9. No wait blocks other steps for ever: each ends at a deadline, and `view` says what is awaited.
"""

from collections import deque
from collections.abc import Mapping, Sequence, Set
from typing import Final, NamedTuple

from msgspec.structs import replace

from quarkparsec.limits import STALL_MS
from quarkparsec.replication.moves.movers import MOVES_MAX, move_of
from quarkparsec.replication.moves.plan import SHARDS_PER_SLAVE_MAX
from quarkparsec.replication.placement.backlog import Backlog
from quarkparsec.replication.placement.cluster_snapshot import ClusterSnapshot, Replica
from quarkparsec.replication.placement.control_pilot import (
    READ_LOG,
    ControlPilot,
    Description,
    describe,
)
from quarkparsec.replication.placement.control_plane import (
    ControlChange,
    ControlPlane,
)
from quarkparsec.replication.placement.desired_state import DesiredState
from quarkparsec.replication.placement.failure_detector import ARRIVAL_MS, FailureDetector
from quarkparsec.replication.placement.planner import (
    REPAIRS,
    RULES,
    URGENT,
    Replanner,
    Rule,
    Shrink,
    Step,
    drain,
    lacking_room,
    replace_lost,
    resize,
    to_resize,
    why_undrained,
    why_unreplaced,
)
from quarkparsec.replication.placement.retries import RETRY_MS, Retries
from quarkparsec.root.failover.shard_failover import CALM_MS
from quarkparsec.root.failover.stalls import StallDetector
from quarkparsec.root.load.minute import WINDOW_MS, LastMinute
from quarkparsec.root.topology import Move, Topology
from quarkparsec.types import ShardId
from quarkparsec.wire.autopilot import AutopilotSettings, AutopilotView, CopyView, StepView
from quarkparsec.wire.health import (
    ClusterHealth,
    ReplicaReport,
    ReplicaStage,
    SlaveReport,
    Upkeep,
)

PLANNING_INTERVAL_MS: Final = 2_000
"""The interval between two planning passes. By then, the slaves have reported the results of the last step."""

OPERATOR_MS: Final = 30_000
"""For so long after an operator's move or split, only failed replicas are replaced, since more requests may follow.
"""

RETURN_S: Final = 7 * 86_400
"""For so long, load balancing doesn't move a shard back to a slave that it has left. Loads repeat daily and weekly.
"""

LOAD_MINUTES: Final = 30
"""The shards' loads are an average over about so many minutes of backlog."""

IDLE_CORES: Final = 0.5
"""A slave without a shard to lead is idle if it could have this much of a core."""

STEPS_SHOWN: Final = 8
"""The number of recent steps that operators see in the status. The log has all steps."""

_FETCHING: Final = (ReplicaStage.COPYING, ReplicaStage.CATCHING_UP)


class Split(NamedTuple):
    """The step that doubles the shards."""

    shard_count: int
    reason: str

    @property
    def action(self) -> str:
        """The step in words."""
        return f"split the shards into {self.shard_count}"


AnyStep = Step | Shrink | Split


class Situation(NamedTuple):
    """The autopilot's input from the other parts of the master."""

    topology: Topology
    status: ClusterHealth
    able: Set[str]
    """The slaves that can lead (`root.failover.eligibility`)."""
    replicas: int
    """How many replicas each shard should have."""
    has_absent_shard: bool = False
    """Whether a shard takes no part in the epochs, other than for a move's or a leader transfer's brief hold."""
    is_changing: bool = False
    """Whether a shard is moving, or being split."""
    no_split: str | None = None
    """Why the root chain would refuse a split; None if it would accept one."""
    calls_leave: bool = True
    """Whether the chain's rules let calls run outside their contracts' shards."""
    moves: Sequence[Move] = ()
    """The moves that are under way, whoever has begun them."""
    delay: str | None = None
    """What a move, a split or a spreading has waited for unusually long, if any has."""


class Autopilot:
    """The placement decisions of one leading master. The driver calls `ended` for each step that `poll` returns."""

    def __init__(
        self,
        now_ms: int,
        defaults: AutopilotSettings,
        minute: LastMinute,
        before: AutopilotView | None = None,
    ) -> None:
        """`before`: the autopilot's last view under the previous leading master."""
        before = before or AutopilotView()
        self.running: Final[list[AnyStep]] = []
        """The steps that are under way."""
        self.desired = DesiredState()
        self._defaults: Final = defaults
        self._minute: Final = minute
        self._steps: Final = deque(before.steps, maxlen=STEPS_SHOWN)
        self._wait_reason = ""
        """Why the last planning pass has left something undone; "" if it hasn't."""
        self._planned_with: AutopilotSettings | None = None
        """The settings under which `_wait_reason` was found. Under other settings, it isn't shown."""
        self._reports: Final[dict[str, SlaveReport]] = {}
        self._maintenance_reports: Mapping[str, Upkeep] = {}
        self._detector: Final = FailureDetector()
        """The failure detector for slaves. `_control` has that for masters and etcd members."""
        self._control: Final = ControlPilot()
        self._usable: Set[str] = frozenset()
        """The slaves that aren't on probation. When this set changes, `_vacated` and the back-offs are reset."""
        self._leaders: tuple[str, ...] = ()
        self._backlog = Backlog(now_ms)
        self._loads = before.loads
        """Each shard's work relative to the average shard, as a moving average over the minutes with a backlog."""
        self._weighed_ms = now_ms
        self._first_pass_ms: Final = now_ms + ARRIVAL_MS  # the inherited status may be stale
        self._next_pass_ms = self._first_pass_ms
        """The earliest time of the next planning pass."""
        self._resize_from_ms = now_ms + CALM_MS
        """The earliest time to change a shard's number of replicas. By then, the failovers are over, and the slaves
        that have started with this master are there to choose from."""
        self._settled_ms = 0
        """When the slaves will have reported the results of the last step."""
        self._operator_until_ms = 0
        self._split_from_ms = 0
        """The earliest time for a split: a minute after the last load that couldn't be parallelized, which distorts
        the averages.
        """
        self._retries: Final = Retries[Replica]()
        self._vacated = before.vacated
        """(shard, slave, wall clock in seconds) for each slave that a shard has left within `RETURN_S`."""
        self._planner: Final = Replanner()
        self._stalls: Final = StallDetector[Replica]()
        self._stalled: Set[Replica] = frozenset()
        self._transfers: Final = StallDetector[Replica]()
        self._overdue_leaders: Set[Replica] = frozenset()
        """The preferred leaders that could lead, but haven't taken over in time."""
        self._delay: str | None = None

    @property
    def has_backlog(self) -> bool:
        """Whether transactions have had to wait in the last second."""
        return self._backlog.is_present

    def settings(self, topology: Topology) -> AutopilotSettings:
        """Return the settings in force: the defaults, overridden by those in `topology`."""
        return self._defaults.changed_to(topology.autopilot)

    def view(self, topology: Topology, copies: Sequence[CopyView] = ()) -> AutopilotView:
        """Return the status for operators and standbys. `copies` are all copies in progress, including operators'."""
        settings, desired = self.settings(topology), self.desired
        reasons = {
            step.move.shard_id: step.reason for step in self.running if isinstance(step, Step)
        }
        is_current = settings == self._planned_with and (settings.is_on or desired.leaving)
        waiting = self._wait_reason if is_current else ""
        return AutopilotView(
            settings,
            tuple(self._steps),
            "; and ".join(filter(None, (self._delay, waiting, self._control.waiting))),
            self._loads,
            self._vacated,
            copies=tuple(replace(copy, reason=reasons.get(copy.shard_id, "")) for copy in copies),
            leaving=tuple(sorted(self._leaving(topology))),
        )

    def resume(self, copy: CopyView) -> Step:
        """Adopt a move that the previous master's autopilot has started. The driver calls `ended` for the returned
        step.
        """
        step = Step(move_of(copy), copy.instead_of or copy.source, copy.reason)
        self.running.append(step)
        return step

    def is_requested(self, step: AnyStep, topology: Topology) -> bool:
        """Return whether `step` resizes a group or drains a retiring host. A pause doesn't cancel such a step."""
        return _is_resize(step) or (
            isinstance(step, Step) and step.source in self._leaving(topology)
        )

    def lacking_room(self, topology: Topology, shard_id: ShardId) -> set[str]:
        """Return the slaves that shouldn't get a new replica of `shard_id`: nearly full ones, and retiring ones."""
        snapshot = ClusterSnapshot(
            topology, (), *self._disks(topology), leaving=self._leaving(topology)
        )
        return lacking_room(snapshot, shard_id)

    def record_report(self, slave: str, report: SlaveReport) -> None:
        """Record the latest `report` of `slave`."""
        self._reports[slave] = report

    def committed(self, transactions: Mapping[ShardId, int]) -> None:
        """Record the number of `transactions` of each shard in a new root block."""
        self._backlog.committed(transactions)

    def give_way(self, now_ms: int) -> None:
        """Suspend automatic steps for a while, because an operator is moving or splitting shards (rule 1)."""
        self._operator_until_ms = now_ms + OPERATOR_MS
        self._resize_from_ms = now_ms + CALM_MS  # just long enough for the request to begin

    def poll(self, now_ms: int, now_s: int, situation: Situation) -> AnyStep | None:
        """Update the failure detectors and the load, and return the step to start now, if any.

        Call this at least once a second, and call `ended` for each returned step. `now_s` is the wall clock.
        """
        settings = self.settings(situation.topology)
        self._watch_slaves(now_ms, now_s, situation.status, settings)
        self._control.watch(now_ms, now_s, situation.status, settings)
        self._watch_load(now_ms, situation)
        self._maintenance_reports = {
            process.name: process.upkeep for process in situation.status.processes
        }
        self._watch_replicas(now_ms, situation, settings)
        self._delay = situation.delay
        if situation.has_absent_shard:
            self._resize_from_ms = now_ms + CALM_MS
        is_busy = situation.is_changing or self.running
        step: AnyStep | None = None
        if not is_busy and now_ms >= self._resize_from_ms:
            step = self._resize(now_ms, situation)
        if not is_busy or 0 < len(situation.moves) < MOVES_MAX:
            step = step or self._plan(now_ms, now_s, situation, settings)
        if step:
            self._wait_reason = ""
            self.running.append(step)
            self._steps.append(StepView(now_s, step.action, step.reason))
        return step

    def ended(self, now_ms: int, now_s: int, step: AnyStep, error: str = "") -> None:
        """Record that `step` is done, or has failed with `error`, and schedule the next planning pass.

        After a failure, the move's target backs off. After a success, the slaves that the shard has left are noted,
        so that load balancing doesn't move it back.
        """
        self.running.remove(step)
        self._settled_ms = now_ms + PLANNING_INTERVAL_MS
        self._record_error(step.action, error)
        if _is_resize(step):  # an operator waits for it, so it has no back-off
            if error:
                self._resize_from_ms = now_ms + CALM_MS
            return
        self._next_pass_ms = now_ms + RETRY_MS[0] if error else max(now_ms, self._first_pass_ms)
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

    def poll_control_plane(
        self, now_ms: int, situation: Situation, control: ControlPlane
    ) -> tuple[ControlChange, Description | None] | None:
        """Return the next change to the masters or etcd members with its description, if one is due (rule 8).

        `control` must have been read after the last change was made.
        """
        if control.desired.leaving != self.desired.leaving:
            self._wait_reason, self._next_pass_ms = "", max(now_ms, self._first_pass_ms)
        self.desired = control.desired
        if now_ms < self._first_pass_ms:
            return None
        snapshot, is_on = (
            self._snapshot(now_ms, situation),
            self.settings(situation.topology).is_on,
        )
        change = self._control.poll(now_ms, snapshot, control, is_on=is_on)
        return None if change is None else (change, describe(change, snapshot, control))

    def changed_control_plane(
        self,
        now_ms: int,
        now_s: int,
        change: ControlChange,
        description: Description | None,
        error: str = "",
    ) -> None:
        """Record that `change` was made, or has failed with `error` because its host's ports are blocked."""
        self._control.ended(now_ms, change, has_failed=bool(error))
        if description is not None:
            self._steps.append(StepView(now_s, *description, error))

    def refused_control_plane(self, now_ms: int, change: ControlChange) -> None:
        """Record that `change` has failed for another reason than blocked ports. It may have taken effect anyway."""
        self._control.refused(now_ms, change)

    def lost_control_plane(self) -> None:
        """Record that the roster or etcd's membership can't be read, so that no change can be planned."""
        self._control.waiting = f"etcd doesn't tell where the masters and members are; {READ_LOG}"

    def _record_error(self, action: str, error: str) -> None:
        """Set `error` on the latest step with this `action` in the history that operators see."""
        shown = [index for index, view in enumerate(self._steps) if view.action == action]
        for index in shown[-1:]:
            self._steps[index] = replace(self._steps[index], error=error)

    def _leaving(self, topology: Topology) -> set[str]:
        """Return the slaves on retiring hosts."""
        return {place.name for place in topology.slaves if place.host in self.desired.leaving}

    # --- watching

    def _watch_slaves(
        self, now_ms: int, now_s: int, status: ClusterHealth, settings: AutopilotSettings
    ) -> None:
        """Update which slaves are disconnected, failed or ready for replicas (rules 2 and 3)."""
        detector = self._detector
        slaves = [process for process in status.processes if process.kind == "slave"]
        detector.update(now_ms, now_s, slaves, settings.replace_after_ms)
        for name in self._reports.keys() - detector.fit_from_ms.keys():
            del self._reports[name]
        before, self._usable = self._usable, detector.hosts.keys() - detector.on_probation
        if (before and before != self._usable) or not (settings.is_on or self.desired.leaving):
            self._vacated = ()
            self._retries.clear()

    def _watch_replicas(
        self, now_ms: int, situation: Situation, settings: AutopilotSettings
    ) -> None:
        """Update which replicas and leader transfers have stalled (rules 2 and 9). A replica doesn't stall while its
        shard has no leader."""
        idle: dict[Replica, int | None] = {}
        for shard_id, views in enumerate(situation.status.replicas):
            has_leader = any(view.stage is ReplicaStage.LEADING for view in views)
            for view in views:
                if not view.stage.is_working:
                    replica = ShardId(shard_id), view.slave
                    idle[replica] = self._progress(*replica) if has_leader else None
        limit_ms = max(settings.replace_after_ms, STALL_MS)
        self._stalled = self._stalls.poll(now_ms, idle, limit_ms)
        awaited = {
            (ShardId(shard_id), group.replicas[0]): 0
            for shard_id, group in enumerate(situation.topology.groups)
            if group.leader != group.replicas[0] and group.replicas[0] in situation.able
        }
        self._overdue_leaders = self._transfers.poll(now_ms, awaited, limit_ms)

    def _progress(self, shard_id: ShardId, slave: str) -> int | None:
        """Return how far the replica of `shard_id` on `slave` has got with copying or catching up.

        Returns 0 if it is doing neither, and None if its slave doesn't report progress.
        """
        for report in self._reports[slave].replicas if slave in self._reports else ():
            if report.shard_id == shard_id and report.stage in _FETCHING:
                return report.progress
        return 0

    def _watch_load(self, now_ms: int, situation: Situation) -> None:
        """Sample the backlog, and update the shards' average loads once a minute while it lasts (rule 4)."""
        leaders, count = situation.topology.holders, situation.topology.shard_count
        if self._leaders and count != len(self._leaders):
            self._vacated = ()
        if leaders != self._leaders:
            self._leaders, self._backlog = leaders, Backlog(now_ms)
        cores = {name: report.cores for name, report in self._reports.items() if report.cores}
        with_free_core = {name for name, use in cores.items() if use.own + use.idle >= IDLE_CORES}
        self._backlog.sample(
            now_ms,
            {report.shard_id: report.waiting for report in self._leading()},
            max([cores[name].own for name in cores.keys() & leaders], default=0),
            has_idle_slave=bool(with_free_core.intersection(situation.able).difference(leaders)),
        )
        if now_ms >= self._weighed_ms + WINDOW_MS and self._backlog.is_lasting:
            work = self._backlog.work(self._minute.whole(now_ms), count)
            pairs = zip(self._loads if len(self._loads) == count else work, work, strict=True)
            self._loads = tuple([old + (new - old) / LOAD_MINUTES for old, new in pairs])
            self._weighed_ms = now_ms

    def _leading(self) -> list[ReplicaReport]:
        replicas = (replica for report in self._reports.values() for replica in report.replicas)
        return [replica for replica in replicas if replica.stage is ReplicaStage.LEADING]

    def _disks(self, topology: Topology) -> tuple[dict[ShardId, int], dict[str, int]]:
        """Return the size of each shard, and for each host the least free space that one of its slaves reports."""
        reporting = self._reports.keys() & self._maintenance_reports.keys()
        free = [
            (free_bytes, slave.host)
            for slave in topology.slaves
            if slave.name in reporting
            and (free_bytes := self._maintenance_reports[slave.name].free_bytes) is not None
        ]
        sizes = {report.shard_id: report.size_bytes for report in self._leading()}
        return sizes, {host: free_bytes for free_bytes, host in sorted(free, reverse=True)}

    # --- choosing

    def _resize(self, now_ms: int, situation: Situation) -> Step | Shrink | None:
        """Return the next step towards the configured number of replicas (rule 7)."""
        if not to_resize(situation.topology, situation.replicas):
            return None  # the usual case, which needs no snapshot
        return resize(self._snapshot(now_ms, situation), situation.replicas)

    def _plan(
        self, now_ms: int, now_s: int, situation: Situation, settings: AutopilotSettings
    ) -> Step | Split | None:
        """Make a planning pass if one is due, and return its step. Without one, note what the autopilot waits for."""
        if now_ms < self._next_pass_ms or not (settings.is_on or self.desired.leaving):
            return None
        self._vacated = tuple(
            [
                (shard_id, name, left_s)
                for shard_id, name, left_s in self._vacated
                if now_s < left_s + RETURN_S
            ]
        )
        choice = self._choose(now_ms, situation, settings)
        if not isinstance(choice, str):
            return choice
        self._wait_reason, self._planned_with = choice, settings
        self._next_pass_ms = now_ms + PLANNING_INTERVAL_MS
        return None

    def _choose(
        self, now_ms: int, situation: Situation, settings: AutopilotSettings
    ) -> Step | Split | str:
        """Return the next move or split. Without one, return why something stays undone, or "" if nothing does.

        Just after an operator's request, only failed replicas are replaced. Beside other moves, and between the
        steps of a resize, only urgent rules apply. While the autopilot is paused, only retiring hosts are drained.
        Load balancing waits for a stable cluster, and a split comes last.
        """
        snapshot = self._snapshot(now_ms, situation)

        def step_of(rules: Sequence[Rule]) -> Step | None:
            return self._planner.next_step(now_ms, snapshot, rules)

        if now_ms < self._operator_until_ms:
            step = replace_lost(snapshot) if settings.is_on else None
            return step or "an operator has just moved or split shards"
        # A resize that waits for an absent shard may wait long, so it holds up nothing.
        is_resizing = not situation.has_absent_shard and resize(snapshot, situation.replicas)
        if snapshot.moves or now_ms < self._settled_ms or is_resizing:
            return step_of(URGENT if settings.is_on else (drain,)) or ""
        if not settings.is_on:
            return step_of((drain,)) or why_undrained(snapshot) or ""
        if unsettled := self._why_unsettled(now_ms, snapshot):
            return step_of(REPAIRS) or why_undrained(snapshot) or unsettled
        return (
            step_of(RULES)
            or why_unreplaced(snapshot)
            or why_undrained(snapshot)
            or self._split(now_ms, snapshot, situation, settings)
        )

    def _snapshot(self, now_ms: int, situation: Situation) -> ClusterSnapshot:
        """Build the planner's input from `situation`, the slaves' reports, the failure detector and the back-offs."""
        topology, reports = situation.topology, self._reports
        fit_from_ms = self._detector.fit_from_ms
        replicas = {
            (ShardId(shard_id), name)
            for shard_id, group in enumerate(topology.groups)
            for name in group.replicas
        }
        working = {
            (ShardId(shard_id), view.slave)
            for shard_id, views in enumerate(situation.status.replicas)
            for view in views
            if view.stage.is_working
        }
        fit = {name for name in situation.able if now_ms >= fit_from_ms.get(name, now_ms + 1)}
        names = {slave.name for slave in topology.slaves}
        return ClusterSnapshot(
            topology,
            self._loads,
            *self._disks(topology),
            away=names - reports.keys(),
            lost=names & self._detector.lost,
            unfit=names - fit,
            detached={
                (shard_id, name) for shard_id, name in replicas - working if name in reports
            },
            failed=self._retries.paused(now_ms),
            vacated={(shard_id, name) for shard_id, name, _ in self._vacated},
            stalled=self._stalled & replicas,
            faults={view.name: view.fault for view in situation.status.processes if view.fault},
            leaving=self._leaving(topology),
            concessions=self.desired.concessions,
            moves=tuple(situation.moves),
        )

    def _why_unsettled(self, now_ms: int, snapshot: ClusterSnapshot) -> str | None:
        """Return a reason to postpone load balancing, or None: some change is about to shift the balance anyway."""
        if awaited := snapshot.away - snapshot.lost - snapshot.leaving:
            name = min(awaited)
            timeout_ms = self.settings(snapshot.topology).replace_after_ms
            left_s = (
                self._detector.away_since_ms.get(name, now_ms) + timeout_ms - now_ms
            ) // 1_000
            state = "has a faulty disk" if name in snapshot.faults else "is disconnected"
            return f"{name} {state}, and will be replaced in {left_s} s"
        fit_from_ms = self._detector.fit_from_ms
        if coming := [name for name, from_ms in fit_from_ms.items() if now_ms < from_ms]:
            left_s = (fit_from_ms[min(coming)] - now_ms) // 1_000
            return f"{min(coming)} has just connected, and can get replicas in {left_s} s"
        if attaching := snapshot.detached - snapshot.stalled:
            shard_id, name = min(attaching)
            return f"the replica of shard {shard_id} on {name} isn't attached"
        for number, group in enumerate(snapshot.topology.groups):
            first = group.replicas[0]
            is_overdue = (number, first) in snapshot.stalled | self._overdue_leaders
            if first != group.leader and not (is_overdue or first in snapshot.unfit):
                return f"{first} is about to lead shard {number}"
        return None

    def _split(
        self,
        now_ms: int,
        snapshot: ClusterSnapshot,
        situation: Situation,
        settings: AutopilotSettings,
    ) -> Split | str:
        """Return the step that doubles the shards, if a lasting backlog would be relieved by idle slaves (rule 5).

        Otherwise return what prevents a split, or "" if none is needed.
        """
        count, slaves = snapshot.topology.shard_count, len(snapshot.places) - len(snapshot.unfit)
        if not (count < slaves and self._backlog.is_lasting):
            return ""
        if not self._backlog.has_idle_slave:
            return "there is a backlog, but no slave without a shard has had half a core free for 60 s"
        minute = self._minute.whole(now_ms)
        if reason := self._backlog.why_undivided(minute, count, calls_leave=situation.calls_leave):
            self._split_from_ms = now_ms + WINDOW_MS
            return f"slaves are idle under a backlog, but a split wouldn't help: {reason}"
        if now_ms < self._split_from_ms:
            return "the load must stay parallel for 60 s before a split"
        if 2 * count > settings.max_shards:
            return f"a split would use idle slaves, but needs --max-shards {2 * count}"
        if 2 * max(snapshot.counts.values()) > SHARDS_PER_SLAVE_MAX:
            return "a split would give a slave too many replicas"
        if not snapshot.has_room_for_split:
            return "a split would use idle slaves, but a disk lacks the free space for it"
        idle = f"{slaves - count} of {slaves} slaves lead no shard"
        reason = f"a backlog that a split would relieve has lasted for a minute, while {idle}"
        return situation.no_split or Split(2 * count, reason)


def _is_resize(step: AnyStep) -> bool:
    """Return whether `step` changes a shard's number of replicas."""
    return isinstance(step, Shrink) or (isinstance(step, Step) and step.move.is_more)
