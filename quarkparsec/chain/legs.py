"""Legs: what a shard did in an epoch for transactions that concern several shards.

Lane 2, in the serial order of the lane (position, then ticket):

- *Execution leg*: transactions were executed here under one ticket, one after the other. They are the next of the
  body's ticketed entries. `borrowed` is what they read of other shards, so a replay needs nothing else. Before
  revision 1 of the rules, it has one transaction.
- *WriteSet*: what the transactions of an execution leg in another shard changed here, all together.
- *Intervention*: what the user of a development chain changed here. It comes before all transactions.

Lane 3: transfers are entries of the body like any other. *Row credits* are sent, too: what transactions of lanes 1
and 2 have added to rows of other shards. Lane 4: *credits*, money or row credits, by the shard that sent them,
ascending.

A header commits in its extra data to the legs, to how far lane 0 has swept, and to the block's rules. A block with
none of them leaves that empty. Under a producer, it commits to the whole body (`block`).
"""

from __future__ import annotations

import re
from enum import IntEnum
from functools import cached_property
from typing import Final, NamedTuple

from quarkparsec.chain.live_spreading import Spreading
from quarkparsec.chain.rules import ChainRules
from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import InvalidInput
from quarkparsec.primitives.named_only import NamedOnly
from quarkparsec.types import (
    RECIPIENT_BYTES,
    SLOT_BYTES,
    Recipient,
    ShardId,
    ShardKey,
    Slot,
    Wei,
)
from quarkparsec.wire.amounts import from_amount
from quarkparsec.wire.borrowing import EntryCopy, RowCredit
from quarkparsec.wire.lanes import SentCredit

_COPY_HEAD: Final = re.compile(rb"\x94(.{20})\xb8([\x38-\xff])", re.DOTALL)
"""The recipient of a copy, and the length of its account."""

_PAIR_STARTS: Final = {
    prefix: rlp.list_prefix(SLOT_BYTES + 2 + max(0, prefix - 0x80)) + rlp.string_prefix(SLOT_BYTES)
    for prefix in range(0x81 + SLOT_BYTES)
}
"""What comes before the slot in a pair, by the first byte of the word's encoding."""


class _Kind(IntEnum):
    EXECUTION = 1
    WRITE_SET = 2
    INTERVENTION = 3


class ExecutionLeg(NamedTuple):
    """The next ticketed entries were executed here."""

    position: int
    """The position of the leg's first transaction. The others have the next ones."""
    ticket: int
    borrowed: tuple[EntryCopy, ...]
    """What the leg has borrowed, as it was before the first transaction."""
    size: int = 1
    """How many transactions it has."""

    def encode(self) -> bytes:
        size = b"" if self.size == 1 else rlp.encode_scalar(self.size)
        return _encode_leg(_Kind.EXECUTION, self.position, self.ticket, self.borrowed, size)


class WriteSet(NamedTuple):
    """What an execution leg in another shard changed here."""

    position: int
    ticket: int
    returned: tuple[EntryCopy, ...]

    def encode(self) -> bytes:
        return _encode_leg(_Kind.WRITE_SET, self.position, self.ticket, self.returned)


class Intervention(NamedTuple):
    """What the user of a development chain changed here. Nobody else needs the accounts, so there is no ticket."""

    position: int
    ticket: int
    """Always 0."""
    returned: tuple[EntryCopy, ...]

    def encode(self) -> bytes:
        return _encode_leg(_Kind.INTERVENTION, self.position, self.ticket, self.returned)


Call = ExecutionLeg
"""The name that earlier releases have promised. `Legs.calls` and the kind "call" in JSON-RPC keep it, too."""

TicketLeg = ExecutionLeg | WriteSet | Intervention


def _encode_leg(
    kind: int, position: int, ticket: int, copies: tuple[EntryCopy, ...], size: bytes = b""
) -> bytes:
    """rlp([kind, position, ticket, [copy …]]), and the size of an execution leg with several transactions."""
    scalars = b"".join(map(rlp.encode_scalar, (kind, position, ticket)))
    return rlp.wrap_list(scalars + rlp.encode_sequence(map(_encode_copy, copies)) + size)


