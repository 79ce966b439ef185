"""What the root chain's database remembers of a development chain, besides its blocks: settings and snapshots.

A snapshot is only the number of a block. The history of the shards has the rest (`state/rewinding.py`).
"""

from __future__ import annotations

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from quarkparsec.errors import MALFORMED, Corrupt
from quarkparsec.limits import SNAPSHOTS_MAX
from quarkparsec.root.store import DEVELOPMENT_ROW
from quarkparsec.store import Batch, Reader
from quarkparsec.types import Epoch
from quarkparsec.wire.development import Settings


class Snapshot(Struct, frozen=True, array_like=True):
    """A block to which the owner may go back."""

    number: int
    """Of the snapshot. They are counted from 1, and no number is used again."""
    epoch: Epoch
    clock_ms: int
    """The chain's clock at that moment. It goes on from there."""
    next_time: int | None = None
    """The time that was chosen for the next block."""


class Record(Struct, frozen=True):
    """The whole record."""

    settings: Settings = Settings()
    snapshots: tuple[Snapshot, ...] = ()
    """In the order of their numbers."""
    last_number: int = 0
    """Of the last snapshot."""

    def with_snapshot(self, epoch: Epoch, clock_ms: int) -> Record:
        """With one more snapshot. If there are too many, the oldest is forgotten."""
        number = self.last_number + 1
        taken = Snapshot(number, epoch, clock_ms, self.settings.next_time)
        snapshots = (*self.snapshots, taken)[-SNAPSHOTS_MAX:]
        return replace(self, snapshots=snapshots, last_number=number)

    def find(self, number: int) -> Snapshot | None:
        """The snapshot with this number, unless it was forgotten."""
        return next((each for each in self.snapshots if each.number == number), None)

    def at(self, time_ms: int, clock_ms: int, next_time: int | None = None) -> Record:
        """With this time. `clock_ms` is the clock on the wall."""
        settings = replace(self.settings, ahead_ms=time_ms - clock_ms, next_time=next_time)
        return replace(self, settings=settings)

    def back_at(self, then: Snapshot, clock_ms: int) -> Record:
        """Without a snapshot and all later ones, and with its time. `clock_ms` is the clock on the wall.

        Block 0 counts as a snapshot with the number 0, and as a new beginning.
        """
        if then.number == 0:
            return Record(last_number=self.last_number)
        kept = tuple([each for each in self.snapshots if each.number < then.number])
        return replace(self.at(then.clock_ms, clock_ms, then.next_time), snapshots=kept)

    def batch(self) -> Batch:
        """The row that stores it."""
        return {DEVELOPMENT_ROW: msgspec.msgpack.encode(self)}


def read_record(reader: Reader) -> Record:
    """The record in a database. Raises Corrupt."""
    row = reader.get(DEVELOPMENT_ROW)
    if row is None:
        return Record()
    try:
        return msgspec.msgpack.decode(row, type=Record)
    except MALFORMED as error:
        raise Corrupt(f"the record of the development chain is malformed: {error}") from error
