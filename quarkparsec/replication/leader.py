"""Runs a shard's machine, and copies its writes to the secondaries: step(now, event) → effects.

To the machine, the replicas are one disk. It asks for a write, and a synced write counts as done once a majority of
the replicas has it, this one included. So what the machine promises survives the loss of any minority: a sealed block
is on a majority of the disks before the master hears of it, and a split goes on once a majority has divided.

1. The first write of a stream includes the sealed record that this disk has. Only once a majority has it, the shard
   joins. Otherwise the master could commit a block that is on this disk only.
2. If a majority can't be reached for long, the leader stops. The master then promotes another replica. The leader may
   be the one that is cut off. A leader that has never reached a majority waits: stopping again wouldn't help.
3. Unsynced writes don't wait. They are applied blocks, which a replica can make again from its sealed record.
4. A synced write is done once a quorum has it: a majority of the replicas that the topology names now.
"""

from __future__ import annotations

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
"""A secondary that has missed three reports may be cut off."""

MAJORITY_TIMEOUT_MS: Final = 2_000
"""A leader that hasn't heard from a majority for this long stops, and another replica can lead."""

_ALONE: Final = "it can't reach a majority of its replicas"


class ReplicaSaid(NamedTuple):
    """A secondary has reported what it has."""

    slave: str
    report: StreamReport


class Regrouped(NamedTuple):
    """The topology names these replicas now, by slave."""

    replicas: frozenset[str]


class _Pending(NamedTuple):
    """A write that is done here, or will be, and isn't on a majority yet."""

    number: int
    event: Persisted | DatabaseSplit
    """What the machine waits for."""
    since_ms: int


