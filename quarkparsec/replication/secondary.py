"""Quorum replication, a secondary's side: applies the leader's write stream: step(now, event) → effects.

It applies the leader's writes in their order. So its database is always one that the leader's has been, and it can
lead at any time. It reports what it has after each write and twice a second. The leader answers with whatever comes
next.

A secondary attaches in one way, also after a restart: at its applied position. It ignores the streams of earlier
terms, because their leaders may not know yet that another replica was promoted.

There is one exception to applying every write. A sealed record that isn't applied yet may be a committed block, so
only a record of a later round replaces it. An earlier one comes from a leader that has lost data, in a delayed
message, or again after attaching. Its round is over, so the master never commits it.
"""

from typing import Any, Final, NamedTuple

from quarkparsec.errors import invariant
from quarkparsec.primitives.effects import Effects, Persisted, Tick
from quarkparsec.primitives.store import Reader, WriteBatch
from quarkparsec.replication.stream import applied_position_after, read_applied_position
from quarkparsec.shard.blocks.rows import FOLLOWED, SEALED
from quarkparsec.shard.blocks.sealed_record import round_of
from quarkparsec.shard.events import DatabaseSplit, SplitDatabase
from quarkparsec.state.tables import OLDEST_KEY
from quarkparsec.types import Epoch, ShardId
from quarkparsec.wire.epoch import Round
from quarkparsec.wire.replication import (
    AppliedPosition,
    Attached,
    Behind,
    FromLeader,
    Reached,
    SplitWrite,
    StreamReport,
    Write,
    unpack_batch,
)

FOLLOW_REPORT_MS: Final = 500
"""How often a secondary reports to its leader, besides after each write. So the leader notices lost messages."""

FIRST_REPORT_MS: Final = 25
"""A new leader opens at about the same time, and may miss the first report. So the next comes after this time, which
doubles until the replica is attached."""


class FellBehind(NamedTuple):
    """Effect: the leader no longer has the writes that this replica lacks, so the replica must catch up by state
    sync.
    """

    shard_id: ShardId


