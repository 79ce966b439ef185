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

A header commits in its extra data to the legs, to the cursor of lane 0's garbage collection, and to the block's
rules. A block with none of them has empty extra data. Under a producer, the header commits to the whole body
(`block`).
"""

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
"""Matches the start of an encoded `EntryCopy`, and captures its recipient and the length of its account."""

_PAIR_STARTS: Final = {
    prefix: rlp.list_prefix(SLOT_BYTES + 2 + max(0, prefix - 0x80)) + rlp.string_prefix(SLOT_BYTES)
    for prefix in range(0x81 + SLOT_BYTES)
}
"""The first byte of a word's encoding → the RLP prefixes that precede the slot in the pair [slot, word]."""


class _Kind(IntEnum):
    EXECUTION = 1
    WRITE_SET = 2
    INTERVENTION = 3


class ExecutionLeg(NamedTuple):
    """Consecutive cross-shard transactions that this shard executed under one ticket, that is, one set of locks."""

    position: int
    """The position of the leg's first transaction in lane 2. Its other transactions have the following positions."""
    ticket: int
    borrowed: tuple[EntryCopy, ...]
    """The accounts that the leg borrowed from other shards, as they were before its first transaction."""
    size: int = 1
    """The number of transactions in the leg."""

    def encode(self) -> bytes:
        size = b"" if self.size == 1 else rlp.encode_scalar(self.size)
        return _encode_leg(_Kind.EXECUTION, self.position, self.ticket, self.borrowed, size)


class WriteSet(NamedTuple):
    """The changes that transactions in another shard made to accounts which they had borrowed from this shard."""

    position: int
    ticket: int
    returned: tuple[EntryCopy, ...]

    def encode(self) -> bytes:
        return _encode_leg(_Kind.WRITE_SET, self.position, self.ticket, self.returned)


class Intervention(NamedTuple):
    """The changes that the user of a development chain made to this shard's accounts. They need no ticket."""

    position: int
    ticket: int
    """Always 0."""
    returned: tuple[EntryCopy, ...]

    def encode(self) -> bytes:
        return _encode_leg(_Kind.INTERVENTION, self.position, self.ticket, self.returned)


Call = ExecutionLeg
"""An alias of `ExecutionLeg` from earlier releases.

`Legs.calls` and the kind "call" in JSON-RPC use that word, too.
"""

TicketLeg = ExecutionLeg | WriteSet | Intervention


def _encode_leg(
    kind: int, position: int, ticket: int, copies: tuple[EntryCopy, ...], size: bytes = b""
) -> bytes:
    """Return rlp([kind, position, ticket, [copy …]]), with the encoded `size` as a last field if it is given."""
    scalars = b"".join(map(rlp.encode_scalar, (kind, position, ticket)))
    return rlp.wrap_list(scalars + rlp.encode_sequence(map(_encode_copy, copies)) + size)


def _encode_copy(copy: EntryCopy) -> bytes:
    """Encode an account that one shard sent to another.

    The result is rlp([recipient, account, is forwarding pointer, [[slot, word] …], code]).
    """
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
        recipient, shard_key, amount = _as_list(item, 3)
        return cls(
            _recipient(recipient),
            ShardKey(rlp.scalar(shard_key, bits=32)),
            Wei(rlp.scalar(amount)),
        )

    @classmethod
    def from_wire(cls, sent: SentCredit) -> Credit:
        """Convert a credit from the form in which the paying shard sent it."""
        return cls(sent.recipient, sent.shard_key, from_amount(sent.amount))


class CreditsFrom(NamedTuple):
    """The amounts that one shard sent to this shard, in its order: first money, then additions to Lua rows."""

    source: ShardId
    credits: tuple[Credit | RowCredit, ...]

    def encode(self) -> bytes:
        credits_ = rlp.encode_sequence([_encode_credit(credit) for credit in self.credits])
        return rlp.encode_sequence([rlp.encode_scalar(self.source), credits_])

    @classmethod
    def from_item(cls, item: rlp.Item) -> CreditsFrom:
        """Read what `encode` wrote. Raises InvalidInput."""
        source, credits_ = _as_list(item, 2)
        return cls(
            ShardId(rlp.scalar(source, bits=32)), tuple(map(_decode_credit, _as_list(credits_)))
        )


class _LegFields(NamedTuple):
    tickets: tuple[TicketLeg, ...] = ()
    """The legs of lane 2, in its serial order."""
    transfer_count: int = 0
    """How many of the body's entries, the last ones, are transfers of lane 3."""
    credits: tuple[CreditsFrom, ...] = ()
    """The credits of lane 4, grouped by the shard that sent them."""
    row_credits: tuple[RowCredit, ...] = ()
    """What this block's transactions add to rows of other shards, one for each row, in order."""
    original: bytes = b""
    """Only in a block from before a migration: the bytes that its header commits to, in the old encoding."""


