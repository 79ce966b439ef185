"""The write stream: a leader's log of recent writes, and each secondary's progress in it.

Each write has a number, and the last ones are kept. A secondary attaches at the first write after its applied
position. If that one is gone, the replica is *behind*: it catches up by blocks or by a copy, and tries again. At the
leader's own applied position it always attaches, because it can't get further by itself.

Writes are sent as soon as they are made. A secondary that doesn't keep up is limited by a window of unconfirmed
bytes. Whatever was lost on the way is sent again when the secondary's report shows no progress.
"""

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
"""The size of the writes that a leader keeps for briefly disconnected secondaries: some seconds at full speed."""

KEPT_WRITES_MAX: Final = 4_096
"""Writes that a leader keeps for its secondaries. An epoch has two."""

KEPT_WRITES_MS: Final = 60_000
"""How long a leader keeps a write. Without this limit, every shard of a quiet chain would fill its buffer, too."""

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
    """A write that is kept for retransmission until `until_ms`."""

    messages: tuple[Write, ...] | tuple[SplitWrite]
    size_bytes: int
    until_ms: int


@dataclass(slots=True)
class Progress:
    """The leader's record of one secondary, like `Progress` in etcd's Raft.

    Invariant: `confirmed <= sent <= WriteStream.next`. The writes in `range(confirmed, sent)` are in flight.
    """

    confirmed: int
    """The secondary has written all writes below this number: etcd's `Match` + 1. It falls if unsynced writes are
    lost.
    """
    sent: int
    """The number of the next write to send: etcd's `Next`. A retransmission resets it to `confirmed`."""
    advanced_ms: int
    """When `confirmed` last rose, or nothing was in flight. The retransmission timeout counts from then."""
    reported_ms: int
    """When the secondary last reported."""


