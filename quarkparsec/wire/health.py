"""The cluster's health: which processes are connected and which are unreachable ("away"), and what each replica
does.

Every slave and every standby master reports to the leading master once a second. That one puts the reports together
(root/health.py), and tells the gateways and the standbys. Operators read it in `qp_getCluster`.

What a process has counted and measured is sent only on request, for `/metrics`.
"""

from enum import Enum
from typing import Literal

from msgspec import Struct

from quarkparsec.types import Recipient, ShardId
from quarkparsec.wire.autopilot import AutopilotView, StorageSize
from quarkparsec.wire.epoch import CountField
from quarkparsec.wire.load import CoreUse, GatewayUse
from quarkparsec.wire.queries import BusMessage

ProcessKind = Literal["master", "slave", "gateway", "etcd"]


class ReplicaStage(Enum):
    """What a replica does."""

    LEADING = "leading"
    FOLLOWING = "following"
    """The replica is attached to its leader, and counts for the quorum."""
    OPENING = "opening"
    CATCHING_UP = "catching up"
    COPYING = "copying"
    STOPPED = "stopped"
    """The replica's database can't be used."""
    AWAY = "away"
    """The replica's slave is disconnected."""

    @property
    def is_working(self) -> bool:
        """Whether it counts as one of the shard's copies."""
        return self in (ReplicaStage.LEADING, ReplicaStage.FOLLOWING)


class Starving(Struct, frozen=True, array_like=True):
    """A transaction that could run, and has waited far too long (shard/txpool/starvation.py)."""

    transaction_hash: bytes
    waited_s: CountField
    is_stalled: bool = True
    """Whether no block has come for as long. Otherwise, blocks have had other work."""


class ReplicaReport(Struct, frozen=True, array_like=True, rename={"reason": "words"}):
    """What one replica of a slave does."""

    shard_id: ShardId
    stage: ReplicaStage
    epoch: CountField
    """The last root block that it has applied, if it is open."""
    reason: str = ""
    """What it waits for, if anything."""
    starving: Starving | None = None
    """If it leads: the transaction of its pool that has starved longest."""
    unfinalized_bytes: CountField = 0
    """If it leads: the disk space that it can't free until the members certify more blocks."""
    size_bytes: CountField = 0
    """If it leads: the approximate size of its database."""
    waiting: tuple[CountField, CountField] = (0, 0)
    """If it leads: the transactions that could run, by the half that would have their senders after a split."""
    attached: tuple[str, ...] | None = None
    """If it leads: the slaves whose replicas count for its quorum. Earlier releases don't say."""
    progress: CountField | None = None
    """If it doesn't work: a number that grows while it is copied or catches up. None if the slave can't tell."""
    spreading_size: StorageSize | None = None
    """If it leads, and has the contract that is being spread: the size of that."""


class DiskState(Struct, frozen=True, array_like=True):
    """How a process's disk takes writes (root/failover/stalls.py)."""

    fault: str = ""
    """The message for a disk that hangs or refuses writes, or ""."""
    waiting_ms: CountField = 0
    """How long the unfinished write has taken so far."""
    latency_ms: CountField = 0
    """How long the slowest recent write has taken, finished or not."""
    refuses_writes: bool = False
    """Whether the fault is an error of the system. Otherwise a faulty disk hangs."""


class Condition(Struct, frozen=True, array_like=True):
    """What keeps a slave from leading shards."""

    shortage: str = ""
    """Why its disk has no room for new work, or ""."""
    unreachable: tuple[str, ...] = ()
    """The other slaves that it can't reach."""
    lossy: tuple[str, ...] = ()
    """The other slaves, and the leading master, if the way to them loses packets."""
    disk: DiskState = DiskState()


class SlaveReport(Struct, frozen=True, tag=True):
    """From a slave to the leading master."""

    replicas: list[ReplicaReport]
    condition: Condition
    address: tuple[str, int] | None = None
    """The host and the port on which it listens."""
    cores: CoreUse | None = None
    zone: str | None = None
    """The zone of its host, or ""."""
    walked: tuple[Recipient, ...] = ()
    """The plain contracts that calls in its sandboxes have walked since its last report (state/walks.py)."""


