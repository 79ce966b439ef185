"""The leader's writes in order, and how many of them each secondary has.

Each write has a number, and the last ones are kept. A secondary attaches at the first write after its applied
position. If that one is gone, the replica is *behind*: it catches up by blocks or by a copy, and tries again. At the
leader's own applied position it always attaches, because it can't get further by itself.

Writes are sent as soon as they are made. A secondary that doesn't keep up gets no more than it has room for.
Whatever was lost on the way is sent again when the secondary's report shows that it got nowhere.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import takewhile
from typing import Final, NamedTuple

from msgspec.structs import replace

from quarkparsec.errors import invariant
from quarkparsec.limits import RESEND_MS
from quarkparsec.primitives.store import Reader, WriteBatch
from quarkparsec.shard.blocks import rows
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.state.place import Place
from quarkparsec.state.stored import read_head, read_place
from quarkparsec.state.tables import PLACE_KEY
from quarkparsec.types import Epoch, Hash32, ShardId
from quarkparsec.wire.replication import (
    AppliedPosition,
    Attached,
    Behind,
    FromLeader,
    ReplicaState,
    SplitWrite,
    StreamId,
    StreamReport,
    Write,
    pack_batch,
)

REPLICA_SILENCE_MS: Final = 5_000
"""A secondary that is silent for this long gets no more writes until it reports again."""

KEPT_WRITES_BYTES_MAX: Final = 32 * 2**20
"""A leader keeps its last writes for secondaries that were away for a moment: some seconds at full speed."""

KEPT_WRITES_MAX: Final = 4_096
"""Writes that a leader keeps for its secondaries. An epoch has two."""

KEPT_WRITES_MS: Final = 60_000
"""How long it keeps them. Otherwise every shard of a quiet chain would fill that memory, too."""

UNCONFIRMED_BYTES_MAX: Final = 8 * 2**20
"""A secondary that hasn't confirmed this much gets no more. That bounds the leader's buffer for a slow one."""

WRITE_PART_BYTES: Final = 2**20
"""Larger writes are sent in parts, so that other messages on the connection don't wait for long."""

ZERO_HASH = Hash32(bytes(32))


class ToReplica(NamedTuple):
    """Send a message to the replica on this slave."""

    slave: str
    message: FromLeader


class _Kept(NamedTuple):
    messages: tuple[Write, ...] | tuple[SplitWrite]
    size_bytes: int
    until_ms: int


@dataclass(slots=True)
class Progress:
    """What is known of a secondary."""

    confirmed: int
    """The replica has written everything below this number."""
    sent: int
    """The number of the write to send next."""
    moved_ms: int
    """When it last got further, or was sent something that it had no reason to lack."""
    heard_ms: int


