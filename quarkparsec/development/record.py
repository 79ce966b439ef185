"""What the root chain's database remembers of a development chain, besides its blocks: settings and snapshots.

A snapshot names a block, and has what waited then. The history of the shards has the rest (`state/rewinding.py`).
"""

from __future__ import annotations

import msgspec
from msgspec import Struct
from msgspec.structs import asdict, replace

from quarkparsec.chain.block import RootBlock
from quarkparsec.errors import Corrupt, InvariantBroken, Rejected, malformed_as
from quarkparsec.limits import IMPERSONATED_MAX, SNAPSHOTS_MAX
from quarkparsec.primitives.store import Reader, WriteBatch
from quarkparsec.root.store import DEVELOPMENT_ROW
from quarkparsec.types import Epoch
from quarkparsec.wire.development import (
    Impersonate,
    NextBlock,
    Order,
    SetGasPriceMin,
    SetLogging,
    SetMining,
    SetNextBlock,
    SetNextTime,
    Settings,
)
from quarkparsec.wire.queries import Submission


class Snapshot(Struct, frozen=True, array_like=True):
    """A block to which the user may go back."""

    number: int
    """The snapshot's number. They are counted from 1, and no number is used again."""
    epoch: Epoch
    clock_ms: int
    """The chain's clock at that moment. It goes on from there."""
    next_time: int | None = None
    """The time that was chosen for the next block."""
    amendments: int = 0
    """How many the user had made after that block."""
    waiting: tuple[Submission, ...] = ()
    next_block: NextBlock = NextBlock()


class Record(Struct, frozen=True):
    """The whole record."""

    settings: Settings = Settings()
    snapshots: tuple[Snapshot, ...] = ()
    """The snapshots, in the order of their numbers."""
    last_number: int = 0
    """The number of the last snapshot."""

    def with_snapshot(self, taken: Snapshot) -> Record:
        """The record with one more snapshot. If there are too many, the oldest is forgotten."""
        snapshots = (*self.snapshots, taken)[-SNAPSHOTS_MAX:]
        return replace(self, snapshots=snapshots, last_number=taken.number)

    def find(self, number: int) -> Snapshot | None:
        """The snapshot with this number, unless it was forgotten."""
        return next((each for each in self.snapshots if each.number == number), None)

    def at(self, time_ms: int, clock_ms: int, next_time: int | None = None) -> Record:
        """The record with another time. `clock_ms` is the clock on the wall."""
        settings = replace(self.settings, ahead_ms=time_ms - clock_ms, next_time=next_time)
        return replace(self, settings=settings)

    def back_at(self, then: Snapshot, clock_ms: int) -> Record:
        """The record without a snapshot and all later ones, and with its time. `clock_ms` is the clock on the wall.

        Block 0 counts as a snapshot with the number 0, and as a new beginning.
        """
        if then.number == 0:
            return Record(last_number=self.last_number)
        kept = tuple([each for each in self.snapshots if each.number < then.number])
        settings = self.at(then.clock_ms, clock_ms, then.next_time).settings
        return replace(
            self, settings=replace(settings, next_block=then.next_block), snapshots=kept
        )

    def up_to(self, epoch: Epoch, amendments: int = 0) -> Record:
        """The record without the snapshots that need more than this block, and so many amendments after it."""
        last = epoch, amendments
        kept = [each for each in self.snapshots if (each.epoch, each.amendments) <= last]
        return replace(self, snapshots=tuple(kept))

    def batch(self) -> WriteBatch:
        """The row that stores it."""
        return {DEVELOPMENT_ROW: msgspec.msgpack.encode(self)}


def read_record(reader: Reader) -> Record:
    """The record in a database. Raises Corrupt."""
    row = reader.get(DEVELOPMENT_ROW)
    if row is None:
        return Record()
    with malformed_as(Corrupt, "the record of the development chain is malformed"):
        return msgspec.msgpack.decode(row, type=Record)


def changed(settings: Settings, head: RootBlock, order: Order) -> Settings:
    """The settings after an order. Raises Rejected."""
    match order:
        case SetNextTime():
            last = head.header.timestamp
            if order.timestamp <= last:
                raise Rejected(
                    f"Timestamp {order.timestamp} is lower than or equal to "
                    f"previous block's timestamp {last}"
                )
            return replace(settings, next_time=order.timestamp)
        case SetMining():
            at_once = settings.at_once if order.at_once is None else order.at_once
            interval = settings.interval_ms if order.interval_ms is None else order.interval_ms
            return replace(settings, at_once=at_once, interval_ms=interval)
        case SetNextBlock():
            chosen = {
                name: value for name, value in asdict(order.chosen).items() if value is not None
            }
            return replace(settings, next_block=replace(settings.next_block, **chosen))
        case SetGasPriceMin():
            return replace(settings, gas_price_min=order.price)
        case SetLogging():
            return replace(settings, is_logging=order.is_on)
        case Impersonate(recipient, is_allowed):
            if recipient is None:
                return replace(settings, impersonates_all=is_allowed)
            known, one = settings.impersonated, frozenset[bytes]((recipient,))
            if is_allowed and len(known) >= IMPERSONATED_MAX:
                raise Rejected(f"{IMPERSONATED_MAX} accounts are impersonated already")
            return replace(settings, impersonated=known | one if is_allowed else known - one)
    raise InvariantBroken(f"{type(order).__name__} changes no setting")
