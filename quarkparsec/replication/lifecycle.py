"""Replica lifecycle: when a slave's replica leads, follows, catches up or is copied: step(now, event) → effects.

    OpenReplica ──> running ── behind ───> CloseReplica ──> ReplayBlocks ──> OpenReplica
                       └────── damaged ──> CloseReplica ──> CopyDatabase ──> OpenReplica

1. The topology gives a replica its role. When that changes, the replica is closed, and opened in the new one. A
   database that the topology doesn't name is deleted.
2. One thing at a time uses a database. The driver answers each `Task` with `Done` or `Failed`. Closing cancels the
   task before it, which then gets no answer.
3. A leader that fails stays down until the cause is gone (`shard.failure`). Only the master can replace it.
4. A secondary that is behind executes the blocks that it has missed. If those aren't enough, or its database is
   damaged or missing, it copies the leader's. The old one stays until the copy is complete: it may be the only one.
5. If the leader can't help, a sound database is opened again. It may have the last block, and have to lead.
6. A database of another release is never replaced. The replica stops until an operator takes it away.
7. The new half of a split waits for the old half on this slave, which makes its database.
8. An open database that is moved or deleted would lose all that it confirms from then on. So it is closed.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from enum import Enum, auto
from typing import Final, NamedTuple, Protocol

from quarkparsec.errors import Corrupt, Incompatible, Outdated, PrunedHistory
from quarkparsec.primitives.effects import Tick
from quarkparsec.replication.secondary import FellBehind
from quarkparsec.root.topology import ShardGroup, Topology
from quarkparsec.shard.failure import ShardFailure, judge
from quarkparsec.types import ShardId
from quarkparsec.wire.health import ReplicaStage

REPLICA_RETRY_MS: Final = 1_000
"""A replica that can't catch up, because its leader or the master is unreachable, retries after this time."""


class Databases(Protocol):
    """What the machine reads of its slave's disk."""

    def stored(self) -> Iterable[ShardId]:
        """Return the shards that have a database on this slave."""

    def identity(self, shard_id: ShardId) -> int | None:
        """Return a number that changes when the shard's database is replaced, or None if there is no database."""

    def location(self, shard_id: ShardId) -> str:
        """Return the path of the shard's database, for error messages."""

    def shard_count(self, shard_id: ShardId) -> int:
        """Return the cluster's shard count according to the shard's running replica."""

    def has_room(self) -> bool:
        """Return whether the disk accepts writes, and has enough free space for new work."""


# --- events, besides a new `Topology`, `FellBehind`, and a regular `Tick`


class Done(NamedTuple):
    """A replica's task has succeeded."""

    shard_id: ShardId


class Failed(NamedTuple):
    """A replica's task has failed, or the running replica has."""

    shard_id: ShardId
    error: BaseException


class HalfMade(NamedTuple):
    """A split has created the database of the new shard `shard_id`, so it can be opened before the next tick."""

    shard_id: ShardId


Event = Topology | Done | Failed | FellBehind | HalfMade | Tick

# --- effects


class OpenReplica(NamedTuple):
    """Open the database, and run the machine of the leader or of a secondary."""

    shard_id: ShardId
    group: ShardGroup
    leads: bool


class CloseReplica(NamedTuple):
    """Stop whatever uses the database, and close it."""

    shard_id: ShardId
    error: BaseException | None


class ReplayBlocks(NamedTuple):
    """Execute the leader's blocks that the database lacks, and make that durable."""

    shard_id: ShardId
    group: ShardGroup


class CopyDatabase(NamedTuple):
    """Copy the leader's database. Once the copy is durable, it becomes the shard's."""

    shard_id: ShardId
    group: ShardGroup
    replaces: int | None
    """The identity of the database to replace. If another database has appeared meanwhile, the copy is discarded."""


class DeleteDatabase(NamedTuple):
    """Delete the database of a replica that has left its group."""

    shard_id: ShardId