class WriteStream:
    """The writes of one leadership."""

    def __init__(
        self, shard_id: ShardId, stream: StreamId, applied_position: AppliedPosition
    ) -> None:
        self.secondaries: Final[dict[str, Progress]] = {}
        """The attached secondaries, by slave."""
        self._shard_id: Final = shard_id
        self._id: Final = stream
        self._applied_position = applied_position
        self._kept: Final[deque[_Kept]] = deque()
        self._kept_bytes = 0
        self._first = 0
        """The number of the oldest write that is kept."""
        self._applied_positions: Final[dict[AppliedPosition, int]] = {applied_position: 0}
        """The number of the next write at each applied position since then."""
        self._outbox: list[ToReplica] = []

    @property
    def next(self) -> int:
        """The number of the next write."""
        return self._first + len(self._kept)

    @property
    def applied_position(self) -> AppliedPosition:
        """The leader's applied position once all writes are done."""
        return self._applied_position

    def write(self, now_ms: int, batch: WriteBatch, *, sync: bool) -> int:
        """Add a write batch. Returns its number."""
        number = self.next
        self._applied_position = applied_position_after(self._applied_position, batch)
        self._applied_positions.setdefault(self._applied_position, number + 1)
        self._keep(now_ms, tuple(self._parts(number, pack_batch(batch), sync=sync)))
        return number

    def divide(self, now_ms: int, child: ShardId, born: Epoch) -> int:
        """Add the split of the database. Returns its number."""
        number = self.next
        self._keep(now_ms, (SplitWrite(self._shard_id, self._id, number, child, born),))
        return number

    def hear(self, now_ms: int, slave: str, report: StreamReport) -> None:
        """A secondary reports what it has."""
        is_in_stream = report.reached.stream == self._id
        if not (is_in_stream and slave in self.secondaries):
            self._attach(now_ms, slave, report.applied_position)
        if is_in_stream and (progress := self.secondaries.get(slave)) is not None:
            self._hear_of_progress(now_ms, progress, report.reached.number)
            self._push(now_ms, slave, progress)

    def confirmed(self, number: int) -> int:
        """How many secondaries have written this."""
        return sum(progress.confirmed > number for progress in self.secondaries.values())

    def attached(self, now_ms: int) -> tuple[str, ...]:
        """The slaves whose replicas would get the next write."""
        heard = self.secondaries.items()
        return tuple(name for name, it in heard if now_ms - it.heard_ms <= REPLICA_SILENCE_MS)

    def forget(self, slaves: frozenset[str]) -> None:
        """Forget the replicas on all slaves but these."""
        for slave in self.secondaries.keys() - slaves:
            del self.secondaries[slave]

    def take(self) -> list[ToReplica]:
        """The messages to send now."""
        taken, self._outbox = self._outbox, []
        return taken

    # --- secondaries

    def _attach(self, now_ms: int, slave: str, applied_position: AppliedPosition) -> None:
        """A secondary comes from another stream, from a restart, or from a long silence."""
        self.secondaries.pop(slave, None)
        number = self._applied_positions.get(applied_position)
        if (
            number is None and not applied_position.epoch
        ):  # a leader before block 0 has the same state
            number = self._applied_positions.get(replace(applied_position, root_hash=ZERO_HASH))
        if number is not None:
            self._outbox.append(
                ToReplica(slave, Attached(self._shard_id, self._id, number, applied_position))
            )
            self._follow(now_ms, slave, number)
        elif (
            applied_position.epoch <= self._applied_position.epoch
            and applied_position.shard_count <= self._applied_position.shard_count
        ):
            self._outbox.append(
                ToReplica(slave, Behind(self._shard_id, self._id, applied_position))
            )
        # Otherwise the secondary is ahead: a power cut has cost the leader its last writes. It will make them again.

    def _follow(self, now_ms: int, slave: str, number: int) -> None:
        progress = self.secondaries[slave] = Progress(number, number, now_ms, now_ms)
        self._push(now_ms, slave, progress)

    def _hear_of_progress(self, now_ms: int, progress: Progress, number: int) -> None:
        progress.heard_ms = now_ms
        if number > progress.confirmed:
            progress.confirmed, progress.moved_ms = min(number, progress.sent), now_ms
            return
        has_lost_writes = number < progress.confirmed  # unsynced ones, in a power cut
        is_stuck = progress.sent > number and now_ms - progress.moved_ms >= RESEND_MS
        if has_lost_writes or is_stuck:
            progress.confirmed = progress.sent = number

    def _push(self, now_ms: int, slave: str, progress: Progress) -> None:
        """Send what the secondary lacks, as far as it has room."""
        if progress.confirmed < self._first:
            del self.secondaries[slave]  # its next report tells where it stands
            return
        invariant(
            progress.confirmed <= progress.sent <= self.next,
            "a secondary confirms only writes that it was sent",
        )
        on_the_way = sum(
            self._kept[number - self._first].size_bytes
            for number in range(progress.confirmed, progress.sent)
        )
        if progress.sent == progress.confirmed:
            progress.moved_ms = now_ms
        while progress.sent < self.next and on_the_way < UNCONFIRMED_BYTES_MAX:
            kept = self._kept[progress.sent - self._first]
            self._outbox += [ToReplica(slave, message) for message in kept.messages]
            on_the_way += kept.size_bytes
            progress.sent += 1

    # --- writes

    def _keep(self, now_ms: int, messages: tuple[Write, ...] | tuple[SplitWrite]) -> None:
        size_bytes = sum(len(each.packed) for each in messages if isinstance(each, Write))
        self._kept.append(_Kept(messages, size_bytes, now_ms + KEPT_WRITES_MS))
        self._kept_bytes += size_bytes
        while len(self._kept) > 1 and (
            len(self._kept) > KEPT_WRITES_MAX
            or self._kept_bytes > KEPT_WRITES_BYTES_MAX
            or self._kept[0].until_ms < now_ms
        ):
            self._kept_bytes -= self._kept.popleft().size_bytes
            self._first += 1
        positions = self._applied_positions
        for gone in list(takewhile(lambda each: positions[each] < self._first, positions)):
            del positions[gone]
        # Without a commit since, a replica at this position has missed only the records of rounds that are over.
        positions.setdefault(self._applied_position, self._first)
        self.forget(frozenset(self.attached(now_ms)))
        for slave, progress in list(self.secondaries.items()):
            self._push(now_ms, slave, progress)

    def _parts(self, number: int, packed: bytes, *, sync: bool) -> Iterator[Write]:
        for part, start in enumerate(range(0, len(packed), WRITE_PART_BYTES)):
            stop = start + WRITE_PART_BYTES
            is_last = stop >= len(packed)
            yield Write(self._shard_id, self._id, number, part, is_last, packed[start:stop], sync)


# Applied position: how far a replica has come, read from its database or from what is written to it.


def read_applied_position(reader: Reader) -> AppliedPosition:
    """The applied position of a shard's database. Raises Corrupt."""
    epoch, root_hash = BlockStore(reader).last_root() or (Epoch(0), ZERO_HASH)
    return AppliedPosition(epoch, root_hash, read_place(reader).shard_count)


def read_replica(reader: Reader) -> ReplicaState:
    """What the master needs to know when it promotes a replica. Raises Corrupt."""
    blocks = BlockStore(reader)
    last, sealed = blocks.last_header(read_head(reader)), blocks.sealed_record()
    hashes = (last.hash,) if sealed is None else (last.hash, sealed.block.hash)
    applied_position = read_applied_position(reader)
    return ReplicaState(applied_position.epoch, applied_position.shard_count, hashes)


def applied_position_after(
    applied_position: AppliedPosition, batch: WriteBatch
) -> AppliedPosition:
    """The applied position once a write batch is written. Most write batches don't change it; a commit and a split
    do."""
    epoch, root_hash = applied_position.epoch, applied_position.root_hash
    for key, value in batch.items():
        if value is not None and key.startswith(rows.ROOT) and len(key) == rows.ROOT_KEY_BYTES:
            applied = rows.epoch_of(key, rows.ROOT)
            if applied >= epoch:
                epoch, root_hash = applied, value
    place = batch.get(PLACE_KEY)
    shard_count = (
        applied_position.shard_count if place is None else Place.decode(place).shard_count
    )
    return AppliedPosition(epoch, root_hash, shard_count)