class StandbyReport(Struct, frozen=True, tag=True):
    """From a standby master to the leading one: the last root block that it has."""

    epoch: CountField


class BackupStatus(Struct, frozen=True):
    """How far the continuous backup is (quarkparsec/maintenance/backups)."""

    timeline: CountField = 0
    """0 until the repository has been reached."""
    block: CountField = 0
    """The last stored block."""
    lag_s: CountField = 0
    """The age of the oldest block that isn't stored; 0 if all are."""
    full_block: CountField | None = None
    """The block of the timeline's last full backup, if it has one."""
    full_made_s: CountField = 0
    gap_end: CountField = 0
    """The last block that was pruned before it could be stored, until a later full backup is verified; else 0."""
    fault: str = ""
    """Why the last attempt to store blocks, or to make a full backup, has failed."""
    place: str = ""
    """A hash of the place's name, once the cluster has written there. The next leading master expects it."""
    is_encrypted: bool = False
    """Whether new files are encrypted."""
    is_ahead: bool = False
    """Whether the `fault` is that the backup has blocks which this cluster lacks."""


class Upkeep(Struct, frozen=True, tag=True):
    """A maintenance report, from every process to the leading master. Times are seconds since 1970."""

    free_bytes: CountField | None = None
    """The free space on its disk."""
    backed_up_s: CountField = 0
    """When the last backup was made from its data directory; 0 if none was."""
    certificate_until_s: int | None = None
    """For a gateway with TLS: when the certificate that it serves expires."""
    producers: tuple[bytes, ...] | None = None
    """For a master: the addresses in its `producer.key`."""
    is_full: bool = False
    """For a master or a slave: whether its disk has too little room for new work."""
    disk_fault: str = ""
    """For a master or a slave: the message for a disk that hangs or refuses writes."""
    log_fault: str = ""
    """Why its log isn't being written."""
    issuer_expiry: tuple[int, str] | None = None
    """For a gateway with TLS: the end and the subject of a certificate in its chain that expires before its own."""
    backup: BackupStatus | None = None
    """For the leading master, if the cluster has a continuous backup."""
    has_backup_setting: bool | None = None
    """For a master: whether its `cluster.json` has `backup`, so that it writes one while it leads."""
    gateway_use: GatewayUse | None = None
    """For a gateway that serves clients: how busy it is. The master doesn't pass this on."""


class ReplicaView(Struct, frozen=True, array_like=True, rename={"reason": "words"}):
    """A replica, as the leading master sees it."""

    slave: str
    stage: ReplicaStage
    lag: int
    """How many root blocks it lacks, if it is working."""
    since_s: int | None
    """If it isn't working: since when, in seconds since 1970."""
    reason: str
    """The reason, if it is known."""
    starving: Starving | None = None
    unfinalized_bytes: int = 0


class ProcessView(Struct, frozen=True, array_like=True):
    """A process, as the leading master sees it."""

    kind: ProcessKind
    name: str
    leads: bool
    lag: int
    """How many root blocks a standby master lacks."""
    away_since_s: int | None
    """Since when the process has been disconnected, in seconds since 1970; None if it is connected."""
    release: str = ""
    """The process's release; empty for one that is disconnected, and for etcd."""
    unreachable: tuple[str, ...] = ()
    """For a slave or an etcd member: the others that it can't reach, although the master does."""
    lossy: tuple[str, ...] = ()
    """For a slave: the processes whose link with it loses packets."""
    host: str = ""
    zone: str = ""
    upkeep: Upkeep = Upkeep()
    """The process's last maintenance report, even while it is disconnected."""
    fault: str = ""
    """Why it makes no progress, whether it is connected or not; "" if no reason is known."""
    disk_full_at_s: int | None = None
    """When its disk will be full at the last hour's rate, in seconds since 1970; None if there is no forecast."""

    @property
    def works(self) -> bool:
        """Whether the process is connected, and makes progress."""
        return self.away_since_s is None and not self.fault

    def lacks_key(self, producer: bytes | None) -> bool:
        """Return whether this process is a connected master that lacks the key of `producer`."""
        keys = self.upkeep.producers
        return bool(producer) and not (self.away_since_s or keys is None or producer in keys)


