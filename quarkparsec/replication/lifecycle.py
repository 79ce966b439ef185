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

from __future__ import annotations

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
"""A replica that can't catch up, because its leader or the master is away, tries again after this time."""


class Databases(Protocol):
    """What the machine reads of its slave's disk."""

    def stored(self) -> Iterable[ShardId]:
        """The shards that have a database here."""

    def identity(self, shard_id: ShardId) -> int | None:
        """What tells a shard's database from one that has replaced it; None if there is none."""

    def location(self, shard_id: ShardId) -> str:
        """Where a shard's database belongs, for operators."""

    def shard_count(self, shard_id: ShardId) -> int:
        """The number of shards that a running replica knows of."""

    def has_room(self) -> bool:
        """Whether the disk takes writes, and has room for new work."""


# --- events, besides a new `Topology`, `FellBehind`, and a regular `Tick`


class Done(NamedTuple):
    """A replica's task has succeeded."""

    shard_id: ShardId


class Failed(NamedTuple):
    """A replica's task has failed, or the running replica has."""

    shard_id: ShardId
    error: BaseException


class HalfMade(NamedTuple):
    """A split has made this new half, so it needn't wait for the next tick."""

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
    """The identity of the database that goes then. Any other one stays, and the copy goes instead."""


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


class Setback(NamedTuple):
    """For the log: a secondary has a new reason not to follow, and goes to this stage."""

    shard_id: ShardId
    stage: ReplicaStage
    is_damaged: bool


Task = OpenReplica | CloseReplica | ReplayBlocks | CopyDatabase | DeleteDatabase
Effect = Task | Regroup | LeaderStopped | Setback


class _Doing(Enum):
    NOTHING = auto()
    OPENING = auto()
    RUNNING = auto()
    FETCHING = auto()
    """The replica catches up, or is copied."""
    ENDING = auto()
    """The database is being closed or deleted."""


@dataclass(slots=True)
class _Life:
    """One replica in one role."""

    shard_id: ShardId
    group: ShardGroup | None
    """None if the topology names no replica here."""
    doing: _Doing = _Doing.NOTHING
    stage: ReplicaStage = ReplicaStage.OPENING
    """What it does, or does next."""
    reason: str = ""
    database: int | None = None
    """The identity of the database that all this is about."""
    is_damaged: bool = False
    retry_ms: int | None = None


