"""Quorum replication, the leader's side: runs a shard's machine, and replicates its writes: step(now, event) →
effects.

To the machine, the replicas are one disk. It asks for a write, and a synced write counts as done once a majority of
the replicas has it, this one included. So what the machine promises survives the loss of any minority: a sealed block
is on a majority of the disks before it is reported to the master, and a split continues once a majority has split.

1. The first write of a stream includes the sealed record that this disk has. Only once a majority has it, the shard
   joins. Otherwise the master could commit a block that is on this disk only.
2. If a majority can't be reached for long, the leader stops. The master then promotes another replica. The leader may
   be the one that is partitioned. A leader that has never reached a majority waits: stopping again wouldn't help.
3. Unsynced writes don't wait. They are applied blocks, which a replica can make again from its sealed record.
4. A synced write is done once a quorum has it: a majority of the replicas that the topology names now.
"""

from typing import Any, Final, NamedTuple

from quarkparsec.errors import Unavailable, invariant
from quarkparsec.primitives.effects import Machine, Persist, Persisted
from quarkparsec.primitives.store import Reader, WriteBatch
from quarkparsec.replication.stream import (
    REPLICA_SILENCE_MS,
    Progress,
    WriteStream,
    read_applied_position,
)
from quarkparsec.root.topology import ShardGroup
from quarkparsec.shard.blocks.rows import SEALED
from quarkparsec.shard.events import DatabaseSplit, SplitDatabase
from quarkparsec.shard.machine import ShardMachine
from quarkparsec.types import ShardId
from quarkparsec.wire.epoch import Seal
from quarkparsec.wire.replication import AppliedPosition, StreamId, StreamReport

REPLICA_ABSENT_MS: Final = 1_500
"""A secondary counts as unreachable after this time without a report, which is three missed reports."""

MAJORITY_TIMEOUT_MS: Final = 2_000
"""A leader that has had no reports from a majority for this long stops, so that another replica can lead."""

_NO_QUORUM: Final = "it can't reach a majority of its replicas"


class SecondaryReported(NamedTuple):
    """Event: the secondary on `slave` has reported its progress."""

    slave: str
    report: StreamReport


class Regrouped(NamedTuple):
    """Event: a new topology has changed the set of slaves that hold the shard's replicas."""

    replicas: frozenset[str]


class _Pending(NamedTuple):
    """A synced write that is on the leader's disk, but not yet on a majority of the replicas."""

    number: int
    event: Persisted | DatabaseSplit
    """The completion event that the machine gets once a majority has the write."""
    since_ms: int