class Regroup(NamedTuple):
    """Tell the running leader at once which replicas count."""

    shard_id: ShardId
    replicas: frozenset[str]


class LeaderStopped(NamedTuple):
    """Tell the master that the shard is down."""

    shard_id: ShardId
    error: BaseException


class SecondaryBlocked(NamedTuple):
    """Log that a secondary can't follow its leader for a new reason, and which `stage` it enters because of that."""

    shard_id: ShardId
    stage: ReplicaStage
    is_damaged: bool


Task = OpenReplica | CloseReplica | ReplayBlocks | CopyDatabase | DeleteDatabase
Effect = Task | Regroup | LeaderStopped | SecondaryBlocked


class _Activity(Enum):
    """What is using a replica's database. At most one thing does (rule 2)."""

    NOTHING = auto()
    OPENING = auto()
    RUNNING = auto()
    FETCHING = auto()
    """The replica catches up, or is copied."""
    ENDING = auto()
    """The database is being closed or deleted."""


@dataclass(slots=True)
class _Replica:
    """The state of one replica in one role. A change of the role starts a new record."""

    shard_id: ShardId
    group: ShardGroup | None
    """None if the topology names no replica here."""
    activity: _Activity = _Activity.NOTHING
    stage: ReplicaStage = ReplicaStage.OPENING
    """The stage that the replica is in, or enters next."""
    reason: str = ""
    """The replica's last error, for operators; "" if it has had none."""
    database: int | None = None
    """The identity of the database that the other fields describe; None if there was none."""
    is_damaged: bool = False
    retry_ms: int | None = None
    """When to retry after a transient error; None unless the replica is backing off."""


