"""What the user of a development chain asks for. No other chain knows these messages.

An order is answered when it is done. One that is answered with Rejected has changed nothing.
"""

from typing import Annotated, Final

import msgspec
from msgspec import Meta

from quarkparsec.errors import Rejected, WouldFail
from quarkparsec.wire.borrowing import RecipientField, ShardKeyField, SlotField, WordField
from quarkparsec.wire.queries import AtShard, BusMessage, Submission

HashField = Annotated[bytes, Meta(min_length=32, max_length=32)]
MomentField = Annotated[int, Meta(ge=0)]
"""Seconds since 1970."""

WOULD_FAIL: Final = "the transaction would fail"
"""The verdict after `RequireSuccess`."""


def refusal_of(verdict: str) -> Rejected:
    """Return the error for a verdict in `Admitted`."""
    return WouldFail(verdict) if verdict == WOULD_FAIL else Rejected(verdict)


class AccountChange(msgspec.Struct, frozen=True, array_like=True):
    """New values for an account. What is None stays."""

    recipient: RecipientField
    shard_key: ShardKeyField
    """Where the account lives."""
    balance: WordField | None = None
    nonce: Annotated[int, Meta(ge=0)] | None = None
    code: bytes | None = None
    words: tuple[tuple[SlotField, WordField], ...] = ()


class NextBlock(msgspec.Struct, frozen=True, omit_defaults=True):
    """What the user has chosen for the next block. The coinbase and the gas limit stay for later ones."""

    base_fee: WordField | None = None
    seed: HashField | None = None
    coinbase: RecipientField | None = None
    gas_limit: Annotated[int, Meta(ge=0)] | None = None


# --- accounts and blocks


class ChangeAccount(BusMessage, frozen=True):
    """Change an account: CarriedOut."""

    change: AccountChange


class LoadState(BusMessage, frozen=True):
    """Change accounts wherever they live, and go on to a block and its time unless the chain is further:
    CarriedOut."""

    changes: list[AccountChange]
    number: Annotated[int, Meta(ge=0)]
    timestamp: MomentField


class DumpState(BusMessage, frozen=True):
    """Read the latest state in anvil's format: Encoded."""


class ReadPending(BusMessage, frozen=True):
    """Read the block that would be mined now: Encoded, or Nothing if it has no transactions."""


class ReadFailure(BusMessage, frozen=True):
    """Read why a transaction of a recent block has failed: CallResponse, or Nothing if it hasn't."""

    hash: HashField


class RequireSuccess(BusMessage, frozen=True):
    """If this transaction comes next, and would fail in the block that automine makes, refuse it: CarriedOut."""

    hash: HashField


class Drain(BusMessage, frozen=True):
    """Make blocks as long as a transaction that waits can run: CarriedOut."""


class Mine(BusMessage, frozen=True):
    """Make blocks, the first one with what waits in the pools: CarriedOut."""

    count: int
    interval_s: int
    """The seconds between two of the blocks."""


# --- ways back


class TakeSnapshot(BusMessage, frozen=True):
    """Remember the last block: CarriedOut with the number of the snapshot."""


class Rewind(BusMessage, frozen=True):
    """Go back to a snapshot, and forget it: CarriedOut with 1, or with 0 if there is no such snapshot."""

    snapshot: int


class Restart(BusMessage, frozen=True):
    """Go back to block 0, the present time and the first settings: CarriedOut."""


class NewTransaction(msgspec.Struct, frozen=True, array_like=True):
    """A transaction of a reorg."""

    index: Annotated[int, Meta(ge=0)]
    """Which of the new blocks gets it, counted from 0."""
    submission: Submission


class Reorg(BusMessage, frozen=True):
    """Drop the last blocks, and report their logs as removed: CarriedOut."""

    depth: Annotated[int, Meta(ge=0)]
    keeps_height: bool
    """Whether as many new blocks take their place."""
    transactions: tuple[NewTransaction, ...] = ()


# --- settings


class ShiftTime(BusMessage, frozen=True):
    """Let the chain's clock jump ahead: CarriedOut with the total so far, in seconds."""

    seconds: int


class SetTime(BusMessage, frozen=True):
    """Set the chain's clock: CarriedOut with the seconds by which it has jumped ahead, or with 0."""

    time_ms: Annotated[int, Meta(ge=0)]


class SetLogging(BusMessage, frozen=True):
    """Choose whether the launcher prints a line for each block: CarriedOut."""

    is_on: bool


class SetNextTime(BusMessage, frozen=True):
    """Choose the time of the next block. The clock goes on from there: CarriedOut."""

    timestamp: MomentField


class SetNextBlock(BusMessage, frozen=True):
    """Choose some values of the next block. What is None stays: CarriedOut."""

    chosen: NextBlock


class SetGasPriceMin(BusMessage, frozen=True):
    """Mine no transactions that pay less for their gas: CarriedOut."""

    price: WordField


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
    """The time of the next block, if its user has chosen it."""
    impersonated: frozenset[bytes] = frozenset()
    """The accounts for which everybody may send transactions."""
    impersonates_all: bool = False
    next_block: NextBlock = NextBlock()
    gas_price_min: WordField = b""
    is_logging: bool = True
    """Whether the launcher prints a line for each block."""

    @property
    def shares_seconds(self) -> bool:
        """Whether a block may have its parent's timestamp, because several are mined in each second."""
        return 0 < self.interval_ms < 1_000

    def next_time_ms(self, clock_ms: int, last_s: int) -> int:
        """Return the time of a block made now, after one at `last_s`. `clock_ms` is the clock on the wall."""
        wanted_ms = clock_ms + self.ahead_ms if self.next_time is None else 1_000 * self.next_time
        return max(wanted_ms, 1_000 * (last_s if self.shares_seconds else last_s + 1))


class CarriedOut(BusMessage, frozen=True):
    """An order is done."""

    value: int = 0


class Drop(AtShard, frozen=True):
    """To a slave: remove a transaction from the pool: Nothing."""

    hash: HashField


Order = (
    ChangeAccount
    | LoadState
    | RequireSuccess
    | Drain
    | Mine
    | TakeSnapshot
    | Rewind
    | Restart
    | Reorg
    | ShiftTime
    | SetTime
    | SetLogging
    | SetNextTime
    | SetNextBlock
    | SetGasPriceMin
    | SetMining
    | Impersonate
)
Inquiry = ReadSettings | DumpState | ReadPending | ReadFailure
DevelopmentMessage = Order | Inquiry | Settings | CarriedOut | Drop
