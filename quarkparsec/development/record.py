"""The stored settings and snapshots of a development chain, which are one row of the root chain's database.

A snapshot holds a block number and the txpools' contents. The state comes from the shards' history
(`state/rewinding.py`).
"""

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
    """A point to which the user can revert the chain, as made by `evm_snapshot`."""

    number: int
    """The snapshot's id. Ids count from 1, and are never reused."""
    epoch: Epoch
    clock_ms: int
    """The chain's clock when the snapshot was taken. A revert continues from that time."""
    next_time: int | None = None
    """The time that was chosen for the next block."""
    amendments: int = 0
    """How many amendments the user had made after block `epoch`."""
    waiting: tuple[Submission, ...] = ()
    """The transactions that were in the txpools."""
    next_block: NextBlock = NextBlock()


class Record(Struct, frozen=True):
    """The settings and the snapshots of a development chain."""

    settings: Settings = Settings()
    snapshots: tuple[Snapshot, ...] = ()
    """The snapshots, in the order of their numbers."""
    last_number: int = 0
    """The highest snapshot number that has been given out."""

    def with_snapshot(self, taken: Snapshot) -> Record:
        """Return this record with the snapshot `taken` added. Beyond SNAPSHOTS_MAX, the oldest is dropped."""
        snapshots = (*self.snapshots, taken)[-SNAPSHOTS_MAX:]
        return replace(self, snapshots=snapshots, last_number=taken.number)

    def find(self, number: int) -> Snapshot | None:
        """Return the snapshot with `number`; None if it doesn't exist or was dropped."""
        return next((snapshot for snapshot in self.snapshots if snapshot.number == number), None)

    def at(self, time_ms: int, clock_ms: int, next_time: int | None = None) -> Record:
        """Return this record with the chain's clock set to `time_ms` at the wall time `clock_ms`, and `next_time`."""
        settings = replace(self.settings, ahead_ms=time_ms - clock_ms, next_time=next_time)
        return replace(self, settings=settings)

    def back_at(self, snapshot: Snapshot, clock_ms: int) -> Record:
        """Return this record after a revert to `snapshot`: with its time, and without it and all later snapshots.

        `clock_ms` is the wall clock. The snapshot number 0 stands for a restart, which resets all settings.
        """
        if snapshot.number == 0:
            return Record(last_number=self.last_number)
        kept = tuple([earlier for earlier in self.snapshots if earlier.number < snapshot.number])
        settings = self.at(snapshot.clock_ms, clock_ms, snapshot.next_time).settings
        return replace(
            self, settings=replace(settings, next_block=snapshot.next_block), snapshots=kept
        )

    def up_to(self, epoch: Epoch, amendments: int = 0) -> Record:
        """Return this record without the snapshots taken after block `epoch` and its first `amendments`."""
        last = epoch, amendments
        kept = [taken for taken in self.snapshots if (taken.epoch, taken.amendments) <= last]
        return replace(self, snapshots=tuple(kept))

    def batch(self) -> WriteBatch:
        """Build the batch that stores this record."""
        return {DEVELOPMENT_ROW: msgspec.msgpack.encode(self)}


def read_record(reader: Reader) -> Record:
    """Read the record from the root chain's database; the default record if there is none. Raises Corrupt."""
    row = reader.get(DEVELOPMENT_ROW)
    if row is None:
        return Record()
    with malformed_as(Corrupt, "the record of the development chain is malformed"):
        return msgspec.msgpack.decode(row, type=Record)


def changed(settings: Settings, head: RootBlock, order: Order) -> Settings:
    """Return `settings` with the command `order` applied. Raises Rejected."""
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
            known, account = settings.impersonated, frozenset[bytes]((recipient,))
            if is_allowed and len(known) >= IMPERSONATED_MAX:
                raise Rejected(f"{IMPERSONATED_MAX} accounts are impersonated already")
            return replace(
                settings, impersonated=known | account if is_allowed else known - account
            )
    raise InvariantBroken(f"{type(order).__name__} changes no setting")