def _encode_copy(copy: EntryCopy) -> bytes:
    """rlp([recipient, account, is reference, [[slot, word] …], code])."""
    slots = [rlp.wrap_list(b"\xa0" + slot + rlp.encode_bytes(word)) for slot, word in copy.slots]
    return rlp.wrap_list(
        b"\x94"
        + copy.recipient
        + rlp.encode_bytes(copy.account)
        + (b"\x01" if copy.is_reference else b"\x80")
        + rlp.encode_sequence(slots)
        + rlp.encode_bytes(copy.code)
    )


class Credit(NamedTuple):
    """Money for an account of another shard."""

    recipient: Recipient
    shard_key: ShardKey
    amount: Wei

    def encode(self) -> bytes:
        return rlp.encode_sequence(
            [
                rlp.encode_bytes(self.recipient),
                rlp.encode_scalar(self.shard_key),
                rlp.encode_scalar(self.amount),
            ]
        )

    @classmethod
    def from_item(cls, item: rlp.Item) -> Credit:
        """Read a decoded credit. Raises InvalidInput."""
        recipient, shard_key, amount = _fields(item, 3)
        return cls(
            _recipient(recipient),
            ShardKey(rlp.scalar(shard_key, bits=32)),
            Wei(rlp.scalar(amount)),
        )

    @classmethod
    def from_wire(cls, sent: SentCredit) -> Credit:
        """Read what the source of the money sent."""
        return cls(sent.recipient, sent.shard_key, from_amount(sent.amount))


class CreditsFrom(NamedTuple):
    """What one shard sent, in its order: first money, then row credits."""

    source: ShardId
    credits: tuple[Credit | RowCredit, ...]

    def encode(self) -> bytes:
        credits_ = rlp.encode_sequence([_encode_credit(credit) for credit in self.credits])
        return rlp.encode_sequence([rlp.encode_scalar(self.source), credits_])

    @classmethod
    def from_item(cls, item: rlp.Item) -> CreditsFrom:
        """Read what `encode` wrote. Raises InvalidInput."""
        source, credits_ = _fields(item, 2)
        return cls(ShardId(rlp.scalar(source, bits=32)), tuple(map(_credit, _fields(credits_))))


class _LegFields(NamedTuple):
    tickets: tuple[TicketLeg, ...] = ()
    """The legs of lane 2, in its serial order."""
    transfer_count: int = 0
    """How many of the body's entries, the last ones, are transfers of lane 3."""
    credits: tuple[CreditsFrom, ...] = ()
    row_credits: tuple[RowCredit, ...] = ()
    """What this block's transactions add to rows of other shards, one for each row, in order."""
    original: bytes = b""
    """In a block from before a migration: what its header commits to, in the encoding of that time."""