class Secondary:
    """The state machine of one secondary."""

    def __init__(self, shard_id: ShardId, reader: Reader, term: int) -> None:
        """`term`: the term of the present leader. Raises Corrupt."""
        self._shard_id: Final = shard_id
        self._term: Final = term
        self._reader: Final = reader
        self._applied_position = read_applied_position(reader)
        """The applied position after all writes that were issued to the disk. It is never behind `applied`."""
        self.applied = self._applied_position
        """The applied position after the writes that the disk has finished."""
        self._sealed = _round_in(reader.get(SEALED))
        """The round of the sealed record after all writes that were issued to the disk."""
        self._written = Reached(None, 0)
        """The stream, and the number of its first write that the disk hasn't finished. The leader is told this."""
        self._next = 0
        """The number of the next write to accept. Invariant: `_written.number <= _next`; the writes between are in
        progress.
        """
        self._writing: Final[dict[int, tuple[int, AppliedPosition]]] = {}
        """The writes that aren't finished, by token: their numbers, and the applied position after each."""
        self._parts: Final[list[bytes]] = []
        """The parts of write `_next` that have arrived so far."""
        self._split_write: int | None = None
        """The number of a split that isn't finished. Writes that come after it wait for it on the disk."""
        self._started_ms = 0
        self._effects: Final = Effects[SplitDatabase | FellBehind]()

    @property
    def is_attached(self) -> bool:
        """Whether a leader has attached this replica to its write stream."""
        return self._written.stream is not None

    def start(self, now_ms: int) -> list[Any]:
        """Send the first report, and start the timer."""
        self._started_ms = now_ms
        return self.step(now_ms, Tick())

    def step(self, now_ms: int, event: FromLeader | Persisted | DatabaseSplit | Tick) -> list[Any]:
        """Handle one event."""
        match event:
            case Tick():
                self._report()
                soon_ms = min(FOLLOW_REPORT_MS, FIRST_REPORT_MS + now_ms - self._started_ms)
                self._effects.wake_at(now_ms + (FOLLOW_REPORT_MS if self.is_attached else soon_ms))
            case Persisted():
                invariant(
                    event.token == next(iter(self._writing)),
                    "a secondary applies writes in their order",
                )
                number, self.applied = self._writing.pop(event.token)
                self._finish(number)
            case DatabaseSplit() if self._split_write is not None:
                number, self._split_write = self._split_write, None
                self._finish(number)
            case Attached() | Behind():
                self._handle_attach_result(event)
            case Write() | SplitWrite():
                if event.stream == self._written.stream and event.number == self._next:
                    self._receive_write(event)
        return self._effects.take()

    def _report(self) -> None:
        """Tell the leader how far this replica has written its stream, and whether a write is in progress."""
        is_writing = bool(self._writing) or self._split_write is not None
        self._effects.send(
            StreamReport(self._shard_id, self._written, self._applied_position, is_writing)
        )

    def _finish(self, number: int) -> None:
        self._written = Reached(self._written.stream, number + 1)
        self._report()

    def _handle_attach_result(self, event: Attached | Behind) -> None:
        """Handle the leader's answer to a report: attach to its stream, or announce that this replica is behind.

        The answer is ignored if it is from an earlier term, is for another applied position, or a write is in
        progress.
        """
        is_current = (
            event.stream.term >= self._term and event.applied_position == self._applied_position
        )
        if not is_current or self._writing or self._split_write is not None:
            return
        if isinstance(event, Behind):
            self._effects.announce(FellBehind(self._shard_id))
        elif event.stream != self._written.stream or event.number > self._next:
            self._written, self._next = Reached(event.stream, event.number), event.number
            self._parts.clear()

    def _receive_write(self, event: Write | SplitWrite) -> None:
        """Apply the next write of the stream, once all its parts have arrived."""
        if isinstance(event, SplitWrite):
            self._split_write, self._next = self._next, self._next + 1
            self._effects.announce(SplitDatabase(event.child, event.born))
            return
        if event.part != len(self._parts):
            self._parts.clear()  # one was lost, and the leader will send all of them again
            return
        self._parts.append(event.packed)
        if event.is_last:
            batch = unpack_batch(b"".join(self._parts))
            self._parts.clear()
            self._write(batch, sync=event.sync)

    def _write(self, batch: WriteBatch, *, sync: bool) -> None:
        """Send the leader's `batch` to the disk as the next write of the stream.

        The batch is amended so that it neither replaces a later sealed block that may be committed, nor claims states
        that this replica has pruned.
        """
        number, self._next = self._next, self._next + 1
        self._applied_position = applied_position_after(self._applied_position, batch)
        if SEALED in batch:
            offered = _round_in(batch[SEALED])
            if self._must_keep_record(offered):
                del batch[SEALED]
            else:
                self._sealed = offered
        # A leader that has replayed blocks didn't know what was finalized, and may have kept more states.
        if (oldest := batch.get(OLDEST_KEY)) is not None:
            batch[OLDEST_KEY] = max(oldest, self._reader.get(OLDEST_KEY) or b"")
        batch[FOLLOWED] = None  # after a rollback, an earlier release would continue there
        self._writing[self._effects.persist(batch, sync=sync)] = number, self._applied_position

    def _must_keep_record(self, offered: Round) -> bool:
        """Return whether the stored sealed block must survive a write with a record of the round `offered`.

        It must if it is of a later round and isn't applied yet, because the master may have committed it.
        """
        return self._sealed.epoch > self._applied_position.epoch and offered < self._sealed


def _round_in(record: bytes | None) -> Round:
    """Return the round of a sealed `record`. For None, return a round that is earlier than any other."""
    return Round(Epoch(0), 0, 0) if record is None else round_of(record)