class Survival(Struct, frozen=True, array_like=True):
    """How many hosts may be lost, whichever they are (root/survival.py)."""

    hosts: int
    zones: int | None
    """How many whole zones may be lost instead; None if no host has a zone."""
    limit: str
    """The processes that allow no further loss of a host."""


class ClusterHealth(BusMessage, frozen=True, tag="Attendance"):
    """All processes, and the replicas of each shard, in shard order. Sent after every change."""

    processes: list[ProcessView]
    replicas: list[list[ReplicaView]]
    time_ms: int = 0
    """For a standby: the leading master's time, in milliseconds since 1970; 0 if it isn't sure of it."""
    survival: Survival | None = None
    autopilot: AutopilotView | None = None

    @property
    def backed_up_s(self) -> int:
        """When the last backup was made on any host; 0 if none was."""
        by_hand = max((process.upkeep.backed_up_s for process in self.processes), default=0)
        return max(by_hand, self.backup.full_made_s if self.backup else 0)

    @property
    def backup(self) -> BackupStatus | None:
        """The continuous backup, if the leading master has one."""
        leaders = (
            process for process in self.processes if process.kind == "master" and process.leads
        )
        return next((leader.upkeep.backup for leader in leaders), None)

    @property
    def masters_lacking_backup(self) -> list[ProcessView]:
        """The masters that have no continuous backup in their settings, although another master has."""
        if not any(process.upkeep.has_backup_setting for process in self.processes):
            return []
        return [
            process for process in self.processes if process.upkeep.has_backup_setting is False
        ]

    def stored_slots(self, contract: Recipient) -> int | None:
        """Return the estimated slots in the own storage of `contract`, which is being spread; None if its shard
        hasn't reported any."""
        size = (
            self.autopilot.spreading.size if self.autopilot and self.autopilot.spreading else None
        )
        return size.slots_of(contract) if size else None

    def free_bytes(self, process: ProcessView) -> int | None:
        """Return the free space of a process. For one that is disconnected, others on its host know better."""
        if process.away_since_s is not None:
            for other in self.processes:
                if (
                    other.host == process.host
                    and other.kind != "etcd"
                    and other.away_since_s is None
                ):
                    return other.upkeep.free_bytes
        return process.upkeep.free_bytes

    @property
    def full_slaves(self) -> list[str]:
        """The slaves that are connected and hold a replica, but whose disks have no room for new work."""
        holders = {replica.slave for group in self.replicas for replica in group}
        return [
            process.name
            for process in self.processes
            if process.name in holders and process.upkeep.is_full and process.away_since_s is None
        ]

    @property
    def unfinalized_bytes(self) -> int:
        """The disk space that waits for certificates, in one replica of each shard."""
        return sum(
            max((replica.unfinalized_bytes for replica in group), default=0)
            for group in self.replicas
        )


class ReadMeasurements(BusMessage, frozen=True):
    """Report your metrics: Measurements. The leading master adds those of the standbys and the other gateways."""


class Measurement(Struct, frozen=True, array_like=True):
    """The value of a metric, for some values of its labels."""

    metric: str
    labels: tuple[str, ...]
    value: float
    """The value; for a histogram, the sum."""
    buckets: tuple[int, ...] = ()
    """For a histogram, the count in each bucket."""


class Measurements(BusMessage, frozen=True):
    """The metrics of one or more processes."""

    values: list[Measurement]


HealthMessage = (
    SlaveReport | StandbyReport | Upkeep | ClusterHealth | ReadMeasurements | Measurements
)