class Lifecycle:
    """The replicas of one slave."""

    def __init__(self, slave: str, databases: Databases, first_count: int) -> None:
        """`first_count`: the number of shards before any split."""
        self._first_count: Final = first_count
        self._slave: Final = slave
        self._databases: Final = databases
        self._groups: tuple[ShardGroup, ...] = ()
        self._replicas: Final[dict[ShardId, _Replica]] = {}
        self._failures: Final[dict[ShardId, ShardFailure]] = {}
        """The failure with which each replica last stopped."""
        self._effects: list[Effect] = []

    def status(self, shard_id: ShardId) -> tuple[ReplicaStage, str]:
        """Return the stage of a replica that doesn't lead or follow yet, and its last error."""
        replica = self._replicas.get(shard_id) or _Replica(shard_id, None)
        return replica.stage, replica.reason

    def follows(self, shard_id: ShardId) -> bool:
        """Return whether this slave has a replica of the shard, and another slave leads it."""
        group = self._group(shard_id)
        return group is not None and group.leader != self._slave

    def is_down(self, shard_id: ShardId) -> bool:
        """Return whether this slave should lead the shard, but its replica has stopped."""
        return self.status(shard_id)[0] is ReplicaStage.STOPPED and not self.follows(shard_id)

    def step(self, now_ms: int, event: Event) -> list[Effect]:
        """Handle one event."""
        if isinstance(event, Topology):
            self._groups = event.groups
            shards = {*self._replicas, *event.held_by(self._slave), *self._databases.stored()}
        elif isinstance(event, Tick):
            shards = set(self._replicas)
            for replica in self._replicas.values():
                self._poll(now_ms, replica)
        else:
            shards = {event.shard_id}
            if not isinstance(event, HalfMade):
                self._handle_result(now_ms, self._replicas[event.shard_id], event)
        for shard_id in sorted(shards):
            if shard_id < len(self._groups):  # a new half can be made before its topology comes
                self._advance(now_ms, shard_id)
        taken, self._effects = self._effects, []
        return taken

    # --- what has happened

    def _handle_result(
        self, now_ms: int, replica: _Replica, event: Done | Failed | FellBehind
    ) -> None:
        """Update `replica` with the result of its task, or with an event of its running replica."""
        match replica.activity, event:
            case _Activity.OPENING, Done():
                replica.activity = _Activity.RUNNING
            case _Activity.RUNNING, FellBehind():
                replica.stage = ReplicaStage.CATCHING_UP
                self._close(replica)
            case _Activity.RUNNING, Failed():
                self._fail(now_ms, replica, event.error)
                self._close(replica, event.error)
            case _Activity.FETCHING, Done():
                self._replicas[replica.shard_id] = _Replica(replica.shard_id, replica.group)
            case _Activity.ENDING, Done():
                replica.activity = _Activity.NOTHING
            case _, Failed():
                replica.activity = _Activity.NOTHING
                self._fail(now_ms, replica, event.error)

    def _fail(self, now_ms: int, replica: _Replica, error: BaseException) -> None:
        """Decide what `replica` does after `error`.

        A leader stops, and so does a replica with data of an unknown format. A secondary with damaged or outdated
        data is copied again. After any other error, the same step is retried later.
        """
        leads = replica.group is not None and replica.group.leader == self._slave
        before, was_copying = replica.reason, replica.stage is ReplicaStage.COPYING
        replica.reason = str(error) or "timed out"
        if leads or isinstance(error, Incompatible):
            self._stop(now_ms, replica, error)
        elif isinstance(error, Corrupt | PrunedHistory) and not was_copying:
            replica.stage = ReplicaStage.COPYING
            replica.is_damaged = not isinstance(error, Outdated | PrunedHistory)
        else:
            replica.retry_ms = now_ms + REPLICA_RETRY_MS
        if leads:
            self._effects.append(LeaderStopped(replica.shard_id, error))
        elif replica.reason != before:
            stage = replica.stage if replica.retry_ms is None else ReplicaStage.OPENING
            self._effects.append(SecondaryBlocked(replica.shard_id, stage, replica.is_damaged))

    def _stop(self, now_ms: int, replica: _Replica, error: BaseException) -> None:
        """Mark `replica` as stopped by `error`, and record the failure, which decides when it may start again."""
        shard_id = replica.shard_id
        last, has_others = self._failures.get(shard_id), len(self._groups[shard_id].replicas) > 1
        self._failures[shard_id] = judge(shard_id, error, now_ms, last, has_others=has_others)
        replica.stage, replica.reason = ReplicaStage.STOPPED, self._failures[shard_id].reason
        if self._databases.identity(shard_id) != replica.database:
            replica.database = None  # so that any database that appears is tried

    def _poll(self, now_ms: int, replica: _Replica) -> None:
        """Check whether the replica's database has been removed or replaced, and whether its back-off has ended."""
        found = self._databases.identity(replica.shard_id)
        if replica.activity is _Activity.RUNNING and found != replica.database:
            self._handle_result(now_ms, replica, Failed(replica.shard_id, self._missing(replica)))
        elif replica.activity is _Activity.FETCHING and found not in (None, replica.database):
            self._close(replica)
        elif replica.stage is ReplicaStage.STOPPED:
            if self._may_resume(now_ms, replica, found):
                replica.stage, replica.reason = ReplicaStage.OPENING, ""
        elif replica.retry_ms is not None and now_ms >= replica.retry_ms:
            replica.retry_ms = None
            replica.stage = ReplicaStage.COPYING if replica.is_damaged else ReplicaStage.OPENING

    def _may_resume(self, now_ms: int, replica: _Replica, found: int | None) -> bool:
        """Return whether the stopped `replica` may start again. `found` is its database's present identity, or None.

        Without a database only a secondary may, by copying the leader's. Otherwise the cause of the failure must be
        gone.
        """
        if found is None:
            return self.follows(replica.shard_id)
        return self._failures[replica.shard_id].is_over(
            now_ms, has_room=self._databases.has_room(), is_replaced=found != replica.database
        )

    # --- what is to be done

    def _advance(self, now_ms: int, shard_id: ShardId) -> None:
        """Move the replica of `shard_id` one step towards the role that the topology gives it (rule 1).

        A changed role closes the replica. A running leader is told of new group members, and an idle replica starts
        its next task unless it is stopped or backing off.
        """
        group = self._group(shard_id)
        replica = self._replicas.setdefault(shard_id, _Replica(shard_id, group))
        if _role(group) != _role(replica.group):
            self._close(replica)
            replica = self._replicas[shard_id] = _Replica(shard_id, group, replica.activity)
        if replica.activity is _Activity.RUNNING and group is not None and group != replica.group:
            replica.group = group
            if group.leader == self._slave:
                self._effects.append(Regroup(shard_id, frozenset(group.replicas)))
        is_waiting = replica.stage is ReplicaStage.STOPPED or replica.retry_ms is not None
        if replica.activity is _Activity.NOTHING and not is_waiting:
            replica.group = group
            self._start_next_task(now_ms, replica)

    def _start_next_task(self, now_ms: int, replica: _Replica) -> None:
        """Start the next task of an idle replica: delete, copy, catch up or open its database."""
        shard_id, group = replica.shard_id, replica.group
        found = self._databases.identity(shard_id)
        if found != replica.database:
            replica.database, replica.stage, replica.is_damaged = (
                found,
                ReplicaStage.OPENING,
                False,
            )
        if group is None:
            if found is None:
                del self._replicas[shard_id]
            else:
                self._start_task(replica, _Activity.ENDING, DeleteDatabase(shard_id))
            return
        leads = group.leader == self._slave
        if self._awaits_split(replica, leads=leads):
            return
        if leads and found is None:
            self._fail(now_ms, replica, self._missing(replica))
        elif found is None or replica.stage is ReplicaStage.COPYING:
            replica.stage = ReplicaStage.COPYING
            self._start_task(replica, _Activity.FETCHING, CopyDatabase(shard_id, group, found))
        elif replica.stage is ReplicaStage.CATCHING_UP:
            self._start_task(replica, _Activity.FETCHING, ReplayBlocks(shard_id, group))
        else:
            self._start_task(replica, _Activity.OPENING, OpenReplica(shard_id, group, leads))

    def _awaits_split(self, half: _Replica, *, leads: bool) -> bool:
        """Return whether `half`, a shard that a split creates, must wait for its parent shard on this slave (rule 7).

        It waits until the parent has made its database. If this slave leads both, it also waits for the parent's last
        step, which hands over the pending transactions.
        """
        parent = self._replicas.get(ShardId(half.shard_id - len(self._groups) // 2))
        if half.shard_id < self._first_count or parent is None or parent.group is None:
            return False
        if parent.activity is not _Activity.RUNNING:
            will_run = parent.stage is ReplicaStage.OPENING or self.is_down(parent.shard_id)
            return half.database is None and will_run
        needs_parent = half.database is None or (leads and not self.follows(parent.shard_id))
        return needs_parent and self._databases.shard_count(parent.shard_id) <= half.shard_id

    def _close(self, replica: _Replica, error: BaseException | None = None) -> None:
        if replica.activity not in (_Activity.NOTHING, _Activity.ENDING):
            self._start_task(replica, _Activity.ENDING, CloseReplica(replica.shard_id, error))

    def _start_task(self, replica: _Replica, activity: _Activity, task: Task) -> None:
        replica.activity = activity
        self._effects.append(task)

    def _group(self, shard_id: ShardId) -> ShardGroup | None:
        is_here = shard_id < len(self._groups) and self._slave in self._groups[shard_id].replicas
        return self._groups[shard_id] if is_here else None

    def _missing(self, replica: _Replica) -> Corrupt:
        return Corrupt(f"{self._databases.location(replica.shard_id)} is missing")


def _role(group: ShardGroup | None) -> tuple[int, bool] | None:
    """Return the properties of `group` whose change requires reopening the replica.

    The term determines the leader, and a single replica runs without a write stream.
    """
    return None if group is None else (group.term, len(group.replicas) > 1)