class Legs(NamedOnly, _LegFields):
    """Lanes 2 to 4 of one block, the transactions themselves aside."""

    named_only = ("spreading",)
    spreading: Spreading | None = None
    """The block's step in spreading an existing contract."""

    @cached_property
    def calls(self) -> tuple[ExecutionLeg, ...]:
        """What was executed here; their entries come before the transfers in the body."""
        return tuple([leg for leg in self.tickets if isinstance(leg, ExecutionLeg)])

    @property
    def call_count(self) -> int:
        """How many of the body's entries were executed in lane 2."""
        return sum([leg.size for leg in self.calls])

    def commitment(self, sweep: bytes, rules: ChainRules | None = None) -> bytes:
        """What a header's extra data says: keccak256(rlp([legs, sweep, rules])), without rules if it has none."""
        if rules is not None:
            return keccak(rlp.wrap_list(self.encode() + rlp.encode_bytes(sweep) + rules.encode()))
        if self == NO_LEGS and not sweep:
            return b""
        return keccak(self.original or rlp.wrap_list(self.encode() + rlp.encode_bytes(sweep)))

    def encode(self) -> bytes:
        """rlp([[leg …], transfers, [[source, [credit …]] …], [row credit …]]), and any original or step."""
        return self._encoded

    @cached_property
    def _encoded_tickets(self) -> bytes:
        return rlp.encode_sequence([leg.encode() for leg in self.tickets])

    @cached_property
    def _encoded(self) -> bytes:
        """A header, a sealed block and a database all need it."""
        return rlp.encode_sequence(
            [
                self._encoded_tickets,
                rlp.encode_scalar(self.transfer_count),
                rlp.encode_sequence([from_shard.encode() for from_shard in self.credits]),
                rlp.encode_sequence([_encode_credit(credit) for credit in self.row_credits]),
                rlp.encode_bytes(self.original) if self.original else b"",
                self.spreading.encode() if self.spreading else b"",
            ]
        )

    @classmethod
    def decode(cls, encoded: bytes) -> Legs:
        """The inverse of `encode`. Raises InvalidInput."""
        fields = rlp.split_list(encoded)
        tickets = _usual_tickets(fields[0]) if fields else None
        if tickets is None:
            return cls.from_item(rlp.decode(encoded))
        legs = cls.from_item([[], *map(rlp.decode, fields[1:])])._replace(tickets=tickets)
        vars(legs)["_encoded_tickets"] = fields[0]
        return legs

    @classmethod
    def from_item(cls, item: rlp.Item) -> Legs:
        """Read what `encode` wrote. Raises InvalidInput for anything else."""
        fields = _fields(item)
        if len(fields) == 5 and isinstance(fields[4], list):
            return cls.from_item(fields[:4])._replace(spreading=Spreading.from_item(fields[4]))
        original = _bytes(fields[4]) if len(fields) == 5 else b""
        tickets, transfer_count, credits_, row_credits = _fields(
            fields[:4] if original else item, 4
        )
        return cls(
            tuple(map(_ticket_leg, _fields(tickets))),
            rlp.scalar(transfer_count, bits=32),
            tuple(map(CreditsFrom.from_item, _fields(credits_))),
            tuple(map(_row_credit, _fields(row_credits))),
            original,
        )


NO_LEGS: Final = Legs()

_SKIMMED_TICKETS_MAX: Final = 64
"""The most tickets of a block that `Crossings` names. Each takes 5 us, and a block may have thousands."""


class Crossings(NamedTuple):
    """What connects a block with other shards, without the accounts and amounts."""

    credited: list[tuple[ShardId, int]]
    """How many credits each shard has sent."""
    executed: list[int]
    """The tickets of the first execution legs."""
    written: list[int]
    """The tickets of the first write sets."""

    @classmethod
    def skim(cls, encoded_legs: bytes) -> Crossings:
        """Read only this much of encoded legs. Raises InvalidInput, ValueError."""
        tickets, _, credits_, *_ = rlp.split_list(encoded_legs)
        legs = map(rlp.split_list, rlp.split_list(tickets)[:_SKIMMED_TICKETS_MAX])
        kinds = [(_number(kind), _number(ticket)) for kind, _, ticket, *_ in legs]
        sent = map(rlp.split_list, rlp.split_list(credits_))
        return cls(
            [(ShardId(_number(source)), len(rlp.split_list(some))) for source, some in sent],
            [ticket for kind, ticket in kinds if kind == _Kind.EXECUTION],
            [ticket for kind, ticket in kinds if kind == _Kind.WRITE_SET],
        )


def _number(encoded: bytes) -> int:
    return rlp.scalar(rlp.decode(encoded))


def _encode_credit(credit: Credit | RowCredit) -> bytes:
    """A row credit is rlp([recipient, slot, amount]). Its slot tells it from money: shard keys are shorter."""
    if isinstance(credit, Credit):
        return credit.encode()
    fields = credit.recipient, credit.slot, credit.word
    return rlp.encode_sequence([rlp.encode_bytes(field) for field in fields])


def _credit(item: rlp.Item) -> Credit | RowCredit:
    _, place, _ = _fields(item, 3)
    return _row_credit(item) if len(place) == SLOT_BYTES else Credit.from_item(item)


def _row_credit(item: rlp.Item) -> RowCredit:
    recipient, slot, amount = _fields(item, 3)
    if len(_bytes(slot)) != SLOT_BYTES:
        raise InvalidInput("a slot has 32 bytes")
    return RowCredit(
        _recipient(recipient), Slot(_bytes(slot)), rlp.scalar_bytes(rlp.scalar(amount))
    )


