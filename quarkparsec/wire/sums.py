"""The messages with which calls between shards run by sums (docs/internals/specification/sums.md).

    each shard ── Census, in LaneEnded ──> master ── LegPlan, in OpenLane ──> each shard

    a source                  a leg                           an owner
      │ ── Deal ──────────────> │
      │                         │ ── Promise ───────────────────> │   in each exchange
      │                         │ <───────────── Words | Copies ── │   Copies ends the last exchange
      │ <────────── Outcomes ── │

A source repeats its Deal, and a leg its Promise, until the answer has come. Words and amounts are big-endian numbers
without leading zeros. `state.word_table` says what the keys are.
"""

from enum import IntEnum
from typing import Final

from msgspec import Struct

from quarkparsec.types import Hash32, Recipient, ShardId, ShardKey
from quarkparsec.wire.borrowing import EntryCopy
from quarkparsec.wire.queries import DecodedFields


class Dealt(Struct, frozen=True, array_like=True, gc=False):
    """A call for the leg of another shard."""

    raw: bytes
    sender: Recipient
    fields: DecodedFields
    gas: int
    """What the call will probably use."""
    tip_class: int
    group: int
    is_debtor: bool = False


class Deal(Struct, frozen=True, tag=True, array_like=True):
    """All calls of one source for one leg, the most urgent first."""

    calls: list[Dealt]


class Fate(IntEnum):
    """What has become of a call in a leg."""

    EXECUTED = 0
    LATER = 1
    """The leg had no room for the call, or lacks an earlier one of its sender."""
    RETURNED = 2
    """The call takes a ticket, for a reason that says nothing about similar calls."""
    UNSETTLED = 3
    """The call takes a ticket, because its runs kept giving other sums or using other keys."""
    BARRED = 4
    """The call takes a ticket, because sums can't express what it does."""


class Outcomes(Struct, frozen=True, tag=True, array_like=True):
    """For each call of a Deal, its fate and the gas that it has used; unless it was executed, its runs on guesses."""

    calls: list[tuple[Fate, int]]
    costs_us: list[int] = []
    """For each call, the time that it has cost without paying; negative if its fee covers more. Release 0.11.0 sends
    none."""


class Standing(Struct, frozen=True, array_like=True):
    """What a leg tells all owners alike in an exchange, so that all come to the same decision."""

    ticket: int
    size: int
    """How many calls the leg has executed."""
    is_complete: bool
    """Whether the leg's sums come from runs alone, and those have used only words that owners have sent."""
    has_changed: bool
    """Whether any amount differs from that in the last exchange."""
    new_owners: tuple[ShardId, ...] = ()
    """The shards that all legs must include from the next exchange on."""
    is_scouting: bool = False
    """Whether the first calls of a group have failed on guesses, so that the leg has yet to find the group's keys."""
    has_strays: bool = False
    """Whether the leg has run a call with conflict keys that its source hadn't put into a group."""


class Promise(Struct, frozen=True, tag=True, array_like=True):
    """What has changed about a leg's use of one owner's keys."""

    exchange: int
    standing: Standing
    amounts: dict[bytes, bytes]
    """What the leg adds to each key."""
    withdrawn: list[bytes]
    spread: list[Recipient]
    """The contracts whose slots the leg seeks in their storage partitions."""
    wanted_codes: list[Recipient]


ContractFacts = tuple[Hash32, ShardKey, int]
"""The code hash of an account with code, its key, and what it spreads."""


class Words(Struct, frozen=True, tag=True, array_like=True):
    """What a leg doesn't know yet. A new key with neither a word nor a refusal has another owner."""

    exchange: int
    words: dict[bytes, bytes]
    """What the earlier legs leave, if they keep their promises."""
    contracts: dict[Recipient, ContractFacts]
    codes: list[bytes]
    refused: list[bytes]


class Copies(Struct, frozen=True, tag=True, array_like=True):
    """The owner has written the sums of the legs that agree. These are the copies for the leg's block."""

    exchange: int
    copies: list[EntryCopy]


SumItem = Deal | Outcomes | Promise | Words | Copies

CLEARED: Final = 2**256
"""The amount for a slot that a leg sets and clears again. That adds nothing, but creates the slot's account."""
