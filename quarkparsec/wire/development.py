"""What the owner of a development chain asks the master. No other chain knows these messages.

The master answers an order when it is done: the blocks are committed, or every shard has gone back. An order that is
answered with Rejected has changed nothing.
"""

from __future__ import annotations

from typing import Annotated

import msgspec
from msgspec import Meta

from quarkparsec.wire.borrowing import RecipientField, ShardKeyField, SlotField, WordField
from quarkparsec.wire.queries import AtShard, BusMessage

HashField = Annotated[bytes, Meta(min_length=32, max_length=32)]
MomentField = Annotated[int, Meta(ge=0)]
"""Seconds since 1970."""


class AccountChange(msgspec.Struct, frozen=True, array_like=True):
    """New values for an account. What is None stays."""

    recipient: RecipientField
    shard_key: ShardKeyField
    """Where the account lives."""
    balance: WordField | None = None
    nonce: Annotated[int, Meta(ge=0)] | None = None
    code: bytes | None = None
    words: tuple[tuple[SlotField, WordField], ...] = ()


# --- orders that make blocks


class ChangeAccount(BusMessage, frozen=True):
    """Change an account in a block of its own: CarriedOut."""

    change: AccountChange


class Mine(BusMessage, frozen=True):
    """Make blocks, the first one with what waits in the pools: CarriedOut."""

    count: int
    interval_s: int
    """Between two of them."""


# --- snapshots


class TakeSnapshot(BusMessage, frozen=True):
    """Remember the last block: CarriedOut with the number of the snapshot."""


class Rewind(BusMessage, frozen=True):
    """Go back to a snapshot, and forget it: CarriedOut with 1, or with 0 if there is no such snapshot."""

    snapshot: int


class Restart(BusMessage, frozen=True):
    """Go back to block 0, the present time and the first settings: CarriedOut."""


# --- settings


class ShiftTime(BusMessage, frozen=True):
    """Let the chain's clock jump ahead: CarriedOut with the total so far, in seconds."""

    seconds: int


class SetNextTime(BusMessage, frozen=True):
    """Choose the time of the next block. The clock goes on from there: CarriedOut."""

    timestamp: MomentField


class SetMining(BusMessage, frozen=True):
    """Choose when blocks are made. What is None stays: CarriedOut."""

    at_once: bool | None = None
    """Whenever a transaction waits."""
    interval_ms: int | None = None
    """Regularly; 0 means never."""


class Impersonate(BusMessage, frozen=True):
    """Let everybody send transactions for an account, or for all of them if it is None; or end that: CarriedOut."""

    recipient: RecipientField | None
    is_allowed: bool


class ReadSettings(BusMessage, frozen=True):
    """Read the settings: Settings."""


class Settings(BusMessage, frozen=True):
    """How a development chain behaves. The root chain stores them."""

    at_once: bool = True
    """Whether a block is made whenever a transaction waits."""
    interval_ms: int = 0
    """How often a block is made, whatever waits; 0 means never."""
    ahead_ms: int = 0
    """The chain's clock minus the one on the wall."""
    next_time: MomentField | None = None
    """The time of the next block, if its owner has chosen it."""
    impersonated: frozenset[bytes] = frozenset()
    """The accounts for which everybody may send transactions."""
    impersonates_all: bool = False

    def next_time_ms(self, clock_ms: int, last_s: int) -> int:
        """The time of a block made now, after one at `last_s`. `clock_ms` is the clock on the wall."""
        wanted_ms = clock_ms + self.ahead_ms if self.next_time is None else 1_000 * self.next_time
        return max(wanted_ms, 1_000 * (last_s + 1))


class CarriedOut(BusMessage, frozen=True):
    """An order is done."""

    value: int = 0


class Drop(AtShard, frozen=True):
    """To a slave: remove a transaction from the pool: Nothing."""

    hash: HashField


Order = (
    ChangeAccount
    | Mine
    | TakeSnapshot
    | Rewind
    | Restart
    | ShiftTime
    | SetNextTime
    | SetMining
    | Impersonate
)
DevelopmentMessage = Order | ReadSettings | Settings | CarriedOut | Drop