def _usual_tickets(encoded: bytes) -> tuple[TicketLeg, ...] | None:
    """Read the legs of lane 2 without decoding each slot as a list. None if they are malformed."""
    legs: list[TicketLeg] = []
    try:
        for kind, position, ticket, copies, *size in map(rlp.split_list, rlp.split_list(encoded)):
            leg = _ticket_leg([*map(rlp.decode, (kind, position, ticket, b"\xc0", *size))])
            read = tuple(map(_read_copy, rlp.split_list(copies)))
            legs.append(
                leg._replace(borrowed=read)
                if isinstance(leg, ExecutionLeg)
                else leg._replace(returned=read)
            )
    except (InvalidInput, ValueError):
        return None
    return tuple(legs)


def _read_copy(encoded: bytes) -> EntryCopy:
    """Read a copy whose own length has been checked. Most have an account, whole words and no code."""
    start = rlp.list_payload_offset(encoded)
    if encoded[0] > 0xF7 and (head := _COPY_HEAD.match(encoded, start)):
        stop = head.end() + head[2][0]
        if encoded[stop : stop + 1] == b"\x80" and encoded[-1] == 0x80 and stop + 2 < len(encoded):
            first = rlp.list_payload_offset(encoded, stop + 1)
            pairs = encoded[first:-1]
            is_list = encoded[stop + 1 : first] == rlp.list_prefix(len(pairs))
            if is_list and first < len(encoded) and (slots := _usual_slots(pairs)) is not None:
                return EntryCopy(Recipient(head[1]), encoded[head.end() : stop], False, slots)
    return _copy(rlp.decode(encoded))


def _usual_slots(pairs: bytes) -> tuple[tuple[Slot, bytes], ...] | None:
    """Read pairs of a slot and a word. None unless each is in its only encoding, and has the right sizes."""
    slots, offset, end = [], 0, len(pairs)
    while offset < end:
        start = offset + (3 if pairs[offset] == 0xF8 else 2)
        middle = start + SLOT_BYTES
        if middle >= end or pairs[offset:start] != _PAIR_STARTS.get(prefix := pairs[middle]):
            return None
        offset = middle + (prefix - 0x7F if prefix > 0x7F else 1)
        word = pairs[middle + (prefix > 0x7F) : offset]
        if prefix == 0x81 and word < b"\x80":
            return None
        slots.append((Slot(pairs[start:middle]), word))
    return tuple(slots) if offset == end else None


def _ticket_leg(item: rlp.Item) -> TicketLeg:
    fields = _fields(item)
    if len(fields) == 5:
        leg, size = _ticket_leg(fields[:4]), rlp.scalar(fields[4], bits=32)
        if not isinstance(leg, ExecutionLeg) or size < 2:
            raise InvalidInput("only an execution leg with several transactions has a size")
        return leg._replace(size=size)
    kind, position, ticket, copies = _fields(item, 4)
    place = rlp.scalar(position, bits=64), rlp.scalar(ticket, bits=64)
    entries = tuple(map(_copy, _fields(copies)))
    match rlp.scalar(kind, bits=8):
        case _Kind.EXECUTION:
            return ExecutionLeg(*place, entries)
        case _Kind.WRITE_SET:
            return WriteSet(*place, entries)
        case _Kind.INTERVENTION:
            return Intervention(*place, entries)
    raise InvalidInput("a leg of an unknown kind")


def _copy(item: rlp.Item) -> EntryCopy:
    recipient, account, is_reference, slots, code = _fields(item, 5)
    return EntryCopy(
        _recipient(recipient),
        _bytes(account),
        rlp.flag(is_reference),
        tuple([(Slot(_bytes(slot)), _bytes(word)) for slot, word in map(_pair, _fields(slots))]),
        _bytes(code),
    )


def _pair(item: rlp.Item) -> list[rlp.Item]:
    return _fields(item, 2)


def _bytes(item: rlp.Item) -> bytes:
    if not isinstance(item, bytes):
        raise InvalidInput("a leg's field is a list")
    return item


def _fields(item: rlp.Item, size: int | None = None) -> list[rlp.Item]:
    if not isinstance(item, list) or size not in (None, len(item)):
        raise InvalidInput("a leg's list has a wrong shape")
    return item


def _recipient(item: rlp.Item) -> Recipient:
    if not isinstance(item, bytes) or len(item) != RECIPIENT_BYTES:
        raise InvalidInput("a recipient has 20 bytes")
    return Recipient(item)