class Legs(NamedOnly, _LegFields):
    """A shard block's record of its cross-shard work (lanes 2 to 4), apart from the transactions themselves."""

    named_only = ("spreading",)
    spreading: Spreading | None = None
    """The block's step in moving an existing contract's storage to all shards; None if it has none."""

    @cached_property
    def calls(self) -> tuple[ExecutionLeg, ...]:
        """The groups of cross-shard transactions that ran in this shard. In the body, they precede the transfers."""
        return tuple([leg for leg in self.tickets if isinstance(leg, ExecutionLeg)])

    @property
    def call_count(self) -> int:
        """The number of transactions that ran in this shard with accounts borrowed from others (lane 2)."""
        return sum([leg.size for leg in self.calls])

    def commitment(self, sweep: bytes, rules: ChainRules | None = None) -> bytes:
        """Return the hash by which a shard header's `extra_data` commits to these legs, on a chain without a
        producer.

        That is keccak256(rlp([legs, sweep, rules])), where `sweep` is the cursor of the garbage collection. If
        `rules` is None they are omitted, and a block without legs and without a cursor gets b"".
        """
        if rules is not None:
            return keccak(rlp.wrap_list(self.encode() + rlp.encode_bytes(sweep) + rules.encode()))
        if self == NO_LEGS and not sweep:
            return b""
        return keccak(self.original or rlp.wrap_list(self.encode() + rlp.encode_bytes(sweep)))

    def encode(self) -> bytes:
        """Return rlp([[leg …], transfers, [[source, [credit …]] …], [row credit …]]).

        `original` or `spreading` is a fifth field if it is set.
        """
        return self._encoded

    @cached_property
    def _encoded_tickets(self) -> bytes:
        return rlp.encode_sequence([leg.encode() for leg in self.tickets])

    @cached_property
    def _encoded(self) -> bytes:
        """The encoding. Cached, because the header, the sealed block and the database all need it."""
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
        """Read what `encode` wrote. Raises InvalidInput for anything else."""
        fields = rlp.split_list(encoded)
        tickets = _decode_tickets_fast(fields[0]) if fields else None
        if tickets is None:
            return cls.from_item(rlp.decode(encoded))
        legs = cls.from_item([[], *map(rlp.decode, fields[1:])])._replace(tickets=tickets)
        vars(legs)["_encoded_tickets"] = fields[0]
        return legs

    @classmethod
    def from_item(cls, item: rlp.Item) -> Legs:
        """Read what `encode` wrote. Raises InvalidInput for anything else."""
        fields = _as_list(item)
        if len(fields) == 5 and isinstance(fields[4], list):
            return cls.from_item(fields[:4])._replace(spreading=Spreading.from_item(fields[4]))
        original = _as_bytes(fields[4]) if len(fields) == 5 else b""
        tickets, transfer_count, credits_, row_credits = _as_list(
            fields[:4] if original else item, 4
        )
        return cls(
            tuple(map(_decode_ticket_leg, _as_list(tickets))),
            rlp.scalar(transfer_count, bits=32),
            tuple(map(CreditsFrom.from_item, _as_list(credits_))),
            tuple(map(_decode_row_credit, _as_list(row_credits))),
            original,
        )


NO_LEGS: Final = Legs()

_SKIMMED_TICKETS_MAX: Final = 64
"""The most tickets of a block that `Crossings` names. Each takes 5 us, and a block may have thousands."""


class Crossings(NamedTuple):
    """A digest of a shard block's cross-shard activity, without the accounts and amounts."""

    credited: list[tuple[ShardId, int]]
    """Each shard that has sent credits, and how many."""
    executed: list[int]
    """The ticket numbers under which this shard executed cross-shard calls; only the block's first legs count."""
    written: list[int]
    """The ticket numbers under which other shards' calls changed accounts here; only the first legs count."""

    @classmethod
    def skim(cls, encoded_legs: bytes) -> Crossings:
        """Summarize a shard block's cross-shard activity from `encoded_legs`, without decoding accounts or amounts.

        Raises InvalidInput or ValueError.
        """
        tickets, _, credits_, *_ = rlp.split_list(encoded_legs)
        legs = map(rlp.split_list, rlp.split_list(tickets)[:_SKIMMED_TICKETS_MAX])
        kinds = [(_number(kind), _number(ticket)) for kind, _, ticket, *_ in legs]
        sent = map(rlp.split_list, rlp.split_list(credits_))
        return cls(
            [(ShardId(_number(source)), len(rlp.split_list(listed))) for source, listed in sent],
            [ticket for kind, ticket in kinds if kind == _Kind.EXECUTION],
            [ticket for kind, ticket in kinds if kind == _Kind.WRITE_SET],
        )


def _number(encoded: bytes) -> int:
    return rlp.scalar(rlp.decode(encoded))


def _encode_credit(credit: Credit | RowCredit) -> bytes:
    """Encode either kind of credit. A row credit is rlp([recipient, slot, amount])."""
    if isinstance(credit, Credit):
        return credit.encode()
    word = rlp.encode_bytes(credit.word)
    return rlp.wrap_list(b"".join((b"\x94", credit.recipient, b"\xa0", credit.slot, word)))