class Leader:
    """The replica that leads."""

    def __init__(
        self,
        machine: Machine,
        shard_id: ShardId,
        stream: StreamId,
        applied_position: AppliedPosition,
        sealed: WriteBatch,
        replicas: frozenset[str],
    ) -> None:
        """`sealed` has the row of the sealed record on this disk, or its deletion. `replicas` includes this one."""
        self._machine: Final = machine
        self._stream: Final = WriteStream(shard_id, stream, applied_position)
        self._sealed: Final = sealed
        self._replicas = replicas
        self._numbers: Final[dict[int, int]] = {}
        """The numbers of synced writes that this disk hasn't finished, by token."""
        self._split_write: int | None = None
        """The number of a split that this disk hasn't finished."""
        self._waiting: Final[list[_Pending]] = []
        self._heard_ms: Final[dict[str, int]] = {}
        """When each secondary last reported."""
        self._heard_of_write_ms = 0
        """When a secondary last reported that it is writing."""
        self._alone_since_ms: int | None = None
        """Since when a majority has been silent, if it hasn't always been."""

    @property
    def applied_position(self) -> AppliedPosition:
        """What this replica has applied, once all its writes are done."""
        return self._stream.applied_position

    @property
    def secondaries(self) -> dict[str, Progress]:
        """The attached secondaries, by slave."""
        return self._stream.secondaries

    @property
    def next(self) -> int:
        """The number of the next write."""
        return self._stream.next

    def attached(self, now_ms: int) -> tuple[str, ...]:
        """The slaves whose replicas count for the next quorum."""
        return self._stream.attached(now_ms)

    def start(self, now_ms: int) -> list[Any]:
        """Start the machine. Its first write waits until a majority is attached (rule 1)."""
        first, *others = self._machine.start(now_ms)
        invariant(
            isinstance(first, Persist) and first.sync,
            "replication rule 1: a shard begins with a write that waits for a quorum",
        )
        return self._follow(now_ms, [first._replace(batch=self._sealed | first.batch), *others])

    def step(self, now_ms: int, event: Any) -> list[Any]:
        """Handle an event of the machine, of a secondary, or of the topology. Raises Unavailable (rule 2)."""
        match event:
            case ReplicaSaid():
                if event.slave in self._replicas:
                    self._hear(now_ms, *event)
                return self._go_on(now_ms)
            case Regrouped():
                self._replicas = event.replicas
                self._stream.forget(event.replicas)
                return self._go_on(now_ms)
            case Persisted() if event.token in self._numbers:
                return self._await(now_ms, self._numbers.pop(event.token), event)
            case DatabaseSplit() if self._split_write is not None:
                number, self._split_write = self._split_write, None
                return self._await(now_ms, number, event)
            case Seal():
                self._check_writes(now_ms)
        self._check_company(now_ms)
        return self._follow(now_ms, self._machine.step(now_ms, event))

    def _hear(self, now_ms: int, slave: str, report: StreamReport) -> None:
        self._heard_ms[slave] = now_ms
        if report.is_writing:
            self._heard_of_write_ms = now_ms
        self._stream.hear(now_ms, slave, report)

    def _follow(self, now_ms: int, effects: list[Any]) -> list[Any]:
        """Copy what the machine does to its disk."""
        for effect in effects:
            if isinstance(effect, Persist):
                number = self._stream.write(now_ms, effect.batch, sync=effect.sync)
                if effect.sync:
                    self._numbers[effect.token] = number
            elif isinstance(effect, SplitDatabase):
                self._split_write = self._stream.divide(now_ms, effect.shard_id, effect.born)
        return [*effects, *self._stream.take()]

    def _await(self, now_ms: int, number: int, event: Persisted | DatabaseSplit) -> list[Any]:
        """Note that this disk has a write, and tell the machine once a majority has it."""
        self._waiting.append(_Pending(number, event, now_ms))
        return self._go_on(now_ms)

    def _go_on(self, now_ms: int) -> list[Any]:
        effects: list[Any] = list(self._stream.take())
        while self._waiting and self._is_safe(self._waiting[0].number):
            number, event, _ = self._waiting.pop(0)
            copies = 1 + sum(each.confirmed > number for each in self.secondaries.values())
            invariant(
                2 * copies > len(self._replicas) and self.secondaries.keys() <= self._replicas,
                "replication rule 4: a synced write is done once a quorum has it",
            )
            effects += self._follow(now_ms, self._machine.step(now_ms, event))
        return effects

    def _is_safe(self, number: int) -> bool:
        return 1 + self._stream.confirmed(number) > len(self._replicas) // 2

    def _check_writes(self, now_ms: int) -> None:
        """Give up if a write reaches no majority (rule 2), unless the secondaries only have slow disks."""
        since_ms = self._waiting[0].since_ms if self._waiting else now_ms
        if now_ms - max(since_ms, self._heard_of_write_ms) >= REPLICA_SILENCE_MS:
            raise Unavailable(_ALONE)

    def _check_company(self, now_ms: int) -> None:
        """Give up if too few secondaries report. Without them, a round may fail before any write: their slaves
        have other shards (rule 2).

        If this process was paused, the first event finds only old reports. So a later one confirms the silence.
        """
        heard = [self._heard_ms[slave] for slave in self._replicas if slave in self._heard_ms]
        others = len(self._replicas) // 2
        is_alone = sum(now_ms - at_ms < REPLICA_ABSENT_MS for at_ms in heard) < others
        if not is_alone or len(heard) < others:
            self._alone_since_ms = None
        elif self._alone_since_ms is None:
            self._alone_since_ms = now_ms
        elif now_ms - self._alone_since_ms >= MAJORITY_TIMEOUT_MS - REPLICA_ABSENT_MS:
            raise Unavailable(_ALONE)


def lead(machine: ShardMachine, reader: Reader, group: ShardGroup) -> Leader:
    """The leader of a group, with the database that `machine` was opened on. Raises Corrupt."""
    stream = StreamId(group.term, machine.incarnation)
    sealed: WriteBatch = {SEALED: reader.get(SEALED)}
    replicas = frozenset(group.replicas)
    return Leader(
        machine, machine.shard_id, stream, read_applied_position(reader), sealed, replicas
    )
