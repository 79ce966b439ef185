"""The autopilot: when the leading master takes the planner's next step, or doubles the shards, by itself.

1. It takes one step at a time, and none while anything else moves. An operator's request goes first.
2. A slave that doesn't work (`root.health`) is waited for, and nothing is leveled meanwhile. After
   `replace_after_ms`, it is lost. So is a single replica that neither works nor makes progress for that long.
3. A new slave is filled after a moment. One that was lost must first stay for as long as it may be away.
4. Leaders are spread by their number until there is a lasting backlog, and then by the work under such backlogs.
   So a quiet night undoes nothing. And while the slaves are the same, no shard returns to a place that it has left.
5. The shards double only when all else is done, and there are fewer of them than slaves (`backlog`).
6. A move that has failed is tried again after a pause, which doubles each time.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Mapping, Set
from typing import Final, NamedTuple

from msgspec.structs import replace

from quarkparsec.limits import STALL_MS
from quarkparsec.moving.plan import SHARDS_PER_SLAVE_MAX
from quarkparsec.placement.backlog import Backlog
from quarkparsec.placement.planner import (
    HIGH_WATERMARK,
    REPAIRS,
    RULES,
    Replanner,
    Step,
    replace_lost,
)
from quarkparsec.placement.survey import Replica, Survey
from quarkparsec.root.failover.stalls import StallDetector
from quarkparsec.root.load.minute import WINDOW_MS, LastMinute
from quarkparsec.root.topology import Topology
from quarkparsec.types import ShardId
from quarkparsec.wire.autopilot import AutopilotSettings, AutopilotView, StepView
from quarkparsec.wire.health import (
    ClusterHealth,
    ReplicaReport,
    ReplicaStage,
    SlaveReport,
    Upkeep,
)

LOOK_MS: Final = 2_000
"""The time between two looks. By then, the slaves have reported what the last step has led to."""

ARRIVAL_MS: Final = 10_000
"""A slave that connects gets replicas after this time, in which the others of its host have come, too."""

OPERATOR_MS: Final = 30_000
"""After an operator's move or split, only lost replicas are replaced for so long: more requests may follow."""

RETRY_MS: Final = (10_000, 3_600_000)
"""The first and the longest pause before a move that has failed is tried again."""

RETURN_S: Final = 7 * 86_400
"""For so long, a shard doesn't return for the sake of balance. Loads repeat with the days and the weeks."""

LOAD_MINUTES: Final = 30
"""The shards' loads are an average over about so many minutes of backlog."""

IDLE_CORES: Final = 0.5
"""A slave without a shard to lead is idle if it could have this much of a core."""

STEPS_SHOWN: Final = 8
"""The last steps, which operators see. The log has all."""