def _decode_credit(item: rlp.Item) -> Credit | RowCredit:
    """Read either kind of credit. The second field tells them apart: a slot is longer than a shard key."""
    _, place, _ = _as_list(item, 3)
    return _decode_row_credit(item) if len(place) == SLOT_BYTES else Credit.from_item(item)


def _decode_row_credit(item: rlp.Item) -> RowCredit:
    recipient, slot, amount = _as_list(item, 3)
    if len(_as_bytes(slot)) != SLOT_BYTES:
        raise InvalidInput("a row credit's slot must have 32 bytes")
    return RowCredit(
        _recipient(recipient), Slot(_as_bytes(slot)), rlp.scalar_bytes(rlp.scalar(amount))
    )


def _decode_tickets_fast(encoded: bytes) -> tuple[TicketLeg, ...] | None:
    """Decode a block's list of cross-shard legs quickly, without building a list for each storage slot.

    Returns None if `encoded` is malformed, so that the caller falls back to the general decoder, which says why.
    """
    legs: list[TicketLeg] = []
    try:
        for kind, position, ticket, copies, *size in map(rlp.split_list, rlp.split_list(encoded)):
            leg = _decode_ticket_leg([*map(rlp.decode, (kind, position, ticket, b"\xc0", *size))])
            read = tuple(map(_decode_copy_fast, rlp.split_list(copies)))
            legs.append(
                leg._replace(borrowed=read)
                if isinstance(leg, ExecutionLeg)
                else leg._replace(returned=read)
            )
    except InvalidInput, ValueError:
        return None
    return tuple(legs)


def _decode_copy_fast(encoded: bytes) -> EntryCopy:
    """Decode an account that was borrowed or written back. The outer length of `encoded` has been checked.

    Most have an account, well-formed slots and no code, and take a fast path. Others go to `_decode_copy`.
    """
    start = rlp.list_payload_offset(encoded)
    if encoded[0] > 0xF7 and (head := _COPY_HEAD.match(encoded, start)):
        stop = head.end() + head[2][0]
        if encoded[stop : stop + 1] == b"\x80" and encoded[-1] == 0x80 and stop + 2 < len(encoded):
            first = rlp.list_payload_offset(encoded, stop + 1)
            pairs = encoded[first:-1]
            is_list = encoded[stop + 1 : first] == rlp.list_prefix(len(pairs))
            if (
                is_list
                and first < len(encoded)
                and (slots := _decode_slots_fast(pairs)) is not None
            ):
                return EntryCopy(Recipient(head[1]), encoded[head.end() : stop], False, slots)
    return _decode_copy(rlp.decode(encoded))


def _decode_slots_fast(pairs: bytes) -> tuple[tuple[Slot, bytes], ...] | None:
    """Decode concatenated pairs [slot, word]. Returns None unless all are canonical, and have the right sizes."""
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


def _decode_ticket_leg(item: rlp.Item) -> TicketLeg:
    """Decode [kind, position, ticket, [account …]] into a leg of that kind. A fifth field counts its transactions."""
    fields = _as_list(item)
    if len(fields) == 5:
        leg, size = _decode_ticket_leg(fields[:4]), rlp.scalar(fields[4], bits=32)
        if not isinstance(leg, ExecutionLeg) or size < 2:
            raise InvalidInput("only an execution leg with several transactions may have a size")
        return leg._replace(size=size)
    kind, position, ticket, copies = _as_list(item, 4)
    place = rlp.scalar(position, bits=64), rlp.scalar(ticket, bits=64)
    entries = tuple(map(_decode_copy, _as_list(copies)))
    match rlp.scalar(kind, bits=8):
        case _Kind.EXECUTION:
            return ExecutionLeg(*place, entries)
        case _Kind.WRITE_SET:
            return WriteSet(*place, entries)
        case _Kind.INTERVENTION:
            return Intervention(*place, entries)
    raise InvalidInput("a leg has an unknown kind")


def _decode_copy(item: rlp.Item) -> EntryCopy:
    recipient, account, is_reference, slots, code = _as_list(item, 5)
    return EntryCopy(
        _recipient(recipient),
        _as_bytes(account),
        rlp.flag(is_reference),
        tuple(
            [
                (Slot(_as_bytes(slot)), _as_bytes(word))
                for slot, word in map(_pair, _as_list(slots))
            ]
        ),
        _as_bytes(code),
    )


def _pair(item: rlp.Item) -> list[rlp.Item]:
    return _as_list(item, 2)


def _as_bytes(item: rlp.Item) -> bytes:
    if not isinstance(item, bytes):
        raise InvalidInput("malformed leg: expected a byte string, found a list")
    return item


def _as_list(item: rlp.Item, size: int | None = None) -> list[rlp.Item]:
    if not isinstance(item, list) or size not in (None, len(item)):
        raise InvalidInput("malformed leg: a list is missing, or has the wrong length")
    return item


def _recipient(item: rlp.Item) -> Recipient:
    if not isinstance(item, bytes) or len(item) != RECIPIENT_BYTES:
        raise InvalidInput("a recipient in a leg must have 20 bytes")
    return Recipient(item)