class Lifecycle:
    """The replicas of one slave."""

    def __init__(self, slave: str, databases: Databases, first_count: int) -> None:
        """`first_count`: the number of shards before any split."""
        self._first_count: Final = first_count
        self._slave: Final = slave
        self._databases: Final = databases
        self._groups: tuple[ShardGroup, ...] = ()
        self._lives: Final[dict[ShardId, _Life]] = {}
        self._failures: Final[dict[ShardId, ShardFailure]] = {}
        """Why each replica has stopped last."""
        self._effects: list[Effect] = []

    def status(self, shard_id: ShardId) -> tuple[ReplicaStage, str]:
        """What a replica does until it leads or is attached, and why."""
        life = self._lives.get(shard_id) or _Life(shard_id, None)
        return life.stage, life.reason

    def follows(self, shard_id: ShardId) -> bool:
        """Whether the shard has a replica here, and its leader elsewhere."""
        group = self._group(shard_id)
        return group is not None and group.leader != self._slave

    def is_down(self, shard_id: ShardId) -> bool:
        """Whether the shard's leader is here, and has stopped."""
        return self.status(shard_id)[0] is ReplicaStage.STOPPED and not self.follows(shard_id)

    def step(self, now_ms: int, event: Event) -> list[Effect]:
        """Handle one event."""
        if isinstance(event, Topology):
            self._groups = event.groups
            shards = {*self._lives, *event.held_by(self._slave), *self._databases.stored()}
        elif isinstance(event, Tick):
            shards = set(self._lives)
            for life in self._lives.values():
                self._look_at(now_ms, life)
        else:
            shards = {event.shard_id}
            if not isinstance(event, HalfMade):
                self._hear(now_ms, self._lives[event.shard_id], event)
        for shard_id in sorted(shards):
            if shard_id < len(self._groups):  # a new half can be made before its topology comes
                self._advance(now_ms, shard_id)
        taken, self._effects = self._effects, []
        return taken

    # --- what has happened

    def _hear(self, now_ms: int, life: _Life, event: Done | Failed | FellBehind) -> None:
        match life.doing, event:
            case _Doing.OPENING, Done():
                life.doing = _Doing.RUNNING
            case _Doing.RUNNING, FellBehind():
                life.stage = ReplicaStage.CATCHING_UP
                self._close(life)
            case _Doing.RUNNING, Failed():
                self._fail(now_ms, life, event.error)
                self._close(life, event.error)
            case _Doing.FETCHING, Done():
                self._lives[life.shard_id] = _Life(life.shard_id, life.group)
            case _Doing.ENDING, Done():
                life.doing = _Doing.NOTHING
            case _, Failed():
                life.doing = _Doing.NOTHING
                self._fail(now_ms, life, event.error)

    def _fail(self, now_ms: int, life: _Life, error: BaseException) -> None:
        """Decide what a replica does after an error; rules 3 to 6."""
        leads = life.group is not None and life.group.leader == self._slave
        before, was_copying = life.reason, life.stage is ReplicaStage.COPYING
        life.reason = str(error) or "it took too long"
        if leads or isinstance(error, Incompatible):
            self._stop(now_ms, life, error)
        elif isinstance(error, Corrupt | PrunedHistory) and not was_copying:
            life.stage = ReplicaStage.COPYING
            life.is_damaged = not isinstance(error, Outdated | PrunedHistory)
        else:
            life.retry_ms = now_ms + REPLICA_RETRY_MS
        if leads:
            self._effects.append(LeaderStopped(life.shard_id, error))
        elif life.reason != before:
            stage = life.stage if life.retry_ms is None else ReplicaStage.OPENING
            self._effects.append(Setback(life.shard_id, stage, life.is_damaged))

    def _stop(self, now_ms: int, life: _Life, error: BaseException) -> None:
        shard_id = life.shard_id
        last, has_others = self._failures.get(shard_id), len(self._groups[shard_id].replicas) > 1
        self._failures[shard_id] = judge(shard_id, error, now_ms, last, has_others=has_others)
        life.stage, life.reason = ReplicaStage.STOPPED, self._failures[shard_id].reason
        if self._databases.identity(shard_id) != life.database:
            life.database = None  # whichever is there from now on gets a try

    def _look_at(self, now_ms: int, life: _Life) -> None:
        """Notice a database that has gone or come, and a wait that is over."""
        found = self._databases.identity(life.shard_id)
        if life.doing is _Doing.RUNNING and found != life.database:
            self._hear(now_ms, life, Failed(life.shard_id, self._missing(life)))
        elif life.doing is _Doing.FETCHING and found not in (None, life.database):
            self._close(life)
        elif life.stage is ReplicaStage.STOPPED:
            if self._may_resume(now_ms, life, found):
                life.stage, life.reason = ReplicaStage.OPENING, ""
        elif life.retry_ms is not None and now_ms >= life.retry_ms:
            life.retry_ms = None
            life.stage = ReplicaStage.COPYING if life.is_damaged else ReplicaStage.OPENING

    def _may_resume(self, now_ms: int, life: _Life, found: int | None) -> bool:
        if found is None:
            return self.follows(life.shard_id)
        return self._failures[life.shard_id].is_over(
            now_ms, has_room=self._databases.has_room(), is_replaced=found != life.database
        )

    # --- what is to be done

    def _advance(self, now_ms: int, shard_id: ShardId) -> None:
        """Take a replica one step towards its role; rule 1."""
        group = self._group(shard_id)
        life = self._lives.setdefault(shard_id, _Life(shard_id, group))
        if _role(group) != _role(life.group):
            self._close(life)
            life = self._lives[shard_id] = _Life(shard_id, group, life.doing)
        if life.doing is _Doing.RUNNING and group is not None and group != life.group:
            life.group = group
            if group.leader == self._slave:
                self._effects.append(Regroup(shard_id, frozenset(group.replicas)))
        is_waiting = life.stage is ReplicaStage.STOPPED or life.retry_ms is not None
        if life.doing is _Doing.NOTHING and not is_waiting:
            life.group = group
            self._begin(now_ms, life)

    def _begin(self, now_ms: int, life: _Life) -> None:
        shard_id, group = life.shard_id, life.group
        found = self._databases.identity(shard_id)
        if found != life.database:
            life.database, life.stage, life.is_damaged = found, ReplicaStage.OPENING, False
        if group is None:
            if found is None:
                del self._lives[shard_id]
            else:
                self._order(life, _Doing.ENDING, DeleteDatabase(shard_id))
            return
        leads = group.leader == self._slave
        if self._awaits_split(life, leads=leads):
            return
        if leads and found is None:
            self._fail(now_ms, life, self._missing(life))
        elif found is None or life.stage is ReplicaStage.COPYING:
            life.stage = ReplicaStage.COPYING
            self._order(life, _Doing.FETCHING, CopyDatabase(shard_id, group, found))
        elif life.stage is ReplicaStage.CATCHING_UP:
            self._order(life, _Doing.FETCHING, ReplayBlocks(shard_id, group))
        else:
            self._order(life, _Doing.OPENING, OpenReplica(shard_id, group, leads))

    def _awaits_split(self, half: _Life, *, leads: bool) -> bool:
        """Rule 7. Between two leaders, the old half also passes on waiting transactions as its last step."""
        whole = self._lives.get(ShardId(half.shard_id - len(self._groups) // 2))
        if half.shard_id < self._first_count or whole is None or whole.group is None:
            return False
        if whole.doing is not _Doing.RUNNING:
            will_run = whole.stage is ReplicaStage.OPENING or self.is_down(whole.shard_id)
            return half.database is None and will_run
        needs_whole = half.database is None or (leads and not self.follows(whole.shard_id))
        return needs_whole and self._databases.shard_count(whole.shard_id) <= half.shard_id

    def _close(self, life: _Life, error: BaseException | None = None) -> None:
        if life.doing not in (_Doing.NOTHING, _Doing.ENDING):
            self._order(life, _Doing.ENDING, CloseReplica(life.shard_id, error))

    def _order(self, life: _Life, doing: _Doing, task: Task) -> None:
        life.doing = doing
        self._effects.append(task)

    def _group(self, shard_id: ShardId) -> ShardGroup | None:
        is_here = shard_id < len(self._groups) and self._slave in self._groups[shard_id].replicas
        return self._groups[shard_id] if is_here else None

    def _missing(self, life: _Life) -> Corrupt:
        return Corrupt(f"{self._databases.location(life.shard_id)} is missing")


def _role(group: ShardGroup | None) -> tuple[int, bool] | None:
    """What a running replica can't change. The term names the leader, and a single replica has no stream."""
    return None if group is None else (group.term, len(group.replicas) > 1)