class WriteStream:
    """The numbered writes of one leader, from when it opens the shard until it stops."""

    def __init__(
        self, shard_id: ShardId, stream: StreamId, applied_position: AppliedPosition
    ) -> None:
        self.secondaries: Final[dict[str, Progress]] = {}
        """The attached secondaries, by slave."""
        self._shard_id: Final = shard_id
        self._id: Final = stream
        self._applied_position = applied_position
        self._kept: Final[deque[_Kept]] = deque()
        """The latest writes. `_kept[i]` has the number `_first + i`."""
        self._kept_bytes = 0
        self._first = 0
        """The number of the oldest write that is kept."""
        self._applied_positions: Final[dict[AppliedPosition, int]] = {applied_position: 0}
        """For each applied position that the kept writes reach: the number at which a secondary in that position
        continues.
        """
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

    def write_split(self, now_ms: int, child: ShardId, born: Epoch) -> int:
        """Add the split of the database that creates shard `child`. Returns its number."""
        number = self.next
        self._keep(now_ms, (SplitWrite(self._shard_id, self._id, number, child, born),))
        return number

    def handle_report(self, now_ms: int, slave: str, report: StreamReport) -> None:
        """Handle the `report` of the secondary on `slave`: attach it if necessary, and send it what it lacks."""
        is_in_stream = report.reached.stream == self._id
        if not (is_in_stream and slave in self.secondaries):
            self._attach(now_ms, slave, report.applied_position)
        if is_in_stream and (progress := self.secondaries.get(slave)) is not None:
            self._update_progress(now_ms, progress, report.reached.number)
            self._push(now_ms, slave, progress)

    def count_confirmations(self, number: int) -> int:
        """Return how many secondaries have confirmed write `number`."""
        return sum(progress.confirmed > number for progress in self.secondaries.values())

    def attached(self, now_ms: int) -> tuple[str, ...]:
        """Return the slaves whose secondaries have reported recently, and so would get the next write."""
        secondaries = self.secondaries.items()
        return tuple(
            name
            for name, progress in secondaries
            if now_ms - progress.reported_ms <= REPLICA_SILENCE_MS
        )

    def keep_only(self, slaves: frozenset[str]) -> None:
        """Detach all secondaries except those on `slaves`."""
        for slave in self.secondaries.keys() - slaves:
            del self.secondaries[slave]

    def take_messages(self) -> list[ToReplica]:
        """Return the messages to send, and empty the outbox."""
        taken, self._outbox = self._outbox, []
        return taken

    # --- secondaries

    def _attach(self, now_ms: int, slave: str, applied_position: AppliedPosition) -> None:
        """Attach a secondary at `applied_position`, or tell it that it is behind.

        That is needed when it comes from another stream, has restarted, or has been silent for long.
        """
        self.secondaries.pop(slave, None)
        number = self._applied_positions.get(applied_position)
        # A leader before block 0 has the same state.
        if number is None and not applied_position.epoch:
            number = self._applied_positions.get(replace(applied_position, root_hash=ZERO_HASH))
        if number is not None:
            self._outbox.append(
                ToReplica(slave, Attached(self._shard_id, self._id, number, applied_position))
            )
            self._track(now_ms, slave, number)
        elif (
            applied_position.epoch <= self._applied_position.epoch
            and applied_position.shard_count <= self._applied_position.shard_count
        ):
            self._outbox.append(
                ToReplica(slave, Behind(self._shard_id, self._id, applied_position))
            )
        # Otherwise the secondary is ahead: a power cut has cost the leader its last writes. It will make them again.

    def _track(self, now_ms: int, slave: str, number: int) -> None:
        progress = self.secondaries[slave] = Progress(number, number, now_ms, now_ms)
        self._push(now_ms, slave, progress)

    def _update_progress(self, now_ms: int, progress: Progress, number: int) -> None:
        """Record that a secondary has all writes below `number`. Rewind `sent` if writes have been lost."""
        progress.reported_ms = now_ms
        if number > progress.confirmed:
            progress.confirmed, progress.advanced_ms = min(number, progress.sent), now_ms
            return
        has_lost_writes = number < progress.confirmed  # unsynced ones, in a power cut
        is_stuck = progress.sent > number and now_ms - progress.advanced_ms >= RESEND_MS
        if has_lost_writes or is_stuck:
            progress.confirmed = progress.sent = number

    def _push(self, now_ms: int, slave: str, progress: Progress) -> None:
        """Send the secondary the writes that it lacks, up to `UNCONFIRMED_BYTES_MAX` in flight."""
        if progress.confirmed < self._first:
            del self.secondaries[slave]  # its next report tells where it stands
            return
        invariant(
            progress.confirmed <= progress.sent <= self.next,
            "a secondary confirms only writes that it was sent",
        )
        in_flight_bytes = sum(
            self._kept[number - self._first].size_bytes
            for number in range(progress.confirmed, progress.sent)
        )
        if progress.sent == progress.confirmed:
            progress.advanced_ms = now_ms
        while progress.sent < self.next and in_flight_bytes < UNCONFIRMED_BYTES_MAX:
            kept = self._kept[progress.sent - self._first]
            self._outbox += [ToReplica(slave, message) for message in kept.messages]
            in_flight_bytes += kept.size_bytes
            progress.sent += 1

    # --- writes

    def _keep(self, now_ms: int, messages: tuple[Write, ...] | tuple[SplitWrite]) -> None:
        """Append a write, evict old ones, and send it to the secondaries."""
        size_bytes = sum(len(message.packed) for message in messages if isinstance(message, Write))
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
        for gone in list(takewhile(lambda position: positions[position] < self._first, positions)):
            del positions[gone]
        # A replica at the leader's own position can always attach: it has missed no commit, only the sealed
        # records of rounds that are over.
        positions.setdefault(self._applied_position, self._first)
        self.keep_only(frozenset(self.attached(now_ms)))
        for slave, progress in list(self.secondaries.items()):
            self._push(now_ms, slave, progress)

    def _parts(self, number: int, packed: bytes, *, sync: bool) -> Iterator[Write]:
        for part, start in enumerate(range(0, len(packed), WRITE_PART_BYTES)):
            stop = start + WRITE_PART_BYTES
            is_last = stop >= len(packed)
            yield Write(self._shard_id, self._id, number, part, is_last, packed[start:stop], sync)


# --- applied positions: the last root block that a replica has applied, and its shard count


def read_applied_position(reader: Reader) -> AppliedPosition:
    """Return the applied position of the shard's database in `reader`. Raises Corrupt."""
    epoch, root_hash = BlockStore(reader).last_root() or (Epoch(0), ZERO_HASH)
    return AppliedPosition(epoch, root_hash, read_place(reader).shard_count)


def read_replica(reader: Reader) -> ReplicaState:
    """Return the state by which the master chooses a replica to promote. Raises Corrupt."""
    blocks = BlockStore(reader)
    last, sealed = blocks.last_header(read_head(reader)), blocks.sealed_record()
    hashes = (last.hash,) if sealed is None else (last.hash, sealed.block.hash)
    applied_position = read_applied_position(reader)
    return ReplicaState(applied_position.epoch, applied_position.shard_count, hashes)


def applied_position_after(
    applied_position: AppliedPosition, batch: WriteBatch
) -> AppliedPosition:
    """Return `applied_position` after `batch` is written. Only a commit or a split changes it."""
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