_FETCHING: Final = (ReplicaStage.COPYING, ReplicaStage.CATCHING_UP)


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
        self.step: Step | Split | None = None
        """The step that is under way."""
        self._defaults: Final = defaults
        self._minute: Final = minute
        self._steps: Final = deque(before.steps, maxlen=STEPS_SHOWN)
        self._waiting = ""
        self._reports: Final[dict[str, SlaveReport]] = {}
        self._upkeep: Mapping[str, Upkeep] = {}
        self._away_since_ms: dict[str, int] = {}
        self._fit_from_ms: dict[str, int] = {}
        self._lost: Set[str] = frozenset()
        self._usable: Set[str] = frozenset()
        self._leaders: tuple[str, ...] = ()
        self._backlog = Backlog(now_ms)
        self._loads = before.loads
        self._weighed_ms = now_ms
        self._look_ms = now_ms + ARRIVAL_MS  # what the last master has told may be old
        self._operator_until_ms = 0
        self._split_from_ms = 0
        """When the last load that didn't divide has left the minute, whose averages it distorts."""
        self._retries: Final[dict[Replica, tuple[int, int]]] = {}
        """When each move has failed last, and the pause since."""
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

    def view(self, topology: Topology) -> AutopilotView:
        """What operators and the standbys are told."""
        settings = self.settings(topology)
        waiting = self._waiting if settings.is_on else ""
        return AutopilotView(settings, tuple(self._steps), waiting, self._loads, self._vacated)

    def lacking_room(self, topology: Topology, shard_id: ShardId) -> set[str]:
        """The slaves that a drain should avoid, because this shard would have to leave their disks again."""
        survey = Survey(topology, (), *self._disks(topology))
        return {it for it in survey.places if survey.fullness(it, shard_id) > HIGH_WATERMARK}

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
        self._watch_load(now_ms, situation)
        self._upkeep = {each.name: each.upkeep for each in situation.status.processes}
        self._watch_replicas(now_ms, situation, settings)
        if not settings.is_on or self.step or situation.is_changing or now_ms < self._look_ms:
            return None
        self._look_ms = now_ms + LOOK_MS
        self._vacated = tuple([each for each in self._vacated if now_s < each[2] + RETURN_S])
        choice = self._choose(now_ms, situation, settings)
        self.step, self._waiting = (None, choice) if isinstance(choice, str) else (choice, "")
        if self.step:
            self._steps.append(StepView(now_s, self.step.action, self.step.reason))
        return self.step

    def ended(self, now_ms: int, error: str = "") -> None:
        """The step is done, or has failed."""
        step, self.step = self.step, None
        self._look_ms = now_ms + (RETRY_MS[0] if error else LOOK_MS)
        self._steps[-1] = replace(self._steps[-1], error=error)
        if not isinstance(step, Step):
            return
        target = step.move.shard_id, step.move.slave
        _, pause_ms = self._retries.pop(target, (0, RETRY_MS[0]))
        if error:
            self._retries[target] = now_ms, min(2 * pause_ms, RETRY_MS[1])
        elif not step.is_temporary:
            shard_id, time_s = step.move.shard_id, self._steps[-1].time_s
            self._vacated += tuple(
                [(shard_id, it, time_s) for it in (step.source, step.dropped) if it]
            )

    # --- watching

    def _watch_slaves(
        self, now_ms: int, now_s: int, status: ClusterHealth, settings: AutopilotSettings
    ) -> None:
        """Rules 2 and 3. The wall clock only says how long a slave was away before this master."""
        slaves = {
            slave.name: now_s if slave.fault and slave.away_since_s is None else slave.away_since_s
            for slave in status.processes
            if slave.kind == "slave"
        }
        patience_ms = settings.replace_after_ms
        self._away_since_ms = away = {
            name: self._away_since_ms.get(name, now_ms - 1_000 * max(0, now_s - since_s))
            for name, since_s in slaves.items()
            if since_s is not None
        }
        self._fit_from_ms = {
            it: self._fit_from_ms.get(
                it, now_ms + (patience_ms if it in self._lost else ARRIVAL_MS)
            )
            for it in slaves.keys() - away.keys()
        }
        fit = {name for name, from_ms in self._fit_from_ms.items() if now_ms >= from_ms}
        overdue = {name for name, since_ms in away.items() if now_ms >= since_ms + patience_ms}
        self._lost = (slaves.keys() & self._lost) - fit | overdue
        for name in self._reports.keys() - self._fit_from_ms.keys():
            del self._reports[name]
        before, self._usable = self._usable, slaves.keys() - self._lost
        if (before and before != self._usable) or not settings.is_on:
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
        if now_ms < self._operator_until_ms:
            return replace_lost(survey) or "an operator has just moved or split shards"
        if unrest := self._unrest(now_ms, survey):
            return self._planner.next_step(now_ms, survey, REPAIRS) or unrest
        return (
            self._planner.next_step(now_ms, survey, RULES)
            or _unreplaced(survey)
            or self._split(now_ms, survey, situation, settings)
        )

    def _survey(self, now_ms: int, situation: Situation) -> Survey:
        topology, reports = situation.topology, self._reports
        replicas = {
            (ShardId(at), it) for at, one in enumerate(topology.groups) for it in one.replicas
        }
        working = {
            (ShardId(shard_id), each.slave)
            for shard_id, views in enumerate(situation.status.replicas)
            for each in views
            if each.stage.is_working
        }
        fit = {it for it in situation.able if now_ms >= self._fit_from_ms.get(it, now_ms + 1)}
        names = {each.name for each in topology.slaves}
        return Survey(
            topology,
            self._loads,
            *self._disks(topology),
            away=names - reports.keys(),
            lost=names & self._lost & self._away_since_ms.keys(),
            unfit=names - fit,
            detached={each for each in replicas - working if each[1] in reports},
            failed={it for it, times_ms in self._retries.items() if now_ms < sum(times_ms)},
            vacated={each[:2] for each in self._vacated},
            stalled=self._stalled & replicas,
            faults={view.name: view.fault for view in situation.status.processes if view.fault},
        )

    def _unrest(self, now_ms: int, survey: Survey) -> str:
        """What is about to change the balance anyway; "" if nothing is."""
        if awaited := survey.away - survey.lost:
            name = min(awaited)
            patience_ms = self.settings(survey.topology).replace_after_ms
            left_s = (self._away_since_ms.get(name, now_ms) + patience_ms - now_ms) // 1_000
            state = "has a faulty disk" if name in survey.faults else "is away"
            return f"{name} {state}, and counts as lost in {left_s} s"
        if coming := [name for name, from_ms in self._fit_from_ms.items() if now_ms < from_ms]:
            left_s = (self._fit_from_ms[min(coming)] - now_ms) // 1_000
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


def _unreplaced(survey: Survey) -> str:
    """Why a lost replica isn't replaced; "" if there is none."""
    for shard_id, name in survey.to_replace:
        if not survey.has_quorum(shard_id):
            return f"shard {shard_id} can't be copied without {name}"
        if any(each == shard_id for each, _ in survey.failed):
            return f"a copy of shard {shard_id} has failed, and will be tried again"
        return f"no other host has room for the replicas of {name}; add one"
    return ""