class Leader:
    """The leading replica: wraps the shard's machine, and delays each synced write's completion until a quorum has
    it.
    """

    def __init__(
        self,
        machine: Machine,
        shard_id: ShardId,
        stream: StreamId,
        applied_position: AppliedPosition,
        sealed: WriteBatch,
        replicas: frozenset[str],
    ) -> None:
        """Wrap `machine`. `replicas` names all slaves of the group, including the leader's.

        `sealed` is added to the first write. It makes each secondary's sealed record, the block that awaits the
        master's commit, match the one on this disk.
        """
        self._machine: Final = machine
        self._stream: Final = WriteStream(shard_id, stream, applied_position)
        self._sealed: Final = sealed
        self._replicas = replicas
        self._numbers: Final[dict[int, int]] = {}
        """The stream number of each synced write that the local disk hasn't finished, by the write's token."""
        self._split_write: int | None = None
        """The stream number of a database split that the local disk hasn't finished."""
        self._pending: Final[list[_Pending]] = []
        """The writes that wait for a quorum, in stream order. They are completed strictly in that order."""
        self._last_report_ms: Final[dict[str, int]] = {}
        """When each secondary last reported."""
        self._secondary_writing_ms = 0
        """When a secondary last reported a disk write in progress. A slow disk doesn't count as a lost quorum."""
        self._no_quorum_since_ms: int | None = None
        """When the leader noticed that it has lost its quorum; None while it has one, or if it has never had one."""

    @property
    def applied_position(self) -> AppliedPosition:
        """The leader's applied position after all writes that it has issued."""
        return self._stream.applied_position

    @property
    def secondaries(self) -> dict[str, Progress]:
        """The attached secondaries, by slave."""
        return self._stream.secondaries

    @property
    def next(self) -> int:
        """The stream number that the next write will get."""
        return self._stream.next

    def attached(self, now_ms: int) -> tuple[str, ...]:
        """Return the slaves whose secondaries are attached and have reported recently."""
        return self._stream.attached(now_ms)

    def start(self, now_ms: int) -> list[Any]:
        """Start the shard's machine.

        Its first write includes the sealed record, and must reach a majority (rule 1).
        """
        first, *rest = self._machine.start(now_ms)
        invariant(
            isinstance(first, Persist) and first.sync,
            "replication rule 1: a shard begins with a write that waits for a quorum",
        )
        return self._replicate(now_ms, [first._replace(batch=self._sealed | first.batch), *rest])

    def step(self, now_ms: int, event: Any) -> list[Any]:
        """Handle a secondary's report, a change of the group or a finished write, or pass `event` to the machine.

        Raises Unavailable if a majority of the replicas has been unreachable for too long (rule 2).
        """
        match event:
            case SecondaryReported():
                if event.slave in self._replicas:
                    self._handle_report(now_ms, *event)
                return self._complete_writes(now_ms)
            case Regrouped():
                self._replicas = event.replicas
                self._stream.keep_only(event.replicas)
                return self._complete_writes(now_ms)
            case Persisted() if event.token in self._numbers:
                return self._await_quorum(now_ms, self._numbers.pop(event.token), event)
            case DatabaseSplit() if self._split_write is not None:
                number, self._split_write = self._split_write, None
                return self._await_quorum(now_ms, number, event)
            case Seal():
                self._check_write_timeout(now_ms)
        self._check_quorum(now_ms)
        return self._replicate(now_ms, self._machine.step(now_ms, event))

    def _handle_report(self, now_ms: int, slave: str, report: StreamReport) -> None:
        """Record a secondary's `report`, and let the stream send what that secondary lacks."""
        self._last_report_ms[slave] = now_ms
        if report.is_writing:
            self._secondary_writing_ms = now_ms
        self._stream.handle_report(now_ms, slave, report)

    def _replicate(self, now_ms: int, effects: list[Any]) -> list[Any]:
        """Append the disk writes among the machine's `effects` to the stream. Return `effects` and the stream's
        messages.
        """
        for effect in effects:
            if isinstance(effect, Persist):
                number = self._stream.write(now_ms, effect.batch, sync=effect.sync)
                if effect.sync:
                    self._numbers[effect.token] = number
            elif isinstance(effect, SplitDatabase):
                self._split_write = self._stream.write_split(now_ms, effect.shard_id, effect.born)
        return [*effects, *self._stream.take_messages()]

    def _await_quorum(
        self, now_ms: int, number: int, event: Persisted | DatabaseSplit
    ) -> list[Any]:
        """Queue write `number`, which the local disk has finished. The machine gets `event` once a quorum has it."""
        self._pending.append(_Pending(number, event, now_ms))
        return self._complete_writes(now_ms)

    def _complete_writes(self, now_ms: int) -> list[Any]:
        """Give the machine the completion events of all pending writes that have reached a quorum."""
        effects: list[Any] = list(self._stream.take_messages())
        while self._pending and self._is_safe(self._pending[0].number):
            number, event, _ = self._pending.pop(0)
            copies = 1 + sum(progress.confirmed > number for progress in self.secondaries.values())
            invariant(
                2 * copies > len(self._replicas) and self.secondaries.keys() <= self._replicas,
                "replication rule 4: a synced write is done once a quorum has it",
            )
            effects += self._replicate(now_ms, self._machine.step(now_ms, event))
        return effects

    def _is_safe(self, number: int) -> bool:
        """Return whether a majority has write `number`, given that the leader's disk has it."""
        return 1 + self._stream.count_confirmations(number) > len(self._replicas) // 2

    def _check_write_timeout(self, now_ms: int) -> None:
        """Raise Unavailable if the oldest pending write has timed out (rule 2), unless a secondary is still
        writing."""
        since_ms = self._pending[0].since_ms if self._pending else now_ms
        if now_ms - max(since_ms, self._secondary_writing_ms) >= REPLICA_SILENCE_MS:
            raise Unavailable(_NO_QUORUM)

    def _check_quorum(self, now_ms: int) -> None:
        """Raise Unavailable after `MAJORITY_TIMEOUT_MS` without reports from a majority (rule 2).

        The write timeout alone isn't enough: the unreachable slaves have other shards, so a round may fail before
        this shard writes anything.

        If this process was paused, the first event finds only old reports. So the first call that finds no quorum
        only notes the time, and a later call raises. A leader that has never had a quorum keeps waiting.
        """
        reported_ms = [
            self._last_report_ms[slave]
            for slave in self._replicas
            if slave in self._last_report_ms
        ]
        needed = len(self._replicas) // 2
        lacks_quorum = sum(now_ms - at_ms < REPLICA_ABSENT_MS for at_ms in reported_ms) < needed
        if not lacks_quorum or len(reported_ms) < needed:
            self._no_quorum_since_ms = None
        elif self._no_quorum_since_ms is None:
            self._no_quorum_since_ms = now_ms
        elif now_ms - self._no_quorum_since_ms >= MAJORITY_TIMEOUT_MS - REPLICA_ABSENT_MS:
            raise Unavailable(_NO_QUORUM)


def lead(machine: ShardMachine, reader: Reader, group: ShardGroup) -> Leader:
    """Return a `Leader` of `group` that wraps `machine`. `reader` is that machine's database. Raises Corrupt."""
    stream = StreamId(group.term, machine.incarnation)
    sealed: WriteBatch = {SEALED: reader.get(SEALED)}
    replicas = frozenset(group.replicas)
    return Leader(
        machine, machine.shard_id, stream, read_applied_position(reader), sealed, replicas
    )
