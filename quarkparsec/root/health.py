"""Health tracking: the status of each process and replica, from the reports that the leading master receives.

A process is *present* as long as it is connected. It *works* only if it also makes progress (`failover.stalls`): its
disk takes writes, a standby applies root blocks, and an etcd member commits. Likewise, a secondary works only if it
applies its leader's blocks. `status`, the alerts and the autopilot all rely on this verdict.

A new leading master continues from what the last one told its standbys. Otherwise every absence would seem to begin
with the change of masters.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from msgspec.structs import replace

from quarkparsec.limits import RESPONSE_TIMEOUT_MS, STALL_MS
from quarkparsec.root.disk_forecast import DiskForecast
from quarkparsec.root.failover.stalls import StallDetector
from quarkparsec.root.survival import present_survival
from quarkparsec.root.topology import ShardGroup
from quarkparsec.types import Epoch, ShardId
from quarkparsec.wire.health import (
    ClusterHealth,
    ProcessKind,
    ProcessView,
    ReplicaReport,
    ReplicaStage,
    ReplicaView,
    Upkeep,
)

NOBODY: Final = ClusterHealth([], [])

_NO_PROGRESS: Final = {
    "master": "it applies no root blocks; check its disk, and its connection to etcd",
    "etcd": "it commits no writes; check its disk, and its links to the other members",
}


class ProcessId(NamedTuple):
    """A process that the cluster should have."""

    kind: ProcessKind
    name: str


class Site(NamedTuple):
    """Where a process runs."""

    host: str = ""
    zone: str = ""


@dataclass(slots=True)
class _Present:
    """The last report of a connected process."""

    leads: bool = False
    lag: int = 0
    release: str = ""
    replicas: dict[ShardId, ReplicaView] = field(default_factory=dict)
    attached: dict[ShardId, tuple[str, ...] | None] = field(default_factory=dict)
    unreachable: tuple[str, ...] = ()
    lossy: tuple[str, ...] = ()
    behind_at: int | None = None
    """For a standby or an etcd member with unfinished work: its position, which must advance, or it counts as
    stalled."""
    epochs: dict[ShardId, int] = field(default_factory=dict)
    """The last root block that each working replica has applied."""


class HealthTracker:
    """All processes that the leading master knows of."""

    def __init__(
        self, now_ms: int, before: ClusterHealth = NOBODY, *, disk_reserve_bytes: int = 0
    ) -> None:
        """Continue from `before`, the previous leading master's view. The processes that were connected then get
        some time to reconnect. A disk counts as full once it has only `disk_reserve_bytes` free."""
        self.latest = before
        """The result of the last `tick`."""
        self._began_ms: Final = now_ms
        self._present: Final = {
            ProcessId(view.kind, view.name): _Present(lag=view.lag, release=view.release)
            for view in before.processes
            if view.away_since_s is None
        }
        for shard_id, views in enumerate(before.replicas):
            for view in views:
                if view.stage is not ReplicaStage.AWAY:
                    slave = self._present[ProcessId("slave", view.slave)]
                    slave.replicas[ShardId(shard_id)] = view
        self._upkeep: Final = {view.name: view.upkeep for view in before.processes}
        self._disk_reserve_bytes: Final = disk_reserve_bytes
        self._forecasts: Final[dict[str, DiskForecast]] = {}
        self._awaited: Final = set(self._present)
        """The processes that haven't connected to this master yet."""
        self._process_stalls: Final = StallDetector[ProcessId]()
        self._replica_stalls: Final = StallDetector[tuple[ShardId, str]]()
        self._stalled_replicas: set[tuple[ShardId, str]] = set()

    def record_process(
        self,
        process: ProcessId,
        *,
        leads: bool = False,
        lag: int = 0,
        release: str = "",
        behind_at: int | None = None,
    ) -> None:
        """Record that `process` is connected, replacing its previous report. `behind_at` is its position in the log
        if it has unfinished work; stalls are detected by that."""
        self._awaited.discard(process)
        self._present[process] = _Present(leads, lag, release, behind_at=behind_at)

    def record_replicas(
        self, slave: str, head: Epoch, replicas: Sequence[ReplicaReport], release: str = ""
    ) -> None:
        """Record the `replicas` that `slave` reports, while the root chain's last block is `head`."""
        self.record_process(ProcessId("slave", slave), release=release)
        present = self._present[ProcessId("slave", slave)]
        present.attached = {report.shard_id: report.attached for report in replicas}
        present.epochs = {
            report.shard_id: report.epoch for report in replicas if report.stage.is_working
        }
        present.replicas = {
            report.shard_id: ReplicaView(
                slave,
                report.stage,
                _replica_lag(report, head),
                None,
                report.reason,
                report.starving,
                report.unfinalized_bytes,
            )
            for report in replicas
        }

    def record_links(
        self,
        name: str,
        unreachable: tuple[str, ...],
        lossy: tuple[str, ...],
        kind: ProcessKind = "slave",
    ) -> None:
        """Record the broken and lossy links of the process `name`, which has just reported."""
        present = self._present[ProcessId(kind, name)]
        present.unreachable, present.lossy = unreachable, lossy

    def record_maintenance_report(self, name: str, upkeep: Upkeep) -> None:
        """Record the maintenance report of the process `name`."""
        # The other fields couldn't be read from the failed disk, so their last values stay.
        if upkeep.disk_fault and upkeep.free_bytes is None:
            upkeep = replace(self._upkeep.get(name, upkeep), disk_fault=upkeep.disk_fault)
        self._upkeep[name] = upkeep

    def lose(self, process: ProcessId) -> None:
        """Record that the connection to a process was lost."""
        self._present.pop(process, None)

    def tick(
        self,
        now_ms: int,
        now_s: int,
        processes: Mapping[ProcessId, Site],
        groups: Sequence[ShardGroup],
    ) -> ClusterHealth:
        """Recompute `latest`, the status of `processes` and of the replicas in `groups`, and return it. `now_s` is
        the wall clock."""
        if now_ms >= self._began_ms + RESPONSE_TIMEOUT_MS:
            while self._awaited:
                self.lose(self._awaited.pop())
        before = {ProcessId(view.kind, view.name): view for view in self.latest.processes}
        for process, site in processes.items():
            if process in before and before[process].host not in ("", site.host):
                # It has moved, so its downtime and its disk report belong to the old host.
                del before[process]
                self._upkeep.pop(process.name, None)
                self._forecasts.pop(process.name, None)
        for retired in self._forecasts.keys() - {process.name for process in processes}:
            del self._forecasts[retired]
        faults = self._faults(now_ms)
        self._stalled_replicas = self._replica_stalls.poll(now_ms, self._behind(groups), STALL_MS)
        views = [
            replace(
                self._process(now_s, process, before.get(process)),
                host=host,
                zone=zone,
                upkeep=self._upkeep.get(process.name, Upkeep()),
                fault=faults.get(process.name, ""),
                disk_full_at_s=self._forecast_disk(now_ms, now_s, process),
            )
            for process, (host, zone) in processes.items()
        ]
        slaves = {view.name: view for view in views if view.kind == "slave"}
        replicas = []
        for number, group in enumerate(groups):
            shard_id = ShardId(number)
            known = self.latest.replicas[shard_id : shard_id + 1]
            last = {view.slave: view for views_of_shard in known for view in views_of_shard}
            replicas.append(
                [
                    self._replica(now_s, shard_id, group.leader, slaves[name], last.get(name))
                    for name in group.replicas
                ]
            )
        status = replace(self.latest, processes=views, replicas=replicas, time_ms=0)
        unconfirmed = {process.name for process in self._awaited}
        self.latest = replace(status, survival=present_survival(status, now_s, unconfirmed))
        return self.latest

    def _forecast_disk(self, now_ms: int, now_s: int, process: ProcessId) -> int | None:
        """Give the forecast for the disk of `process` its last report, and return when that disk will be full."""
        free_bytes = self._upkeep.get(process.name, Upkeep()).free_bytes
        if free_bytes is None or process not in self._present:
            return None
        if (forecast := self._forecasts.get(process.name)) is None:
            forecast = DiskForecast(now_ms, self._disk_reserve_bytes)
            self._forecasts[process.name] = forecast
        forecast.note(now_ms, now_s, free_bytes)
        return forecast.full_at_s

    def _faults(self, now_ms: int) -> dict[str, str]:
        """Return an error text for each process that has stalled or has a disk fault, by process name."""
        behind = {
            process: present.behind_at
            for process, present in self._present.items()
            if present.behind_at is not None
        }
        stalled = self._process_stalls.poll(now_ms, behind, STALL_MS)
        # An etcd member stays faulty until it has caught up, even if the leading master has changed.
        known = {ProcessId(view.kind, view.name) for view in self.latest.processes if view.fault}
        stalled |= {
            member for member in known & {*behind, *self._awaited} if member.kind == "etcd"
        }
        faults = {process.name: _NO_PROGRESS[process.kind] for process in stalled}
        return faults | {
            name: report.disk_fault for name, report in self._upkeep.items() if report.disk_fault
        }

    def _behind(self, groups: Sequence[ShardGroup]) -> dict[tuple[ShardId, str], int]:
        """Return the last applied block of each secondary that lags behind its leader, by shard and slave."""
        epochs = {
            (shard_id, process.name): epoch
            for process, present in self._present.items()
            for shard_id, epoch in present.epochs.items()
            if shard_id < len(groups)
        }
        return {
            (shard_id, slave): epoch
            for (shard_id, slave), epoch in epochs.items()
            if epoch < epochs.get((shard_id, groups[shard_id].leader), 0)
        }

    def _process(self, now_s: int, process: ProcessId, before: ProcessView | None) -> ProcessView:
        """Return the status of `process`. If it is disconnected, keep the start of that from its previous status,
        `before`."""
        present = self._present.get(process)
        if present is not None:
            links = present.unreachable, present.lossy
            return ProcessView(*process, present.leads, present.lag, None, present.release, *links)
        since_s = None if before is None else before.away_since_s
        return ProcessView(
            *process, leads=False, lag=0, away_since_s=now_s if since_s is None else since_s
        )

    def _replica(
        self,
        now_s: int,
        shard_id: ShardId,
        leader: str,
        slave: ProcessView,
        before: ReplicaView | None,
    ) -> ReplicaView:
        """Return the status of the replica of `shard_id` on `slave`: its own report, downgraded if the slave is
        disconnected or faulty, if `leader` doesn't list the replica as attached, or if it has stalled. `before` is
        its previous status."""
        if slave.away_since_s is not None:
            return ReplicaView(slave.name, ReplicaStage.AWAY, 0, slave.away_since_s, "")
        view = self._present[ProcessId("slave", slave.name)].replicas.get(shard_id)
        if view is None:
            view = ReplicaView(slave.name, ReplicaStage.OPENING, 0, None, "")
        attached = self._present.get(ProcessId("slave", leader), _Present()).attached.get(shard_id)
        if view.stage is ReplicaStage.FOLLOWING and not (
            attached is None or slave.name in attached
        ):
            view = ReplicaView(slave.name, ReplicaStage.OPENING, 0, None, "")
        if slave.fault:
            view = ReplicaView(slave.name, ReplicaStage.STOPPED, 0, None, slave.fault)
        elif view.stage.is_working and (shard_id, slave.name) in self._stalled_replicas:
            reason = "it applies none of its leader's blocks; check its disk"
            view = ReplicaView(slave.name, ReplicaStage.STOPPED, view.lag, None, reason)
        if view.stage.is_working:
            return view
        since_s = None if before is None else before.since_s
        return ReplicaView(
            view.slave, view.stage, view.lag, now_s if since_s is None else since_s, view.reason
        )


def _replica_lag(report: ReplicaReport, head: Epoch) -> int:
    """Return how many of the root blocks up to `head` the replica of `report` lacks; 0 if that is unknown."""
    # A leader that has just opened its shard reports epoch 0 until the master has welcomed it.
    is_joining = report.stage is ReplicaStage.LEADING and report.epoch == 0
    return max(0, head - report.epoch) if report.stage.is_working and not is_joining else 0
